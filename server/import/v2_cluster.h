// What etcd keeps about its cluster below /0 of its v2 store: members, removed members and the cluster's version.
//
// Each write there takes an index of the store, so a replay must know which entries write how often. For etcd 3.4 it is
// also the only record of the members at a known index of the log.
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
  void load(std::string_view path, std::string_view value);  // a file below /0
  static bool is_changed_by(const WalEntry& entry);          // or may be
  uint64_t apply(const WalEntry& entry);                     // of those. Returns the number of writes

  const std::string& version() const { return version_; }  // empty: not decided yet
  void export_to(bolt::EtcdState& state) const;

 private:
  uint64_t change_members(std::string_view change);
  bool is_taken(const std::vector<std::string>& peer_urls, uint64_t except) const;

  std::map<uint64_t, bolt::EtcdMember> members_;
  std::set<uint64_t> removed_;
  std::string version_;
};

}  // namespace fairlead::import
