// Implements `snapshot save --to`, which streams a snapshot to a store without a temporary file.
#include <cstdio>
#include <ctime>

#include "base/text.h"
#include "base/units.h"
#include "ctl/backup/commands/commands.h"
#include "ctl/backup/history/confirmation.h"
#include "ctl/cli/print.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/client.h"
#include "ctl/snapshot/verbs.h"
#include "ctl/stream/cluster.h"
#include "proto/replication.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using backup::Reason;

constexpr int64_t kLagWarnMs = 90'000;  // A standby that follows an idle archive advances once a minute.
constexpr int kNamesMax = 10;           // how many object names one save tries

Status cluster_error(Client& client, const grpc::Status& status) {
  return backup::failure(Reason::kClusterUnavailable,
                         "cannot get a snapshot from the cluster: " + error_text(client.noted(status)));
}

using Channel = std::shared_ptr<grpc::Channel>;

// Returns an empty status for etcd and for a proxy. Without `serializable`, a quorum confirms the result.
Result<replicator::ClusterStatus> replication_status(Client& client, const Channel& channel, bool serializable) {
  grpc::ClientContext context;
  client.prepare(context, true, !serializable);
  fairleadpb::ReplicationStatusRequest request;
  request.set_serializable(serializable);
  replicator::ClusterStatus status;
  const grpc::Status result = fairleadpb::Replication::NewStub(channel)->Status(&context, request, &status);
  if (!result.ok() && result.error_code() != grpc::StatusCode::UNIMPLEMENTED) return unavailable(error_text(result));
  return status;
}

// A linearizable read of one key works with every server. It fails only after the quorum's answer if the user may not read.
bool read_with_quorum(Client& client, const Channel& channel, int64_t& revision) {
  grpc::ClientContext context;
  client.prepare(context, true, true);
  pb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_count_only(true);
  pb::RangeResponse reply;
  const grpc::Status status = pb::KV::NewStub(channel)->Range(&context, request, &reply);
  revision = std::max(revision, reply.header().revision());
  return status.ok() || status.error_code() == grpc::StatusCode::PERMISSION_DENIED;
}

// A gRPC proxy makes up its member list, which has no cluster ID.
bool is_proxy(Client& client, const Channel& channel) {
  grpc::ClientContext context;
  client.prepare(context, true);
  pb::MemberListResponse list;
  return pb::Cluster::NewStub(channel)->MemberList(&context, pb::MemberListRequest(), &list).ok() &&
         list.header().cluster_id() == 0;
}

// What a member says about itself before the transfer.
struct Member {
  std::string endpoint;
  Channel channel;
  backup::Manifest manifest = {};
  history::MemberState state = {};
  // An older release does not respond without a quorum, and a backup without its timeline is better than none.
  Result<replicator::ClusterStatus> status = replicator::ClusterStatus();
};

// The time is taken first, so that the confirmed revision is at least the one of that time.
Status probe(Client& client, Member& member) {
  grpc::ClientContext context;
  client.prepare(context, true);
  pb::StatusResponse reply;
  if (grpc::Status s = pb::Maintenance::NewStub(member.channel)->Status(&context, pb::StatusRequest(), &reply); !s.ok())
    return cluster_error(client, s);
  backup::Manifest& m = member.manifest = {};
  const int64_t now_ms = unix_ms();
  m.created = now_ms / 1000;
  m.created_millis = now_ms % 1000;
  m.cluster_id = reply.header().cluster_id();
  m.revision = reply.header().revision();
  m.snapshot_bytes = static_cast<uint64_t>(reply.dbsize());
  m.server_version = reply.version();

  member.status = replication_status(client, member.channel, false);
  bool has_quorum = member.status.is_ok();
  if (!has_quorum) member.status = replication_status(client, member.channel, true);
  const replicator::ClusterStatus status = member.status.is_ok() ? *member.status : replicator::ClusterStatus();
  if (status.revision() == 0)
    has_quorum = read_with_quorum(client, member.channel, m.revision);
  else
    m.revision = status.seeding() ? status.complete_revision() : status.revision();
  if (!status.ancestry().empty()) m.ancestry = replicator::ancestry_of(status);
  m.keys = status.keys();
  m.users = status.users();
  m.has_v2_writes = status.has_v2_writes();
  member.state = {has_quorum, replicator::serves_as_primary(status), m.revision};
  m.confirmed = history::is_confirmed(member.state);
  return {};
}

void warn_if_behind(const Member& member) {
  const replicator::ClusterStatus status = member.status.is_ok() ? *member.status : replicator::ClusterStatus();
  if (status.role() == replicator::ClusterStatus::DEMOTED)
    fputs("Warning: this cluster is demoted, so its backups lack all later writes. Back up the new primary\n", stderr);
  else if (status.role() == replicator::ClusterStatus::STANDBY && status.lag_ms() > kLagWarnMs)
    fprintf(stderr, "Warning: this standby is %s behind its source, and so is the backup\n",
            format_duration(status.lag_ms() / 1000 * 1'000'000'000).c_str());
  else if (status.role() == replicator::ClusterStatus::PRIMARY && status.gated())
    fputs("Warning: this cluster waits for its role and serves no clients, so its data may not be current\n", stderr);
  if (!member.state.has_quorum)
    fputs("Warning: no quorum has confirmed this member's data, so the backup may lack recent writes\n", stderr);
}

void warn_if_timeline_is_unknown(Client& client, const Member& member) {
  if (!member.status.is_ok() || (member.manifest.ancestry.empty() && is_proxy(client, member.channel)))
    fprintf(stderr, "Warning: this backup does not record its timeline, so a restore chooses it by its time: %s\n",
            member.status.is_ok() ? "the endpoint is a gRPC proxy" : message_of(member.status.status()).c_str());
}

Status stream(Client& client, pb::Maintenance::Stub& member, backup::Sink& to) {
  grpc::ClientContext context;
  client.prepare(context, false);
  const auto reader = member.Snapshot(&context, pb::SnapshotRequest());
  pb::SnapshotResponse piece;
  Progress progress;
  uint64_t bytes = 0;
  while (reader->Read(&piece)) {
    if (Status s = to.write(piece.blob()); !s.is_ok()) {
      progress.end();
      context.TryCancel();
      [[maybe_unused]] grpc::Status cancelled = reader->Finish();
      return s;
    }
    bytes += piece.blob().size();
    progress.show(bytes, bytes + piece.remaining_bytes());
  }
  progress.end();
  const grpc::Status status = reader->Finish();
  return status.ok() ? Status() : cluster_error(client, status);
}

struct Target {
  std::string name, note;
  std::optional<backup::Key> key;
  backup::Location location;
};

// If a concurrent save has taken the name for this second and revision, waits for the next second. A timestamp in the
// future would sort after later backups.
Result<backup::Backup> save_member(Client& client, Member& member, const Target& target) {
  warn_if_timeline_is_unknown(client, member);
  warn_if_behind(member);
  const auto maintenance = pb::Maintenance::NewStub(member.channel);
  for (int tried = 1;; tried++) {
    backup::Manifest metadata = member.manifest;
    metadata.name = target.name.empty() ? hex(metadata.cluster_id) : target.name;
    metadata.note = target.note;
    const backup::Produce produce = [&](backup::Sink& to) -> Status {
      RETURN_IF_ERROR(stream(client, *maintenance, to));
      if (metadata.ancestry.empty()) return {};
      const Result<replicator::ClusterStatus> after = replication_status(client, member.channel, true);
      if (!after.is_ok() || replicator::ancestry_of(*after).timeline() == metadata.ancestry.timeline()) return {};
      return backup::failure(Reason::kAlreadyExists, "the cluster changed its timeline during the snapshot");
    };
    Result<backup::Backup> saved =
        backup::save_backup(*target.location.store, target.location.dir(), metadata, target.key, produce);
    if (saved.code() != Code::kAlreadyExists || tried == kNamesMax) return saved;
    std::this_thread::sleep_for(std::chrono::seconds(1));
    RETURN_IF_ERROR(probe(client, member));
  }
}

void report_skipped(const Member& member, const Status& why) {
  fprintf(stderr, "%s: %s. Trying the next endpoint\n", member.endpoint.c_str(), std::string(why.message()).c_str());
  explain_error(nullptr);  // a later failure has another cause
}

Member take_best(std::vector<Member>& members) {
  std::vector<history::MemberState> states(members.size());
  std::ranges::transform(members, states.begin(), &Member::state);
  const auto best = members.begin() + static_cast<ptrdiff_t>(history::best_member(states));
  Member member = std::move(*best);
  members.erase(best);
  return member;
}

// Tries the endpoints in the given order, so that the caller can list the leader last. Members that cannot confirm their
// data are saved only if no other one is.
Result<backup::Backup> save_best_member(Client& client, const Target& target) {
  if (!client.connected_channel()) return cluster_error(client, client.no_connection());
  std::vector<Member> members;
  auto next = client.endpoints().begin();
  const auto has_others = [&] { return !members.empty() || next != client.endpoints().end(); };
  while (true) {
    while (next != client.endpoints().end() && (members.empty() || !history::is_confirmed(members.back().state))) {
      Member member{*next, open_channel(client.options(), *next, true)};
      ++next;
      if (const Status status = probe(client, member); status.is_ok())
        members.push_back(std::move(member));
      else if (has_others())
        report_skipped(member, status);
      else
        return status;
    }
    Member member = take_best(members);
    Result<backup::Backup> saved = save_member(client, member, target);
    if (backup::reason_of(saved.status()) != Reason::kClusterUnavailable || !has_others()) return saved;
    report_skipped(member, saved.status());
  }
}

// The names of the objects show whether they are encrypted.
void warn_if_key_is_forgotten(backup::Store& store, const backup::Backup& saved) {
  const Result<std::vector<backup::Object>> objects = store.list(backup::dir_of(saved.object));
  std::string previous;
  for (const backup::Object& object : objects.is_ok() ? *objects : std::vector<backup::Object>())
    if ((object.name < saved.object || object.name == saved.object + ".enc") &&
        backup::is_object_name(backup::base_name(object.name)))
      previous = object.name;
  if (previous.ends_with(".enc"))
    fputs("Warning: this backup is not encrypted, although the previous one is. Is --encryption-key-file missing?\n",
          stderr);
}

void reject_s3_flags(const Context& c) {
  for (const Flag& flag : c.command().own_flags())
    if (flag.name.starts_with("s3-") && !flag.value.empty())
      fail_backup(
          invalid_argument("--" + flag.name + " is set, but the target is a local path. Use --to s3://BUCKET/PREFIX"));
}

}  // namespace

void warn_if_cluster_is_behind(Client& client) {
  Member member{"", client.connected_channel()};
  if (member.channel && probe(client, member).is_ok()) warn_if_behind(member);
  explain_error(nullptr);
}

void check_file_save_flags(Context& c) {
  if (c.given("encryption-key-file"))
    fail_backup(invalid_argument("snapshot save FILE cannot be encrypted. Use --to DIR with --encryption-key-file"));
  reject_s3_flags(c);
  for (const char* flag : {"name", "note", "result-file"})
    if (c.given(flag)) fprintf(stderr, "Warning: --%s has no effect without --to\n", flag);
}

void check_save_flags(const Context& c) {
  for (const char* flag : {"encryption-key-file", "name"}) reject_empty(c, flag);
  if (!c.text("to").starts_with("s3:")) reject_s3_flags(c);
  const std::string name = c.text("name");
  if (const std::string why = name.empty() ? "" : backup::backup_name_error(name); !why.empty())
    fail_backup(invalid_argument(why));
}

void save_to_store(Context& c) {
  begin_result(c, Reason::kClusterUnavailable);
  if (!c.args().empty()) fail_backup(invalid_argument("snapshot save takes a file or --to, not both"));
  if (c.given("data-dir") || c.given("wal-dir"))
    fail_backup(invalid_argument("--to requires a running member. With --data-dir, use snapshot save FILE"));
  check_save_flags(c);
  const std::string note = c.text("note");
  if (note.size() > backup::kNoteBytesMax || std::ranges::any_of(note, [](unsigned char ch) { return ch < ' '; }))
    fail_backup(
        invalid_argument("--note must be one line of at most " + std::to_string(backup::kNoteBytesMax) + " bytes"));
  const Target target{c.text("name"), note, encryption_key(c), open_location(c, c.text("to"))};
  const backup::Location& location = target.location;
  Printer printer(c);

  Client client = make_client(c);
  Result<backup::Backup> saved = save_best_member(client, target);
  if (!saved.is_ok()) fail_backup(saved.status());

  if (!target.key) warn_if_key_is_forgotten(*location.store, *saved);
  write_result(metadata_json(*saved, *location.store, -1));
  if (printer.format() == Format::kJson)
    return void(printf("%s\n", metadata_json(*saved, *location.store, -1).c_str()));
  printf("Snapshot saved at %s\nServer version %s\nRevision %lld\n", location.store->url(saved->object).c_str(),
         saved->manifest.server_version.c_str(), static_cast<long long>(saved->manifest.revision));
}

}  // namespace fairlead::ctl
