// Tracks the cluster metadata under /0 in etcd's v2 store: members, removed members and the cluster version.
//
// Each write under /0 increments the v2 index (X-Etcd-Index), so a WAL replay must count these writes. In etcd 3.4, /0
// is also the only place that records the membership at a known log index.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/bolt/etcd.h"
#include "server/import/etcd_wal.h"

namespace fairlead::import {

class V2Cluster {
 public:
  void load(std::string_view path, std::string_view value);  // Loads one key under /0.
  static bool is_changed_by(const WalEntry& entry);          // May return false positives.
  uint64_t apply(const WalEntry& entry);                     // Applies such an entry; returns the number of writes.

  const std::string& version() const { return version_; }  // empty until the cluster version is set
  void export_to(bolt::EtcdState& state) const;

 private:
  uint64_t change_members(std::string_view change);
  bool is_any_url_in_use(const std::vector<std::string>& peer_urls, uint64_t except) const;

  std::map<uint64_t, bolt::EtcdMember> members_;
  std::set<uint64_t> removed_;
  std::string version_;
};

}  // namespace fairlead::import
