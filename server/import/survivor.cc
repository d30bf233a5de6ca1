#include "server/import/survivor.h"

#include <algorithm>
#include <utility>

#include "server/import/import.h"
#include "server/storage/hash_kv.h"
#include "server/storage/offline.h"

namespace fairlead::import {

// What a member has to say at its start is not said: this is no start of it.
class Survivor::Silence final : public io::Logger {
 public:
  void log(io::LogLevel, std::string_view, std::initializer_list<io::Field>) override {}
  bool enabled(io::LogLevel) const override { return false; }
};

Status check_survivor(io::Disk& disk, const std::string& dir) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  if (disk.exists(dir + "/manifest")) return {};
  if (is_etcd_directory(disk, dir))
    return failed_precondition(dir +
                               " is a data directory of etcd. Its database is a snapshot without a checksum: "
                               "snapshot restore --skip-hash-check " +
                               dir + "/member/snap/db");
  if (storage::is_data_directory(disk, dir))
    return failed_precondition(dir +
                               " is a member's log: name its data directory with --data-dir, and this with --wal-dir");
  if (names.empty()) return failed_precondition(dir + " is empty: name the data directory of a member that has run");
  return failed_precondition(dir + " is no member's data directory, or not whole: it has no file named manifest");
}

Survivor::Survivor(const io::World& world)
    : silence_(std::make_unique<Silence>()), overlay_(*world.disk, *world.loop), world_(world) {
  world_.disk = &overlay_;
  world_.log = silence_.get();
  world_.net = nullptr;
}
Survivor::~Survivor() = default;

Result<std::unique_ptr<Survivor>> Survivor::open(const io::World& world, const std::string& dir,
                                                 const std::string& wal_dir) {
  RETURN_IF_ERROR(check_survivor(*world.disk, dir));
  if (wal_dir == dir) return invalid_argument("--wal-dir must not be the data directory itself");
  if (wal_dir.empty() && !world.disk->exists(dir + "/log"))
    return failed_precondition("the log of " + dir + " is not in it: name its directory with --wal-dir");
  std::unique_ptr<Survivor> out(new Survivor(world));
  node::Config config;
  config.data_dir = dir;
  config.log_dir = wal_dir;
  config.only_replay = true;
  ASSIGN_OR_RETURN(out->node_, node::Node::open(out->world_, std::move(config)));
  return out;
}

void Survivor::replay(std::function<void(Status)> done) {
  done_ = std::move(done);
  auto end = [this](const Status& status) {
    if (auto told = std::exchange(done_, nullptr)) told(status);
  };
  node_->set_on_fatal(end);
  node_->replay([this, end](Result<node::PinnedState> pinned) {
    if (pinned.is_ok()) pinned_ = *pinned;
    end(pinned.status());
  });
}

Result<Survivor::Content> Survivor::content() {
  CHECK(pinned_, "the log is applied first");
  constexpr size_t kStepBytes = 4 << 20;
  const mvcc::Keyspace& keys = node_->keyspace();
  storage::HashKvJob job(overlay_, node_->store().dir(), pinned_->pin, keys.compact_revision(), keys.revision());
  while (!job.done()) RETURN_IF_ERROR(job.step(kStepBytes));
  return Content{keys.stats().keys, job.result().hash, keys.bytes_logical(), node_->auth().enabled()};
}

Status Survivor::write(io::File& file, const OnWrite& on_write) {
  CHECK(pinned_, "the log is applied first");
  node::PublicSnapshot snapshot(overlay_, node_->store().dir(), *pinned_);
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
