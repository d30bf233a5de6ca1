#include "ctl/replication/verbs.h"

#include <poll.h>
#include <unistd.h>

#include <thread>

#include "base/text.h"
#include "base/units.h"
#include "base/url.h"
#include "ctl/archive/follower.h"
#include "ctl/cli/input.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/address.h"
#include "ctl/replication/process.h"
#include "ctl/snapshot/archives.h"
#include "server/replicator/promotion.h"
#include "server/replicator/switchover.h"

namespace fairlead::ctl {
namespace {

using replicator::ClusterStatus;

void must(const Status& status) {
  if (!status.is_ok()) fail(kExitError, std::string(status.message()));
}

// The global TLS and user flags are the defaults for both clusters.
ClientOptions side_options(Context& c, const std::string& side) {
  ClientOptions options = client_options(c);
  options.endpoints.clear();
  for (const std::string& text : c.list(side))
    if (!trimmed(text).empty()) options.endpoints.emplace_back(trimmed(text));
  if (options.endpoints.empty()) fail(kExitBadArgs, "--" + side + " needs the client endpoints of a cluster");
  check_endpoints(options.endpoints, "--" + side);
  if (c.given(side + "-cacert")) options.tls.cacert = c.text(side + "-cacert");
  if (c.given(side + "-cert") || c.given(side + "-key")) {
    options.tls.cert = c.text(side + "-cert");
    options.tls.key = c.text(side + "-key");
    if (options.tls.cert.empty() != options.tls.key.empty())
      fail(kExitBadArgs, "--" + side + "-cert and --" + side + "-key must be used together");
  }
  std::string user = c.text(side + "-user");
  if (const char* variable = getenv(side == "from" ? "FAIRLEADCTL_FROM_USER" : "FAIRLEADCTL_TO_USER");
      variable != nullptr && user.empty())
    user = variable;
  if (!user.empty()) {
    const size_t colon = user.find(':');
    options.token.clear();
    options.user = user.substr(0, colon);
    options.password =
        colon == std::string::npos ? ask_password("Password for --" + side + "-user: ") : user.substr(colon + 1);
  }
  return options;
}

struct Clusters {
  Clusters(Context& c, EtcdSource::Options etcd)
      : from("source", side_options(c, "from")),
        to("target", side_options(c, "to"), from.options()),
        source(process, from, std::move(etcd)) {}
  Process process;
  GrpcConnection from, to;
  AnySource source;
};

// A single mismatch can be caused by a change of keep-versions between the two calls.
void verify_periodically(const ClientOptions& from, const ClientOptions& to, std::chrono::nanoseconds interval) {
  constexpr int kMismatchesMax = 3;
  constexpr std::chrono::nanoseconds kFirstRetry = std::chrono::seconds(2);
  Process process;
  GrpcConnection connection("source", from), target("target", to, from);
  AnySource source(process, connection, {true, nullptr});
  int mismatches = 0;
  for (auto pause = std::min(kFirstRetry, interval);;) {
    std::this_thread::sleep_for(pause);
    const Result<int64_t> revision = source.compare_keys(target);
    pause = revision.is_ok() ? interval : std::min(2 * pause, interval);
    if (revision.is_ok()) {
      mismatches = 0;
      process.log("the hashes of the source and the target match at revision " + std::to_string(*revision));
    } else if (revision.code() == Code::kDataLoss) {
      if (++mismatches == kMismatchesMax) must(revision.status());
      pause = std::min(kFirstRetry, interval);
    } else if (pause == interval) {
      process.log("warning: cannot compare the hashes: " + std::string(revision.status().message()));
    }
  }
}

void replicate_archive(Context& c) {
  Process process;
  reject_empty(c, "from-archive");
  const backup::Location location = open_location(c, c.text("from-archive"));
  archive::ArchiveSource source(process, *location.store,
                                {location.dir(), c.text("backup-name"), encryption_key(c), unix_ms});
  GrpcConnection target("target", side_options(c, "to"));
  catch_signals();
  const Status status = replicator::Replicator(process, source, target, target.options().user).run();
  if (status.code() != Code::kCancelled) must(status);
}

void check_source_flags(const Context& c) {
  const bool from_archive = c.given("from-archive");
  for (const Flag& flag : c.command().own_flags()) {
    const std::string& name = flag.name;
    if (!flag.changed || name.starts_with("to") || name == "from-archive" || name == "result-file") continue;
    if (from_archive != (name.starts_with("s3-") || name == "encryption-key-file" || name == "backup-name"))
      fail(kExitBadArgs, "--" + name + (from_archive ? " cannot be used with" : " needs") + " --from-archive");
  }
}

void replicate(Context& c) {
  begin_result(c, backup::Reason::kError);
  client_options(c);
  check_source_flags(c);
  if (c.given("from-archive")) return replicate_archive(c);
  const std::chrono::nanoseconds interval(c.nanos("verify-interval"));
  if (interval.count() < 0) fail(kExitBadArgs, "--verify-interval must not be negative");
  Clusters clusters(c, {c.on("drop-v2"), nullptr});
  const ClientOptions &from = clusters.from.options(), &to = clusters.to.options();
  if (c.on("fence-only")) return must(replicator::Replicator(clusters.process, clusters.source, clusters.to).fence());
  if (interval.count() > 0) std::thread(verify_periodically, from, to, interval).detach();
  catch_signals();
  const bool has_source_login = !from.user.empty() || !to.token.empty();
  const Status status = replicator::Replicator(clusters.process, clusters.source, clusters.to,
                                               has_source_login ? std::nullopt : std::optional(to.user))
                            .run();
  if (status.code() != Code::kCancelled) must(status);
}

// The promotion cannot be undone, so an impatient Enter must not confirm it.
std::function<bool()> isolation_typed(bool confirmed) {
  return [confirmed]() mutable {
    pollfd input{STDIN_FILENO, POLLIN, 0};
    std::string line;
    if (confirmed || isatty(STDIN_FILENO) != 1 || poll(&input, 1, 0) != 1 || !standard_input().next(line))
      return confirmed;
    confirmed = trimmed(line) == "isolated";
    if (!confirmed) fputs("Still waiting for etcd to stop. If no client can reach it, type 'isolated'.\n", stderr);
    return confirmed;
  };
}

void print_primary(replicator::Connection& cluster, const char* prefix) {
  const Result<ClusterStatus> status = replicator::status_of(cluster);
  printf("%s the primary", prefix);
  if (status.is_ok())
    printf(", at revision %s of timeline %s", std::to_string(status->revision()).c_str(),
           hex(replicator::timeline_of(*status)).c_str());
  puts(".");
}

int64_t command_timeout_ms(Context& c) { return c.nanos("command-timeout") / kNanosPerMs; }

// With --timeline, a delayed or repeated command cannot undo a later switchover.
void check_timeline(Context& c, const ClusterStatus& standby) {
  const uint64_t expected = goal_of(c).timeline, actual = replicator::timeline_of(standby);
  if (expected != 0 && expected != actual)
    fail(kExitError, "the cluster is on timeline " + hex(actual) + ", not " + hex(expected) + "; nothing was changed");
}

void abort_switchover(Context& c, Clusters& clusters, replicator::Switchover& steps) {
  if (c.given("timeline"))
    if (const Result<ClusterStatus> target = replicator::status_of(clusters.to); target.is_ok())
      check_timeline(c, *target);
  const Status status = steps.abort(command_timeout_ms(c));
  if (!status.is_ok()) {
    // An empty cluster at the target's address means that the target is lost, too.
    const Result<ClusterStatus> target = replicator::status_of(clusters.to);
    if (target.is_ok() ? !target->timelines().empty() : !replicator::is_retryable(target.status())) must(status);
    if (!c.on("force"))
      fail(kExitError, std::string(status.message()) +
                           "\nThe target may have been promoted. If it is lost or stopped for good, add --force.");
    must(steps.force_abort());
    fputs(
        "Warning: the target may have been promoted. Never let it serve clients or finish this switchover: delete its "
        "data.\n",
        stderr);
  }
  puts("No switchover is in progress now. The source accepts writes.");
}

[[noreturn]] void fail_switchover(Context& c, Clusters& clusters, replicator::Switchover& steps, const Status& cause) {
  std::string outcome = "This run has not fenced the source.";
  if (steps.started()) {
    const Status aborted = steps.abort(command_timeout_ms(c));
    if (!aborted.is_ok()) clusters.process.log(std::string(aborted.message()));
    outcome = aborted.is_ok()
                  ? "The switchover was rolled back, and the source accepts writes."
                  : "The source may still be fenced. Run this command again to finish the switchover, or add --abort.";
  }
  fail(cause.code() == Code::kCancelled ? kExitInterrupted : kExitError, std::string(cause.message()) + "\n" + outcome);
}

void switchover(Context& c) {
  begin_result(c, backup::Reason::kError);
  client_options(c);
  if (c.on("force") && !c.on("abort"))
    fail(kExitBadArgs, "--force only applies to --abort; if the source is lost, use 'promote --force'");
  if (c.on("abort") && (c.on("dry-run") || c.on("source-isolated")))
    fail(kExitBadArgs, "--abort cannot be combined with --dry-run or --source-isolated");
  if (c.nanos("timeout") <= 0) fail(kExitBadArgs, "--timeout must be positive");
  Clusters clusters(c, {c.on("drop-v2") || c.on("abort"), isolation_typed(c.on("source-isolated"))});
  replicator::Switchover steps(clusters.process, clusters.source, clusters.to);
  if (c.on("abort")) return abort_switchover(c, clusters, steps);

  bool needed = false;
  ClusterStatus target;
  must(replicator::retry_for(clusters.process, command_timeout_ms(c), [&]() -> Status {
    ASSIGN_OR_RETURN(needed, steps.check());
    ASSIGN_OR_RETURN(target, replicator::status_of(clusters.to));
    return {};
  }));
  if (!needed) return print_primary(clusters.to, "The target is already");
  check_timeline(c, target);
  printf("Source: %s (%s)\nTarget: %s (revision %s%s)\n", c.text("from").c_str(),
         clusters.source.is_etcd() ? "etcd" : "Fairlead", c.text("to").c_str(),
         std::to_string(target.revision()).c_str(), target.seeding() ? ", still seeding" : "");
  if (target.verified())
    puts(
        "This continues an earlier switchover. If etcd is stopped and its alarm was disarmed since, its later writes "
        "are lost.");
  else
    puts(
        clusters.source.is_etcd()
            ? "etcd will be fenced with a CORRUPT alarm. The target becomes the primary once clients cannot reach etcd."
            : "The source will stop serving clients, and the target will become the primary.");
  if (c.on("dry-run")) {
    puts("The checks passed. This was a dry run; nothing was changed.");
    return;
  }
  if (!c.on("yes")) confirm();
  flush_output();
  catch_signals();
  if (const Status status = steps.run(c.nanos("timeout") / kNanosPerMs); !status.is_ok())
    fail_switchover(c, clusters, steps, status);
  print_primary(clusters.to, "The target is now");
  puts(clusters.source.is_etcd()
           ? "Point the clients at it, and do not start etcd again."
           : "Point the clients at it. To make the source its standby, run 'replicate' with --from and --to swapped.");
}

void print_possible_loss(const ClusterStatus& status) {
  if (status.role() == ClusterStatus::DEMOTED) {
    puts("This cluster was demoted. Every write that its successor has accepted is missing.");
  } else {
    const int64_t revision = status.seeding() ? status.complete_revision() : status.revision();
    printf("The standby has the source's writes up to revision %s. Writes of the last %s may be missing.\n",
           std::to_string(revision).c_str(), format_duration(status.lag_ms() * kNanosPerMs).c_str());
    if (const int64_t lag = status.revision() + status.lag_revisions() - revision; lag > 0)
      printf("At the last contact, the source was %s ahead.\n", format_count(lag, "revision").c_str());
    if (!status.consistent()) puts("Leases, users and v2 keys may be older than that revision.");
  }
  puts(
      "If the other cluster still serves clients, both accept writes after the promotion, and a lock can have two "
      "holders.");
}

// A cluster that rejects the credentials is not lost either.
void check_source_is_lost(Context& c, Process& process, const ClusterStatus& standby) {
  GrpcConnection connection("source", side_options(c, "from"));
  const Result<ClusterStatus> source = AnySource(process, connection, {true, nullptr}).status();
  if (replicator::is_retryable(source.status())) return;
  must(source.status());
  const uint64_t timeline = replicator::timeline_of(standby);
  if (source->role() == ClusterStatus::PRIMARY &&
      (replicator::timeline_of(*source) == timeline || replicator::successor_of(timeline, *source) != nullptr))
    fail(kExitError, "the source responds and accepts writes, so nothing was changed; use a switchover");
}

void promote(Context& c) {
  begin_result(c, backup::Reason::kError);
  Process process;
  if (client_options(c).endpoints.empty()) fail(kExitBadArgs, "--endpoints needs the client endpoints of the standby");
  GrpcConnection cluster("endpoint", client_options(c));
  if (c.number("bump-revision") < 1) fail(kExitBadArgs, "--bump-revision must be positive");
  ClusterStatus status;
  must(replicator::retry_for(process, command_timeout_ms(c), [&]() -> Status {
    ASSIGN_OR_RETURN(status, replicator::status_of(cluster));
    return {};
  }));
  if (status.role() == ClusterStatus::PRIMARY) return print_primary(cluster, "The cluster is already");
  check_timeline(c, status);
  if (c.given("from")) check_source_is_lost(c, process, status);
  if (status.seeding() && status.complete_revision() == 0)
    fail(kExitError, "the standby has never had a complete copy of its source: restore a backup instead");
  print_possible_loss(status);
  flush_output();
  if (!c.on("force"))
    fail(kExitError,
         "a promotion without the source can lose writes: use 'switchover', or add --force if the source is lost");
  must(replicator::retry_for(process, command_timeout_ms(c),
                             [&] { return replicator::force_promote(process, cluster, c.number("bump-revision")); }));
  print_primary(cluster, "The cluster is now");
}

Command& add_cluster_flags(Command& verb) {
  for (const auto& [side, name] : {std::pair<std::string, std::string>{"from", "source"}, {"to", "target"}}) {
    if (side == "to" && verb.name() == "promote") continue;  // It takes --endpoints.
    verb.flag(Kind::kList, side, "", "client endpoints of the " + name)
        .flag(Kind::kString, side + "-cacert", "", "CA bundle for the " + name + ", instead of --cacert")
        .flag(Kind::kString, side + "-cert", "", "client certificate for the " + name + ", instead of --cert")
        .flag(Kind::kString, side + "-key", "", "client key for the " + name + ", instead of --key")
        .flag(Kind::kString, side + "-user", "", "username[:password] for the " + name + ", instead of --user");
  }
  return verb.flag(Kind::kBool, "drop-v2", "false", "accept an etcd source with v2 keys, which are not copied")
      .exact_arguments(0);
}

}  // namespace

void add_replication_verbs(Command& root) {
  add_cluster_flags(root.add("replicate --from ENDPOINTS --to ENDPOINTS",
                             "Makes an empty cluster a standby of Fairlead or etcd, and keeps it current", replicate))
      .flag(Kind::kDuration, "verify-interval", "1h",
            "time between comparisons of the hashes of all keys; 0 disables them")
      .flag(Kind::kBool, "fence-only", "false",
            "after a forced promotion of the target: wait for the source, demote it, and exit")
      .flag(Kind::kString, "from-archive", "", "follow the archive at this URL instead of a cluster")
      .flag(Kind::kString, "backup-name", "", "the --name of the archive, if the URL has several ('*': the newest)");
  add_key_flag(add_store_flags(*root.child("replicate")));
  add_cluster_flags(root.add("switchover --from ENDPOINTS --to ENDPOINTS",
                             "Fences the source and promotes its standby, without losing writes", switchover))
      .flag(Kind::kBool, "yes", "false", "do not ask for confirmation")
      .flag(Kind::kBool, "dry-run", "false", "only check that the switchover can start")
      .flag(Kind::kBool, "abort", "false", "cancel an unfinished switchover, so that the source accepts writes again")
      .flag(Kind::kBool, "force", "false", "with --abort: continue if the target is unreachable")
      .flag(Kind::kBool, "source-isolated", "false",
            "confirm that clients cannot reach the etcd source, instead of waiting for it to stop")
      .flag(Kind::kDuration, "timeout", "10m",
            "time after which the switchover stops retrying or waiting, and is rolled back");
  add_cluster_flags(root.add("promote --force", "Promotes a standby whose source is lost", promote))
      .flag(Kind::kBool, "force", "false", "accept that the source's last writes may be missing")
      .flag(Kind::kInt, "bump-revision", std::to_string(replicator::kRevisionBumpDefault),
            "amount to add to the revision, so that clients notice the loss")
      .exact_arguments(0);
  for (const char* verb : {"switchover", "promote"})
    root.child(verb)
        ->flag(Kind::kString, "timeline", "", "fail unless the standby is on this timeline")
        .flag(Kind::kString, "result-file", "", "write an error to this file, as JSON");
}

}  // namespace fairlead::ctl
