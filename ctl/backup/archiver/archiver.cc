#include "ctl/backup/archiver/archiver.h"

#include <algorithm>

#include "base/planted.h"
#include "base/text.h"
#include "ctl/backup/archiver/maintenance.h"
#include "ctl/stream/position.h"

namespace fairlead::archive {

namespace {

constexpr int64_t kAttachRetryMs = 1000;
constexpr int64_t kIdleCheckMsMax = 300'000, kChecksPerIdleCheck = 30;
constexpr int kQuietChecksBeforeIdle = 3;  // Merging and the removal of the parts each take one.
constexpr int64_t kHourMs = 3'600'000;
constexpr int64_t kAbandonedSeconds = 3600;  // An unfinished base backup or upload is removed after this time.
constexpr int64_t kScrubBytesPerMs = 64, kScrubBurstMs = 300'000, kScrubPauseMs = 6 * kHourMs;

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

void Archiver::read_lag() {
  const Result<std::vector<Generation>> all = catalog_.load(options_.root + "archive/");
  if (!all.is_ok() || all->empty()) return;
  int64_t last_ms = all->front().objects.front().changed * 1000;  // The first base backup has been running since then.
  for (const Generation& g : *all)
    if (g.base() != nullptr) last_ms = g.last_ms();
  session_.safe_at = now() - std::max<int64_t>(session_.unix_ms() - last_ms, 0);
}

Status Archiver::run() {
  for (; !session_.stopping;
       session_.env.wait(std::clamp<int64_t>(check_at_ - now(), 100, 1000), [this] { return has_news(); })) {
    RETURN_IF_ERROR(collect_recorders());
    if (!check_is_due()) continue;
    const bool attaching = phase_ == Phase::kAttaching;
    Status status = check();
    checked_at_ = now();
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

void Archiver::enter(Phase phase) {
  CHECK((current_ != nullptr) == (phase == Phase::kRecording || phase == Phase::kRenewing) &&
            (next_ != nullptr) == (phase == Phase::kFirstBase || phase == Phase::kRenewing),
        "the recorders must match the archiver's phase");
  CHECK(!current_ || current_->has_base(), "changes are recorded only after a base backup");
  CHECK(!current_ || !next_ || current_->dir() != next_->dir(), "a generation has only one recorder");
  phase_ = phase;
  quiet_checks_ = 0;
}

bool Archiver::has_news() const {
  return session_.stopping || (next_ && (next_->has_base() || next_->done())) || (current_ && current_->done());
}

// Object stores charge for listings, so an idle archive is listed rarely.
bool Archiver::check_is_due() {
  if (now() < check_at_) return false;
  const std::string previous_key = key_id();
  if (options_.read_key) key_ = options_.read_key();
  const uint64_t activity = session_.change_uploads + session_.errors;
  if (std::exchange(activity_, activity) != activity || key_id() != previous_key) quiet_checks_ = 0;
  if (phase_ != Phase::kRecording || !retired_.empty() || quiet_checks_ < kQuietChecksBeforeIdle) {
    ++quiet_checks_;
    return true;
  }
  return now() - checked_at_ >= std::min(kChecksPerIdleCheck * (check_at_ - checked_at_), kIdleCheckMsMax);
}

Status Archiver::collect_recorders() {
  if (next_ && next_->has_base()) {
    session_.env.log("the base backup is complete; archiving changes to " + store_->url(next_->dir()));
    if (current_) retired_.emplace_back(std::move(current_))->retire();
    current_ = std::move(next_);
    enter(Phase::kRecording);
    base_backoff_.reset();
    check_at_ = now() + kAttachRetryMs;
    session_.env.release_memory();
  }
  if (std::erase_if(retired_, [](const auto& recorder) { return recorder->done(); }) > 0) session_.env.release_memory();
  for (std::unique_ptr<Recorder>* slot : {&current_, &next_}) {
    if (!*slot || !(*slot)->done() || session_.stopping) continue;
    const std::unique_ptr<Recorder> recorder = std::move(*slot);
    enter(current_ ? Phase::kRecording : next_ ? Phase::kFirstBase : Phase::kAttaching);
    Status status = recorder->result();
    check_at_ = 0;
    if (slot == &next_) base_at_ = now() + base_backoff_.next();
    if (status.code() == Code::kInvalidArgument) return status;
    if (status.code() == Code::kDataLoss) {
      session_.env.log(std::string(status.message()));
      if (slot == &current_) unusable_ = recorder->dir();
      if (replicator::Position::is_divergence(status)) diverged_ = recorder->dir();
    } else {
      session_.env.log("another archiver has changed " + store_->url(recorder->dir()) + "; waiting until it stops");
      rival_ = Rival();
    }
  }
  return {};
}

Status Archiver::check() {
  ASSIGN_OR_RETURN(Listing listing, catalog_.list(options_.root + "archive/"));
  if (now() >= records_at_) {
    records_at_ = now() + kHourMs;
    // The source gets its ancestry when it is upgraded, which does not interrupt a generation.
    if (phase_ != Phase::kAttaching && recorded_timeline_ != timeline_) std::ignore = source_status();
    const Result<Listing> records = catalog_.list(options_.root + "timelines/");
    if (records.is_ok()) records_ = records->records;
  }
  listing.records = records_;
  const Contents contents = make_contents(*store_, std::move(listing), {});
  const std::vector<Generation>& all = contents.archive.generations;
  // Until the old generation has its last file, a new base backup would look like the end of a gap.
  if (retired_.empty() && !(next_ && !all.empty() && all.back().dir == next_->dir() && all.back().base() != nullptr))
    publish(contents);
  if (phase_ == Phase::kAttaching) return attach(contents);
  const Status status = phase_ == Phase::kRecording ? supervise(contents) : Status();
  maintain(contents);
  return status;
}

Status Archiver::supervise(const Contents& contents) {
  const std::vector<Generation>& all = contents.archive.generations;
  const auto own = std::ranges::find(all, current_->dir(), &Generation::dir);
  const Generation* newest = own == all.end() ? nullptr : newest_on(all, own->timeline);
  if (newest == nullptr || (newest != &*own && newest->problem.is_ok())) {
    current_->retire();
    return {};
  }
  if (!needs_base(*newest)) return {};
  quiet_checks_ = 0;
  return start_base(all);
}

Result<ClusterStatus> Archiver::source_status() {
  Result<ClusterStatus> status = source_->status();
  if (status.is_ok() && status->timelines().empty())
    status = source_->change_role(
        replicator::role_request(replicator::RoleRequest::START_TIMELINE, *status, session_.env.random()));
  if (!status.is_ok()) return source_error(status.status());
  if (status->role() == ClusterStatus::STANDBY) {
    // A restore should learn that the archive has ended at a switchover.
    if (replicator::successor_of(timeline_, *status) != nullptr) std::ignore = record_timeline(*status);
    return source_error(unavailable("the source is a standby; archiving begins when it is promoted"));
  }
  timeline_ = replicator::timeline_of(*status);
  if (const Status recorded = record_timeline(*status); !recorded.is_ok()) session_.report(recorded);
  return status;
}

// A restore must learn of a new timeline even if the cluster is lost before its first base backup is complete.
Status Archiver::record_timeline(const ClusterStatus& source) {
  const uint64_t timeline = replicator::timeline_of(source);
  if (recorded_timeline_ == timeline || source.ancestry().empty() || PLANTED(kTimelineNotRecorded)) return {};
  RETURN_IF_ERROR(write_timeline_record(*store_, options_.root, replicator::ancestry_of(source)));
  recorded_timeline_ = timeline;
  records_at_ = 0;
  return {};
}

Status Archiver::check_encryption(const std::vector<Generation>& all) const {
  const Generation* newest = nullptr;
  for (const Generation& g : all)
    if (!g.files.empty() && !g.files.back().merged &&
        (newest == nullptr || newest->timeline != timeline_ || g.timeline == timeline_))
      newest = &g;
  if (key_ || options_.unencrypted || newest == nullptr || newest->files.back().key_id.empty()) return {};
  return invalid_argument(store_->url(newest->dir) +
                          " is encrypted, but --encryption-key-file is missing. Pass the key, or pass --unencrypted to "
                          "continue this archive without encryption");
}

Status Archiver::attach(const Contents& contents) {
  const std::vector<Generation>& all = contents.archive.generations;
  RETURN_IF_ERROR(check_encryption(all));
  ASSIGN_OR_RETURN(const ClusterStatus source, source_status());
  attached_before_ = true;
  RETURN_IF_ERROR(check_encryption(all));
  const Generation* newest = newest_on(all, timeline_);
  if (newest == nullptr || newest->dir == unusable_) return start_base(all);
  if (newest->problem.is_ok() && other_archiver_is_active(*newest, source.revision())) return {};
  const Result<Header> next = newest->problem.is_ok() ? continuation(catalog_, *newest) : newest->problem;
  if (backup::reason_of(next.status()) == Reason::kUnreachable) return next.status();
  if (!next.is_ok() && next.code() != Code::kDataLoss && std::exchange(replaced_unreadable_, true))
    return next.status();
  if (!next.is_ok() || next->key_id != key_id() || newest->files.back().merged) {
    session_.env.log(!next.is_ok()                 ? std::string(next.status().message())
                     : newest->files.back().merged ? "the last change files were removed"
                     : key_                        ? "the encryption key has changed"
                                                   : "warning: the archive continues without encryption");
    unusable_ = newest->dir;
    return start_base(all);
  }
  session_.env.log("archiving changes to " + store_->url(newest->dir) + " from revision " +
                   std::to_string(newest->last_revision()));
  current_ = std::make_unique<Recorder>(session_, newest->dir, *next, key_);
  enter(Phase::kRecording);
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
  if (!generation.problem.is_ok()) {
    session_.report(generation.problem);
    return generation.problem.code() == Code::kDataLoss || !std::exchange(replaced_unreadable_, true);
  }
  replaced_unreadable_ = false;
  if (generation.dir == unusable_ || current_->key_id() != key_id()) return true;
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
  *first.position.mutable_ancestry() = source.ancestry();
  first.position.set_compact_revision(-1);
  // The timeline is the same, so only the epoch tells readers that the earlier generations have another history.
  for (const Generation& g : all)
    if (g.timeline == timeline_ && !g.files.empty())
      first.position.set_epoch(std::max(first.position.epoch(), g.files.back().epoch + (g.dir == diverged_ ? 1 : 0)));
  const std::string dir = generation_dir(options_.root, first.generation, timeline_);
  if (current_ && current_->key_id() != key_id()) session_.env.log("the encryption key has changed");
  session_.env.log("taking a base backup in " + store_->url(dir));
  if (dir == unusable_) unusable_.clear();  // The store was emptied.
  next_ = std::make_unique<Recorder>(session_, dir, first, key_);
  enter(current_ ? Phase::kRenewing : Phase::kFirstBase);
  return {};
}

void Archiver::on_damage(const Generation& generation) {
  unusable_ = generation.dir;
  const std::lock_guard lock(mutex_);
  report_.last_gap_ms = session_.unix_ms();
}

// The steps are independent: a store may be too full to merge files, or may deny deletions.
void Archiver::maintain(const Contents& contents) {
  const auto attempt = [&](const Status& status) {
    if (!status.is_ok()) session_.report(status);
    return status.code();
  };
  for (const Generation& g : contents.archive.generations) {
    const bool current = current_ && g.dir == current_->dir();
    if (!current && !(next_ && g.dir == next_->dir())) continue;
    if (attempt(merge_files(catalog_, g)) == Code::kDataLoss || (current && attempt(scrub(g)) == Code::kDataLoss))
      on_damage(g);
  }
  if (now() < removal_at_) return;
  const Status removed = remove_files(contents);
  if (attempt(removed) == Code::kOk)
    removal_backoff_.reset();
  else if (!is_transient(removed))
    removal_at_ = now() + removal_backoff_.next();
}

// Returns the first error, but an object that is locked does not keep the others from being removed.
Status Archiver::remove_files(const Contents& contents) {
  Status first_error;
  const auto note = [&](const Status& status) {
    if (first_error.is_ok()) first_error = status;
    return status.is_ok();
  };
  const std::vector<Generation>& all = contents.archive.generations;
  const int64_t abandoned_before = session_.unix_ms() / 1000 - kAbandonedSeconds;
  const auto is_in_use = [&](const Generation& g) {
    return (current_ && g.dir == current_->dir()) || (next_ && g.dir == next_->dir());
  };
  for (const Generation& g : all) {
    if (is_in_use(g)) {
      const Status status = remove_merged_parts(catalog_, g);
      if (!note(status) && status.code() == Code::kDataLoss) on_damage(g);
    } else if (g.base() == nullptr && g.problem.is_ok() &&
               (g.objects.back().changed < abandoned_before ||
                (all.back().base() != nullptr && all.back().timeline == g.timeline))) {
      note(remove_generation(*store_, g));
    }
  }
  if (now() >= sweep_at_) {
    sweep_at_ = now() + kAbandonedSeconds * 1000;
    const auto stale = [&](const std::string&, int64_t changed) { return changed < abandoned_before; };
    if (const auto swept = store_->remove_stale_uploads(options_.root + "archive/", stale, false); !swept.is_ok())
      session_.report(swept.status());
  }
  if (options_.window_ms == 0 || (current_ && current_->dir() == unusable_)) return first_error;
  // The short window of a test copy must not expire the archive of production.
  const std::vector<uint64_t> current = contents.inventory.current_timelines(session_.unix_ms());
  const bool alone = !contents.inventory.is_drill(timeline_) &&
                     std::ranges::all_of(current, [this](uint64_t id) { return id == timeline_; });
  for (const Generation* expired : expired_generations(contents, options_.window_ms, session_.unix_ms()))
    if ((alone || expired->timeline == timeline_) && !is_in_use(*expired) && note(remove_generation(*store_, *expired)))
      session_.env.log("removed " + store_->url(expired->dir) + ", which has left the recovery window");
  return first_error;
}

// Reads the chain again and again at a low rate, so that damage is not first found by a restore.
Status Archiver::scrub(const Generation& generation) {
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

// A cluster that was a standby in between has not failed to archive that period: its primary was responsible for it.
static bool was_primary_elsewhere(const state::Ancestry& line, uint64_t last_archived) {
  const state::Origin origin = line.back().origin;
  return (origin == state::Origin::kSwitchover || origin == state::Origin::kForcedPromotion) && line.size() > 2 &&
         last_archived != line.back().id && last_archived != line.end()[-2].id;
}

void Archiver::publish(const Contents& contents) {
  const Inventory& inventory = contents.inventory;
  std::vector<uint64_t> others = inventory.current_timelines(session_.unix_ms());
  std::erase_if(others, [&](uint64_t id) { return id == timeline_ || inventory.last_revision(timeline_) == 0; });
  if (inventory.has_ended(timeline_, session_.unix_ms()))  // The archiver is still on the cluster that was replaced.
    std::erase_if(others, [&](uint64_t id) { return inventory.is_ancestor(timeline_, id); });
  Report report{.other_histories = std::ssize(others)};
  for (const Generation& g : contents.archive.generations) {
    report.bytes += g.bytes();
    if (g.base() == nullptr) continue;
    const bool own = timeline_ == 0 || g.timeline == timeline_;
    // After a rotation that has dropped its key, a generation no longer counts as recoverable.
    const std::string& key = g.files.back().key_id;
    const bool has_key = key.empty() || (key_ && key_->find(key));
    if (report.first_ms == 0 && has_key &&
        (own || inventory.is_ancestor(g.timeline, timeline_) || !inventory.is_recorded(g.timeline)))
      report.first_ms = g.first_ms();
    if (!own) continue;
    report.last_ms = has_key ? g.last_ms() : 0;
    const Handover handover = handover_to(contents, g);
    if (!handover.is_gap) continue;
    ++report.gaps;
    if (was_primary_elsewhere(inventory.ancestry(g.timeline), handover.before->timeline)) continue;
    report.last_gap_ms = std::max(report.last_gap_ms, g.first_ms());
  }
  session_.uploaded_ms = 0;
  const std::lock_guard lock(mutex_);
  if (report.other_histories > report_.other_histories)
    for (const uint64_t id : others)
      session_.env.log(
          "warning: the archive also has a current history that is not this cluster's, so a restore will ask "
          "for --timeline: " +
          inventory.describe(id));
  report.last_gap_ms = std::max(report.last_gap_ms, report_.last_gap_ms);
  report_ = report;
}

Archiver::Report Archiver::report() {
  const std::lock_guard lock(mutex_);
  Report report = report_;
  if (const int64_t uploaded_ms = session_.uploaded_ms; report.last_ms != 0 && uploaded_ms != 0)
    report.last_ms = uploaded_ms;  // The last listing may be minutes old.
  return report;
}

}  // namespace fairlead::archive
