// The ancestry of a cluster's data: its timeline, and the timelines that it was derived from.
//
// A timeline is one sequence of revisions. A new one starts whenever two clusters could continue from the same data, for
// example at a restore. The line of a timeline consists of itself and its ancestors, each up to the revision at which
// its child branched off. docs/formats/timelines.md specifies the encoding.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead {

// Why a timeline was started. The values are stored, and equal those of fairleadpb.Branch.Origin.
enum class Origin : uint8_t {
  kUnknown = 0,  // The cluster had data before ancestry was recorded.
  kCreated = 1,  // The cluster started empty.
  kRestore = 2,
  kSwitchover = 3,
  kForcedPromotion = 4,
  kDrill = 5,  // the promotion of a standby for a test, or a restore with --test-copy
  kQuorumRecovery = 6,
  kImport = 7,  // of an etcd data directory
};
std::string_view origin_name(Origin origin);
Origin parse_origin(std::string_view name);  // returns kUnknown for other names

// One timeline, and where it left its parent.
struct Branch {
  uint64_t id = 0;  // 0 in a restored directory, until the first leader chooses it
  Origin origin = Origin::kUnknown;
  int64_t branch_revision = 0;  // the last revision that it took from its parent
  int64_t start_revision = 0;   // the same, plus a revision bump
  int64_t began_ms = 0;         // Unix time on its first leader, or 0 if that was not recorded
  bool operator==(const Branch&) const = default;
};

class Ancestry {
 public:
  static constexpr size_t kBranchesMax = 64;
  static constexpr int64_t kNoLimit = INT64_MAX;

  Ancestry() = default;  // The timeline is unknown.
  Ancestry(std::initializer_list<Branch> oldest_first) : branches_(oldest_first) {}
  static Result<Ancestry> decode(std::string_view bytes);
  std::string encode() const;

  // Starts a child of the own timeline. At the limit, the oldest timeline is dropped.
  void add(const Branch& branch);

  bool empty() const { return branches_.empty(); }
  // Oldest first. Each timeline is the parent of the next.
  std::span<const Branch> branches() const { return branches_; }
  const Branch& root() const { return branches_.front(); }
  const Branch& own() const { return branches_.back(); }
  Branch& own() { return branches_.back(); }
  // These return 0 if there is no such timeline.
  uint64_t timeline() const { return empty() ? 0 : own().id; }
  uint64_t parent() const { return branches_.size() < 2 ? 0 : branches_.end()[-2].id; }
  // Returns the ancestry that the parent had. It is empty if there is no parent.
  Ancestry of_parent() const;

  // The data of a drill or a test copy stays test data through later failovers. Only a restore or an import makes it
  // an ordinary history.
  bool is_test_data() const;
  bool includes(uint64_t timeline) const;
  bool descends_from(uint64_t ancestor) const { return ancestor != timeline() && includes(ancestor); }
  bool shares_a_timeline_with(const Ancestry& other) const;

  // Returns the timeline of this line that has taken the place of `ancestor`, or null. A drill replaces nothing.
  const Branch* replacement_of(uint64_t ancestor) const;
  // Returns the last revision of `timeline` that is part of this line: kNoLimit for the own one, and 0 for a foreign one.
  int64_t last_revision_of(uint64_t timeline) const;
  bool contains(uint64_t timeline, int64_t revision) const {
    return includes(timeline) && revision <= last_revision_of(timeline);
  }
  // Returns the timeline of this line that wrote the revision, or 0 if a bump has skipped it.
  uint64_t writer_of(int64_t revision) const;

  bool operator==(const Ancestry&) const = default;

 private:
  std::vector<Branch> branches_;
};

}  // namespace fairlead
