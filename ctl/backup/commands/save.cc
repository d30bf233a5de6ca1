// Implements `snapshot save --to`, which streams a snapshot to a store without a temporary file.
#include <cstdio>
#include <ctime>

#include "base/text.h"
#include "base/units.h"
#include "ctl/cli/print.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/client.h"
#include "ctl/backup/commands/archives.h"
#include "ctl/backup/commands/commands.h"
#include "ctl/snapshot/verbs.h"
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

// Returns an empty status for etcd, for a proxy, and below feature level 8.
Result<replicator::ClusterStatus> replication_status(Client& client, const std::shared_ptr<grpc::Channel>& channel) {
  grpc::ClientContext context;
  client.prepare(context, true);
  fairleadpb::ReplicationStatusRequest request;
  request.set_serializable(true);
  replicator::ClusterStatus status;
  const grpc::Status result = fairleadpb::Replication::NewStub(channel)->Status(&context, request, &status);
  if (!result.ok() && result.error_code() != grpc::StatusCode::UNIMPLEMENTED) return unavailable(error_text(result));
  return status.ancestry().empty() ? replicator::ClusterStatus() : status;
}

// A gRPC proxy makes up its member list, which has no cluster ID.
bool is_proxy(Client& client, const std::shared_ptr<grpc::Channel>& channel) {
  grpc::ClientContext context;
  client.prepare(context, true);
  pb::MemberListResponse list;
  return pb::Cluster::NewStub(channel)->MemberList(&context, pb::MemberListRequest(), &list).ok() &&
         list.header().cluster_id() == 0;
}

void warn_about_role(const replicator::ClusterStatus& status) {
  if (status.role() == replicator::ClusterStatus::DEMOTED)
    fputs("Warning: this cluster is demoted, so its backups lack all later writes. Back up the new primary\n", stderr);
  else if (status.role() == replicator::ClusterStatus::STANDBY && status.lag_ms() > kLagWarnMs)
    fprintf(stderr, "Warning: this standby is %s behind its source, and so is the backup\n",
            format_duration(status.lag_ms() / 1000 * 1'000'000'000).c_str());
}

// An older release does not respond without a quorum, and a backup without its timeline is better than none.
replicator::ClusterStatus status_or_warning(Client& client, const std::shared_ptr<grpc::Channel>& channel) {
  Result<replicator::ClusterStatus> status = replication_status(client, channel);
  if (!status.is_ok()) status = replication_status(client, channel);
  if (!status.is_ok() || (status->ancestry().empty() && is_proxy(client, channel)))
    fprintf(stderr, "Warning: this backup does not record its timeline, so a restore chooses it by its time: %s\n",
            status.is_ok() ? "the endpoint is a gRPC proxy" : message_of(status.status()).c_str());
  else
    warn_about_role(*status);
  return status.is_ok() ? *std::move(status) : replicator::ClusterStatus();
}

// Returns the manifest fields that are known before the transfer.
Result<backup::Manifest> initial_manifest(Client& client, pb::Maintenance::Stub& member, const std::string& name) {
  grpc::ClientContext context;
  client.prepare(context, true);
  pb::StatusResponse status;
  if (grpc::Status s = member.Status(&context, pb::StatusRequest(), &status); !s.ok()) return cluster_error(client, s);
  backup::Manifest m;
  m.cluster_id = status.header().cluster_id();
  m.name = name.empty() ? hex(m.cluster_id) : name;
  m.revision = status.header().revision();
  m.snapshot_bytes = static_cast<uint64_t>(status.dbsize());
  const int64_t now_ms = now_unix_ms();
  m.created = now_ms / 1000;
  m.created_millis = now_ms % 1000;
  m.server_version = status.version();
  return m;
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
Result<backup::Backup> save_member(Client& client, const std::string& endpoint, const Target& target) {
  const std::shared_ptr<grpc::Channel> channel = open_channel(client.options(), endpoint, true);
  const auto member = pb::Maintenance::NewStub(channel);
  for (int tried = 1;; tried++) {
    ASSIGN_OR_RETURN(backup::Manifest metadata, initial_manifest(client, *member, target.name));
    const replicator::ClusterStatus before = status_or_warning(client, channel);
    if (!before.ancestry().empty()) metadata.revision = before.revision();
    metadata.ancestry = replicator::ancestry_of(before);
    metadata.note = target.note;
    metadata.primary = before.role() == replicator::ClusterStatus::PRIMARY;
    if (before.seeding()) metadata.revision = before.complete_revision();
    const backup::Produce produce = [&](backup::Sink& to) -> Status {
      RETURN_IF_ERROR(stream(client, *member, to));
      if (metadata.ancestry.empty()) return {};
      const Result<replicator::ClusterStatus> after = replication_status(client, channel);
      if (!after.is_ok() || state::timeline_of(replicator::ancestry_of(*after)) == metadata.ancestry.back().id)
        return {};
      return backup::failure(Reason::kAlreadyExists, "the cluster changed its timeline during the snapshot");
    };
    Result<backup::Backup> saved =
        backup::save_backup(*target.location.store, target.location.dir(), metadata, target.key, produce);
    if (saved.code() != Code::kAlreadyExists || tried == kNamesMax) return saved;
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

// Tries the endpoints in the given order, so that the caller can list the leader last.
Result<backup::Backup> save_from_first_available(Client& client, const Target& target) {
  if (!client.connected_channel()) return cluster_error(client, client.no_connection());
  for (size_t i = 0;; i++) {
    const std::string& endpoint = client.endpoints()[i];
    Result<backup::Backup> saved = save_member(client, endpoint, target);
    if (backup::reason_of(saved.status()) != Reason::kClusterUnavailable || i + 1 == client.endpoints().size())
      return saved;
    fprintf(stderr, "%s: %s. Trying the next endpoint\n", endpoint.c_str(),
            std::string(saved.status().message()).c_str());
    explain_error(nullptr);  // a later failure has another cause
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
  const std::shared_ptr<grpc::Channel> channel = client.connected_channel();
  if (!channel) return;
  if (const auto status = replication_status(client, channel); status.is_ok()) warn_about_role(*status);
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
  Result<backup::Backup> saved = save_from_first_available(client, target);
  if (!saved.is_ok()) fail_backup(saved.status());

  if (!target.key) warn_if_key_is_forgotten(*location.store, *saved);
  write_result(metadata_json(*saved, *location.store, -1));
  if (printer.format() == Format::kJson)
    return void(printf("%s\n", metadata_json(*saved, *location.store, -1).c_str()));
  printf("Snapshot saved at %s\nServer version %s\nRevision %lld\n", location.store->url(saved->object).c_str(),
         saved->manifest.server_version.c_str(), static_cast<long long>(saved->manifest.revision));
}

}  // namespace fairlead::ctl
