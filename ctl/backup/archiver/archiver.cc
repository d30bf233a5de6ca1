#include "ctl/backup/archiver/archiver.h"

#include <algorithm>

#include "base/planted.h"

namespace fairlead::archive {
namespace {

constexpr int64_t kAttachRetryMs = 1000;

}  // namespace

void Archiver::read_lag() {
  const Result<std::vector<Generation>> all = catalog_.load(root_ + "archive/");
  if (!all.is_ok() || all->empty()) return;
  int64_t last_ms = all->front().objects.front().changed * 1000;  // The first base backup has been running since then.
  for (const Generation& g : *all)
    if (g.base() != nullptr) last_ms = g.last_ms();
  session_.safe_at = now() - std::max<int64_t>(session_.unix_ms() - last_ms, 0);
}

Status Archiver::run() {
  for (; !session_.stopping;
       session_.env.wait(std::clamp<int64_t>(schedule_.next_at() - now(), 100, 1000), [this] { return has_news(); })) {
    RETURN_IF_ERROR(std::visit([this](auto& phase) { return advance(phase); }, phase_));
    if (std::erase_if(retired_, [](const auto& recorder) { return recorder->done(); }) > 0)
      session_.env.release_memory();
    if (!check_is_due()) continue;
    const bool attaching = std::holds_alternative<Attaching>(phase_);
    Status status = check();
    schedule_.on_checked(now(), attaching ? kAttachRetryMs : std::min(2 * session_.upload_interval_ms, kIdleUploadMs));
    if (status.is_ok()) continue;
    // Once the source has responded, the settings are known to be right, unless the source itself rejects them.
    if (cluster_.timeline() != 0 ? attaching && status.code() == Code::kInvalidArgument : !is_transient(status))
      return status;
    session_.report(status);
  }
  // Only one of the recorders has to reach the last write.
  const Status base = next() != nullptr ? next()->result() : Status();
  const Status last = current() != nullptr ? current()->result() : base;
  return last.code() == Code::kAlreadyExists || is_source_demoted(last) ? Status() : last;
}

void Archiver::enter(Phase phase) {
  phase_ = std::move(phase);
  CHECK(current() == nullptr || current()->has_base(), "changes are recorded only after a base backup");
  CHECK(current() == nullptr || next() == nullptr || current()->dir() != next()->dir(),
        "a generation has only one recorder");
  schedule_.on_activity();
}

Recorder* Archiver::current() const {
  if (const auto* recording = std::get_if<Recording>(&phase_)) return recording->current.get();
  const auto* renewing = std::get_if<Renewing>(&phase_);
  return renewing == nullptr ? nullptr : renewing->current.get();
}

Recorder* Archiver::next() const {
  if (const auto* first = std::get_if<FirstBase>(&phase_)) return first->next.get();
  const auto* renewing = std::get_if<Renewing>(&phase_);
  return renewing == nullptr ? nullptr : renewing->next.get();
}

bool Archiver::has_news() const {
  return session_.stopping || (next() != nullptr && (next()->has_base() || next()->done())) ||
         (current() != nullptr && current()->done());
}

// ---- the recorders

Status Archiver::advance(FirstBase& phase) {
  if (phase.next->has_base()) return begin_recording(std::move(phase.next));
  return has_ended(*phase.next) ? on_recorder_ended(std::move(phase.next), Attaching()) : Status();
}

Status Archiver::advance(Recording& phase) {
  return has_ended(*phase.current) ? on_recorder_ended(std::move(phase.current), Attaching()) : Status();
}

Status Archiver::advance(Renewing& phase) {
  if (phase.next->has_base()) {
    retired_.emplace_back(std::move(phase.current))->retire();
    return begin_recording(std::move(phase.next));
  }
  if (has_ended(*phase.current)) return on_recorder_ended(std::move(phase.current), FirstBase{std::move(phase.next)});
  if (has_ended(*phase.next)) return on_recorder_ended(std::move(phase.next), Recording{std::move(phase.current)});
  return {};
}

Status Archiver::begin_recording(std::unique_ptr<Recorder> with_base) {
  session_.env.log("the base backup is complete; archiving changes to " + store_->url(with_base->dir()));
  enter(Recording{std::move(with_base)});
  policy_.on_base_complete();
  schedule_.check_at(now() + kAttachRetryMs);
  session_.env.release_memory();
  return {};
}

Status Archiver::on_recorder_ended(std::unique_ptr<Recorder> recorder, Phase remaining) {
  enter(std::move(remaining));
  Status status = recorder->result();
  schedule_.check_at(0);
  if (!recorder->has_base()) policy_.on_base_failed();
  if (status.code() == Code::kInvalidArgument) return status;
  if (status.code() == Code::kDataLoss) {
    session_.env.log(std::string(status.message()));
    if (recorder->has_base()) policy_.set_unusable(recorder->dir());
    if (replicator::Position::is_divergence(status)) policy_.set_diverged(recorder->dir());
  } else if (!is_source_demoted(status)) {
    session_.env.log("another archiver has changed " + store_->url(recorder->dir()) + "; waiting until it stops");
    other_.emplace(session_, catalog_, cluster_);
  }
  return {};
}

// ---- the listings

bool Archiver::check_is_due() {
  if (now() < schedule_.next_at()) return false;
  const bool has_new_key = policy_.reload_key();
  if (has_new_key || !std::holds_alternative<Recording>(phase_) || !retired_.empty()) schedule_.on_activity();
  return schedule_.is_due(now(), session_.change_uploads + session_.errors);
}

Status Archiver::check() {
  Attaching* const attaching = std::get_if<Attaching>(&phase_);
  if (attaching != nullptr && attaching->demoted_epoch) {
    ASSIGN_OR_RETURN(const ClusterStatus source, cluster_.status());
    if (source.role() == ClusterStatus::DEMOTED && source.epoch() == attaching->demoted_epoch)
      return err_source_demoted();
    attaching->demoted_epoch.reset();
  }
  ASSIGN_OR_RETURN(Listing listing, catalog_.list(root_ + "archive/"));
  listing.records = cluster_.timeline_records();
  const Contents contents = make_contents(*store_, std::move(listing), {}, session_.unix_ms());
  const std::vector<Generation>& all = contents.archive.generations;
  // Until the old generation has its last file, a new base backup would look like the end of a gap.
  const bool has_new_base =
      next() != nullptr && !all.empty() && all.back().dir == next()->dir() && all.back().base() != nullptr;
  if (retired_.empty() && !has_new_base) reporter_.update(contents, cluster_.timeline(), policy_.key());
  if (attaching != nullptr) return attach(*attaching, all);
  Recording* const recording = std::get_if<Recording>(&phase_);
  Status status = recording != nullptr ? supervise(*recording, all) : Status();
  maintenance_.run(contents, {cluster_.timeline(), current() != nullptr ? current()->dir() : "",
                              next() != nullptr ? next()->dir() : ""});
  return status;
}

Status Archiver::attach(Attaching& phase, const std::vector<Generation>& all) {
  RETURN_IF_ERROR(policy_.check_encryption(all, cluster_.timeline()));
  ASSIGN_OR_RETURN(const ClusterStatus source, cluster_.status());
  RETURN_IF_ERROR(policy_.check_encryption(all, cluster_.timeline()));
  const Generation* newest = newest_on(all, cluster_.timeline());
  const bool is_usable = newest != nullptr && !policy_.is_unusable(newest->dir);
  if (source.role() == ClusterStatus::DEMOTED && !PLANTED(kDemotedWritesPoints)) {
    if (newest != nullptr && !PLANTED(kDemotionNotRecorded))
      RETURN_IF_ERROR(write_demotion(*store_, *newest, session_.unix_ms()));
    // A recorder still copies the writes from before the demotion.
    if (!is_usable || !newest->problem.is_ok() || newest->last_revision() >= source.revision()) {
      phase.demoted_epoch = source.epoch();
      return err_source_demoted();
    }
  }
  if (!is_usable) return start_base(all);
  if (other_ && newest->problem.is_ok() && other_->is_active(all, *newest, source)) return {};
  other_.reset();
  ASSIGN_OR_RETURN(const std::optional<Header> next_block, policy_.next_block(*newest));
  if (!next_block) return start_base(all);
  session_.env.log("archiving changes to " + store_->url(newest->dir) + " from revision " +
                   std::to_string(newest->last_revision()));
  enter(Recording{std::make_unique<Recorder>(session_, newest->dir, *next_block, policy_.key())});
  return {};
}

Status Archiver::supervise(Recording& phase, const std::vector<Generation>& all) {
  const auto own = std::ranges::find(all, phase.current->dir(), &Generation::dir);
  const Generation* newest = own == all.end() ? nullptr : newest_on(all, own->timeline);
  if (newest == nullptr || (newest != &*own && newest->problem.is_ok())) {
    phase.current->retire();
    return {};
  }
  if (!policy_.needs_base(*newest, phase.current->key_id())) return {};
  schedule_.on_activity();
  return start_base(all);
}

Status Archiver::start_base(const std::vector<Generation>& all) {
  if (!policy_.may_start_base()) return {};
  ASSIGN_OR_RETURN(const ClusterStatus source, cluster_.status());
  if (source.role() == ClusterStatus::DEMOTED && !PLANTED(kDemotedWritesPoints)) return err_source_demoted();
  const Header first = policy_.first_block(all, source);
  const std::string dir = generation_dir(root_, first.generation, cluster_.timeline());
  Recording* const recording = std::get_if<Recording>(&phase_);
  if (recording != nullptr && recording->current->key_id() != policy_.key_id())
    session_.env.log("the encryption key has changed");
  session_.env.log("taking a base backup in " + store_->url(dir));
  policy_.on_base_started(dir);
  auto base = std::make_unique<Recorder>(session_, dir, first, policy_.key());
  if (recording != nullptr)
    enter(Renewing{std::move(recording->current), std::move(base)});
  else
    enter(FirstBase{std::move(base)});
  return {};
}

}  // namespace fairlead::archive
