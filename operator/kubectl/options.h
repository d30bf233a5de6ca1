// The parsed flags and the exit codes of the kubectl plugin. main.cc describes each flag.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

namespace fairlead::kubectl {

enum class Exit : uint8_t { kOk = 0, kFailed = 1, kUsage = 2, kNotReady = 3, kTimeout = 4 };

struct ConnectionOptions {
  std::string kubeconfig, context, ns, server, token, certificate_authority;
};

struct StoreOptions {  // where backups are stored
  std::string bucket, endpoint, region, proxy, credentials_secret, ca_secret;
  std::string claim;  // a PersistentVolumeClaim to use instead of a bucket
  std::string prefix, encryption_key_secret;
};

struct RestoreOptions {
  // The source is `backup` (a FairleadBackup), `path` (in the backup store) or `data_volume` (a member's PVC). `users`
  // is "Keep" or "Reset", and applies to the snapshot's etcd users and roles.
  std::string backup, path, data_volume, users;
  std::string time, timeline;  // These and `revision` select a point in an archive.
  std::optional<int64_t> revision;
  std::optional<int64_t> bump_revision;  // the amount to add to the restored revision
  bool dry_run = false;
  bool safety_backup = true;         // backs up the current data first
  bool allow_other_cluster = false;  // accepts a snapshot of another cluster
};

struct ReportOptions {  // for the support bundle
  std::string output;
  std::string operator_namespace = "fairlead-system";
  int tail_lines = 10'000;
};

struct UiOptions {
  uint16_t port = 0;
  bool open = true;
  std::string tls_secret;
};

struct Options {
  ConnectionOptions connection;
  std::string cluster;
  bool yes = false;  // skips the confirmation prompt
  bool wait = true;
  std::chrono::nanoseconds timeout = std::chrono::minutes(30);  // 0 waits forever.
  std::string name;                                             // the name of the object to create
  std::string member;                                           // for move-leader and recover-quorum
  std::string verify;                                           // how to verify a new backup: "Checksum" or "Restore"
  bool verbose = false;                                         // for `why`, which explains the cluster's state
  bool undo = false;                                            // for hibernate: restarts the stopped members
  int replicas = 0;                                             // for hibernate --undo; 0 keeps the member count
  bool abort = false, source_isolated = false;                  // for switchover; the latter also for promote
  StoreOptions store;
  RestoreOptions restore;
  ReportOptions report;
  UiOptions ui;
};

}  // namespace fairlead::kubectl
