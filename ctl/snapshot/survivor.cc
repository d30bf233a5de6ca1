// Implements `snapshot save --data-dir`.
#include "ctl/snapshot/survivor.h"

#include <unistd.h>

#include <cstdio>
#include <optional>

#include "ctl/cli/exit.h"
#include "ctl/cli/print.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/result_file.h"
#include "ctl/snapshot/local.h"
#include "ctl/snapshot/verbs.h"

namespace fairlead::ctl {
namespace {

using backup::Reason;

std::string folder_of(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
}

// `code` is the exit code for errors other than corruption.
[[noreturn]] void fail_save(const Status& why, int code) {
  if (why.code() == Code::kDataLoss) fail_as(Reason::kDamaged, kExitUnusable, message_of(why));
  if (why.code() == Code::kResourceExhausted)
    fail_as(Reason::kDiskFull, code, message_of(why) + ". Free disk space, or save to another disk");
  fail_as(Reason::kError, code, message_of(why));
}

[[noreturn]] void remove_and_fail(const std::string& part, int code, const Status& why) {
  [[maybe_unused]] Status gone = local_world().disk->remove(part);
  fail_save(why, code);
}

void require_absent(const std::string& path) {
  if (is_directory(path)) fail(kExitInterrupted, path + " is a directory: specify a new file");
  if (local_world().disk->exists(path))
    fail(kExitInterrupted, path + " already exists: remove it, or specify another file");
}

// Survivor::open() locks the directory again and holds the lock.
std::unique_ptr<import::Survivor> open_survivor(Context& c, const std::string& dir, const std::string& wal_dir) {
  must_be_there(dir);
  if (Status s = import::check_survivor(*local_world().disk, dir); !s.is_ok()) fail(kExitError, message_of(s));
  std::string why = wait_for_directory(c, dir);
  const bool locked = why.find("is locked") != std::string::npos;
  if (locked)
    why +=
        ". Omit --data-dir and use --endpoints: a running member serves snapshots even without a quorum. A member that "
        "was restarted without a quorum does not serve clients: stop that member and repeat this command";
  else if (!why.empty())
    why += ". The lock file must be writable: it prevents the member from starting during the save";
  if (!why.empty()) fail_as(locked ? Reason::kUnreachable : Reason::kAccessDenied, kExitUnusable, why);
  Result<std::unique_ptr<import::Survivor>> survivor = import::Survivor::open(local_world(), dir, wal_dir);
  if (!survivor.is_ok()) fail_save(survivor.status(), kExitError);
  return *std::move(survivor);
}

}  // namespace

Status replay(import::Survivor& survivor) {
  std::optional<Status> replayed;
  survivor.replay([&](const Status& status) { replayed = status; });
  while (!replayed) local_loop().run_turn(100 * io::kMillisecond);
  return *replayed;
}

// Like an online save, this writes <file>.part and renames it once it is complete and durable.
std::unique_ptr<import::Survivor> save_survivor(Context& c, const std::string& dir, const std::string& wal_dir,
                                                const std::string& path) {
  const std::string part = path + ".part";
  io::Disk& disk = *local_world().disk;
  require_absent(path);
  std::unique_ptr<import::Survivor> survivor = open_survivor(c, dir, wal_dir);

  const Result<int> claim = claim_temporary_file(part);
  if (!claim.is_ok()) fail_save(claim.status(), kExitInterrupted);
  Result<std::unique_ptr<io::File>> file = disk.open(part, io::OpenMode::kReadWrite);
  if (!file.is_ok())
    fail_save({file.code(), "could not open " + part + " (" + message_of(file.status()) + ")"}, kExitInterrupted);
  if (Status s = replay(*survivor); !s.is_ok()) remove_and_fail(part, kExitError, s);

  Progress progress;
  Status written = survivor->write(**file, [&](uint64_t done, uint64_t total) { progress.show(done, total); });
  progress.end();
  if (!written.is_ok()) remove_and_fail(part, kExitInterrupted, written);
  if (Status s = disk.rename(part, path); !s.is_ok()) remove_and_fail(part, kExitInterrupted, s);
  close(*claim);
  if (Status s = disk.sync_dir(folder_of(path)); !s.is_ok()) fail_save(s, kExitInterrupted);

  if (survivor->is_older_copy())
    fprintf(stderr, "%s is a stale copy of this member's data: other members have seen a newer state\n", dir.c_str());
  if (survivor->has_corrupt_alarm())
    fprintf(stderr,
            "Warning: the member in %s has the alarm CORRUPT, so it may lack acknowledged writes. If another member "
            "does not print this warning, use the data of that member\n",
            dir.c_str());
  return survivor;
}

void save_directory(Context& c) {
  Printer printer(c);
  const std::string& path = c.args()[0];
  const auto survivor = save_survivor(c, c.text("data-dir"), c.text("wal-dir"), path);
  printf("Snapshot saved at %s\n", path.c_str());
  if (!survivor->storage_version().empty()) printf("Server version %s\n", survivor->storage_version().c_str());
  printf("Revision %lld\n", static_cast<long long>(survivor->revision()));
  printf("Last log entry: term %llu, index %llu\n", static_cast<unsigned long long>(survivor->last_term().value),
         static_cast<unsigned long long>(survivor->last_index().value));
}

}  // namespace fairlead::ctl
