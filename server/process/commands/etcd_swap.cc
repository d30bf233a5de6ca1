#include "server/process/commands/etcd_swap.h"

#include <chrono>
#include <utility>

#include "server/io/real/world.h"
#include "server/mvcc/lease.h"

namespace fairlead::server {
namespace {

using Clock = std::chrono::steady_clock;
constexpr std::chrono::seconds kProgressInterval{2};
constexpr io::Nanos kHashCheckInterval = 10 * io::kSecond;

// Runs on a worker thread.
Status import_and_log(io::World world, import::EtcdFiles& files, const std::atomic<bool>& cancelled) {
  io::RealRandom random;  // The event loop's generator is not thread-safe.
  world.random = &random;
  const Clock::time_point began = Clock::now();
  Clock::time_point logged = began;
  const auto on_progress = [&](const import::Progress& progress) -> Status {
    if (cancelled) return unavailable("the import was cancelled");
    if (Clock::now() - logged < kProgressInterval) return {};
    logged = Clock::now();
    world.log->info("importing etcd's data", {{"records", progress.records},
                                              {"written-bytes", progress.written_bytes},
                                              {"database-bytes", progress.database_bytes}});
    return {};
  };
  ASSIGN_OR_RETURN(const import::TakenOver report, files.import(world, on_progress));
  world.log->info("imported etcd's data; etcd's files are unchanged",
                  {{"revision", report.revision},
                   {"records", report.records},
                   {"leases", report.leases},
                   {"users", report.users},
                   {"keys-detached", report.keys_detached},
                   {"log-entries", report.entries},
                   {"written-bytes", report.bytes},
                   {"seconds", std::chrono::duration<double>(Clock::now() - began).count()}});
  return {};
}

}  // namespace

Result<std::unique_ptr<EtcdSwap>> EtcdSwap::open(const io::World& world, const Options& options,
                                                 const node::Config& config,
                                                 const server_member::Listeners& listeners) {
  import::TakeOverArgs args;
  args.dir = config.data_dir;
  args.wal_dir = config.log_dir;
  args.drop_v2_keys = options.fairlead_drop_v2_keys;
  args.v2_api_chosen = options.given.contains("enable-v2");
  args.lease_ttl_min = mvcc::min_ttl(config.election_timeout / io::kMillisecond);
  std::unique_ptr<EtcdSwap> swap(new EtcdSwap(world));
  swap->data_dir_ = config.data_dir;
  ASSIGN_OR_RETURN(swap->files_, import::EtcdFiles::open(world, std::move(args)));
  if (swap->files_->needs_import() || swap->files_->usable()) {
    ASSIGN_OR_RETURN(swap->probes_, StartupProbes::start(world, listeners));
  }
  if (swap->files_->needs_import()) world.log->info("importing etcd's data", {{"data-dir", config.data_dir}});
  return swap;
}

EtcdSwap::~EtcdSwap() { *cancelled_ = true; }

void EtcdSwap::import(std::function<void(const Status&)> done) {
  auto status = std::make_shared<Status>();
  world_.workers->run([world = world_, files = files_, cancelled = cancelled_,
                       status] { *status = import_and_log(world, *files, *cancelled); },
                      [cancelled = cancelled_, status, done = std::move(done)] {
                        if (!*cancelled) done(*status);
                      });
}

void EtcdSwap::before_member_starts(const Options& options, node::Config& config) {
  if (probes_) probes_->end_import();
  if (files_->usable()) config.import.move_etcd_files = [this] { return files_->retire(); };
  if (!files_->compares_hashes()) return;
  config.import.is_recent = true;
  // Bugs in several etcd releases let members diverge, and one entry may have been applied by etcd on one member and by
  // Fairlead on another. Neither can be detected from a single directory.
  config.import.ends_hash_check = options.corrupt_check_time_ms <= 0;
  if (config.import.ends_hash_check) config.corrupt_check_interval = kHashCheckInterval;
  config.import.on_hashes_equal = [this] {
    if (const Status status = files_->record_equal_hashes(); !status.is_ok())
      world_.log->warn("cannot record that the members' hashes are equal", {{"error", status.message()}});
  };
}

// A failure is not fatal, because a full disk must not keep a member from serving the data that it has.
void EtcdSwap::after_member_started() {
  if (files_->usable()) return;
  if (const Status status = files_->retire(); !status.is_ok())
    world_.log->error(
        "cannot write the placeholder that keeps etcd from starting on this data directory; until a restart succeeds "
        "in that, etcd would serve outdated data or none",
        {{"error", status.message()}});
}

// `kubeadm reset` empties the data directory while the removed member is still stopping. etcd writes only below member/,
// and so leaves nothing behind. Fairlead's last checkpoint would make the next `kubeadm join` fail.
void EtcdSwap::after_removal() {
  io::Disk& disk = *world_.disk;
  for (const char* name : {"/LOCK", "/member", "/log", "/etcd-files.json"})
    if (disk.exists(data_dir_ + name)) return;
  const Result<std::vector<std::string>> names = disk.list(data_dir_);
  if (!names.is_ok()) return;
  for (const std::string& name : *names)
    for (const char* prefix : {"manifest", "seg-", "dead-", "ballast", "starts"})
      if (name.starts_with(prefix)) (void)disk.remove(data_dir_ + "/" + name);
}

}  // namespace fairlead::server
