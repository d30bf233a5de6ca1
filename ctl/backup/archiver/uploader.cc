#include "ctl/backup/archiver/uploader.h"

#include <algorithm>

#include "base/backoff.h"
#include "ctl/backup/store/checksum.h"

namespace fairlead::archive {

namespace {

constexpr size_t kBlockBytes = 8 << 20;
constexpr size_t kQueueBytesMax = 64 << 20;
constexpr int64_t kPointDistanceMaxMs = 1000;
constexpr int64_t kRetryMinMs = 500, kRetryMaxMs = 2000;

Status put_block(backup::Store& store, const std::string& dir, uint64_t sequence, std::string_view bytes) {
  // Merging frees the names of old blocks, but never removes the newest.
  if (sequence > 1) {
    ASSIGN_OR_RETURN(const bool previous, store.exists(dir + file_name({"", sequence - 1})));
    if (!previous) return failure(Reason::kAlreadyExists, "the last change file was removed");
  }
  return write_object(store, dir + file_name({"", sequence}), bytes);
}

}  // namespace

Uploader::Uploader(Session& session, std::string dir, Header next, std::optional<backup::Key> key)
    : session_(session),
      dir_(std::move(dir)),
      key_(std::move(key)),
      next_(std::move(next)),
      has_base_(next_.sequence > 1),
      position_(next_.position),
      thread_(session.env.spawn([this] { run(); })) {}

void Uploader::wait(int64_t ms, const std::function<bool()>& condition) {
  session_.env.wait(ms, [&] {
    const std::lock_guard lock(mutex_);
    return condition();
  });
}

Status Uploader::add(const state::Batch& batch, const ClusterStatus& position) {
  const int64_t now_ms = session_.unix_ms(), now = session_.env.now_ms();
  wait(replicator::kForeverMs, [&] { return queued_bytes_ < kQueueBytesMax || !failure_.is_ok(); });
  const std::lock_guard lock(mutex_);
  RETURN_IF_ERROR(failure_);
  CHECK(batch.revision >= position_.revision(), "the revisions of a generation never decrease");
  const bool is_point = batch.source_index != 0;
  const bool continues = now_ms >= point_ms_ && now_ms - point_ms_ <= kPointDistanceMaxMs;
  const bool changes = batch.revision != (is_point ? stored_revision_ : position_.revision()) ||
                       !batch.metadata.empty() || batch.replaced_kinds != 0 ||
                       batch.compact_revision != position_.compact_revision();
  if (!changes && !is_point) return {};
  if (changes || !continues || now_ms - stored_ms_ >= kIdleUploadMs) {
    append_idle_point();
    position_ = position;
    append({now_ms, batch}, continues);
    queue_.back().has_changes = queue_.back().has_changes || changes;
  }
  if (!is_point) return {};
  point_ms_ = now_ms;
  point_at_ = now;
  if (queue_.empty()) session_.safe_at = now;
  return {};
}

// Of several consistent points without changes, only the last is stored.
void Uploader::append_idle_point() {
  if (point_ms_ != stored_ms_)
    append({point_ms_,
            {.revision = position_.revision(),
             .compact_revision = position_.compact_revision(),
             .source_index = position_.applied_index()}},
           true);
}

void Uploader::append(const Entry& entry, bool continues) {
  const bool is_point = entry.batch.source_index != 0;
  if (is_point && !continues && !queue_.empty() && queue_.back().header.to_ms != 0) queue_.back().sealed = true;
  if (queue_.empty() || queue_.back().sealed)
    queue_.push_back({{}, "", session_.env.now_ms() + session_.upload_interval_ms, point_at_});
  Pending& block = queue_.back();
  const size_t before = block.entries.size();
  append_entry(block.entries, entry);
  queued_bytes_ += block.entries.size() - before;
  session_.queued_bytes += block.entries.size() - before;
  block.header.position = position_;
  block.sealed = block.entries.size() >= kBlockBytes || (is_point && stored_ms_ == 0);
  if (!is_point) return;
  if (block.header.to_ms == 0) {
    block.header.from_ms = continues ? stored_ms_ : entry.time_ms;
    block.header.first_revision = continues ? stored_revision_ : entry.batch.revision;
  }
  block.header.to_ms = stored_ms_ = entry.time_ms;
  stored_revision_ = entry.batch.revision;
}

void Uploader::flush() {
  const std::lock_guard lock(mutex_);
  if (!failure_.is_ok()) return;
  append_idle_point();
  if (!queue_.empty()) queue_.back().sealed = true;
}

Status Uploader::finish() {
  flush();
  {
    const std::lock_guard lock(mutex_);
    finishing_ = true;
  }
  thread_.reset();
  return failure_;
}

void Uploader::run() {
  const std::unique_ptr<backup::Store> store = session_.open_store();
  for (;;) {
    wait(replicator::kForeverMs, [&] { return !queue_.empty() || finishing_; });
    std::unique_lock lock(mutex_);
    if (queue_.empty()) return;
    Pending& block = queue_.front();
    lock.unlock();
    wait(block.due_at - session_.env.now_ms(), [&] { return block.sealed; });
    lock.lock();
    if (!block.sealed) append_idle_point();
    block.sealed = true;
    lock.unlock();
    const Status status = upload(*store, block);
    lock.lock();
    failure_ = status;
    if (status.is_ok() && block.header.to_ms != 0) {
      has_base_ = true;
      session_.uploaded_ms = block.header.to_ms;
    }
    if (block.has_changes) ++session_.change_uploads;
    const size_t freed = status.is_ok() ? block.entries.size() : queued_bytes_;
    queued_bytes_ -= freed;
    session_.queued_bytes -= freed;
    queue_.pop_front();
    if (!status.is_ok()) return;
    if (has_base_)
      session_.safe_at = std::max(session_.safe_at.load(), queue_.empty() ? point_at_ : queue_.front().safe_at);
  }
}

Status Uploader::upload(backup::Store& store, Pending& block) {
  block.header.generation = next_.generation;
  block.header.sequence = next_.sequence++;
  block.header.previous = next_.previous;
  ASSIGN_OR_RETURN(const std::string bytes, encode_block(block.header, block.entries, key_));
  next_.previous = bytes.substr(bytes.size() - backup::kSha256Bytes);
  for (Backoff backoff(kRetryMinMs, kRetryMaxMs);; session_.env.wait(backoff.next(), nullptr)) {
    const bool last_attempt = session_.stopping;
    Status status = put_block(store, dir_, block.header.sequence, bytes);
    if (status.is_ok() || status.code() == Code::kAlreadyExists || last_attempt) return status;
    session_.report(status);
  }
}

}  // namespace fairlead::archive
