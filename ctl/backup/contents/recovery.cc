#include "ctl/backup/contents/recovery.h"

#include <algorithm>
#include <span>

#include "base/planted.h"
#include "ctl/backup/history/choice.h"

namespace fairlead::archive {

namespace {

constexpr size_t kSnapshotsReadMax = 10;  // with Goal::skip_damaged

// Each step returns nothing if the next backup should be tried.
class RecoveryRun {
 public:
  RecoveryRun(Catalog& catalog, const Contents& contents, const Recovery& recovery, Restorer& restorer)
      : catalog_(catalog), contents_(contents), recovery_(recovery), restorer_(restorer) {}

  Status run(const std::vector<Stage>& stages) {
    for (const Stage& stage : stages)
      if (std::optional<Status> result = try_stage(stage)) return *std::move(result);
    return damage_.is_ok() ? not_found("there is no snapshot, and no archive with a complete base backup, at this URL")
                           : damage_;
  }

 private:
  struct End {  // of an archive
    int64_t revision = 0, time_ms = 0;
    // If this is not 0, files that cannot be read were stored until then, and may have later revisions.
    int64_t unread_until = 0;
  };

  const Goal& goal() const { return recovery_.goal; }
  const Item& item(size_t index) const { return contents_.inventory.item(index); }

  std::optional<Status> try_stage(const Stage& stage) {
    std::vector<Generation> generations;
    for (const size_t i : stage.generations)
      if (item(i).is_usable()) generations.push_back(contents_.generation(i));
    if (!goal().is_latest()) return restore_archive(stage, generations, goal());
    for (std::span snapshots(stage.snapshots);; snapshots = snapshots.subspan(1)) {
      if (std::optional<Status> result = try_archive(stage, generations, snapshots)) return result;
      if (snapshots.empty()) return std::nullopt;
      if (std::optional<Status> result = try_snapshot(stage, snapshots.front())) return result;
    }
  }

  std::optional<Status> try_snapshot(const Stage& stage, size_t index) {
    if (item(index).complete) warn(stage);
    if (item(index).complete && !item(index).confirmed)
      restorer_.log(
          "Warning: this backup is of a standby, a demoted cluster or a member without a quorum, so the primary "
          "may have later writes");
    for (const size_t other : stage.snapshots)
      if (stage.timeline != 0 && item(index).complete && item(other).last_ms > item(index).last_ms &&
          item(other).last_revision < item(index).last_revision)
        warn_of_lower_revision(item(other));
    Status status = restorer_.restore(contents_.backup(index), limits(stage, item(index).timeline));
    if (item(index).complete) ++snapshots_read_;
    if (status.code() != Code::kDataLoss || snapshots_read_ >= (goal().skip_damaged ? kSnapshotsReadMax : 1))
      return status;
    return skip(status);
  }

  // Returns nothing if one of the snapshots is later than the archive, or if the rest of the archive is damaged.
  std::optional<Status> try_archive(const Stage& stage, std::vector<Generation>& generations,
                                    std::span<const size_t> snapshots) {
    while (!generations.empty()) {
      const Generation last = generations.back();
      const bool intact = last.problem.is_ok();
      const int64_t revision = last.files.empty() ? 0 : last.last_revision();
      const bool beyond_branch = revision > stage.revision_max && last.base() != nullptr;
      const End listed{std::min(revision, stage.revision_max),
                       intact ? last.last_ms() : (last.objects.back().changed + 1) * 1000,
                       intact || beyond_branch ? 0 : last.objects.back().changed};
      if (has_later_snapshot(stage, snapshots, listed)) return std::nullopt;
      Goal wanted = goal();
      if (beyond_branch) wanted.revision = stage.revision_max;
      if (goal().skip_damaged && !beyond_branch) {
        const Result<Replay> replay = Replay::open(catalog_, {last}, {.skip_damaged = true}, recovery_.key);
        const Result<Point> end = replay.is_ok() ? replay->read(nullptr) : last.problem;
        if (end.code() == Code::kDataLoss) {
          generations.pop_back();
          skip(end.status());
          continue;
        }
        // An earlier generation with another key may still have the latest point.
        if (!end.is_ok() && backup::reason_of(end.status()) != Reason::kWrongKey) return end.status();
        if (end.is_ok() && has_later_snapshot(stage, snapshots, {end->revision, end->time_ms})) return std::nullopt;
      }
      Status status = restore_archive(stage, generations, wanted);
      if (status.code() != Code::kDataLoss || !goal().skip_damaged || !beyond_branch) return status;
      generations.pop_back();
      skip(status);
    }
    return std::nullopt;
  }

  bool is_later(const Item& snapshot, const End& archive, bool by_revision) {
    // The time of a snapshot may be in whole seconds.
    const bool saved_later = std::pair(snapshot.last_ms / 1000, snapshot.last_revision) >
                             std::pair(archive.time_ms / 1000, archive.revision);
    if (!by_revision) return saved_later && (snapshot.confirmed || snapshot.last_revision > archive.revision);
    if (snapshot.last_revision < archive.revision) {
      if (saved_later) warn_of_lower_revision(snapshot);
      return false;
    }
    if (archive.unread_until == 0 && snapshot.last_revision > archive.revision) return true;
    return saved_later && snapshot.confirmed && snapshot.stored_at > archive.unread_until;
  }

  bool has_later_snapshot(const Stage& stage, std::span<const size_t> snapshots, const End& archive) {
    const bool found = std::ranges::any_of(snapshots, [&](size_t i) {
      return item(i).complete && contents_.backup(i).backup &&
             is_later(item(i), archive, stage.timeline != 0 && !PLANTED(kLatestByClock));
    });
    if (found)
      restorer_.log("using a snapshot, because the archive ends earlier, at " + format_time(archive.time_ms) +
                    " and revision " + std::to_string(archive.revision));
    return found;
  }

  Status restore_archive(const Stage& stage, const std::vector<Generation>& generations, Goal wanted) {
    wanted.timeline = 0;
    const Result<Replay> replay = Replay::open(catalog_, generations, wanted, recovery_.key);
    if (!replay.is_ok()) return {replay.code(), std::string(replay.status().message()) + stage.advice};
    warn(stage);
    if (replay->generation().disputed)
      restorer_.log(
          "Warning: this may be the data of a clone, because a primary with the same timeline had other data");
    return restorer_.restore(*replay, limits(stage, replay->generation().timeline));
  }

  Restorer::Limits limits(const Stage& stage, uint64_t timeline) const {
    return {timeline == 0 ? Ancestry() : contents_.inventory.ancestry(timeline), stage.revision_max, skipped_};
  }

  std::nullopt_t skip(const Status& damage) {
    damage_ = damage;
    ++skipped_;
    restorer_.log("trying an older backup: " + std::string(damage.message()));
    return std::nullopt;
  }

  void warn(const Stage& stage) {
    if (std::exchange(warned_of_, &stage) == &stage) return;
    if (!stage.warning.empty()) restorer_.log("Warning: " + stage.warning);
    if (!stage.note.empty()) restorer_.log("Note: " + stage.note);
  }

  void warn_of_lower_revision(const Item& snapshot) {
    if (std::exchange(warned_of_revision_, true)) return;
    restorer_.log("Warning: " + snapshot.url + " is not used although it was saved later, because its revision " +
                  std::to_string(snapshot.last_revision) + " is lower");
  }

  Catalog& catalog_;
  const Contents& contents_;
  const Recovery& recovery_;
  Restorer& restorer_;
  Status damage_;
  size_t skipped_ = 0, snapshots_read_ = 0;
  const Stage* warned_of_ = nullptr;
  bool warned_of_revision_ = false;
};

}  // namespace

void choose_named_item(const backup::Location& location, const Contents& contents, Recovery& recovery) {
  const std::vector<Item>& items = contents.inventory.items();
  recovery.named =
      items.size() == 1 && (items[0].snapshot ? backup::object_of(location.name) == contents.backup(0).object
                                              : location.dir() == contents.generation(0).dir);
  if (recovery.named && recovery.goal.timeline == 0) recovery.goal.timeline = items[0].timeline;
}

Status recover(Catalog& catalog, const Contents& contents, const Recovery& recovery, Restorer& restorer) {
  const Goal& goal = recovery.goal;
  history::Request request{goal.time_ms, goal.revision, recovery.cluster, goal.timeline != 0 || recovery.exact_line,
                           recovery.named};
  if (goal.timeline != 0) {
    if (std::ranges::count(contents.inventory.timelines(), goal.timeline) == 0)
      return Replay::open(catalog, contents.archive.generations, goal, {}).status();  // The error lists the windows.
    request.line = contents.inventory.ancestry(goal.timeline);
  }
  ASSIGN_OR_RETURN(const std::vector<Stage> stages, history::choose_history(contents.inventory, request));
  return RecoveryRun(catalog, contents, recovery, restorer).run(stages);
}

Status check_revision(const Point& point, const Restorer::Limits& limits) {
  if (point.revision <= limits.revision_max) return {};
  return invalid_argument("at that time the archived cluster was at revision " + std::to_string(point.revision) +
                          ", but this history abandoned its revisions after " + std::to_string(limits.revision_max) +
                          ". To use them anyway, pass their --timeline, which `snapshot list` shows");
}

}  // namespace fairlead::archive
