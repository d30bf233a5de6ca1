// Checks that the operator's writes to the simulated API server keep backups and restores safe: for example, no volume
// is deleted before the final backup is complete. See rules 9, 27 and 30 to 34 in operator/plan/README.md.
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
  // Reports `message` as a violation of `rule` unless `condition` is true.
  using Expect = std::function<void(bool condition, int rule, const std::string& message)>;
  BackupChecker(ObjectsByResource& objects, Expect expect) : objects_(objects), expect_(std::move(expect)) {}

  void check_any_write(const WriteRecord& r);  // Call for writes by all clients, to collect the results of Jobs.
  // Returns true if the caller need not check the write further. `deleted` means that the write is a deletion.
  bool check_operator_write(const WriteRecord& r, bool deleted);
  // Checks the FairleadCluster update with which a restore replaces the members.
  void check_restore(const Json& before, const Json& after);
  bool has_data(const Json& cluster);  // True if any started member still has its data.

 private:
  const Json& find(const char* resource, const Json& in_namespace_of, const std::string& name);
  // Returns whether the cluster has a complete backup whose description contains `name_part`. The description is
  // "BACKUP for:RESTORE;", where RESTORE names the FairleadRestore that requested the backup, or is empty.
  bool has_complete_backup(const std::string& cluster_uid, const char* name_part);
  void check_job_creation(const Json& job);
  void check_snapshot_deletion(const Json& backup);
  void check_backup_write(const WriteRecord& r, bool deleted);

  ObjectsByResource& objects_;
  const Expect expect_;
  std::map<std::string, Json> restored_;   // restore Job results by claim name
  std::map<std::string, int> run_counts_;  // how often each restore (by UID) ran or backup (by name) was created
};

}  // namespace fairlead::apisim
