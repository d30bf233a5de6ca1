// The searches of the audit log. Each one receives the lines of Files::scan(), and keeps a bounded result. Only the
// search for authors depends on the order of the lines, which a step of the clock or a summary disturbs.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace fairlead::audit {

// The call that created a revision.
struct Author {
  // What it did to the key that was searched. A deletion of several keys does not say which of them existed.
  enum class Effect : uint8_t { kUnspecified, kPut, kDelete, kDeleteIfExists };

  std::string time, user, address, operation;
  Effect effect = Effect::kUnspecified;
};

// Finds the calls that created the given revisions, or that changed a key. If a revision has several lines, the newest
// one counts, because a member that was started on an older copy of its data creates revisions again.
struct AuthorSearch {
  // Returns the timeline of a revision that is wanted. After a restore, a revision can belong to another write.
  std::function<std::optional<uint64_t>(int64_t revision)> timeline_of;
  size_t limit = 0;
  std::string key = {};  // If it is set, the highest revisions that changed this key are found.
  std::map<int64_t, Author> found = {};

  bool visit(std::string_view line);
};

// Selects lines. An empty field selects all, and the line that marks a gap is selected for every user, result and key.
struct Filter {
  std::string prefix;  // The call concerns a key with this prefix, or a range that overlaps it.
  std::string user;    // The caller, or the name in a login.
  std::string result;
  // Lines begin with their time, so their text orders them. These bounds are lines, or come from line_start().
  std::string from, before;
};

// Finds the newest lines that a filter selects.
class LineSearch {
 public:
  LineSearch(Filter filter, size_t lines_max, size_t bytes_max);

  bool visit(std::string_view line);
  // How often each line occurs. Equal lines are kept together, so that a line can serve as the end of the next page.
  const std::map<std::string, size_t, std::less<>>& lines() const { return lines_; }
  bool has_more() const { return has_more_; }

 private:
  bool may_select(std::string_view line) const;
  bool selects(std::string_view line) const;

  const Filter filter_;
  const std::string key_text_, user_text_, result_text_;  // what a selected line must contain
  const size_t lines_max_, bytes_max_;
  std::map<std::string, size_t, std::less<>> lines_;
  size_t count_ = 0, bytes_ = 0;
  bool has_more_ = false;
};

}  // namespace fairlead::audit
