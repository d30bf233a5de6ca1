// snapshot status, hashkv, the flags of snapshot restore: etcdutl's verbs for files. A file is never written to.
#include <cstdio>

#include "ctl/cli/exit.h"
#include "ctl/cli/print.h"
#include "ctl/cli/progress.h"
#include "ctl/snapshot/local.h"
#include "ctl/snapshot/verbs.h"
#include "server/bolt/inspect.h"
#include "server/mvcc/errors.h"
#include "server/storage/hash_kv.h"
#include "server/storage/offline.h"

namespace fairlead::ctl {
namespace {

constexpr uint64_t kReads = 2;  // of the whole file: its structure or what a compaction left, then its content
constexpr size_t kHashStepBytes = 4 << 20;  // between two looks at the progress

Result<std::unique_ptr<bolt::Reader>> open_database(const std::string& path, Progress& progress) {
  ASSIGN_OR_RETURN(auto source,
                   bolt::open_source(*local_world().disk, path, [&](uint64_t n) { progress.add(n / kReads); }));
  return bolt::Reader::open(std::move(source));
}

// ---- snapshot status ------------------------------------------------------------------------------------------------

void snapshot_status(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "snapshot status requires exactly one argument");
  const std::string& path = c.args()[0];
  must_be_there(path);
  Printer printer(c);
  if (is_directory(path))
    fail(kExitError,
         path + " is a directory, not a snapshot file" +
             (storage::is_data_directory(*local_world().disk, path)
                  ? ": use hashkv to inspect a data directory, or snapshot save --data-dir to take a snapshot"
                  : ""));
  FileLock lock(c, path, FileLock::Kind::kShared);
  Progress progress(file_bytes(path));
  Result<std::unique_ptr<bolt::Reader>> reader = open_database(path, progress);
  if (!reader.is_ok()) fail(kExitError, message_of(reader.status()));
  Status whole = (*reader)->check();
  if (!whole.is_ok()) {
    progress.end();
    fail(kExitError, "snapshot file integrity check failed. 1 errors found.\n" + message_of(whole));
  }
  Result<bolt::Summary> summary = bolt::summarize(**reader);
  progress.finish(summary.is_ok());
  if (!summary.is_ok()) fail(kExitError, message_of(summary.status()));
  printer.database_status(*summary);
}

// ---- hashkv ---------------------------------------------------------------------------------------------------------

// As the library's error reads without the server's prefix.
[[noreturn]] void fail_hash(const Status& status) {
  std::string text = message_of(status);
  const std::string prefix = "etcdserver: ";
  if (text.starts_with(prefix)) text.erase(0, prefix.size());
  fail(kExitError, text);
}

bolt::KeyHash hash_of_file(Context& c, const std::string& path) {
  FileLock lock(c, path, FileLock::Kind::kShared);
  Progress progress(file_bytes(path));
  Result<std::unique_ptr<bolt::Reader>> reader = open_database(path, progress);
  if (!reader.is_ok()) fail(kExitUnusable, message_of(reader.status()));
  Result<bolt::KeyHash> hash = bolt::hash_keys(**reader, c.number("rev"));
  progress.finish(hash.is_ok());
  if (!hash.is_ok()) fail_hash(hash.status());
  return *hash;
}

// What is on disk: the state of the last checkpoint.
bolt::KeyHash hash_of_directory(Context& c, const std::string& dir) {
  if (std::string why = wait_for_directory(c, dir); !why.empty()) fail(kExitUnusable, why);
  Result<storage::Resting> resting = storage::open_resting(local_world(), dir);
  if (!resting.is_ok()) fail(kExitUnusable, message_of(resting.status()));
  const int64_t revision = c.number("rev") == 0 ? resting->revision : c.number("rev");
  if (revision > 0 && revision < resting->compact_revision) fail_hash(mvcc::err_compacted());
  if (revision > resting->revision) {
    fprintf(stderr, "the data files in %s end at revision %lld; later WAL entries are applied when the member starts\n",
            dir.c_str(), static_cast<long long>(resting->revision));
    fail_hash(mvcc::err_future_revision());
  }
  storage::HashKvJob job(*local_world().disk, dir, resting->pin, resting->compact_revision, revision);
  while (!job.done())
    if (Status s = job.step(kHashStepBytes); !s.is_ok()) fail(kExitUnusable, message_of(s));
  storage::HashKv hash = job.result();
  return {hash.hash, hash.hash_revision, hash.compact_revision};
}

void hashkv(Context& c) {
  Printer printer(c);
  const std::string& path = c.args()[0];
  must_be_there(path);
  const bool ours = is_directory(path) && storage::is_data_directory(*local_world().disk, path);
  printer.database_hash(ours ? hash_of_directory(c, path) : hash_of_file(c, path));
}

}  // namespace

void add_snapshot_status_verb(Command& snapshot, const Customize& customize) {
  customize(snapshot.add("status <filename>", "Gets backend snapshot status of a given file", snapshot_status)
                .describe("When --write-out is set to simple, this command prints out comma-separated status lists for "
                          "each endpoint.\nThe items in the lists are hash, revision, total keys, total size.\n"));
}

void add_hashkv_verb(Command& root, const Customize& customize) {
  customize(root.add("hashkv <filename>", "Prints the KV history hash of a given file", hashkv)
                .exact_arguments(1)
                .flag(Kind::kInt, "rev", "0", "maximum revision to hash (default: latest revision)"));
}

}  // namespace fairlead::ctl
