#include "ctl/backup/archiver/maintenance.h"

#include <algorithm>

#include "ctl/backup/archiver/merging.h"
#include "ctl/backup/contents/pruning.h"
#include "ctl/backup/history/endings.h"

namespace fairlead::archive {
namespace {

constexpr int64_t kAbandonedSeconds = 3600;  // An unfinished base backup or upload is removed after this time.
constexpr int64_t kScrubBytesPerMs = 64, kScrubBurstMs = 300'000, kScrubPauseMs = int64_t{6} * 3'600'000;

// An object that is locked must not keep the others from being removed.
void keep_first_error(Status& first, const Status& status) {
  if (first.is_ok()) first = status;
}

}  // namespace

void Maintenance::run(const Contents& contents, const InUse& in_use) {
  const auto finds_damage = [&](const Status& status) {
    if (!status.is_ok()) session_.report(status);
    return status.code() == Code::kDataLoss;
  };
  for (const Generation& g : contents.archive.generations)
    if (in_use.has(g) &&
        (finds_damage(merge_files(catalog_, g)) || (g.dir == in_use.current && finds_damage(scrub(g)))))
      on_damage(g);
  if (now() < removal_at_) return;
  Status removed = remove_unneeded(contents, in_use);
  keep_first_error(removed, remove_expired(contents, in_use));
  if (removed.is_ok()) return removal_backoff_.reset();
  session_.report(removed);
  if (!is_transient(removed)) removal_at_ = now() + removal_backoff_.next();
}

void Maintenance::on_damage(const Generation& generation) {
  policy_.set_unusable(generation.dir);
  reporter_.note_damage();
}

// Reads the chain again and again at a low rate, so that damage is not first found by a restore.
Status Maintenance::scrub(const Generation& generation) {
  if (scrubber_ && scrubber_->generation().dir != generation.dir) {
    scrubber_.reset();
    scrub_at_ = now() - kScrubBurstMs;
  }
  if (now() < scrub_at_ || generation.files.empty()) return {};
  if (!scrubber_ || scrubber_->at_end()) scrubber_ = std::make_unique<Cursor>(catalog_, generation, 1);
  const Cursor::Visitor count = [&](const Block& block) {
    scrub_at_ += std::ssize(block.bytes) / kScrubBytesPerMs;
    return true;
  };
  for (scrub_at_ = std::max(scrub_at_, now() - kScrubBurstMs); scrub_at_ <= now() && !scrubber_->at_end();)
    RETURN_IF_ERROR(scrubber_->read_file(count).status());
  if (scrubber_->at_end()) scrub_at_ = now() + kScrubPauseMs;
  return {};
}

// Removes the parts of merged files, and abandoned base backups and uploads.
Status Maintenance::remove_unneeded(const Contents& contents, const InUse& in_use) {
  const std::vector<Generation>& all = contents.archive.generations;
  const int64_t abandoned_before = session_.unix_ms() / 1000 - kAbandonedSeconds;
  Status first_error;
  for (const Generation& g : all) {
    const bool was_replaced = all.back().base() != nullptr && all.back().timeline == g.timeline;
    if (in_use.has(g)) {
      const Status status = remove_merged_parts(catalog_, g);
      if (status.code() == Code::kDataLoss) on_damage(g);
      keep_first_error(first_error, status);
    } else if (g.base() == nullptr && g.problem.is_ok() &&
               (was_replaced || g.objects.back().changed < abandoned_before)) {
      keep_first_error(first_error, remove_generation(catalog_.store(), g));
    }
  }
  if (now() >= sweep_at_) {
    sweep_at_ = now() + kAbandonedSeconds * 1000;
    const auto stale = [&](const std::string&, int64_t changed) { return changed < abandoned_before; };
    if (const auto swept = catalog_.store().remove_stale_uploads(root_ + "archive/", stale, false); !swept.is_ok())
      session_.report(swept.status());
  }
  return first_error;
}

Status Maintenance::remove_expired(const Contents& contents, const InUse& in_use) {
  if (window_ms_ == 0 || (!in_use.current.empty() && policy_.is_unusable(in_use.current))) return {};
  // The short window of a test copy must not expire the archive of production.
  const bool alone = !contents.inventory.is_test_data(in_use.timeline) &&
                     std::ranges::all_of(history::current_timelines(contents.inventory),
                                         [&](uint64_t id) { return id == in_use.timeline; });
  Status first_error;
  for (const Generation* expired : expired_generations(contents, window_ms_)) {
    if ((!alone && expired->timeline != in_use.timeline) || in_use.has(*expired)) continue;
    const Status status = remove_generation(catalog_.store(), *expired);
    if (status.is_ok())
      session_.env.log("removed " + catalog_.store().url(expired->dir) + ", which has left the recovery window");
    keep_first_error(first_error, status);
  }
  return first_error;
}

}  // namespace fairlead::archive
