#include "server/node/snapshot_install.h"

#include "base/failpoint.h"
#include "base/planted.h"
#include "server/io/memory.h"
#include "server/node/memory_check.h"
#include "server/storage/pin_reader.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kConfirmRetry = io::kSecond;  // while the disk has no space for a manifest

// Holds its own pin and no reference to the node, which a second signal or a fatal error may destroy meanwhile.
struct LoadJob {
  storage::PinReader reader;
  std::unique_ptr<mvcc::Keyspace> keyspace;  // the old one, then the new one
  Status status;
  Status run(const Config& config) {
    keyspace.reset();
    io::trim_heap();
    ASSIGN_OR_RETURN(keyspace, load_keyspace(config, reader));
    return {};
  }
};

}  // namespace

void SnapshotInstall::set_paused(bool paused) {
  if (PLANTED(kInstallWithoutPause) && paused) return;
  replica_.install.switching = paused;
  applier_.set_paused(paused);
}

void SnapshotInstall::run(std::unique_ptr<storage::Receiver> files, Done done) {
  if (!import_.before_snapshot()) return;
  const raft::HardState hard{replica_.raft->term(), replica_.raft->vote()};
  FAILPOINT(raftBeforeSaveSnap);
  replica_.store->install(std::move(files), hard, replica_.log->durable_position(),
                          [this, done = std::move(done)](const Status& status) {
                            if (status.code() == storage::kFatal) return replica_.fatal(status);
                            if (!status.is_ok()) {
                              set_paused(false);
                              return done(status);
                            }
                            FAILPOINT(raftAfterSaveSnap);
                            load(done);
                          });
}

void SnapshotInstall::load(Done done) {
  hooks_.end_reads();
  auto job = std::make_shared<LoadJob>(LoadJob{{*replica_.world.disk, replica_.store->dir(), replica_.store->pin()},
                                               std::make_unique<mvcc::Keyspace>(replica_.keyspace().unload()),
                                               {}});
  auto replace = [this, job, done = std::move(done)] {
    // The manifest has already been switched, so a failure to load it is fatal.
    if (!job->status.is_ok()) return replica_.fatal(job->status);
    FAILPOINT(applyAfterOpenSnapshot);
    Result<state::State> next = replica_.load_state(std::move(job->keyspace));
    if (!next.is_ok()) return replica_.fatal(next.status());
    hooks_.replace_state(*std::move(next));
    replica_.install.acknowledged = false;
    set_paused(false);
    ++replica_.stats.snapshots_installed;
    replica_.logger().info("installed a snapshot", {{"applied-index", replica_.state().applied().value},
                                                    {"revision", replica_.keyspace().revision()}});
    replica_.schedule_iteration();
    done(Status());
  };
  FAILPOINT(applyBeforeOpenSnapshot);
  replica_.run_on_worker([job, config = replica_.config] { job->status = job->run(config); }, std::move(replace));
}

void SnapshotInstall::on_log_durable(raft::WriteSeq upto) {
  if (replica_.install.log_reset.value != 0 && upto >= replica_.install.log_reset && !confirming_log_) confirm_log();
}

// Records that the reset log is durable. From then on a missing log is an error, and the snapshot can be acknowledged.
void SnapshotInstall::confirm_log() {
  confirming_log_ = true;
  replica_.store->confirm_log(replica_.log->durable_position(), [this](Status status) {
    if (replica_.stopped) return;
    if (status.code() == Code::kResourceExhausted) {
      replica_.after(kConfirmRetry, [this] {
        if (!replica_.stopped) confirm_log();
      });
      return;
    }
    if (!status.is_ok()) return replica_.fatal(status);
    confirming_log_ = false;
    replica_.install.log_reset = {};
    FAILPOINT(raftAfterWALRelease);
    acknowledge();
  });
}

void SnapshotInstall::acknowledge() {
  replica_.install.acknowledged = true;
  hooks_.on_durable();
}

}  // namespace fairlead::node
