// Installs a received snapshot, which is the only way to replace the state of a running member. The steps are:
//   1. The member stops applying entries, serving reads and writing checkpoints (applied state saved to data files).
//   2. The manifest, which lists the data files in use, is switched to the received files.
//   3. A worker frees the old key index, then builds the new one. The new State replaces the old one.
//   4. Raft resets the log to start after the snapshot, unless the log already contains the snapshot's last entry.
//   5. The manifest records that the reset log is durable. Only then is the snapshot acknowledged.
#pragma once

#include <functional>
#include <memory>

#include "server/node/applier.h"
#include "server/node/etcd_import.h"
#include "server/node/replica.h"

namespace fairlead::node {

class SnapshotInstall {
 public:
  struct Hooks {
    std::function<void()> end_reads;  // stops all reads that use the old state
    std::function<void(state::State next)> replace_state;
    std::function<void()> on_durable;  // called when the installation is complete on disk
  };
  SnapshotInstall(Replica& replica, EtcdImport& import, Applier& applier, Hooks hooks)
      : replica_(replica), import_(import), applier_(applier), hooks_(std::move(hooks)) {}

  void set_paused(bool paused);  // pauses or resumes applying entries
  // Returns whether a checkpoint or the previous install is still in progress.
  // log_reset is the sequence number of a pending reset of the WAL, or 0 if there is none.
  bool store_busy() const { return replica_.store->busy() || replica_.install.log_reset.value != 0; }
  // Requires that applying is paused and the store is idle. `done` runs after step 3. An error changes nothing.
  void run(std::unique_ptr<storage::Receiver> files, Done done);

  void on_log_reset(raft::WriteSeq seq) { replica_.install.log_reset = seq; }
  void on_log_durable(raft::WriteSeq upto);
  // Acknowledges the snapshot if step 4 kept the log. Called in each loop iteration after submitting WAL writes.
  void acknowledge_if_log_kept() {
    if (!replica_.install.acknowledged && !store_busy()) acknowledge();
  }

 private:
  void load(Done done);
  void confirm_log();  // step 5
  void acknowledge();

  Replica& replica_;
  EtcdImport& import_;
  Applier& applier_;
  const Hooks hooks_;
  bool confirming_log_ = false;
};

}  // namespace fairlead::node
