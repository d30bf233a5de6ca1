#include "ctl/archive/follower.h"

#include <algorithm>

#include "server/mvcc/errors.h"

namespace fairlead::archive {

namespace {

constexpr int64_t kListIntervalMs = 1000;
constexpr int kHandoverListings = 10;  // how long the last file of a replaced generation may take to appear

// The archiver replaces a damaged generation, so that is worth a retry.
Status for_replicator(const Status& status) {
  if (status.is_ok()) return {};
  const Reason reason = backup::reason_of(status);
  const bool retry = reason == Reason::kUnreachable || reason == Reason::kDamaged || reason == Reason::kNotFound;
  return {retry ? Code::kUnavailable : Code::kFailedPrecondition, std::string(status.message())};
}

}  // namespace

Status ArchiveSource::refresh() {
  ASSIGN_OR_RETURN(generations_, catalog_.load(options_.dir));
  RETURN_IF_ERROR(select_archive(generations_, options_.name));
  Status damage;  // Without the newest base backup, the source would seem to have lost revisions.
  for (const Generation& g : generations_) {
    if (g.base() != nullptr)
      damage = {};
    else if (!g.problem.is_ok())
      damage = g.problem;
  }
  std::erase_if(generations_, [](const Generation& g) { return g.base() == nullptr; });
  RETURN_IF_ERROR(damage);
  return generations_.empty()
             ? not_found("there is no archive with a complete base backup in " + catalog_.store().url(options_.dir))
             : Status();
}

Result<ClusterStatus> ArchiveSource::status() {
  RETURN_IF_ERROR(for_replicator(refresh()));
  const Generation* newest = &generations_.back();
  RETURN_IF_ERROR(for_replicator(newest->problem));
  if (const Generation* before = predecessor(generations_, *newest); before != nullptr && outlasts(*before, *newest))
    newest = before;
  Result<Header> head = continuation(catalog_, *newest);
  RETURN_IF_ERROR(for_replicator(head.status()));
  if (!head->key_id.empty() && head->key_id != (options_.key ? options_.key->id() : ""))
    return failed_precondition("the archive is encrypted, and --encryption-key-file is missing or has another key");
  head->position.set_role(ClusterStatus::DEMOTED);  // It takes no writes, so there is nothing to fence.
  head->position.set_applied_index(UINT64_MAX);  // Idle points are not stored, so indexes say nothing about a restore.
  head->position.set_compact_revision(-1);       // Compacted revisions stay in the archive.
  return head->position;
}

Result<Cursor> ArchiveSource::start(const ClusterStatus& target, int64_t from) {
  if (from == 0) return Cursor(catalog_, generations_.back(), 1);
  for (auto g = generations_.rbegin(); g != generations_.rend() && !target.seeding(); ++g) {
    if (g->timeline != replicator::timeline_of(target) || g->first_revision() > target.revision()) continue;
    if (g != generations_.rbegin() && (g->last_revision() <= target.revision() || g->dir == damaged_)) break;
    // The base has all metadata. A target that has a consistent copy needs only the later changes.
    const File* file = g->base();
    while (target.consistent() && file != &g->files.back() && file->last_revision < target.revision()) ++file;
    return Cursor(catalog_, *g, file->first);
  }
  return mvcc::err_compacted();
}

Status ArchiveSource::wait_for_files(Cursor& cursor, const replicator::Consumer& consumer) {
  for (int handover = 0; cursor.at_end();) {
    RETURN_IF_ERROR(env_.sleep(kListIntervalMs));
    RETURN_IF_ERROR(consumer({}).status());
    RETURN_IF_ERROR(for_replicator(refresh()));
    const auto own = std::ranges::find(generations_, cursor.generation().dir, &Generation::dir);
    if (own == generations_.end()) return unavailable("the files that were being read have been removed");
    cursor.generation() = *own;
    if (!cursor.at_end()) break;
    if (own + 1 != generations_.end() &&
        (own[1].first_revision() <= own->last_revision() || ++handover > kHandoverListings))
      return unavailable("the archive has a newer base backup");
    RETURN_IF_ERROR(for_replicator(own->problem));
  }
  return {};
}

Status ArchiveSource::stream(const ClusterStatus&, const ClusterStatus& target, int64_t from,
                             const replicator::Consumer& consumer) {
  ASSIGN_OR_RETURN(Cursor cursor, start(target, from));
  Metadata metadata;
  Status consumed;
  const EntryVisitor deliver = [&](const Entry& entry) -> Result<bool> {
    const state::Batch& batch = entry.batch;
    RETURN_IF_ERROR(metadata.add(batch));
    replicator::Chunk chunk;
    if (batch.revision >= from) chunk.records = batch.records;
    chunk.complete_revision = batch.revision;
    chunk.compact_revision = batch.compact_revision;
    if (batch.source_index >= std::max<uint64_t>(target.source_index(), 1) && batch.revision >= target.revision()) {
      chunk.source_revision = batch.revision;
      chunk.time_ms = env_.now_ms() - std::max<int64_t>(options_.unix_ms() - entry.time_ms, kListIntervalMs);
      chunk.source_index = batch.source_index;
      chunk.replaced_kinds = metadata.replaced_kinds;
      chunk.metadata = std::exchange(metadata, {}).encode();
    }
    const Result<bool> more = consumer(chunk);
    consumed = more.status();
    return more.is_ok() && *more;
  };
  for (;;) {
    RETURN_IF_ERROR(wait_for_files(cursor, consumer));
    const Result<bool> more =
        cursor.read_file([&](const Block& block) { return for_each_entry(block, options_.key, deliver); });
    if (more.code() == Code::kDataLoss || backup::reason_of(more.status()) == Reason::kWrongKey)
      damaged_ = cursor.generation().dir;
    if (!more.is_ok()) return unavailable(std::string(more.status().message()));
    if (!*more) return consumed;
  }
}

}  // namespace fairlead::archive
