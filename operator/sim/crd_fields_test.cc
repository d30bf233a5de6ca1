// Compares the field lists in operator/crd with the schemas in manifests/crds, in both directions: names, types, enum
// values and defaults. Fields that are only passed to Jobs are checked by their effect on the Job.
#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "operator/controller/jobs.h"
#include "operator/crd/tasks.h"
#include "operator/crd/types.h"
#include "operator/kube/yaml.h"

namespace fairlead::crd {
namespace {

using kube::at;
using Paths = std::set<std::string>;
using Schemas = std::map<std::string, json>;  // by path; the root is ""

// Adds `schema` and its descendants to `all`, and returns a value in which every field is present.
json flatten(const json& schema, const std::string& path, Schemas& all) {
  all[path] = schema;
  const json& type = at(schema, {"type"});
  if (schema.contains("enum")) return schema["enum"][0];
  if (type == "array") return json::array({flatten(schema["items"], path + "[0]", all)});
  if (type == "boolean") return true;
  if (type != "object") return type == "integer" ? json(1) : json("1");
  json object = json::object();
  for (const auto& item : at(schema, {"properties"}).items())
    object[item.key()] = flatten(item.value(), path.empty() ? item.key() : path + "." + item.key(), all);
  return object;
}

struct Definition {
  explicit Definition(const std::string& plural) {
    const json crd = kube::parse_yaml_file("manifests/crds/fairlead" + plural + ".yaml").value().at(0);
    sample = flatten(crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"], "", schemas);
  }
  Schemas schemas;
  json sample;
};

bool is_within(const std::string& path, const Paths& roots) {
  for (const std::string& root : roots)
    if (path == root || path.starts_with(root + ".")) return true;
  return false;
}

struct Exceptions {
  Paths unmapped;         // in the schema, but not in the field list
  Paths server_defaults;  // only the API server applies the default
  Paths undeclared;       // in the field list, but not in the schema
};

void expect_same_field(const json& schema, const json& mapped, bool same_default) {
  EXPECT_EQ(at(schema, {"type"}), at(mapped, {"type"}));
  if (schema.contains("enum") && mapped.contains("enum")) {
    EXPECT_EQ(schema["enum"].get<Paths>(), mapped["enum"].get<Paths>());
  }
  if (same_default && schema.contains("default") && !schema["default"].is_object()) {
    EXPECT_EQ(schema["default"], at(mapped, {"default"}));
  }
}

template <typename Kind>
void expect_agreement(const std::string& plural, Exceptions except) {
  const Definition definition(plural);
  json mapped;
  Status ignored;  // The sample combines fields that exclude each other.
  Fields f(definition.sample, &ignored, &mapped);
  Kind object;
  f.convert(object);
  ClusterStatus common;
  f.field("status.conditions", common.conditions);
  f.field("status.observedGeneration", common.observed_generation);
  if (plan::Snapshot snapshot; plural == "restores") f.field("status.snapshot", snapshot);

  for (const std::string& path : except.unmapped) EXPECT_TRUE(definition.schemas.contains(path)) << path;
  except.unmapped.insert({"apiVersion", "kind", "metadata"});
  except.undeclared.insert("metadata");
  // The loop visits a parent before its children.
  for (const auto& [path, schema] : definition.schemas) {
    SCOPED_TRACE(path);
    if (schema.contains("x-kubernetes-preserve-unknown-fields")) except.undeclared.insert(path);
    if (!mapped.contains(path)) {
      EXPECT_TRUE(is_within(path, except.unmapped)) << "missing in the field list";
      continue;
    }
    expect_same_field(schema, mapped[path], !except.server_defaults.contains(path));
    if (at(mapped[path], {"default"}).is_object()) except.unmapped.insert(path);  // passed on as raw JSON
  }
  for (const auto& item : mapped.items())
    EXPECT_TRUE(definition.schemas.contains(item.key()) || is_within(item.key(), except.undeclared))
        << item.key() << " is missing in the schema";
}

TEST(CrdFields, Cluster) {
  expect_agreement<Cluster>(
      "clusters",
      {{"spec.bootstrap.restore"}, {"spec.tls.mode", "spec.clientService.type"}, {"spec.bootstrap.clusterDomain"}});
}
TEST(CrdFields, Member) { expect_agreement<Member>("members", {}); }
TEST(CrdFields, Operation) {
  expect_agreement<plan::Request>("operations",
                                  {{"spec.clusterRef", "spec.recoverQuorum.acceptDataLoss", "spec.rotateCertificates",
                                    "spec.promote.acceptDataLoss", "spec.reseed.acceptDataLoss", "spec.listBackups"},
                                   {"spec.ttlSecondsAfterFinished"}});
}
TEST(CrdFields, Backup) { expect_agreement<plan::Backup>("backups", {{"spec.clusterRef", "spec.timeoutSeconds"}}); }
TEST(CrdFields, Schedule) {
  expect_agreement<plan::Schedule>(
      "backupschedules", {{"spec.clusterRef", "spec.schedule", "spec.timeZone", "spec.store", "spec.timeoutSeconds"}});
}
TEST(CrdFields, Restore) {
  expect_agreement<plan::RestoreRequest>(
      "restores", {{"spec.clusterRef", "spec.source", "spec.users", "spec.timeoutSeconds"}, {"spec.bumpRevision"}});
}

json without_descriptions(json schema) {
  if (!schema.is_object()) return schema;
  schema.erase("description");
  for (json& child : schema) child = without_descriptions(child);
  return schema;
}

TEST(CrdFields, FieldsThatAreCopiedBetweenKindsHaveOneSchema) {
  const auto schema = [](const char* plural, const std::string& path) {
    return without_descriptions(Definition(plural).schemas.at(path));
  };
  const json store = schema("clusters", "spec.backup.store"), restore = schema("clusters", "spec.bootstrap.restore");
  EXPECT_EQ(schema("backups", "spec.store"), store);
  EXPECT_EQ(schema("clusters", "spec.replication.source.archive.store"), store);
  EXPECT_EQ(schema("restores", "spec.source.store"), store);
  for (const char* path : {"spec.store", "spec.clusterRef", "spec.timeoutSeconds", "spec.verify"})
    EXPECT_EQ(schema("backupschedules", path), schema("backups", path));
  for (const auto& item : restore["properties"].items())
    EXPECT_EQ(item.value(), schema("restores", "spec." + item.key()));
}

TEST(CrdFields, EveryFieldOfAStoreReachesTheJob) {
  const json sample = Definition("backups").sample["spec"]["store"];
  for (const char* other : {"s3", "volume"}) {
    json store = sample;
    store.erase(other);
    const json leaves = store.flatten();
    for (const auto& leaf : leaves.items()) {
      json backup = {{"status", {{"store", store}}}};
      backup["status"]["store"][json::json_pointer(leaf.key())] = "marker";
      EXPECT_NE(ops::backup_job(backup, plan::Task::kSave, Cluster(), {}).dump().find("marker"), std::string::npos)
          << leaf.key();
    }
  }
}

TEST(CrdFields, EachValueOfUsersGivesADifferentRestoreJob) {
  const json values = Definition("restores").schemas.at("spec.users")["enum"];
  std::set<std::string> jobs;
  for (const json& users : values)
    jobs.insert(ops::restore_job({}, Cluster(), {}, {{"spec", {{"users", users}}}}, {}, {}).dump());
  EXPECT_EQ(jobs.size(), values.size());
}

}  // namespace
}  // namespace fairlead::crd
