// The only way to replace the state of a running member. In this order:
//   1. Applying, reads and checkpoints pause.
//   2. The manifest names the received files.
//   3. A worker frees the old index, then builds theirs. The new State takes the place of the old one.
//   4. Raft restarts the log behind it, unless the log already holds its last entry.
//   5. The manifest confirms that log. Only then is the snapshot acknowledged.
#pragma once

#include <functional>
#include <memory>

#include "server/node/applier.h"
#include "server/node/replica.h"

namespace fairlead::node {

class SnapshotInstall {
 public:
  struct Hooks {
    std::function<void()> end_reads;
    std::function<void(state::State next)> replace_state;
    std::function<void()> on_durable;
  };
  SnapshotInstall(Replica& replica, Applier& applier, Hooks hooks)
      : replica_(replica), applier_(applier), hooks_(std::move(hooks)) {}

  void set_paused(bool paused);
  // With a checkpoint, or with the install before.
  bool store_busy() const { return replica_.store->busy() || replica_.install.log_reset.value != 0; }
  // While paused, and the store is not busy. `done` runs after step 3; after an error nothing has changed.
  void run(std::unique_ptr<storage::Receiver> files, Done done);

  void on_log_reset(raft::WriteSeq seq) { replica_.install.log_reset = seq; }
  void on_log_durable(raft::WriteSeq upto);
  // Once an iteration, when Raft's writes are submitted.
  void acknowledge_if_log_stays() {
    if (!replica_.install.acknowledged && !store_busy()) acknowledge();
  }

 private:
  void load(Done done);
  void confirm_log();
  void acknowledge();

  Replica& replica_;
  Applier& applier_;
  const Hooks hooks_;
  bool confirming_log_ = false;
};

}  // namespace fairlead::node
