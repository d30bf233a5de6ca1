#include "ctl/backup/archiver/follower.h"

#include <algorithm>

#include "base/text.h"
#include "ctl/backup/history/choice.h"
#include "ctl/backup/history/endings.h"
#include "server/mvcc/errors.h"

namespace fairlead::archive {

namespace {

constexpr int64_t kPollMs = 1000;
// An idle follower asks for the next file by its name, and lists the archive only to find a new generation.
constexpr int64_t kIdlePollMsMax = 4000, kIdleListMsMax = 30'000, kIdleShare = 4;
constexpr int kHandoverMs = 10'000;  // how long the last file of a replaced generation may take to appear

// The archiver replaces a damaged generation, so that is worth a retry.
Status for_replicator(const Status& status) {
  if (status.is_ok()) return {};
  const Reason reason = backup::reason_of(status);
  const bool retry = reason == Reason::kUnreachable || reason == Reason::kDamaged || reason == Reason::kNotFound;
  return {retry ? Code::kUnavailable : Code::kFailedPrecondition, std::string(status.message())};
}

}  // namespace

void ArchiveSource::set_target(const ClusterStatus& target) {
  const bool has_followed = target.role() != ClusterStatus::PRIMARY || target.timelines_size() > 1;
  target_ = has_followed ? replicator::ancestry_of(target) : Ancestry();
}

Result<Stage> ArchiveSource::choose(const history::Inventory& inventory) {
  // A target that was promoted, or has followed a promoted cluster, is ahead of the archive.
  for (Ancestry line = target_; !line.empty(); line = line.of_parent()) {
    const uint64_t timeline = history::timeline_to_follow(inventory, line.timeline());
    if (timeline == 0) continue;
    if (history::has_ended(inventory, timeline) && std::exchange(warned_of_end_, timeline) != timeline)
      env_.log("warning: the archive has a later timeline than " + hex(timeline) +
               ", which this standby follows. If the primary was restored, follow it with a new, empty cluster");
    return history::stage_of(inventory, timeline, history::on_timeline(timeline));
  }
  history::Request request{.exact_line = options_.timeline != 0, .named = options_.timeline != 0};
  if (options_.timeline != 0) request.line = inventory.ancestry(options_.timeline);
  ASSIGN_OR_RETURN(const std::vector<Stage> stages, history::choose_latest(inventory, request));
  for (const Stage& stage : stages) {
    if (!history::has_usable_item(inventory, stage)) continue;
    if (stage.revision_max == Ancestry::kNoLimit) return stage;
    break;  // A standby could not follow the current timeline once it had the abandoned writes of an ancestor.
  }
  return Stage();
}

Result<std::optional<backup::Key>> ArchiveSource::key_for(const std::string& id) {
  if (id.empty()) return std::optional<backup::Key>();
  if (!keys_.contains(id) && options_.read_key)
    if (const std::optional<backup::Key> key = options_.read_key()) {
      keys_[key->id()] = backup::Key{key->bytes};
      if (const std::optional<backup::Key> earlier = key->find(id)) keys_[id] = *earlier;
    }
  if (keys_.contains(id)) return std::optional(keys_.at(id));
  // After a rotation, the new key may reach this machine later than the archiver's.
  return Status(has_read_ ? Code::kUnavailable : Code::kFailedPrecondition,
                "the archive is encrypted, and --encryption-key-file is missing or has another key");
}

Status ArchiveSource::refresh() {
  ASSIGN_OR_RETURN(Listing listing, catalog_.list(options_.dir));
  RETURN_IF_ERROR(select_archive(listing, options_.name));
  const Contents contents = make_contents(catalog_.store(), std::move(listing), {}, options_.unix_ms());
  ASSIGN_OR_RETURN(const Stage stage, choose(contents.inventory));
  generations_.clear();
  for (const size_t i : stage.generations) generations_.push_back(contents.generation(i));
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
  RETURN_IF_ERROR(key_for(head->key_id).status());
  head->position.set_role(ClusterStatus::DEMOTED);  // It takes no writes, so there is nothing to fence.
  head->position.set_applied_index(UINT64_MAX);  // Idle points are not stored, so indexes say nothing about a restore.
  head->position.set_compact_revision(-1);       // Compacted revisions stay in the archive.
  return head->position;
}

Result<Cursor> ArchiveSource::start(const ClusterStatus& target, int64_t from) {
  if (from == 0) return Cursor(catalog_, generations_.back(), 1, true);
  for (auto g = generations_.rbegin(); g != generations_.rend() && !target.seeding(); ++g) {
    if (g->timeline != replicator::timeline_of(target) || g->first_revision() > target.revision()) continue;
    if (g != generations_.rbegin() && (g->last_revision() <= target.revision() || g->dir == damaged_)) break;
    // The base has all metadata. A target that has a consistent copy needs only the later changes.
    const File* file = g->base();
    while (target.consistent() && file != &g->files.back() && file->last_revision < target.revision()) ++file;
    return Cursor(catalog_, *g, file->first, true);
  }
  const auto is_abandoned_position = [&](const Generation& g) {
    return g.timeline == generations_.back().timeline &&
           g.files.back().epoch < generations_.back().files.back().epoch && g.oldest_revision() <= target.revision() &&
           target.revision() <= g.last_revision();
  };
  if (!target.seeding() && std::ranges::any_of(generations_, is_abandoned_position))
    return failed_precondition(
        "the archived cluster was restored or replaced. The target is unchanged. To keep its data, run 'promote "
        "--force'; to follow the archive, use a new, empty cluster");
  return mvcc::err_compacted();
}

Status ArchiveSource::wait_for_files(Cursor& cursor, const replicator::Consumer& consumer) {
  int64_t polled_at = env_.now_ms(), listed_at = polled_at, replaced_at = 0;
  const auto is_due = [&](int64_t last, int64_t interval_max) {
    return env_.now_ms() - last >= std::min((last - changed_at_) / kIdleShare, interval_max);
  };
  while (cursor.at_end()) {
    RETURN_IF_ERROR(env_.sleep(kPollMs));
    RETURN_IF_ERROR(consumer({}).status());
    if (!is_due(listed_at, kIdleListMsMax) && replaced_at == 0) {
      if (!is_due(polled_at, kIdlePollMsMax)) continue;
      polled_at = env_.now_ms();
      const Generation& g = cursor.generation();
      const Result<bool> exists = catalog_.store().exists(g.dir + file_name({"", g.files.back().last + 1}));
      RETURN_IF_ERROR(for_replicator(exists.status()));
      if (!*exists) continue;
    }
    polled_at = listed_at = env_.now_ms();
    RETURN_IF_ERROR(for_replicator(refresh()));
    const auto own = std::ranges::find(generations_, cursor.generation().dir, &Generation::dir);
    if (own == generations_.end())
      return unavailable("the archive has a later timeline, or the files that were being read have been removed");
    cursor.generation() = *own;
    if (!cursor.at_end()) break;
    if (own + 1 != generations_.end() && replaced_at == 0) replaced_at = env_.now_ms();
    if (own + 1 != generations_.end() &&
        (own[1].first_revision() <= own->last_revision() || env_.now_ms() - replaced_at > kHandoverMs))
      return unavailable("the archive has a newer base backup");
    RETURN_IF_ERROR(for_replicator(own->problem));
  }
  return {};
}

Status ArchiveSource::stream(const ClusterStatus&, const ClusterStatus& target, int64_t from,
                             const replicator::Consumer& consumer) {
  set_target(target);
  ASSIGN_OR_RETURN(Cursor cursor, start(target, from));
  Metadata metadata;
  Status consumed;
  const EntryVisitor deliver = [&](const Entry& entry) -> Result<bool> {
    const state::Batch& batch = entry.batch;
    RETURN_IF_ERROR(metadata.add(batch));
    has_read_ = true;
    if (!batch.records.empty() || !batch.metadata.empty()) changed_at_ = env_.now_ms();
    replicator::Chunk chunk;
    if (batch.revision >= from) chunk.records = batch.records;
    chunk.complete_revision = batch.revision;
    chunk.compact_revision = batch.compact_revision;
    if (batch.source_index >= std::max<uint64_t>(target.source_index(), 1) && batch.revision >= target.revision()) {
      chunk.source_revision = batch.revision;
      chunk.time_ms = env_.now_ms() - std::max<int64_t>(options_.unix_ms() - entry.time_ms, kPollMs);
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
    const Result<bool> more = cursor.read_file([&](const Block& block) -> Result<bool> {
      const Result<std::optional<backup::Key>> key = key_for(block.header.key_id);
      if (!key.is_ok()) return failure(Reason::kWrongKey, std::string(key.status().message()));
      return for_each_entry(block, *key, deliver);
    });
    if (!more.is_ok() && backup::reason_of(more.status()) != Reason::kUnreachable) damaged_ = cursor.generation().dir;
    if (!more.is_ok()) return unavailable(std::string(more.status().message()));
    if (!*more) return consumed;
  }
}

}  // namespace fairlead::archive
