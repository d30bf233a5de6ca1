// The queries of the Browse service. Each step() does a bounded amount of work, and returns true when `response` is
// complete. Their memory does not grow with the number of keys.
#pragma once

#include <map>

#include "proto/console.pb.h"
#include "server/console/key_view.h"

namespace fairlead::console {

constexpr size_t kNameBytesMax = 1024;  // Longer names are cut in usage and lease reports.

class ListScan {
 public:
  static constexpr int kEntriesMax = 100;
  static constexpr size_t kPageBytes = 256 << 10;

  explicit ListScan(const fairleadpb::ListRequest& request);
  bool step(const KeyView& view);

  fairleadpb::ListResponse response;

 private:
  bool matches(const mvcc::IndexedKey& key);

  Cursor cursor_;
  size_t prefix_size_;
  char separator_;
  std::string search_;
  bool includes_deleted_;
  int64_t lease_;
  std::string lowered_;
  size_t bytes_ = 0;
};

class UsageScan {
 public:
  static constexpr size_t kGroupsDefault = 50, kGroupsMax = 1000;

  UsageScan(const fairleadpb::UsageRequest& request, int64_t writes_after);
  bool step(const KeyView& view);
  size_t limit() const { return limit_; }

  fairleadpb::UsageResponse response;

 private:
  void close_group();

  Cursor cursor_;
  size_t prefix_size_, limit_;
  char separator_;
  fairleadpb::UsageRequest::Order order_;
  fairleadpb::KeyGroup group_;
  std::multimap<uint64_t, fairleadpb::KeyGroup, std::greater<>> largest_;
};

class ChangesScan {
 public:
  static constexpr size_t kChangesMax = 50;

  explicit ChangesScan(const fairleadpb::ChangesRequest& request);
  bool step(const KeyView& view);

  fairleadpb::ChangesResponse response;

 private:
  using Order = std::pair<int64_t, std::string>;  // the negated revision, and the key

  Cursor cursor_;
  int64_t after_revision_;
  std::string after_key_;
  std::map<Order, bool> newest_;  // whether each change is a deletion
  size_t key_bytes_ = 0;
  int64_t excluded_revision_ = 0;  // the revision of the newest change that did not fit
};

// The caller fills in the TTLs.
class LeaseScan {
 public:
  static constexpr size_t kLeasesMax = 25, kLocksMax = 50;
  static constexpr int kKeysMax = 3, kCandidatesMax = 10;

  explicit LeaseScan(const fairleadpb::LeasesRequest& request);
  bool step(const KeyView& view);

  fairleadpb::LeasesResponse response;

 private:
  fairleadpb::LeasesResponse::Lease* add_lease(int64_t id);  // returns null if it is not on this page
  void add_candidate(const KeyView& view, const mvcc::IndexedKey& key);

  Cursor cursor_;
  size_t prefix_size_;
  int64_t from_;
  std::map<int64_t, fairleadpb::LeasesResponse::Lease> leases_;  // includes the first of the next page
  std::map<std::string, fairleadpb::LeasesResponse::Lock> locks_;
};

}  // namespace fairlead::console
