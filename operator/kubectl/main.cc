// The entry point and command line of kubectl-fairlead.

#include <CLI/CLI.hpp>
#include <iostream>

#include "base/build_info.h"
#include "base/point_in_time.h"
#include "base/time.h"
#include "operator/kubectl/verbs.h"

namespace fairlead::kubectl {
namespace {

struct Command {
  Verb* verb = nullptr;
  Options options;
};

// An unset shell variable must neither turn into a default, such as the newest backup, nor swallow a --dry-run.
CLI::Option* add_text(CLI::App& app, const char* name, std::string& value, const char* help) {
  return app.add_option(name, value, help)->check([](const std::string& text) {
    return text.empty() || text.starts_with("--") ? "needs a value" : "";
  });
}

void add_connection_flags(CLI::App& app, ConnectionOptions& o) {
  add_text(app, "-n,--namespace", o.ns, "Namespace of the cluster (default: from the context)");
  add_text(app, "--context", o.context, "Kubeconfig context to use");
  add_text(app, "--kubeconfig", o.kubeconfig, "Kubeconfig file (default: $KUBECONFIG, or ~/.kube/config)");
  add_text(app, "-s,--server", o.server, "Address of the Kubernetes API server");
  add_text(app, "--token", o.token, "Bearer token for the API server");
  add_text(app, "--certificate-authority", o.certificate_authority, "CA certificate file for the API server");
}

CLI::App& add_verb(CLI::App& app, Command& command, const char* name, Verb* verb, const char* help) {
  CLI::App& sub = *app.add_subcommand(name, help);
  sub.callback([&command, verb] { command.verb = verb; });
  sub.footer("'kubectl fairlead --help' lists the global flags, such as --namespace.");
  add_text(sub, "cluster", command.options.cluster, "Name of the FairleadCluster");
  return sub;
}

// Commands that change a cluster require its name.
void add_change_flags(CLI::App& app, Options& o) {
  app.get_option("cluster")->required();
  app.add_flag("--wait", o.wait, "Wait for the result (default); --wait=false returns immediately");
  const auto set_timeout = [&o](const std::string& text) {
    o.timeout = std::chrono::nanoseconds(parse_duration_with_days(text).value_or(-1));
    if (o.timeout.count() < 0) throw CLI::ValidationError("--timeout", "expected a duration such as 90s or 1h");
  };
  app.add_option_function<std::string>("--timeout", set_timeout, "How long to wait; 0 waits forever (default: 30m)");
}

void add_task_flags(CLI::App& app, Options& o) {
  add_change_flags(app, o);
  add_text(app, "--name", o.name, "Name of the object that is created (default: generated)");
}

void add_yes_flag(CLI::App& app, Options& o) { app.add_flag("-y,--yes", o.yes, "Do not ask for confirmation"); }

void add_store_flags(CLI::App& app, StoreOptions& o) {
  app.option_defaults()->group("Backup store (overrides the cluster's spec.backup.store)");
  CLI::Option* bucket = add_text(app, "--bucket", o.bucket, "S3 bucket");
  add_text(app, "--endpoint", o.endpoint, "URL of the S3 service")->needs(bucket);
  add_text(app, "--region", o.region, "Region of the bucket")->needs(bucket);
  add_text(app, "--proxy", o.proxy, "URL of a proxy to the S3 service")->needs(bucket);
  add_text(app, "--credentials-secret", o.credentials_secret,
           "Secret with the S3 access key (default: workload identity)")
      ->needs(bucket);
  add_text(app, "--ca-secret", o.ca_secret, "Secret with the S3 service's ca.crt")->needs(bucket);
  add_text(app, "--claim", o.claim, "PersistentVolumeClaim that holds the backups")->excludes(bucket);
  add_text(app, "--prefix", o.prefix, "Path prefix in the bucket or volume");
  add_text(app, "--encryption-key-secret", o.encryption_key_secret, "Secret with the encryption key");
}

void check_store_flags(const StoreOptions& o) {
  if (!o.bucket.empty() || !o.claim.empty()) return;
  if (!o.prefix.empty()) throw CLI::RequiresError("--prefix", "--bucket or --claim");
  if (!o.encryption_key_secret.empty()) throw CLI::RequiresError("--encryption-key-secret", "--bucket or --claim");
}

void add_backup_flags(CLI::App& app, Options& o) {
  add_task_flags(app, o);
  add_text(app, "--verify", o.verify, "Verify the backup by reading it, or by restoring it into a temporary member")
      ->transform(CLI::IsMember({"Checksum", "Restore"}, CLI::ignore_case));
  add_store_flags(app, o.store);
}

void add_restore_flags(CLI::App& app, Options& o) {
  add_task_flags(app, o);
  add_yes_flag(app, o);
  RestoreOptions& r = o.restore;
  CLI::Option* object =
      add_text(app, "--backup", r.backup, "FairleadBackup to restore (default: the newest good backup)");
  add_text(app, "--path", r.path, "Directory or file to restore from, relative to the backup store's prefix");
  CLI::Option* volume =
      add_text(app, "--data-volume", r.data_volume, "Restore from the retained PersistentVolumeClaim of a member");
  app.add_flag("--dry-run", r.dry_run, "Validate the snapshot without changing the cluster");
  app.add_flag("--safety-backup", r.safety_backup,
               "Back up the current data first (default); --safety-backup=false skips this");
  app.add_flag("--allow-other-cluster", r.allow_other_cluster, "Accept a snapshot of another cluster");
  add_text(app, "--users", r.users, "Whether to keep or reset the snapshot's users and roles")
      ->transform(CLI::IsMember({"Keep", "Reset"}, CLI::ignore_case));
  app.add_option("--bump-revision", r.bump_revision, "Amount to add to the revision, which makes watchers relist")
      ->check(CLI::Range(int64_t{0}, INT64_MAX));
  add_store_flags(app, o.store);
  add_text(app, "--to-time", r.time, "Restore the archive to this time: RFC 3339, or like '10m ago'")
      ->transform([](const std::string& text) {
        const auto now = std::chrono::system_clock::now().time_since_epoch();
        const std::optional<int64_t> ms = parse_point_in_time(text, now / std::chrono::milliseconds(1));
        if (!ms) throw CLI::ValidationError(std::string(kPointInTimeHelp));
        return format_rfc3339(Timestamp::from_ms(*ms), kSignificantDigits);
      });
  app.add_option("--to-rev", r.revision, "Restore the archive to this revision")
      ->check(CLI::Range(int64_t{1}, INT64_MAX))
      ->excludes("--to-time");
  add_text(app, "--timeline", r.timeline, "Timeline of the archive to restore");
  object->excludes(volume);
  for (CLI::Option* source : {object, volume})
    source->excludes("--path", "--bucket", "--claim", "--to-time", "--to-rev", "--timeline");
}

void add_move_leader_flags(CLI::App& app, Options& o) {
  add_task_flags(app, o);
  add_text(app, "member", o.member, "The new leader (default: a ready follower)");
}

void add_hibernate_flags(CLI::App& app, Options& o) {
  add_change_flags(app, o);
  add_yes_flag(app, o);
  CLI::Option* undo = app.add_flag("--undo", o.undo, "Start the members again");
  app.add_option("--replicas", o.replicas, "Number of members after --undo (default: as before hibernation)")
      ->check(CLI::Range(1, 7))
      ->needs(undo);
}

void add_recover_quorum_flags(CLI::App& app, Options& o) {
  add_task_flags(app, o);
  add_yes_flag(app, o);
  add_text(app, "--from", o.member, "Member to recover from; 'why --verbose' shows which has the newest data")
      ->required();
}

void add_switchover_flags(CLI::App& app, Options& o) {
  add_task_flags(app, o);
  add_yes_flag(app, o);
  app.add_flag("--abort", o.abort, "Cancel an unfinished switchover, so that the source accepts writes again");
  app.add_flag("--source-isolated", o.source_isolated, "Confirm that clients cannot reach the etcd source")
      ->excludes("--abort");
}

void add_report_flags(CLI::App& app, ReportOptions& o) {
  add_text(app, "-o,--output", o.output, "File to create (default: CLUSTER-report-TIME.tar.gz)");
  add_text(app, "--operator-namespace", o.operator_namespace, "Namespace of the operator")->capture_default_str();
  app.add_option("--tail", o.tail_lines, "Number of lines to include from each log; 0 omits logs")
      ->check(CLI::Range(0, 1'000'000))
      ->capture_default_str();
}

void add_ui_flags(CLI::App& app, UiOptions& o) {
  app.add_option("--port", o.port, "Local port to listen on (default: a free one)");
  app.add_flag("--open", o.open, "Start a browser (default); --open=false only prints the URL");
  add_text(app, "--tls-secret", o.tls_secret, "Secret with ca.crt, tls.crt and tls.key (default: CLUSTER-client)");
}

void add_verbs(CLI::App& app, Command& c) {
  add_verb(app, c, "status", status, "Show a cluster's health, members and backups");
  add_verb(app, c, "why", why, "Explain what is wrong and suggest the next command")
      .add_flag("--verbose", c.options.verbose, "Also list the next action, all abnormal conditions and warnings");
  add_verb(app, c, "members", members, "List the members");
  add_ui_flags(add_verb(app, c, "ui", ui, "Open the web console through a port forward"), c.options.ui);
  add_backup_flags(add_verb(app, c, "backup", backup, "Take a backup"), c.options);
  add_text(add_verb(app, c, "backups", backups, "List the backup store, including earlier clusters of this name"),
           "--path", c.options.restore.path, "Directory to list, relative to the store's prefix, or . for all of it");
  add_restore_flags(add_verb(app, c, "restore", restore, "Replace the data with a backup"), c.options);
  add_move_leader_flags(add_verb(app, c, "move-leader", move_leader, "Transfer leadership to another member"),
                        c.options);
  add_hibernate_flags(add_verb(app, c, "hibernate", hibernate, "Stop all members and keep their volumes"), c.options);
  add_recover_quorum_flags(
      add_verb(app, c, "recover-quorum", recover_quorum, "Rebuild a cluster from one member's data"), c.options);
  add_switchover_flags(add_verb(app, c, "switchover", switchover, "Make a standby the primary, without losing writes"),
                       c.options);
  CLI::App& force = add_verb(app, c, "promote", promote, "Make a standby the primary after its source was lost");
  add_task_flags(force, c.options);
  add_yes_flag(force, c.options);
  force.add_flag("--source-isolated", c.options.source_isolated,
                 "Confirm that the source accepts no writes, and do not ask it");
  for (CLI::App* verb :
       {&add_verb(app, c, "drill", drill, "Let a standby accept writes for a test"),
        &add_verb(app, c, "reseed", reseed, "Replace a cluster's data with its source's, as a standby")}) {
    add_task_flags(*verb, c.options);
    add_yes_flag(*verb, c.options);
  }
  add_report_flags(add_verb(app, c, "report", report, "Write a support bundle without secrets"), c.options.report);
}

// In reverse, as CLI11 takes them. Unlike kubectl it reads "-n=x" as the value "=x", and "--yes=" as "--yes".
std::vector<std::string> arguments_of(int argc, char** argv) {
  std::vector<std::string> words;
  for (int i = argc - 1; i > 0; i--) {
    std::string& word = words.emplace_back(argv[i]);
    if (word.starts_with('-') && word.find('=') == word.size() - 1) throw CLI::ValidationError(word, "needs a value");
    if (word.starts_with("-n=") || word.starts_with("-s=") || word.starts_with("-o=")) word.erase(2, 1);
  }
  return words;
}

Exit parse_and_run(int argc, char** argv) {
  Command command;
  CLI::App app("Inspect and operate Fairlead clusters on Kubernetes.", "kubectl fairlead");
  app.fallthrough()->require_subcommand(0, 1);
  app.set_version_flag("--version", version_text("kubectl-fairlead"));
  add_connection_flags(app, command.options.connection);
  add_verbs(app, command);
  try {
    app.parse(arguments_of(argc, argv));
    check_store_flags(command.options.store);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? Exit::kOk : Exit::kUsage;
  }
  if (command.verb == nullptr) {
    std::cerr << app.help();
    return Exit::kUsage;
  }
  const Result<Exit> result = run(command.verb, command.options);
  if (result.is_ok()) return *result;
  std::cerr << "error: " << result.status().message() << "\n";
  return Exit::kFailed;
}

}  // namespace
}  // namespace fairlead::kubectl

int main(int argc, char** argv) { return static_cast<int>(fairlead::kubectl::parse_and_run(argc, argv)); }
