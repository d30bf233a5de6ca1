// Summarizes repeated rejections, so that a client that retries in a loop cannot push all other lines out of the log.
//
// Rejections are grouped by caller, host, operation and status. The first kRepeatsLogged of a group have their own
// lines. Of the following ones, only the last of each interval has a line, with their number. A group is forgotten
// after an interval without a rejection.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace fairlead::audit {

constexpr int64_t kRepeatsLogged = 20;
constexpr size_t kRepeatGroupsMax = 1024;  // Further groups are treated as one.

class Repeats {
 public:
  // Returns true if the line is to be written now. Otherwise the summary of its group covers it.
  bool admit(std::string_view group, std::string_view line);
  // Passes the summaries to `write`. Returns whether any group remains.
  bool end_interval(const std::function<void(std::string_view line)>& write);

 private:
  struct Group {
    int64_t logged = 0;
    int64_t held = 0;  // in this interval
    bool is_active = true;
    std::string first_time, last_line;
  };
  std::map<std::string, Group, std::less<>> groups_;
};

}  // namespace fairlead::audit
