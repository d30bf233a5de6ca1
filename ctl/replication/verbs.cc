#include "ctl/replication/verbs.h"

#include <poll.h>
#include <unistd.h>

#include <nlohmann/json.hpp>
#include <thread>

#include "base/backoff.h"
#include "base/join.h"
#include "base/text.h"
#include "base/units.h"
#include "base/url.h"
#include "ctl/backup/archiver/follower.h"
#include "ctl/backup/commands/point.h"
#include "ctl/cli/input.h"
#include "ctl/cli/print.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/address.h"
#include "ctl/client/changes.h"
#include "ctl/replication/standby/promotion.h"
#include "ctl/replication/standby/switchover.h"
#include "ctl/stream/process.h"
#include "ctl/stream/sources/any_source.h"
#include "server/state/feature_level.h"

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
  Clusters(Context& c, const AnySource::Options& options)
      : from("source", side_options(c, "from")),
        to("target", side_options(c, "to"), from.options()),
        source(process, from, options) {}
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
  AnySource source(process, connection, {.drop_v2 = true});
  int mismatches = 0;
  Backoff backoff(kFirstRetry, interval);
  for (auto pause = backoff.next();;) {
    std::this_thread::sleep_for(pause);
    const Result<int64_t> revision = source.compare_keys(target);
    pause = revision.is_ok() ? interval : backoff.next();
    if (revision.is_ok()) {
      mismatches = 0;
      process.log("the hashes of the source and the target match at revision " + std::to_string(*revision));
    } else if (revision.code() == Code::kDataLoss) {
      if (++mismatches == kMismatchesMax) must(revision.status());
      backoff.reset();
      pause = backoff.next();
    } else if (pause == interval) {
      process.log("warning: cannot compare the hashes: " + std::string(revision.status().message()));
    }
  }
}

void replicate_archive(Context& c) {
  Process process;
  reject_empty(c, "from-archive");
  const backup::Location location = open_location(c, c.text("from-archive"));
  archive::ArchiveSource source(
      process, *location.store,
      {location.dir(), c.text("backup-name"), backup::key_reader(c.text("encryption-key-file"), encryption_key(c)),
       unix_ms, goal_of(c).timeline});
  GrpcConnection target("target", side_options(c, "to"));
  catch_signals();
  const Status status = replicator::Replicator(process, source, target, {target.options().user}).run();
  if (status.code() != Code::kCancelled) must(status);
}

void check_source_flags(const Context& c) {
  const bool from_archive = c.given("from-archive");
  for (const Flag& flag : c.command().own_flags()) {
    const std::string& name = flag.name;
    if (!flag.changed || name.starts_with("to") || name == "from-archive" || name == "result-file") continue;
    if (from_archive !=
        (name.starts_with("s3-") || name == "encryption-key-file" || name == "backup-name" || name == "timeline"))
      fail(kExitBadArgs, "--" + name + (from_archive ? " cannot be used with" : " needs") + " --from-archive");
  }
}

// An endpoint's URL may have a password, which is not used and must not be shown.
std::string addresses_of(const ClientOptions& cluster) {
  std::vector<std::string> addresses;
  addresses.reserve(cluster.endpoints.size());
  for (const std::string& endpoint : cluster.endpoints) {
    const size_t scheme = endpoint.find("://"), at = endpoint.rfind('@');
    const bool has_login = scheme != std::string::npos && at != std::string::npos && !endpoint.starts_with("unix");
    addresses.push_back(has_login ? endpoint.substr(0, scheme + 3) + endpoint.substr(at + 1) : endpoint);
  }
  return join(addresses, ",");
}

std::string fence_command(const std::string& old_primary, const ClientOptions& promoted) {
  const bool has_more_flags = promoted.tls.given() || !promoted.user.empty();
  return "fairleadctl replicate --fence-only --from " + old_primary + " --to " + shell_quote(addresses_of(promoted)) +
         (has_more_flags ? " (with the TLS and user flags of both clusters)" : "");
}

void replicate(Context& c) {
  begin_result(c, backup::Reason::kError);
  client_options(c);
  check_source_flags(c);
  if (c.given("from-archive")) return replicate_archive(c);
  const std::chrono::nanoseconds interval(c.nanos("verify-interval"));
  if (interval.count() < 0) fail(kExitBadArgs, "--verify-interval must not be negative");
  std::string reader = "standby";
  if (const std::vector<std::string> target = c.list("to"); !target.empty())
    reader += " " + parse_address(std::string(trimmed(target.front())), false).text();
  Clusters clusters(c, {c.on("drop-v2"), reader});
  const ClientOptions &from = clusters.from.options(), &to = clusters.to.options();
  const bool has_source_login = !from.user.empty() || !to.token.empty();
  replicator::Replicator replicator(
      clusters.process, clusters.source, clusters.to,
      {has_source_login ? std::nullopt : std::optional(to.user), fence_command(shell_quote(addresses_of(from)), to),
       fence_command(shell_quote(addresses_of(to)), from)});
  if (c.on("fence-only")) return must(replicator.fence());
  if (interval.count() > 0) std::thread(verify_periodically, from, to, interval).detach();
  catch_signals();
  const Status status = replicator.run();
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

// With `-w json`, standard output has only the result, and the text for people goes to standard error.
class Output {
 public:
  explicit Output(Context& c) : json_(Printer(c).format() == Format::kJson) {
    if (const Format format = Printer(c).format(); !json_ && format != Format::kSimple)
      fputs("Warning: this command supports only the output formats simple and json\n", stderr);
  }

  void line(const std::string& text) const {
    fprintf(json_ ? stderr : stdout, "%s\n", text.c_str());
    flush_output();
  }
  void result(const char* outcome, const Result<ClusterStatus>& status) const {
    if (!json_) return;
    nlohmann::ordered_json json = {{"outcome", outcome}};
    if (status.is_ok())
      json.update({{"revision", status->revision()}, {"timeline", hex(replicator::timeline_of(*status))}});
    puts(json.dump().c_str());
  }
  void primary(replicator::Connection& cluster, const std::string& subject, bool promoted) const {
    const Result<ClusterStatus> status = replicator::status_of(cluster);
    const bool drill = status.is_ok() && replicator::has_test_data(*status);
    std::string text =
        subject + (promoted ? " is now " : " is already ") + (drill ? "a primary for a drill" : "the primary");
    if (status.is_ok())
      text += ", at revision " + std::to_string(status->revision()) + " of timeline " +
              hex(replicator::timeline_of(*status));
    line(text + ".");
    result(promoted ? "promoted" : "unchanged", status);
  }

 private:
  const bool json_;
};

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
  const Output output(c);
  output.line("No switchover is in progress now. The source accepts writes.");
  output.result("aborted", clusters.source.status());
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

// A fenced etcd takes no writes until it is known to have stopped, so what prevents that must be found beforehand.
void describe_stop_of_etcd(Context& c, replicator::Source& etcd, const Output& output) {
  const replicator::Answer detectable = etcd.watch_members();
  if (detectable.is_yes())
    return output.line("The promotion waits until these members have stopped: " + detectable.detail + ".");
  const std::string problem =
      "the switchover cannot tell when etcd has stopped, because " + detectable.detail +
      ". Once the source is fenced, cut off etcd's clients, and then type 'isolated' or run the "
      "command again with --source-isolated";
  if (c.on("dry-run")) fail(kExitError, problem + ". This was a dry run; nothing was changed");
  fprintf(stderr, "Warning: %s\n", problem.c_str());
}

void switchover(Context& c) {
  begin_result(c, backup::Reason::kError);
  client_options(c);
  if (c.on("force") && !c.on("abort"))
    fail(kExitBadArgs, "--force only applies to --abort; if the source is lost, use 'promote --force'");
  if (c.on("abort") && (c.on("dry-run") || c.on("source-isolated")))
    fail(kExitBadArgs, "--abort cannot be combined with --dry-run or --source-isolated");
  if (c.nanos("timeout") <= 0) fail(kExitBadArgs, "--timeout must be positive");
  Clusters clusters(c, {.drop_v2 = c.on("drop-v2") || c.on("abort"), .keep_kind = true});
  replicator::Switchover steps(clusters.process, clusters.source, clusters.to,
                               {isolation_typed(c.on("source-isolated")), goal_of(c).timeline});
  if (c.on("abort")) return abort_switchover(c, clusters, steps);

  bool needed = false;
  ClusterStatus target;
  must(replicator::retry_for(clusters.process, command_timeout_ms(c), [&]() -> Status {
    ASSIGN_OR_RETURN(needed, steps.check());
    ASSIGN_OR_RETURN(target, replicator::status_of(clusters.to));
    return {};
  }));
  const Output output(c);
  if (!needed) return output.primary(clusters.to, "The target", false);
  check_timeline(c, target);
  const bool from_etcd = clusters.source.is_etcd();
  output.line("Source: " + c.text("from") + (from_etcd ? " (etcd)" : " (Fairlead)") + "\nTarget: " + c.text("to") +
              " (revision " + std::to_string(target.revision()) + (target.seeding() ? ", still seeding)" : ")"));
  if (target.verified())
    output.line(
        "This continues an earlier switchover. If etcd is stopped and its alarm was disarmed since, its later writes "
        "are lost.");
  else
    output.line(
        from_etcd
            ? "etcd will be fenced with a CORRUPT alarm. The target becomes the primary once clients cannot reach etcd."
            : "The source will stop serving clients, and the target will become the primary.");
  if (from_etcd && !c.on("source-isolated")) describe_stop_of_etcd(c, clusters.source, output);
  if (c.on("dry-run")) {
    // Other errors come from a lagging standby or a compaction, which the switchover itself waits for.
    if (const Result<int64_t> compared = clusters.source.compare_keys(clusters.to); compared.code() == Code::kDataLoss)
      must(compared.status());
    output.line("The checks passed. This was a dry run; nothing was changed.");
    return output.result("checked", target);
  }
  if (!c.on("yes")) confirm();
  flush_output();
  catch_signals();
  if (const Status status = steps.run(c.nanos("timeout") / kNanosPerMs); !status.is_ok())
    fail_switchover(c, clusters, steps, status);
  output.primary(clusters.to, "The target", true);
  output.line(
      from_etcd
          ? "Point the clients at it, and do not start etcd again."
          : "Point the clients at it. To make the source its standby, run 'replicate' with --from and --to swapped.");
}

void print_possible_loss(const ClusterStatus& status, const Output& output) {
  if (status.role() == ClusterStatus::DEMOTED) {
    output.line("This cluster was demoted. Every write that its successor has accepted is missing.");
  } else {
    const int64_t revision = status.seeding() ? status.complete_revision() : status.revision();
    output.line("The standby has the source's writes up to revision " + std::to_string(revision) +
                ". Writes of the last " + format_duration(status.lag_ms() * kNanosPerMs) + " may be missing.");
    if (const int64_t lag = status.revision() + status.lag_revisions() - revision; lag > 0)
      output.line("At the last contact, the source was " + format_count(lag, "revision") + " ahead.");
    if (!status.consistent()) output.line("Leases, users and v2 keys may be older than that revision.");
  }
  output.line(
      "If the other cluster still serves clients, both accept writes after the promotion, and a lock can have two "
      "holders.");
}

// Returns whether the source has restarted empty.
bool check_source_is_lost(const ClientOptions& source, Process& process, const ClusterStatus& standby) {
  const replicator::Answer alive = accepts_writes(process, source, standby);
  if (alive.is_yes())
    fail(kExitError,
         "the source responds and accepts writes at " + alive.detail + ", so nothing was changed; use a switchover");
  if (alive.kind == replicator::Answer::kUnknown)
    fail(kExitError, "cannot tell whether the source is lost, so nothing was changed: " + alive.detail +
                         ". If you are sure that it accepts no writes, omit --from");
  if (!alive.detail.empty())
    fprintf(stderr, "Warning: %s, and accepts writes. Stop it, or make it a standby\n", alive.detail.c_str());
  return !alive.detail.empty();
}

// A standby that has lost its data and restarted is a primary too, but promoting it again is no success.
void check_was_promoted(Context& c, const ClusterStatus& primary) {
  if (primary.timelines_size() < 2 && (primary.revision() <= 1 || c.given("from")))
    fail(kExitError, "the cluster is a primary that was never promoted, at revision " +
                         std::to_string(primary.revision()) +
                         "; nothing was changed. Check --endpoints. If this was the standby, it has lost its data: "
                         "restore a backup");
  const uint64_t expected = goal_of(c).timeline;
  if (expected != 0 && replicator::successor_of(expected, primary) == nullptr) check_timeline(c, primary);
}

void promote(Context& c) {
  begin_result(c, backup::Reason::kError);
  Process process;
  const Output output(c);
  if (client_options(c).endpoints.empty()) fail(kExitBadArgs, "--endpoints needs the client endpoints of the standby");
  GrpcConnection cluster("endpoint", client_options(c));
  if (c.number("bump-revision") < 1) fail(kExitBadArgs, "--bump-revision must be positive");
  const bool drill = c.on("drill");
  if (drill && (c.on("force") || c.given("from")))
    fail(kExitBadArgs, "--drill cannot be combined with --force or --from, which are for a source that is lost");
  ClusterStatus status;
  must(replicator::retry_for(process, command_timeout_ms(c), [&]() -> Status {
    ASSIGN_OR_RETURN(status, replicator::status_of(cluster));
    return {};
  }));
  if (status.role() == ClusterStatus::PRIMARY && replicator::has_test_data(status) != drill && (drill || c.on("force")))
    fail(kExitError,
         drill ? "the cluster is a primary, and not a standby; nothing was changed"
               : "the cluster is a copy from a drill or a restore test, which may have test data and lacks all later "
                 "writes of its source. To keep its data anyway, save a snapshot of it and restore that");
  if (status.role() == ClusterStatus::PRIMARY) {
    check_was_promoted(c, status);
    return output.primary(cluster, "The cluster", false);
  }
  check_timeline(c, status);
  const ClientOptions source = c.given("from") ? side_options(c, "from") : ClientOptions();
  const bool source_is_empty = c.given("from") && check_source_is_lost(source, process, status);
  if (status.seeding() && status.complete_revision() == 0)
    fail(kExitError, "the standby has never had a complete copy of its source: restore a backup instead");
  if (drill && status.feature_level() < state::kLevelAncestry)
    fail(kExitError, "a drill needs feature level 8: upgrade and start all members of the standby");
  if (!drill) print_possible_loss(status, output);
  if (!drill && !c.on("force"))
    fail(
        kExitError,
        "a promotion without the source can lose writes: use 'switchover', or add --force if the source is lost. For a "
        "test while the source keeps serving, add --drill");
  must(replicator::retry_for(process, command_timeout_ms(c), [&] {
    return replicator::force_promote(process, cluster,
                                     drill ? replicator::RoleRequest::DRILL : replicator::RoleRequest::FORCE_PROMOTE,
                                     c.number("bump-revision"));
  }));
  output.primary(cluster, "The cluster", true);
  if (drill)
    return output.line(
        "Its source is still the primary, and has no standby now. After the drill, start this cluster with empty data "
        "directories and --fairlead-start-as-standby, and run 'replicate' again.");
  if (status.role() == ClusterStatus::DEMOTED)
    return output.line("If the cluster that had replaced this one is a primary, stop it. It cannot be demoted.");
  if (source_is_empty) return;
  const std::string old_primary = c.given("from") ? shell_quote(addresses_of(source)) : "OLD_PRIMARY";
  output.line("If the former primary can return, keep this running until it has demoted that cluster: " +
              fence_command(old_primary, cluster.options()));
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
      .flag(Kind::kString, "backup-name", "", "the --name of the archive, if the URL has several ('*': any)")
      .flag(Kind::kString, "timeline", "", "the timeline of the archive to follow, if several are current");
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
      .flag(Kind::kBool, "drill", "false", "promote the standby for a test, while its source remains the primary")
      .flag(Kind::kInt, "bump-revision", std::to_string(replicator::kRevisionBumpDefault),
            "amount to add to the revision, so that clients notice the loss")
      .exact_arguments(0);
  for (const char* verb : {"switchover", "promote"})
    root.child(verb)
        ->flag(Kind::kString, "timeline", "", "fail unless the standby is on this timeline")
        .flag(Kind::kString, "result-file", "", "write an error to this file, as JSON");
}

}  // namespace fairlead::ctl
