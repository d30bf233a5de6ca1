#include "ctl/archive/archiver.h"

#include <algorithm>

#include "base/text.h"
#include "ctl/archive/maintenance.h"

namespace fairlead::archive {

namespace {

constexpr std::chrono::milliseconds kSupervisorTick{50};
constexpr int64_t kAttachRetryMs = 1000, kBasePauseMaxMs = 300'000;
constexpr int64_t kAbandonedSeconds = 3600;  // An unfinished base backup or upload is removed after this time.
constexpr int64_t kScrubBytesPerMs = 64;

const Generation* newest_on(const std::vector<Generation>& all, uint64_t timeline) {
  for (auto g = all.rbegin(); g != all.rend(); ++g)
    if (g->timeline == timeline && (g->base() != nullptr || !g->problem.is_ok())) return &*g;
  return nullptr;
}

bool is_transient(const Status& status) {
  const Reason reason = backup::reason_of(status);
  return reason == Reason::kUnreachable || reason == Reason::kClusterUnavailable || reason == Reason::kStoreFull ||
         reason == Reason::kDamaged;
}

}  // namespace

Status Archiver::run() {
  for (; !session_.stopping; std::this_thread::sleep_for(kSupervisorTick)) {
    RETURN_IF_ERROR(collect_recorders());
    if (now() < check_at_) continue;
    const bool attaching = !current_ && !next_;
    Status status = check();
    check_at_ = now() + (attaching ? kAttachRetryMs : std::min(2 * session_.upload_interval_ms, kIdleUploadMs));
    if (status.is_ok()) continue;
    if (attached_before_ ? attaching && status.code() == Code::kInvalidArgument : !is_transient(status)) return status;
    session_.report(status);
  }
  // Only one of them has to reach the last write.
  const Status base = next_ ? next_->result() : Status();
  const Status last = current_ ? current_->result() : base;
  return last.code() == Code::kAlreadyExists ? Status() : last;
}

Status Archiver::collect_recorders() {
  if (next_ && next_->has_base()) {
    session_.env.log("the base backup is complete; archiving changes to " + store_->url(next_->dir()));
    if (current_) retired_.emplace_back(std::move(current_))->retire();
    current_ = std::move(next_);
    base_pause_ms_ = 0;
    check_at_ = now() + kAttachRetryMs;
  }
  std::erase_if(retired_, [](const auto& recorder) { return recorder->done(); });
  for (std::unique_ptr<Recorder>* slot : {&current_, &next_}) {
    if (!*slot || !(*slot)->done() || session_.stopping) continue;
    const std::unique_ptr<Recorder> recorder = std::move(*slot);
    Status status = recorder->result();
    check_at_ = 0;
    if (slot == &next_) {
      base_pause_ms_ = std::clamp(2 * base_pause_ms_, kAttachRetryMs, kBasePauseMaxMs);
      base_at_ = now() + base_pause_ms_;
    }
    if (status.code() == Code::kInvalidArgument) return status;
    if (status.code() == Code::kDataLoss) {
      session_.env.log(std::string(status.message()));
      if (slot == &current_) unusable_ = recorder->dir();
    } else {
      session_.env.log("another archiver has changed " + store_->url(recorder->dir()) + "; waiting until it stops");
      rival_ = Rival();
    }
  }
  return {};
}

Status Archiver::check() {
  ASSIGN_OR_RETURN(const std::vector<Generation> all, catalog_.load(options_.root + "archive/"));
  // Until the old generation has its last file, a new base backup would look like the end of a gap.
  if (retired_.empty() && !(next_ && !all.empty() && all.back().dir == next_->dir() && all.back().base() != nullptr))
    publish(all);
  if (!current_ && !next_) return attach(all);
  if (!next_) {
    const auto own = std::ranges::find(all, current_->dir(), &Generation::dir);
    const Generation* newest = own == all.end() ? nullptr : newest_on(all, own->timeline);
    if (newest == nullptr || (newest != &*own && newest->problem.is_ok()))
      current_->retire();
    else if (needs_base(*newest))
      RETURN_IF_ERROR(start_base(all));
  }
  return maintain(all);
}

Result<ClusterStatus> Archiver::source_status() {
  Result<ClusterStatus> status = source_->status();
  if (status.is_ok() && status->timelines().empty())
    status = source_->change_role(
        replicator::role_request(replicator::RoleRequest::START_TIMELINE, *status, session_.env.random()));
  if (!status.is_ok()) return source_error(status.status());
  if (status->role() == ClusterStatus::STANDBY)
    return source_error(unavailable("the source is a standby; archiving begins when it is promoted"));
  timeline_ = replicator::timeline_of(*status);
  return status;
}

Status Archiver::attach(const std::vector<Generation>& all) {
  ASSIGN_OR_RETURN(const ClusterStatus source, source_status());
  attached_before_ = true;
  const Generation* newest = newest_on(all, replicator::timeline_of(source));
  if (newest == nullptr || newest->dir == unusable_) return start_base(all);
  if (newest->problem.is_ok() && other_archiver_is_active(*newest, source.revision())) return {};
  const Result<Header> next = newest->problem.is_ok() ? continuation(catalog_, *newest) : newest->problem;
  if (!next.is_ok() && next.code() != Code::kDataLoss) return next.status();
  if (!next.is_ok() || next->key_id != (session_.key ? session_.key->id() : "") || newest->files.back().merged) {
    session_.env.log(!next.is_ok()                 ? std::string(next.status().message())
                     : newest->files.back().merged ? "the last change files were removed"
                                                   : "the encryption key has changed");
    unusable_ = newest->dir;
    return start_base(all);
  }
  session_.env.log("archiving changes to " + store_->url(newest->dir) + " from revision " +
                   std::to_string(newest->last_revision()));
  current_ = std::make_unique<Recorder>(session_, newest->dir, *next);
  return {};
}

bool Archiver::other_archiver_is_active(const Generation& generation, int64_t source_revision) {
  if (!rival_) return false;
  const int64_t next_upload = now() + session_.upload_interval_ms + 2 * kAttachRetryMs;
  if (rival_->last_file != generation.files.back().name)
    *rival_ = {generation.files.back().name, next_upload + kIdleUploadMs};
  if (source_revision != generation.last_revision()) rival_->active_until = std::min(rival_->active_until, next_upload);
  if (now() > rival_->active_until)
    rival_.reset();
  else
    session_.safe_at = now() - session_.upload_interval_ms;
  return rival_.has_value();
}

// The size limit bounds the time of a restore.
bool Archiver::needs_base(const Generation& generation) {
  constexpr uint64_t kChangeBytesMin = 1 << 30, kChangesPerBase = 4;
  if (!generation.problem.is_ok()) session_.report(generation.problem);
  if (!generation.problem.is_ok() || generation.dir == unusable_) return true;
  uint64_t base_bytes = 0;
  for (const File* file = generation.files.data(); file <= generation.base(); ++file) base_bytes += file->bytes;
  const bool changed = generation.last_revision() != generation.first_revision();
  return (changed && generation.covered_ms() >= options_.base_interval_ms) ||
         generation.bytes() - base_bytes > std::max(kChangeBytesMin, kChangesPerBase * base_bytes);
}

Status Archiver::start_base(const std::vector<Generation>& all) {
  if (now() < base_at_) return {};
  ASSIGN_OR_RETURN(const ClusterStatus source, source_status());
  Header first{.generation = all.empty() ? 1 : all.back().number + 1, .sequence = 1};
  *first.position.mutable_timelines() = source.timelines();
  first.position.set_compact_revision(-1);
  const std::string dir = generation_dir(options_.root, first.generation, replicator::timeline_of(source));
  session_.env.log("taking a base backup in " + store_->url(dir));
  if (dir == unusable_) unusable_.clear();  // The store was emptied.
  next_ = std::make_unique<Recorder>(session_, dir, first);
  return {};
}

// The steps are independent: a store may be too full to merge files, or may deny deletions.
Status Archiver::maintain(const std::vector<Generation>& all) {
  const auto attempt = [&](const Status& status) {
    if (!status.is_ok()) session_.report(status);
    return status.code();
  };
  const int64_t abandoned_before = session_.unix_ms() / 1000 - kAbandonedSeconds;
  for (const Generation& g : all) {
    const bool current = current_ && g.dir == current_->dir();
    if (current || (next_ && g.dir == next_->dir())) {
      if (attempt(merge_files(catalog_, g)) != Code::kDataLoss && (!current || attempt(scrub(g)) != Code::kDataLoss))
        continue;
      unusable_ = g.dir;
      const std::lock_guard lock(mutex_);
      report_.last_gap_ms = session_.unix_ms();
    } else if (g.base() == nullptr && g.problem.is_ok() &&
               (g.objects.back().changed < abandoned_before ||
                (all.back().base() != nullptr && all.back().timeline == g.timeline))) {
      attempt(remove_generation(*store_, g));
    }
  }
  if (now() >= sweep_at_) {
    sweep_at_ = now() + kAbandonedSeconds * 1000;
    const auto stale = [&](const std::string&, int64_t changed) { return changed < abandoned_before; };
    attempt(store_->remove_stale_uploads(options_.root + "archive/", stale, false).status());
  }
  if (options_.window_ms == 0 || (current_ && current_->dir() == unusable_)) return {};
  for (const Generation* expired : expired_generations(all, options_.window_ms)) {
    if (current_ && expired->dir == current_->dir()) continue;
    RETURN_IF_ERROR(remove_generation(*store_, *expired));
    session_.env.log("removed " + store_->url(expired->dir) + ", which has left the recovery window");
  }
  return {};
}

// Reads the chain again and again at a low rate, so that damage is not first found by a restore.
Status Archiver::scrub(const Generation& generation) {
  if (now() < scrub_at_ || generation.files.empty()) return {};
  if (!scrubber_ || scrubber_->generation().dir != generation.dir || scrubber_->at_end())
    scrubber_ = std::make_unique<Cursor>(catalog_, generation, 1);
  scrub_at_ = now();
  return scrubber_
      ->read_file([&](const Block& block) {
        scrub_at_ += std::ssize(block.bytes) / kScrubBytesPerMs;
        return true;
      })
      .status();
}

void Archiver::publish(const std::vector<Generation>& all) {
  const std::lock_guard lock(mutex_);
  report_ = {.last_gap_ms = report_.last_gap_ms};
  for (const Generation& g : all) {
    report_.bytes += g.bytes();
    if (g.base() == nullptr) continue;
    if (report_.first_ms == 0) report_.first_ms = g.first_ms();
    if (timeline_ != 0 && g.timeline != timeline_) continue;
    report_.last_ms = g.last_ms();
    if (!follows_gap(all, g)) continue;
    ++report_.gaps;
    report_.last_gap_ms = std::max(report_.last_gap_ms, g.first_ms());
  }
}

Archiver::Report Archiver::report() {
  const std::lock_guard lock(mutex_);
  return report_;
}

}  // namespace fairlead::archive
