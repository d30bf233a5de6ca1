// The part of a member's start that concerns etcd's files. It imports them on a worker thread while the event loop
// answers probes, and tells the node when to move them aside.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "server/config/options.h"
#include "server/import/etcd_files.h"
#include "server/node/config.h"
#include "server/process/commands/startup_probes.h"

namespace fairlead::server {

class EtcdSwap {
 public:
  // Inspects the data directory. The result must outlive the member.
  static Result<std::unique_ptr<EtcdSwap>> open(const io::World& world, const Options& options,
                                                const node::Config& config, const server_member::Listeners& listeners);
  ~EtcdSwap();  // cancels an import

  bool needs_import() const { return files_->needs_import(); }
  void import(std::function<void(const Status&)> done);

  void before_member_starts(const Options& options, node::Config& config);
  void after_member_started();
  void before_clients_are_served() { probes_.reset(); }
  void after_removal();  // Call this once a member that was removed from its cluster has stopped.

 private:
  explicit EtcdSwap(const io::World& world) : world_(world) {}

  io::World world_;
  std::string data_dir_;
  // These two are shared with the worker, which may outlive this object.
  std::shared_ptr<import::EtcdFiles> files_;
  std::shared_ptr<std::atomic<bool>> cancelled_ = std::make_shared<std::atomic<bool>>(false);
  std::unique_ptr<StartupProbes> probes_;
};

}  // namespace fairlead::server
