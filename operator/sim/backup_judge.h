// The part of judge_log() that is about backups and restores: rules 30 to 34, and 27 for a total loss.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "operator/apiserver/server.h"

namespace fairlead::apisim {

using JudgedWorld = std::map<std::string, std::map<ObjectKey, ObjectPtr>>;  // by resource, just before the write

class BackupJudge {
 public:
  using Demand = std::function<void(bool holds, int rule, const std::string& what)>;
  BackupJudge(JudgedWorld& world, Demand demand) : world_(world), demand_(std::move(demand)) {}

  void by_anybody(const WriteRecord& r);
  bool by_operator(const WriteRecord& r, bool deleted);  // true: the write is of a kind that only this part judges
  void members_replaced(const Json& before, const Json& after);

 private:
  const Json& find(const char* resource, const Json& beside, const std::string& name);
  bool has_data(const Json& cluster);
  bool has_complete_backup(const std::string& cluster_uid, const char* role);
  void job_created(const Json& job);
  void snapshot_removed(const Json& backup);
  void backup_written(const WriteRecord& r, bool deleted);

  JudgedWorld& world_;
  const Demand demand_;
  std::map<std::string, Json> restored_;    // what Jobs reported, by the name of the claim that they filled
  std::map<std::string, int> carried_out_;  // by the UID of a FairleadRestore, or the name of a scheduled backup
};

}  // namespace fairlead::apisim
