// Implements the read-only commands: status, why and members.

#include <iostream>
#include <map>

#include "operator/kubectl/diagnosis.h"
#include "operator/kubectl/target.h"
#include "operator/kubectl/terminal.h"

namespace fairlead::kubectl {

namespace {

constexpr size_t kWarningsMax = 10;

// A user who may read only the cluster still gets its status. kNotFound means that an older operator lacks the
// resource.
Objects or_warn(Result<Objects> objects) {
  if (objects.is_ok()) return *std::move(objects);
  if (objects.code() != Code::kNotFound) std::cerr << "warning: " << objects.status().message() << "\n";
  return {};
}

std::map<std::string, Json> by_name(const Objects& objects) {
  std::map<std::string, Json> found;
  for (const Json& object : objects) found[name_of(object)] = object;
  return found;
}

void print_section(std::vector<std::string> header, Rows rows) {
  if (rows.empty()) return;
  rows.insert(rows.begin(), std::move(header));
  std::cout << "\n" << table(rows);
}

Exit readiness(const Json& cluster, bool stale) {
  return !stale && is_true(cluster, "Ready") && is_true(cluster, "Available") ? Exit::kOk : Exit::kNotReady;
}

Rows headline(const Target& target, const std::optional<Diagnosis>& stale) {
  const Json& cluster = target.cluster;
  const std::string ready =
      stale ? "Unknown (" + stale->cause + ")"
            : string_at(condition(cluster, "Ready"), {"status"}) + " (" + explanation(cluster, "Ready") + ")";
  return {{"Cluster:", target.ns + "/" + target.name}, {"Ready:", ready}};
}

std::string member_table(const Target& target) {
  auto objects = by_name(or_warn(target.list(kMembers)));
  auto pods = by_name(or_warn(target.list(kube::gvr::kPods)));
  Rows rows = {{"MEMBER", "ID", "ROLE", "READY", "STATUS", "VERSION", "DB-SIZE", "NODE"}};
  for (const Json& member : at(target.cluster, {"status", "members"})) {
    const std::string name = string_at(member, {"name"});
    rows.push_back({name, string_at(member, {"id"}), string_at(member, {"role"}),
                    bool_at(member, {"ready"}) ? "True" : "False", string_at(member, {"reason"}),
                    string_at(member, {"fairleadVersion"}), string_at(objects[name], {"status", "dbSize"}),
                    string_at(pods[name], {"spec", "nodeName"})});
  }
  return table(rows);
}

Objects tasks_of(const Target& target) {
  Objects tasks;
  for (const Gvr& gvr : {kOperations, kBackups, kRestores}) {
    for (Json& task : or_warn(target.list(gvr))) tasks.push_back(std::move(task));
  }
  return tasks;
}

// Backups of an earlier cluster with the same name do not count, unless this one has adopted its volumes.
std::string last_backup(const Json& cluster, const Objects& tasks) {
  const std::string founder = string_at(cluster, {"status", "intent", "foundingUID"});
  const std::string uid = founder.empty() ? string_at(cluster, {"metadata", "uid"}) : founder;
  std::string last;
  for (const Json& task : tasks) {
    if (string_at(task, {"kind"}) != "FairleadBackup" || !is_true(task, "Complete")) continue;
    if (const std::string of = string_at(task, {"status", "clusterUID"}); !of.empty() && of != uid) continue;
    last = std::max(last, string_at(task, {"status", "snapshot", "time"}) + " (" + name_of(task) + ")");
  }
  return last;
}

void print_unfinished(const Objects& tasks) {
  Rows rows;
  for (const Json& task : tasks) {
    if (is_true(task, "Complete") || is_true(task, "Failed")) continue;
    rows.push_back({string_at(task, {"kind"}) + "/" + name_of(task), explanation(task, "Complete")});
  }
  print_section({"IN PROGRESS", "STATUS"}, rows);
}

void print_schedules(const Target& target) {
  Rows rows;
  for (const Json& schedule : or_warn(target.list(kSchedules))) {
    rows.push_back(
        {name_of(schedule), string_at(schedule, {"spec", "schedule"}),
         string_at(schedule, {"status", "lastSuccessfulTime"}),
         bool_at(schedule, {"spec", "suspend"}) ? "suspended" : string_at(schedule, {"status", "nextScheduleTime"}),
         schedule_problem(schedule)});
  }
  print_section({"SCHEDULE", "RULE", "LAST-SUCCESS", "NEXT", "PROBLEM"}, rows);
}

void print_abnormal_conditions(const Objects& objects) {
  Rows rows;
  for (const Json& object : objects) {
    for (const Json& one : at(object, {"status", "conditions"})) {
      const std::string type = string_at(one, {"type"}), truth = string_at(one, {"status"});
      if (!is_abnormal(one)) continue;
      rows.push_back(
          {name_of(object), type + "=" + truth, string_at(one, {"lastTransitionTime"}), explanation(object, type)});
    }
  }
  print_section({"OBJECT", "CONDITION", "SINCE", "REASON"}, rows);
}

void print_warnings(const Objects& events) {
  Rows rows;
  for (const Json& event : events) {
    if (string_at(event, {"type"}) != "Warning") continue;
    rows.push_back({string_at(event, {"reason"}), event_time(event), string_at(event, {"involvedObject", "name"}),
                    string_at(event, {"message"})});
  }
  if (rows.size() > kWarningsMax) rows.erase(rows.begin(), rows.end() - kWarningsMax);
  print_section({"WARNING", "LAST-SEEN", "OBJECT", "MESSAGE"}, rows);
}

}  // namespace

Result<Exit> status(const Target& target, const Options&) {
  const Json& reported = at(target.cluster, {"status"});
  const Objects tasks = tasks_of(target);
  const std::optional<Diagnosis> stale = stale_status(target);
  Rows rows = headline(target, stale);
  if (readiness(target.cluster, stale.has_value()) == Exit::kOk) {
    if (const std::optional<Diagnosis> problem = diagnose(target)) rows.push_back({"Warning:", problem->cause});
  }
  for (const auto& [title, field] : {std::pair("Cluster ID:", "clusterID"),
                                     {"Quorum:", "quorum"},
                                     {"Leader:", "leader"},
                                     {"Version:", "fairleadVersion"},
                                     {"DB size:", "dbSize"}}) {
    rows.push_back({title, string_at(reported, {field})});
  }
  if (const Json& r = at(reported, {"replication"}); !r.is_null()) {
    const std::string lag = r.contains("lagSeconds") ? ", lag " + at(r, {"lagSeconds"}).dump() + " s" : "";
    rows.push_back({"Role:", string_at(r, {"role"}) + ", timeline " + string_at(r, {"timeline"}) + lag});
  }
  if (const Json& a = at(reported, {"archive"}); a.contains("lastRecoverableTime"))
    rows.push_back(
        {"Recoverable:", string_at(a, {"firstRecoverableTime"}) + " to " + string_at(a, {"lastRecoverableTime"})});
  rows.push_back({"Last backup:", last_backup(target.cluster, tasks)});
  if (const Json& last = at(reported, {"lastRestore"}); !last.is_null()) {
    rows.push_back({"Last restore:", string_at(last, {"time"}) + " (" + string_at(last, {"location"}) + ")"});
  }
  std::cout << table(rows) << "\n" << member_table(target);
  print_schedules(target);
  print_unfinished(tasks);
  return readiness(target.cluster, stale.has_value());
}

Result<Exit> why(const Target& target, const Options& options) {
  const std::optional<Diagnosis> stale = stale_status(target), problem = stale ? stale : diagnose(target);
  Rows rows = problem ? Rows{{"Cause:", problem->cause}, {"Run:", problem->command + "  # " + problem->runbook}}
                      : headline(target, stale);
  if (!options.verbose) {
    std::cout << table(rows);
    return readiness(target.cluster, stale.has_value());
  }
  rows.push_back({"Next action:", string_at(target.cluster, {"status", "plan", "next"})});
  rows.push_back({"Because:", string_at(target.cluster, {"status", "plan", "why"})});
  std::cout << table(rows);
  Objects objects(1, target.cluster);
  const auto add = [&](const Objects& more) { objects.insert(objects.end(), more.begin(), more.end()); };
  for (const Gvr& gvr : {kMembers, kSchedules}) add(or_warn(target.list(gvr)));
  print_abnormal_conditions(objects);
  const Objects tasks = tasks_of(target);
  print_unfinished(tasks);
  add(tasks);
  for (const Gvr& gvr : {kube::gvr::kPods, kube::gvr::kPersistentVolumeClaims}) add(or_warn(target.list(gvr)));
  add(or_warn(target.list(kube::gvr::kPods, "fairlead.io/job-of")));
  print_warnings(or_warn(target.events(objects)));
  return readiness(target.cluster, stale.has_value());
}

Result<Exit> members(const Target& target, const Options&) {
  std::cout << member_table(target);
  return Exit::kOk;
}

}  // namespace fairlead::kubectl
