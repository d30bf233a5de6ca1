#include "ctl/backup/format/replay.h"

#include <algorithm>
#include <unordered_map>

#include "base/codec.h"
#include "base/text.h"
#include "server/mvcc/copier.h"
#include "server/mvcc/lease.h"

namespace fairlead::archive {

namespace {

// If the clock was set back, a time occurs twice. The first occurrence cannot have later writes.
std::optional<size_t> file_at_time(const Generation& g, int64_t ms) {
  std::optional<size_t> before, interrupted;
  for (size_t i = 0; i < g.files.size(); ++i) {
    const File& file = g.files[i];
    if (file.from_ms == 0) continue;
    if (file.from_ms <= ms && ms <= file.to_ms) return i;
    if (before && !interrupted && g.files[*before].to_ms < ms && ms < file.from_ms) interrupted = before;
    before = i;
  }
  return ms <= g.last_ms() ? interrupted : std::nullopt;
}

std::optional<size_t> file_with(const Generation& g, const Goal& goal) {
  if (g.base() == nullptr) return std::nullopt;
  if (goal.time_ms) return file_at_time(g, *goal.time_ms);
  const int64_t revision = goal.revision.value_or(g.last_revision());
  if (revision < g.first_revision() || revision > g.last_revision()) return std::nullopt;
  return std::upper_bound(g.files.begin(), g.files.end() - 1, revision,
                          [](int64_t r, const File& file) { return r < file.last_revision; }) -
         g.files.begin();
}

bool has_point_at(const File& file, const Goal& goal) {
  return goal.time_ms >= file.from_ms && goal.time_ms <= file.to_ms;
}

// A restored etcd keeps its timeline. Unlike a routine base backup, it then repeats revisions at a later time.
bool is_ambiguous(const Generation& older, const Generation& newer, const Goal& goal) {
  if (older.timeline != newer.timeline) return goal.revision || (goal.is_latest() && older.last_ms() > newer.last_ms());
  return goal.revision && older.last_ms() < newer.first_ms() && older.last_revision() > newer.first_revision();
}

std::string last_point_text(int64_t revision, int64_t time_ms) {
  return ". The last point that can be restored is --to-rev " + std::to_string(revision) + " or --to-time " +
         format_time(time_ms);
}

Status outside_windows(const std::vector<Generation>& all, const Goal& goal) {
  std::string windows, damage;
  Reason cause = Reason::kDamaged;
  for (const Generation& g : all) {
    if (g.base() != nullptr) windows += "\n  " + g.window();
    const bool later = g.base() == nullptr || goal.time_ms > g.last_ms() || goal.revision > g.last_revision();
    if (later) damage = g.problem.is_ok() ? "" : std::string(g.problem.message()) + "; ";
    if (later) cause = backup::reason_of(g.problem);
  }
  const Reason reason = !damage.empty() ? cause : windows.empty() ? Reason::kNotFound : Reason::kInvalidArgument;
  if (windows.empty()) return failure(reason, damage + "there is no archive with a complete base backup at this URL");
  std::string what = goal.time_ms    ? format_time(*goal.time_ms)
                     : goal.revision ? "revision " + std::to_string(*goal.revision)
                                     : "the latest point";
  if (goal.timeline != 0) what += " of timeline " + hex(goal.timeline);
  const bool recent = damage.empty() && goal.time_ms > all.back().last_ms();
  return failure(reason, damage + what + " is outside the recoverable windows:" + windows +
                             (recent ? "\nWithout writes, the window advances once a minute" : ""));
}

struct KeyState {
  mvcc::Position survivor;  // the version that was current at the compaction, or 0
  int64_t lease = 0;
  bool exists = false;
};
using KeyStates = std::unordered_map<std::string, KeyState>;

// Keys can be newer than the metadata. A lock must not become permanent, and a deleted key has no limit.
Status match_metadata_to_keys(const KeyStates& keys, Metadata& metadata) {
  std::string unknown_lease;
  put_varints(unknown_lease, zigzag(mvcc::kUnknownLeaseTtl), 0);
  for (const auto& [key, state] : keys)
    if (state.lease != 0)
      metadata.records.try_emplace({mvcc::SideKind::kLease, mvcc::lease_record_id(state.lease)}, unknown_lease);
  for (auto& record : metadata.records) {
    if (record.first.first != mvcc::SideKind::kHistoryLimit) continue;
    ASSIGN_OR_RETURN(mvcc::HistoryLimit limit, mvcc::decode_history_limit(record.second.value_or("")));
    if (const auto it = keys.find(record.first.second); it == keys.end() || !it->second.exists) limit.keep = 0;
    record.second = mvcc::encode_history_limit(limit);
  }
  return {};
}

// Returns false if the batch has revisions after `last`.
Result<bool> replay_entry(const Entry& entry, int64_t last, const KeyVisitor& visit, Metadata* metadata, Point& point) {
  const state::Batch& batch = entry.batch;
  for (std::string_view rest = batch.records; visit && !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
    if (record.position.main > last) break;
    RETURN_IF_ERROR(visit(record));
  }
  point.revision = std::min(batch.revision, last);
  if (batch.revision > last) return false;
  point.compact_revision = batch.compact_revision;
  if (batch.source_index == 0) return true;
  point.metadata_revision = batch.revision;
  point.time_ms = entry.time_ms;
  if (metadata != nullptr) RETURN_IF_ERROR(metadata->add(batch));
  return true;
}

}  // namespace

Status Metadata::add(const state::Batch& batch) {
  if (batch.replaced_kinds != 0)
    std::erase_if(records, [&](const auto& r) { return (state::kind_bit(r.first.first) & batch.replaced_kinds) != 0; });
  replaced_kinds |= batch.replaced_kinds;
  for (std::string_view rest = batch.metadata; !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::SideRecord record, mvcc::decode_side_record(rest));
    const std::pair id(record.kind, std::string(record.id));
    if (record.flags == 0)
      records[id] = record.payload;
    else if ((state::kind_bit(record.kind) & replaced_kinds) != 0)
      records.erase(id);
    else
      records[id].reset();
  }
  return {};
}

std::string Metadata::encode() const {
  std::string out;
  for (const auto& [id, payload] : records) state::append_metadata(out, id.first, id.second, payload);
  return out;
}

Result<Replay> Replay::open(Catalog& catalog, const std::vector<Generation>& all, const Goal& goal,
                            std::optional<backup::Key> key) {
  const Generation* chosen = nullptr;
  size_t file = 0;
  for (const Generation& g : all) {
    if (goal.timeline != 0 && g.timeline != goal.timeline) continue;
    const bool may_skip = goal.skip_damaged && g.problem.code() == Code::kDataLoss;
    if (goal.is_latest() && !may_skip && !g.problem.is_ok()) chosen = nullptr;
    const std::optional<size_t> found = file_with(g, goal);
    if (!found) continue;
    if (chosen != nullptr) {
      const auto supersedes = [&](const Generation& later) {
        return goal.is_latest() && &later > &g && later.last_ms() >= chosen->last_ms();
      };
      if (is_ambiguous(*chosen, g, goal) && std::ranges::none_of(all, supersedes))
        return invalid_argument(
            "several histories match; choose one with --timeline, or pass the URL of its directory:\n  " +
            chosen->window() + "\n  " + g.window());
      if (goal.is_latest() && outlasts(*chosen, g) && (chosen->problem.is_ok() || goal.skip_damaged)) {
        // It may have been replaced because of damage that a listing does not show.
        Status chain =
            Cursor(catalog, *chosen, 1).read_to(chosen->files.back().last, [](const Block&) { return true; });
        if (chain.is_ok()) continue;
        if (backup::reason_of(chain) == Reason::kUnreachable) return chain;
      }
      if (has_point_at(chosen->files[file], goal) && !has_point_at(g.files[*found], goal)) continue;
    }
    chosen = &g;
    file = *found;
  }
  // A base backup has the history that the source retained, which may reach into the gap before it.
  for (auto g = all.rbegin(); g != all.rend() && chosen == nullptr && goal.revision; ++g) {
    if ((goal.timeline != 0 && g->timeline != goal.timeline) || g->base() == nullptr ||
        goal.revision < g->oldest_revision() || goal.revision > g->first_revision())
      continue;
    chosen = &*g;
    file = g->base() - g->files.data();
  }
  if (chosen == nullptr) return outside_windows(all, goal);
  Replay replay(catalog, *chosen, goal, std::move(key));
  replay.goal_file_ = file;
  return replay;
}

Status Replay::scan(uint64_t first, const KeyVisitor& visit, Metadata* metadata, Point& point) const {
  const File& last = generation_.files[goal_file_];
  const bool in_base = goal_.revision && *goal_.revision < generation_.first_revision();
  return Cursor(*catalog_, generation_, first, !goal_.verify).read_to(last.last, [&](const Block& block) {
    return for_each_entry(block, key_, [&](const Entry& entry) -> Result<bool> {
      const bool late = entry.time_ms > goal_.time_ms.value_or(INT64_MAX);
      if (late && point.time_ms != 0 && block.header.sequence >= last.first) return false;
      if (!in_base) return replay_entry(entry, goal_.revision.value_or(INT64_MAX), visit, metadata, point);
      // The only metadata is that of the first consistent point.
      const KeyVisitor up_to_goal = [&](const mvcc::KeyRecord& record) {
        return visit && record.position.main <= goal_.revision ? visit(record) : Status();
      };
      RETURN_IF_ERROR(replay_entry(entry, INT64_MAX, up_to_goal, metadata, point).status());
      point.revision = std::min(point.revision, *goal_.revision);
      return entry.batch.source_index == 0;
    });
  });
}

Result<Point> Replay::read(const KeyVisitor& visit, Metadata* metadata) const {
  Point point;
  Status status = scan(1, visit, metadata, point);
  if (status.is_ok() && goal_.is_latest()) status = generation_.problem;
  if (status.is_ok()) return point;
  if (backup::reason_of(status) == Reason::kWrongKey)
    return failure(Reason::kWrongKey, std::string(status.message()) + ". This concerns the window " +
                                          generation_.window() + "; earlier windows may have another key");
  if (status.code() != Code::kDataLoss) return status;
  if (point.time_ms == 0)
    return data_loss(std::string(status.message()) +
                     ". No point after this base backup can be restored; `snapshot list` shows the earlier windows");
  if (goal_.revision == point.revision || goal_.time_ms == point.time_ms) return point;
  if (!goal_.is_latest() || !goal_.skip_damaged)
    return data_loss(std::string(status.message()) + last_point_text(point.revision, point.time_ms));
  point.damage = status;
  return point;
}

Result<Replay::State> Replay::verify() const {
  // The last files have the compact revision. If they are damaged, the full pass reports that.
  Point end;
  std::ignore = scan(generation_.files[std::max<size_t>(goal_file_, 1) - 1].first, nullptr, nullptr, end);
  ASSIGN_OR_RETURN(State state, verify(end.compact_revision));
  if (state.pruned_to != state.point.compact_revision) return verify(state.point.compact_revision);
  return state;
}

Result<Replay::State> Replay::verify(int64_t pruned_to) const {
  State state{{}, {state::kAllMetadataKinds}, {}, pruned_to};
  KeyStates keys;
  std::string key;
  const KeyVisitor track = [&](const mvcc::KeyRecord& record) {
    KeyState& known = keys[key = record.key];
    known = {record.position.main <= pruned_to ? record.position : known.survivor, record.lease, !record.tombstone()};
    if (record.tombstone() && record.position.main < pruned_to) keys.erase(key);
    return Status();
  };
  ASSIGN_OR_RETURN(state.point, read(track, &state.metadata));
  RETURN_IF_ERROR(match_metadata_to_keys(keys, state.metadata));
  for (const auto& [name, known] : keys)
    if (known.survivor.main != 0) state.survivors.push_back(known.survivor);
  std::ranges::sort(state.survivors);
  return state;
}

Status Replay::read_history(const State& state, const KeyVisitor& visit) const {
  auto survivor = state.survivors.begin();
  const KeyVisitor uncompacted = [&](const mvcc::KeyRecord& record) {
    const bool survives = survivor != state.survivors.end() && *survivor == record.position;
    if (survives) ++survivor;
    return survives || record.position.main > state.pruned_to ? visit(record) : Status();
  };
  ASSIGN_OR_RETURN(const Point point, read(uncompacted));
  return point.revision == state.point.revision ? Status() : data_loss("the archive was changed during the restore");
}

}  // namespace fairlead::archive
