// Checks the API server's write log against the safety rules for backups and restores (27 and 30 to 34 in
// operator/plan/README.md). It is called by judge_log().
#pragma once

#include <functional>
#include <map>
#include <string>

#include "operator/apiserver/server.h"

namespace fairlead::apisim {

// Objects by resource, as they were just before the write.
using ObjectsByResource = std::map<std::string, std::map<ObjectKey, ObjectPtr>>;

class BackupChecker {
 public:
  using Demand = std::function<void(bool holds, int rule, const std::string& what)>;
  BackupChecker(ObjectsByResource& world, Demand demand) : world_(world), demand_(std::move(demand)) {}

  void check_any_write(const WriteRecord& r);
  bool check_operator_write(const WriteRecord& r, bool deleted);  // Returns true if no other check applies.
  void members_replaced(const Json& before, const Json& after);

 private:
  const Json& find(const char* resource, const Json& beside, const std::string& name);
  bool has_data(const Json& cluster);
  bool has_complete_backup(const std::string& cluster_uid, const char* role);
  void job_created(const Json& job);
  void snapshot_removed(const Json& backup);
  void backup_written(const WriteRecord& r, bool deleted);

  ObjectsByResource& world_;
  const Demand demand_;
  std::map<std::string, Json> restored_;    // restore Job results by claim name
  std::map<std::string, int> run_counts_;   // run count by FairleadRestore UID or scheduled backup name
};

}  // namespace fairlead::apisim
