// Everything is read at two fixed revisions before the first write, so a compaction cannot interrupt a rollback.
#include "ctl/verbs/rollback.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <utility>

#include "ctl/backup/commands/point.h"
#include "ctl/backup/history/messages.h"
#include "ctl/cli/go_format.h"
#include "ctl/cli/input.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/bulk.h"
#include "ctl/verbs/rollback_quotas.h"
#include "ctl/verbs/verbs.h"
#include "proto/replication.grpc.pb.h"

namespace fairlead::ctl {
namespace {

constexpr int64_t kListingKeys = 5000;
constexpr size_t kPlanBytesMax = size_t{1} << 30;

bool is_compacted(const grpc::Status& status) {
  return is_etcd_error(status, "mvcc: required revision has been compacted");
}

pb::RangeRequest keys_with(const std::string& prefix, int64_t revision, int64_t limit) {
  pb::RangeRequest request;
  request.set_key(prefix.empty() ? std::string(1, '\0') : prefix);
  request.set_range_end(prefix_end(prefix));
  request.set_revision(revision);
  request.set_limit(limit);
  request.set_keys_only(true);
  return request;
}

// The keys of a prefix at one revision, without values, a page at a time.
class Listing {
 public:
  Listing(Client& client, const std::string& prefix, int64_t revision, Bulk::Check check)
      : client_(client), request_(keys_with(prefix, revision, kListingKeys)), check_(std::move(check)) {
    read_page();
  }

  const mvccpb::KeyValue* front() const { return at_ < page_.kvs_size() ? &page_.kvs(at_) : nullptr; }
  void pop() {
    if (++at_ < page_.kvs_size() || !page_.more()) return;
    request_.set_key(page_.kvs(at_ - 1).key() + '\0');
    read_page();
  }

 private:
  void read_page() {
    const grpc::Status status = client_.call<pb::KV>(&pb::KV::Stub::Range, request_, &page_, true);
    check_(status);
    at_ = 0;
  }

  Client& client_;
  pb::RangeRequest request_;
  Bulk::Check check_;
  pb::RangeResponse page_;
  int at_ = 0;
};

// The keys of the prefix at a point of an archive.
struct Archived {
  int64_t revision = 0;
  std::map<std::string, mvccpb::KeyValue> keys;
  std::string generation_url;
  bool was_chosen = false;  // The user has named the timeline or the generation.
  bool through_proxy = false;
};

// What the endpoint reveals about the cluster behind it.
struct Identity {
  Ancestry line;  // For etcd, and through a proxy, the cluster ID stands for the timeline.
  bool is_proxy = false;
};

Identity identify(Client& client) {
  using fairleadpb::Replication;
  fairleadpb::ReplicationStatus reply;
  const grpc::Status status =
      client.call<Replication>(&Replication::Stub::Status, fairleadpb::ReplicationStatusRequest(), &reply, true);
  if (status.error_code() != grpc::StatusCode::UNIMPLEMENTED) {
    must(status);
    return {replicator::ancestry_of(reply)};
  }
  pb::MemberListResponse members;
  must(client.call<pb::Cluster>(&pb::Cluster::Stub::MemberList, pb::MemberListRequest(), &members, true));
  pb::StatusResponse member;
  must(client.call<pb::Maintenance>(&pb::Maintenance::Stub::Status, pb::StatusRequest(), &member, true));
  return {{{.id = member.header().cluster_id()}}, members.header().cluster_id() == 0};
}

// A proxy hides Fairlead's timeline, so the user must name it, unless the archive is of an etcd with this cluster ID.
Status check_history_is_known(const Identity& cluster, const history::Inventory& inventory, const archive::Goal& goal) {
  const bool is_own_etcd = inventory.timelines() == std::vector{cluster.line.timeline()};
  if (!cluster.is_proxy || goal.timeline != 0 || inventory.items().empty() || is_own_etcd) return {};
  return history::choose_a_timeline(inventory,
                                    "the endpoint is a gRPC proxy, which does not tell whether the archive is of this "
                                    "cluster. Use the endpoint of a member, or name the cluster's history",
                                    inventory.timelines(), false);
}

Result<Archived> read_prefix(const archive::Replay& replay, const std::string& prefix, archive::Point& point) {
  Archived out;
  size_t bytes = 0;
  const archive::KeyVisitor collect = [&](const mvcc::KeyRecord& record) {
    if (!record.key.starts_with(prefix)) return Status();
    const std::string key(record.key);
    if (const auto old = out.keys.extract(key)) bytes -= key.size() + old.mapped().value().size();
    if (record.tombstone()) return Status();
    mvccpb::KeyValue& kv = out.keys[key];
    kv.set_key(key);
    kv.set_value(std::string(record.value));
    kv.set_lease(record.lease);
    kv.set_create_revision(record.create);
    kv.set_mod_revision(record.position.main);
    bytes += key.size() + record.value.size();
    return bytes <= kPlanBytesMax
               ? Status()
               : invalid_argument(
                     "the prefix exceeds 1 GiB. Nothing was written. Roll back narrower prefixes one at a time");
  };
  ASSIGN_OR_RETURN(point, replay.read(collect));
  out.revision = point.revision;
  return out;
}

struct PrefixRestorer final : archive::Restorer {
  PrefixRestorer(const backup::Store& from, std::string wanted) : store(from), prefix(std::move(wanted)) {}

  Status restore(const backup::Candidate&, const Limits&) override {
    return internal_error("a rollback reads no snapshot");
  }
  Status restore(const archive::Replay& replay, const Limits& limits) override {
    archive::Point point;
    ASSIGN_OR_RETURN(archived, read_prefix(replay, prefix, point));
    archived.generation_url = store.url(replay.generation().dir);
    RETURN_IF_ERROR(archive::check_revision(point, limits));
    report_point(store, replay, point);
    return {};
  }
  void log(const std::string& message) override { fprintf(stderr, "%s\n", message.c_str()); }

  const backup::Store& store;
  const std::string prefix;
  Archived archived;
};

Result<Archived> read_archived(Context& c, Client& client) {
  const backup::Location location = open_location(c, c.text("from-archive"));
  archive::Catalog catalog(*location.store);
  ASSIGN_OR_RETURN(archive::Listing listing, archive::read_archives(catalog, location, c.text("backup-name")));
  const archive::Contents contents = archive::make_contents(*location.store, std::move(listing), {}, unix_ms());
  archive::Recovery recovery = recovery_of(c, location, contents, encryption_key(c));
  const Identity cluster = identify(client);
  RETURN_IF_ERROR(check_history_is_known(cluster, contents.inventory, recovery.goal));
  recovery.cluster = cluster.line;
  PrefixRestorer restorer(*location.store, c.text("prefix"));
  RETURN_IF_ERROR(archive::recover(catalog, contents, recovery, restorer));
  restorer.archived.was_chosen = recovery.goal.timeline != 0;
  restorer.archived.through_proxy = cluster.is_proxy;
  return std::move(restorer.archived);
}

// A timeline does not prove that the archive has this cluster's history: a cloned or reverted disk keeps its timeline, and a
// proxy's namespace changes the names of keys. So the keys that have existed since the archived revision serve as witnesses.
class Witnesses {
 public:
  explicit Witnesses(const Archived& archived) : archived_(archived) {}

  void compare(const mvccpb::KeyValue& live, bool has_value) {
    if (live.create_revision() > archived_.revision) return;
    const auto then = archived_.keys.find(live.key());
    const bool agrees =
        then != archived_.keys.end() && then->second.create_revision() == live.create_revision() &&
        (live.mod_revision() > archived_.revision ||
         (then->second.mod_revision() == live.mod_revision() && (!has_value || then->second.value() == live.value())));
    any_agrees_ = any_agrees_ || agrees;
    if (!agrees && !contradiction_) contradiction_ = live.key();
  }

  // Exits unless the archive may be used.
  void check() const {
    const std::string revision = "revision " + std::to_string(archived_.revision);
    if (archived_.through_proxy && (contradiction_ || !any_agrees_))
      fail_backup(
          invalid_argument("the keys of this prefix do not confirm that the archive is of the cluster behind this gRPC "
                           "proxy, and that the proxy has no namespace. Nothing was written. Use the endpoint of a "
                           "member, and put any namespace before the prefix"));
    if (!contradiction_) return;
    const std::string problem = "the archive does not have this cluster's history, because they disagree on " +
                                go_quote(*contradiction_) + " at " + revision +
                                ". It may be of a clone or of another cluster, or from before a disk was reverted";
    if (!archived_.was_chosen)
      fail_backup(invalid_argument(problem +
                                   ". Nothing was written. Without --from-archive, a rollback uses the cluster's own "
                                   "history. To write the other data anyway, pass " +
                                   archived_.generation_url));
    fprintf(stderr, "Warning: %s\n", problem.c_str());
  }

 private:
  const Archived& archived_;
  bool any_agrees_ = false;
  std::optional<std::string> contradiction_;
};

struct Plan {
  int64_t from = 0;  // the store's revision when the plan was made
  int64_t to = 0;
  std::vector<Change> changes;
  size_t unchanged = 0, bytes = 0;
  std::vector<std::string> lease_gone;
  std::vector<std::string> leased;  // keys that differ but have a live lease at either revision
};

class Planner {
 public:
  Planner(const Context& c, Client& client)
      : client_(client),
        bulk_(client),
        prefix_(c.text("prefix")),
        to_(c.number("to-rev")),
        revive_(c.on("revive")),
        include_leased_(c.on("include-leased")) {}

  Plan make(std::optional<Archived> archived) {
    pb::RangeResponse reply;
    must(probe(0, reply));
    plan_.from = reply.header().revision();
    plan_.to = archived ? archived->revision : to_;
    archived ? compare_with(*archived) : compare_with_history();
    plan_deletions();
    compare_modified();
    std::sort(plan_.changes.begin(), plan_.changes.end(),
              [](const Change& a, const Change& b) { return a.key < b.key; });
    return std::move(plan_);
  }

 private:
  void compare_with_history() {
    if (to_ > plan_.from)
      fail(kExitError,
           "revision " + std::to_string(to_) + " is in the future: the store is at " + std::to_string(plan_.from));
    Listing then(client_, prefix_, to_, check_), now(client_, prefix_, plan_.from, check_);
    while (then.front() || now.front()) step(then, now);
  }

  // The archive may be of another cluster, so equal mod revisions prove nothing.
  void compare_with(Archived& archived) {
    check_ = [](const grpc::Status& status) { must(status); };
    Witnesses witnesses(archived);
    for (Listing now(client_, prefix_, plan_.from, check_); now.front(); now.pop()) {
      witnesses.compare(*now.front(), false);
      if (!archived.keys.contains(now.front()->key())) created_.push_back(now.front()->key());
      if (created_.size() == Bulk::kReadKeysMax) plan_deletions();
    }
    for (auto it = archived.keys.begin(); it != archived.keys.end();) {
      std::vector<std::string> keys;
      for (; it != archived.keys.end() && keys.size() < Bulk::kReadKeysMax; ++it) keys.push_back(it->first);
      const std::vector<Bulk::Found> now = bulk_.read(keys, plan_.from, check_);
      for (size_t i = 0; i < keys.size(); ++i) {
        if (const Bulk::Found& live = now[i]) witnesses.compare(*live, true);
        compare(archived.keys.at(keys[i]), now[i]);
      }
    }
    witnesses.check();
  }

  grpc::Status probe(int64_t revision, pb::RangeResponse& reply) {
    return client_.call<pb::KV>(&pb::KV::Stub::Range, keys_with(prefix_, revision, 1), &reply, true);
  }

  // No RPC returns the compaction revision, so it is found by binary search.
  int64_t oldest_revision() {
    pb::RangeResponse reply;
    must(probe(0, reply));
    int64_t gone = to_, kept = reply.header().revision();
    while (kept - gone > 1) {
      const int64_t middle = gone + (kept - gone) / 2;
      const grpc::Status status = probe(middle, reply);
      if (!is_compacted(status)) must(status);
      (status.ok() ? kept : gone) = middle;
    }
    return kept;
  }

  bool is_readable_then(const std::string& key, const std::string& range_end = "") {
    pb::RangeRequest request = keys_with(key, to_, 1);
    request.set_range_end(range_end);
    pb::RangeResponse reply;
    return !is_compacted(client_.call<pb::KV>(&pb::KV::Stub::Range, request, &reply, true));
  }

  // One key with --keep-versions can make a range unreadable at a revision that the store still has.
  void fail_if_a_key_lacks_history() {
    if (!is_readable_then(prefix_ + '\0')) return;
    Listing now(client_, prefix_, 0, [](const grpc::Status& status) { must(status); });
    std::string culprit = "a deleted key";
    while (now.front()) {
      std::vector<std::string> keys;
      for (; now.front() && keys.size() < kListingKeys; now.pop()) keys.push_back(now.front()->key());
      const auto first =
          std::ranges::partition_point(keys, [&](const auto& key) { return is_readable_then(prefix_, key + '\0'); });
      if (first == keys.end()) continue;
      if (!is_readable_then(*first)) culprit = go_quote(*first);
      break;
    }
    fail(kExitError, culprit + " has no history at revision " + std::to_string(to_) +
                         " because its --keep-versions limit discarded older versions. Nothing was written. "
                         "Choose a prefix without that key, or revision " +
                         std::to_string(oldest_revision()) + " or later");
  }

  void check(const grpc::Status& status) {
    if (is_compacted(status)) fail_if_a_key_lacks_history();
    if (is_compacted(status))
      fail(kExitError, "revision " + std::to_string(to_) + " has been compacted: the oldest available revision is " +
                           std::to_string(oldest_revision()) +
                           ". Nothing was written. A backup may have older data; see --from-archive");
    must(status);
  }

  // Deals with the smallest key of both listings.
  void step(Listing& then, Listing& now) {
    const mvccpb::KeyValue *old = then.front(), *present = now.front();
    const int order = !old ? 1 : !present ? -1 : old->key().compare(present->key());
    if (order > 0)
      created_.push_back(present->key());
    else if (order == 0 && old->mod_revision() == present->mod_revision())
      ++plan_.unchanged;
    else
      modified_.push_back(old->key());
    if (order <= 0) then.pop();
    if (order >= 0) now.pop();
    if (modified_.size() == Bulk::kReadKeysMax) compare_modified();
    if (created_.size() == Bulk::kReadKeysMax) plan_deletions();
  }

  // A listing without values has no leases, so the keys are read again.
  void plan_deletions() {
    for (const Bulk::Found& present : bulk_.read(std::exchange(created_, {}), plan_.from, check_)) {
      if (!present) fail(kExitError, "the server listed a key at the current revision, but did not return its value");
      if (present->lease() != 0 && !include_leased_)
        plan_.leased.push_back(present->key());
      else
        add({present->key(), std::nullopt, 0, present->mod_revision()});
    }
  }

  void compare_modified() {
    std::vector<Bulk::Found> then = bulk_.read(modified_, to_, check_);
    const std::vector<Bulk::Found> now = bulk_.read(modified_, plan_.from, check_);
    for (size_t i = 0; i < modified_.size(); ++i) {
      if (!then[i])
        fail(kExitError, go_quote(modified_[i]) + " exists at the target revision, but the server returned no value");
      compare(*then[i], now[i]);
    }
    modified_.clear();
  }

  void compare(mvccpb::KeyValue& old, const Bulk::Found& present) {
    const auto has = [&](int64_t lease) {
      return present && present->value() == old.value() && present->lease() == lease;
    };
    const bool expired = !has(old.lease()) && !lease_exists(old.lease());
    const int64_t lease = expired ? 0 : old.lease();
    if (has(lease))
      ++plan_.unchanged;
    else if (!include_leased_ && (lease != 0 || (present && present->lease() != 0)))
      plan_.leased.push_back(old.key());
    else if (expired && !revive_)
      plan_.lease_gone.push_back(old.key());
    else
      add({old.key(), std::move(*old.mutable_value()), lease, present ? present->mod_revision() : 0});
  }

  bool lease_exists(int64_t lease) {
    if (!leases_.contains(lease)) leases_[lease] = bulk_.lease_exists(lease);
    return leases_[lease];
  }

  void add(Change change) {
    plan_.bytes += change.bytes();
    if (plan_.bytes > kPlanBytesMax)
      fail(kExitError, "the changes exceed 1 GiB. Nothing was written. Roll back narrower prefixes one at a time");
    plan_.changes.push_back(std::move(change));
  }

  Client& client_;
  Bulk bulk_;
  const std::string prefix_;
  const int64_t to_;
  const bool revive_, include_leased_;
  Bulk::Check check_ = [this](const grpc::Status& status) { check(status); };
  std::vector<std::string> modified_;  // existed then and were written since, perhaps with the same value
  std::vector<std::string> created_;   // did not exist then
  std::map<int64_t, bool> leases_ = {{0, true}};
  Plan plan_;
};

void check_flags(const Context& c) {
  if (c.on("all-keys") && c.given("prefix")) fail(kExitBadArgs, "--prefix and --all-keys are mutually exclusive");
  // An unset variable of a script must not roll back the whole store.
  if (!c.on("all-keys") && c.text("prefix").empty()) fail(kExitBadArgs, "specify a non-empty --prefix, or --all-keys");
  reject_empty(c, "from-archive");
  if (c.given("from-archive") && goal_of(c).is_latest()) fail(kExitBadArgs, "specify --to-time or --to-rev");
  if (c.given("from-archive")) return;
  for (const Flag& flag : c.command().own_flags())
    if (flag.changed && (flag.name.starts_with("s3-") || flag.name.ends_with("-file") || flag.name == "to-time" ||
                         flag.name == "timeline" || flag.name == "backup-name"))
      fail(kExitBadArgs, "--" + flag.name + " needs --from-archive");
  if (c.number("to-rev") < 1)
    fail(kExitBadArgs, "--to-rev needs a revision of 1 or more; `get -w json` shows revisions");
}

WriteOutcome dry_run(const Plan& plan, bool json) {
  WriteOutcome outcome;
  for (const Change& change : plan.changes) {
    ++(change.value ? outcome.put : outcome.deleted);
    if (!json) printf("%s %s\n", change.value ? "put" : "delete", go_quote(change.key).c_str());
  }
  return outcome;
}

void preview(const Plan& plan, FILE* out) {
  std::map<std::string, std::vector<std::string>> keys;
  for (const Change& change : plan.changes)
    keys[!change.value ? "delete" : change.mod_revision == 0 ? "add" : "change"].push_back(change.key);
  for (const auto& [action, names] : keys) fprintf(out, "To %s: %s\n", action.c_str(), summarize_keys(names).c_str());
}

// An endpoint's URL may have "user:password@", which is not used.
std::string endpoints_without_logins(const Context& c) {
  std::string all;
  for (std::string endpoint : c.list("endpoints")) {
    if (const size_t scheme = endpoint.find("://"); scheme != std::string::npos && endpoint.find("unix") > scheme) {
      const size_t host = scheme + 3, at = endpoint.rfind('@', endpoint.find('/', host));
      if (at != std::string::npos && at >= host) endpoint.erase(host, at + 1 - host);
    }
    all += (all.empty() ? "" : ",") + endpoint;
  }
  return all;
}

std::string without_secret(const Context& c, const Flag& flag) {
  if (flag.name == "endpoints") return endpoints_without_logins(c);
  if (flag.name == "user" && c.text("password").empty()) return flag.value.substr(0, flag.value.find(':'));
  return flag.value;
}

// Returns this command with the same connection settings. Environment variables are repeated as variables, because a
// flag would conflict with them.
std::string same_command(const Context& c) {
  std::string variables, flags;
  for (const char* name : {"endpoints", "discovery-srv", "discovery-srv-name", "insecure-discovery", "cacert", "cert",
                           "key", "insecure-transport", "insecure-skip-tls-verify", "user"}) {
    const Flag& flag = *c.command().find(name);
    const std::string variable = environment_name("ETCDCTL", flag), value = shell_quote(without_secret(c, flag));
    if (const char* set = getenv(variable.c_str()); set && *set)
      variables.append(variable).append("=").append(value).append(" ");
    else if (c.given(name))
      flags.append(" --").append(name).append("=").append(value);
  }
  return variables + c.command().path() + flags;
}

// Runs before the first write, so that the undo command is available even if the process is killed.
void print_undo_command(const Context& c, const Plan& plan, bool json) {
  std::string keys = c.on("all-keys") ? "--all-keys" : "--prefix " + shell_quote(c.text("prefix"));
  if (c.on("include-leased")) keys += " --include-leased";
  fprintf(json ? stderr : stdout, "To undo: %s %s --to-rev %lld\n", same_command(c).c_str(), keys.c_str(),
          static_cast<long long>(plan.from));
  flush_output();
}

void report(const Context& c, const Plan& plan, const WriteOutcome& outcome, bool json) {
  const bool is_dry_run = c.on("dry-run");
  const auto to = static_cast<long long>(plan.to);
  if (json) {
    printf(
        "{\"dryRun\":%s,\"toRevision\":%lld,\"undoRevision\":%lld,\"put\":%zu,\"deleted\":%zu,\"unchanged\":%zu,"
        "\"leaseGone\":%zu,\"leased\":%zu,%s}\n",
        is_dry_run ? "true" : "false", to, static_cast<long long>(plan.from), outcome.put, outcome.deleted,
        plan.unchanged, plan.lease_gone.size(), plan.leased.size(), outcome.json_fields().c_str());
    return;
  }
  if (plan.changes.empty() && plan.unchanged == 0 && plan.lease_gone.empty() && plan.leased.empty()) {
    printf("No key has this prefix, either now or at revision %lld.\n", to);
    return;
  }
  printf("%s to revision %lld: %zu put, %zu deleted, %zu unchanged.\n",
         is_dry_run           ? "Would roll back"
         : outcome.complete() ? "Rolled back"
                              : "Partially rolled back",
         to, outcome.put, outcome.deleted, plan.unchanged);
  if (!plan.leased.empty())
    printf("Skipped because of a live lease: %s. --include-leased rolls them back too, which can break locks.\n",
           summarize_keys(plan.leased).c_str());
  if (!plan.lease_gone.empty())
    printf("Skipped because the lease has expired or was revoked: %s. --revive restores them without a lease.\n",
           summarize_keys(plan.lease_gone).c_str());
}

void rollback(Context& c) {
  check_flags(c);
  Client client = make_bulk_client(c);
  const bool json = wants_json(c);
  std::optional<Archived> archived;
  if (c.given("from-archive")) {
    begin_result(c, backup::Reason::kError);
    Result<Archived> read = read_archived(c, client);
    if (!read.is_ok()) fail_backup(read.status());
    archived = *std::move(read);
  }
  Plan plan = Planner(c, client).make(std::move(archived));
  if (const std::string problem = find_exceeded_quota(client, plan.changes); !problem.empty()) {
    preview(plan, stderr);
    fail(kExitError, problem + ", and run this command again. Nothing was written." +
                         (c.given("from-archive")
                              ? ""
                              : " Do not compact, because that destroys the revisions that this rollback needs."));
  }
  if (c.given("from-archive") && !plan.changes.empty()) {
    preview(plan, json ? stderr : stdout);
    if (!c.on("dry-run") && !c.on("yes")) confirm();
  }
  WriteOutcome outcome;
  if (c.on("dry-run")) {
    outcome = dry_run(plan, json);
  } else if (!plan.changes.empty()) {
    print_undo_command(c, plan, json);
    const auto lease_gone = c.on("revive") ? Bulk::LeaseGone::kWriteWithout : Bulk::LeaseGone::kSkip;
    outcome = Bulk(client, lease_gone).write(plan.changes);
    plan.lease_gone.insert(plan.lease_gone.end(), outcome.lease_gone.begin(), outcome.lease_gone.end());
  }
  report(c, plan, outcome, json);
  outcome.report_failures();
  if (outcome.complete()) return write_result("{" + outcome.json_fields() + "}");
  record_failure(kExitError, "some keys were not rolled back");
  leave(kExitError);
}

}  // namespace

void add_rollback_verb(Command& root) {
  root.add("rollback --prefix <prefix> --to-rev <revision>", "Reverts a prefix to an earlier revision", rollback)
      .describe(
          "Reverts a prefix to an earlier revision by putting and deleting the keys that differ.\n"
          "Keys that another client writes concurrently are skipped.\n"
          "After an interruption, run it again. That also rolls back what was written since.")
      .flag(Kind::kString, "prefix", "", "prefix of the keys to roll back")
      .flag(Kind::kBool, "all-keys", "false", "roll back the entire keyspace")
      .flag(Kind::kInt, "to-rev", "0", "revision to roll back to")
      .flag(Kind::kBool, "revive", "false", "also restore keys whose lease no longer exists, without a lease")
      .flag(Kind::kBool, "include-leased", "false", "also change keys attached to live leases, such as locks")
      .flag(Kind::kBool, "dry-run", "false", "list the changes without writing anything")
      .flag(Kind::kString, "from-archive", "",
            "read the earlier keys from the archive at this URL, which outlasts compactions")
      .flag(Kind::kString, "backup-name", "", "the --name of the archive, if the URL has several")
      .flag(Kind::kBool, "yes", "false", "with --from-archive: do not ask for confirmation")
      .exact_arguments(0);
  add_point_flags(add_key_flag(add_store_flags(*root.child("rollback"))));
}

}  // namespace fairlead::ctl
