#include "server/import/survivor.h"

#include <algorithm>
#include <utility>

#include "server/import/etcd_files.h"
#include "server/import/import.h"
#include "server/import/public_snapshot.h"
#include "server/peer/starts.h"
#include "server/storage/hash_kv.h"
#include "server/storage/offline.h"

namespace fairlead::import {
namespace {

Status check_supported(const state::State& state, const std::string& dir) {
  RETURN_IF_ERROR(state.check_version(state::kOwnLevel));
  return state.check_feature_level(state::kLevelNewest, dir);
}

// After a rollback to etcd, the directory still has Fairlead's import, which lacks the later writes.
Status check_etcd_is_replaced(const io::World& world, const std::string& dir, const std::string& wal_dir) {
  if (database_file(*world.disk, dir) == DatabaseFile::kPlaceholder) return {};
  ASSIGN_OR_RETURN(const std::unique_ptr<EtcdFiles> files, EtcdFiles::open(world, {.dir = dir, .wal_dir = wal_dir}));
  if (!files->usable()) return {};
  return failed_precondition(dir +
                             " is still an etcd data directory. Fairlead has imported it, but has not taken part in "
                             "the cluster, so its copy may be outdated. etcd can start on this directory as it is");
}

}  // namespace

// Discards startup log messages, because the member is not actually starting.
class Survivor::NullLogger final : public io::Logger {
 public:
  void log(io::LogLevel, std::string_view, std::initializer_list<io::Field>) override {}
  bool enabled(io::LogLevel) const override { return false; }
};

Status check_survivor(io::Disk& disk, const std::string& dir) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  if (disk.exists(dir + "/manifest")) return {};
  if (is_etcd_directory(disk, dir))
    return failed_precondition(
        dir +
        " is an etcd data directory. To keep all of its writes, start etcd or Fairlead on it. "
        "As a last resort, restore its database, which lacks the writes that are only in the WAL: "
        "snapshot restore --skip-hash-check " +
        dir + "/member/snap/db");
  if (storage::is_data_directory(disk, dir))
    return failed_precondition(
        dir + " is a WAL directory: pass it with --wal-dir, and the member's data directory with --data-dir");
  if (names.empty()) return failed_precondition(dir + " is empty: specify the data directory of a member that has run");
  return failed_precondition(dir + " is not a member's data directory, or is incomplete: the manifest file is missing");
}

Survivor::Survivor(const io::World& world)
    : null_logger_(std::make_unique<NullLogger>()), overlay_(*world.disk, *world.loop), world_(world) {
  world_.disk = &overlay_;
  world_.log = null_logger_.get();
  world_.net = nullptr;
}
Survivor::~Survivor() = default;

Result<std::unique_ptr<Survivor>> Survivor::open(const io::World& world, const std::string& dir,
                                                 const std::string& wal_dir) {
  RETURN_IF_ERROR(check_survivor(*world.disk, dir));
  if (wal_dir == dir) return invalid_argument("--wal-dir must not be the data directory itself");
  if (wal_dir.empty() && !world.disk->exists(dir + "/log"))
    return failed_precondition(dir + " does not contain the Raft log: specify its directory with --wal-dir");
  std::unique_ptr<Survivor> out(new Survivor(world));
  RETURN_IF_ERROR(check_etcd_is_replaced(out->world_, dir, wal_dir));
  RETURN_IF_ERROR(out->load(dir, wal_dir));
  return out;
}

Status Survivor::load(const std::string& dir, const std::string& wal_dir) {
  storage::OpenArgs args;
  args.dir = dir;
  args.log_dir = wal_dir;
  args.may_create = false;
  ASSIGN_OR_RETURN(storage::Store::Opened opened, storage::Store::open(world_, args));
  store_ = std::move(opened.store);
  log_ = std::move(opened.log.log);
  log_->set_callbacks([](raft::WriteSeq) {}, [](const Status&) {});  // nothing is appended
  const storage::StoreState& stored = store_->state();
  ASSIGN_OR_RETURN(auto keyspace, storage::PinReader(overlay_, dir, store_->pin()).load_keyspace({}));
  const state::Metadata metadata{stored.applied, stored.applied_term, stored.config, stored.feature_level};
  ASSIGN_OR_RETURN(state_, state::State::load(std::move(keyspace), metadata));
  RETURN_IF_ERROR(check_supported(state_, dir));
  for (raft::Entry& entry : opened.log.entries)
    if (entry.index > stored.applied) entries_.push_back(std::move(entry));

  if (const std::string path = dir + std::string(peer::kStartsFile); overlay_.exists(path)) {
    ASSIGN_OR_RETURN(const std::string bytes, peer::read_starts_file(overlay_, path));
    const Result<peer::StartRecords> starts = peer::decode_start_records(bytes);
    older_copy_ = starts.is_ok() && !starts->missing_starts.empty();
  }
  return {};
}

void Survivor::replay(std::function<void(Status)> done) {
  done_ = std::move(done);
  effects_.response_limit = [](const state::Envelope&) { return std::nullopt; };
  if (state_.joining() || (state_.applied().value == 0 && entries_.empty()))
    return done_(failed_precondition(store_->dir() + " does not contain any cluster data yet"));
  apply_entries();
}

void Survivor::apply_entries() {
  constexpr size_t kKeysPerStep = 1 << 16;
  while (!entries_.empty()) {
    const state::State::Progress progress = state_.apply(entries_.front(), cold_, kKeysPerStep, effects_);
    if (progress == state::State::Progress::kNeedsRecords) return fetch_missing();
    if (progress == state::State::Progress::kUnfinished) continue;
    // Entries after one from a later release may be of an unknown kind.
    if (!effects_.is_command()) {
      if (Status s = check_supported(state_, store_->dir()); !s.is_ok()) return done_(s);
    }
    cold_.clear();
    entries_.pop_front();
  }
  if (!state_.replication().has_complete_copy())
    return done_(failed_precondition(store_->dir() + " belongs to a standby that is being seeded, and is incomplete"));
  pin();
}

void Survivor::fetch_missing() {
  if (effects_.drop_records) cold_.clear();
  store_->read(store_->pin(), effects_.missing, [this](Result<storage::Store::Records> records) {
    if (!records.is_ok()) return done_(records.status());
    for (size_t i = 0; i < records->size(); ++i)
      if (Status s = cold_.add(effects_.missing[i], std::move((*records)[i])); !s.is_ok()) return done_(s);
    apply_entries();
  });
}

// The checkpoint goes to the overlay.
void Survivor::pin() {
  const bool changed = state_.applied() != store_->state().applied;
  auto finish = [this, changed](const Status& status) {
    if (status.is_ok()) pinned_ = storage::PinnedState{.pin = store_->pin(), .compacted = changed};
    done_(status);
  };
  if (!changed) return finish(Status());
  constexpr size_t kKeysPerSlice = 1 << 16;
  for (bool more = state_.keyspace().compaction_pending(); more;) more = state_.keyspace().compact_slice(kKeysPerSlice);
  const state::Metadata metadata = state_.metadata();
  store_->checkpoint({metadata.applied, metadata.applied_term, metadata.cluster, metadata.feature_level,
                      log_->durable_position(), std::make_shared<mvcc::FrozenTail>(state_.keyspace().freeze())},
                     finish);
}

bool Survivor::has_corrupt_alarm() const {
  const auto& alarms = state_.alarms().all();
  return alarms.contains({store_->identity().member, state::AlarmType::kCorrupt}) ||
         alarms.contains({MemberId(), state::AlarmType::kCorrupt});
}

Result<Survivor::Content> Survivor::content() {
  CHECK(pinned_, "the log must be replayed before the member's data is read");
  constexpr size_t kStepBytes = 4 << 20;
  const mvcc::Keyspace& keys = state_.keyspace();
  storage::HashKvJob job(overlay_, store_->dir(), pinned_->pin, keys.compact_revision(), keys.revision());
  while (!job.done()) RETURN_IF_ERROR(job.step(kStepBytes));
  return Content{keys.stats().keys, job.result().hash, keys.bytes_logical(), state_.auth().enabled()};
}

Status Survivor::write(io::File& file, const OnWrite& on_write) {
  CHECK(pinned_, "the log must be replayed before the member's data is read");
  PublicSnapshot snapshot(overlay_, store_->dir(), *pinned_);
  for (bool ready = false; !ready;) {
    ASSIGN_OR_RETURN(ready, snapshot.prepare());
  }
  uint64_t at = 0;
  for (;;) {
    ASSIGN_OR_RETURN(Bytes piece, snapshot.next());
    if (piece.empty()) break;
    RETURN_IF_ERROR(file.write_at(at, piece.view()));
    at += piece.size();
    if (on_write) on_write(at, snapshot.size_bytes());
  }
  const storage::Sha256 hash = snapshot.hash();
  RETURN_IF_ERROR(file.write_at(at, {reinterpret_cast<const char*>(hash.data()), hash.size()}));
  storage_version_ = snapshot.storage_version();
  return file.sync();
}

}  // namespace fairlead::import
