#include "server/storage/log.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/failpoint.h"
#include "server/storage/log_core.h"

namespace fairlead::storage {

// --- Log: the face ------------------------------------------------------------------------------------------------

Result<RecoveredLog> Log::recover(io::World& world, const std::string& dir, uint64_t log_id, bool may_create,
                                  const LogOptions& options, Index applied) {
  if (may_create) RETURN_IF_ERROR(world.disk->make_dirs(dir));
  if (!world.disk->exists(dir))
    return data_loss(dir +
                     ": the WAL is missing; check --wal-dir, restore the complete directory, or remove the member and "
                     "add it again with an empty data directory");
  ASSIGN_OR_RETURN(LogScan scan, scan_log(world, dir, log_id, applied, options.recovered_bytes_max));
  if (!scan.found_files && !may_create)
    return data_loss(dir +
                     ": no WAL segment found; restore the complete directory, or remove the member and add it again "
                     "with an empty data directory");
  RecoveredLog out;
  out.hard_state = scan.hard_state;
  out.start = scan.start;
  out.term_before_start = scan.term_before_start;
  out.entries = scan.entries;
  out.batches_cut = scan.batches_cut;
  if (scan.batches_cut > 0)
    world.log->warn(
        "truncated a torn write at the end of the WAL; it was never acknowledged",
        {{"dir", dir}, {"batches", scan.batches_cut}, {"bytes", scan.bytes_cut}, {"last-good-batch", scan.sequence}});
  auto core = std::make_shared<Core>(world, dir, log_id, options);
  RETURN_IF_ERROR(core->adopt(std::move(scan)));
  out.log.reset(new Log(std::move(core)));
  return out;
}

Log::Log(std::shared_ptr<Core> core) : core_(std::move(core)) {}
Log::~Log() { core_->detach(); }

void Log::set_callbacks(std::function<void(WriteSeq)> on_durable, std::function<void(Status)> on_fatal) {
  core_->on_durable_ = std::move(on_durable);
  core_->on_fatal_ = std::move(on_fatal);
  core_->report_early_failure();
}
void Log::append(std::optional<raft::HardState> hard_state, std::span<const raft::Entry> entries, WriteSeq seq) {
  core_->append(hard_state, entries, seq);
}
void Log::release(Index start) { core_->release(start); }
void Log::restart_at(Index index, Term term, std::optional<raft::HardState> hard_state, WriteSeq seq) {
  core_->restart_at(index, term, hard_state, seq);
}
void Log::read(Index from, Index to, size_t bytes_max, std::function<void(Result<Entries>)> done) {
  core_->read(from, to, bytes_max, std::move(done));
}
void Log::stop(std::function<void()> done) { core_->stop(std::move(done)); }
Index Log::first_index() const { return core_->start_; }
Index Log::last_index() const { return core_->last_; }
Index Log::durable_index() const { return core_->durable_index_; }
std::optional<Term> Log::term_at(Index index) const { return core_->term_at(index); }
uint64_t Log::durable_position() const { return core_->batches_.durable; }
uint64_t Log::bytes_total() const { return core_->bytes_total(); }
uint64_t Log::bytes_on_disk() const { return core_->bytes_on_disk(); }
Index Log::start_within(uint64_t bytes, size_t segments) const { return core_->start_within(bytes, segments); }
bool Log::short_of_room() const { return core_->sizing_.short_of_room; }
bool Log::idle() const { return core_->idle(); }
const LogStats& Log::stats() const { return core_->stats_; }
const std::string& Log::dir() const { return core_->dir_; }

std::vector<Log::OpenSegment> Log::open_segments() const {
  std::vector<OpenSegment> open;
  for (const auto& segment : core_->segments_) open.push_back({segment->number, segment->path, segment->reader});
  if (const auto& next = core_->next_) open.push_back({next->number, next->path, next->reader});
  return open;
}

bool Log::is_released(uint64_t segment_number) const {
  return !core_->segments_.empty() && segment_number < core_->segments_.front()->number;
}

// --- taking over what recovery found -----------------------------------------------------------------------------

Log::Core::Core(io::World& world, std::string dir, uint64_t log_id, const LogOptions& options)
    : world_(world), dir_(std::move(dir)), log_id_(log_id), options_(options) {
  CHECK(options_.first_segment_bytes >= 2 * io::kDiskBlockBytes && options_.segment_bytes >= 2 * io::kDiskBlockBytes,
        "the WAL segment size is too small");
  CHECK(options_.first_segment_bytes % io::kDiskBlockBytes == 0 && options_.segment_bytes % io::kDiskBlockBytes == 0);
}

namespace {

constexpr size_t kFillBytes = 1 << 20;                      // one write of zeroes
constexpr uint64_t kLeastBytes = 16 * io::kDiskBlockBytes;  // of a segment, where there is no room for more
constexpr uint64_t kGrowth = 4;                             // from one size to the next
constexpr uint64_t kShareOfFree = 16;                       // of the free room, one in so many for a segment
constexpr io::Nanos kFullSoon = 3 * io::kSecond;
constexpr io::Nanos kShrinkInterval = 5 * io::kSecond;
constexpr size_t kReusedBufferBytesMax = 2 << 20;
constexpr size_t kReadBatchesMax = 256;  // per worker job; each batch takes at least a block, however small it is

// Makes the segment larger: blocks reserved, then written with zeroes. A write into blocks that were reserved only
// costs the file system a change of its own records at each sync, about as much as the sync itself.
Status grow_segment(LogSegment& segment, uint64_t bytes) {
  if (Status reserved = segment.writer->reserve(bytes); !reserved.is_ok()) {
    // Some of it may have been taken: others need it.
    if (reserved.code() == Code::kResourceExhausted) RETURN_IF_ERROR(segment.writer->truncate(segment.size_bytes));
    return reserved;
  }
  // Aligned, so that they bypass the page cache: nobody will read them from there.
  io::AlignedBuffer buffer(std::min<uint64_t>(kFillBytes, bytes - segment.size_bytes));
  const std::string_view zeroes(buffer.data(), buffer.size());
  for (uint64_t at = segment.size_bytes; at < bytes; at += zeroes.size())
    RETURN_IF_ERROR(segment.writer->write_at(at, zeroes.substr(0, bytes - at)));
  RETURN_IF_ERROR(segment.writer->sync());
  segment.size_bytes = bytes;
  return {};
}

// As large as wanted, or as `least` where the disk has no room for that.
Status size_segment(LogSegment& segment, uint64_t bytes, uint64_t least) {
  if (segment.size_bytes == bytes) return {};
  if (segment.size_bytes > bytes) {
    RETURN_IF_ERROR(segment.writer->truncate(bytes));
    segment.size_bytes = bytes;
    return {};
  }
  Status grown = grow_segment(segment, bytes);
  if (grown.code() != Code::kResourceExhausted || segment.size_bytes >= least) {
    return grown.code() == Code::kResourceExhausted ? Status() : grown;
  }
  return grow_segment(segment, least);
}

struct Order {
  std::string dir;
  uint64_t log_id = 0;
  uint64_t number = 0;
  uint64_t bytes = 0;
  uint64_t usual = 0;  // smaller only where there is no room
  uint64_t least = 0;
  std::optional<uint64_t> spare;
};

// A small disk is to hold several segments: only then can the oldest go, and be used again.
uint64_t affordable(io::Disk& disk, const Order& order, uint64_t present) {
  Result<uint64_t> free = disk.free_bytes(order.dir);
  if (!free.is_ok() || *free == 0) return order.bytes;  // without inodes, small segments would only need more of them
  const uint64_t share = *free / kShareOfFree / io::kDiskBlockBytes * io::kDiskBlockBytes;
  return std::min(order.bytes, std::max({present, order.usual, order.least, share}));
}

// A segment that is ready to be written to: name, size and blocks are durable. Blocking.
Result<std::shared_ptr<LogSegment>> make_segment(io::Disk& disk, const Order& order) {
  auto segment = std::make_shared<LogSegment>();
  segment->number = order.number;
  segment->path = order.dir + "/" + log_segment_name(order.log_id, order.number);
  // An earlier attempt may have renamed the spare already, or have left an empty file that the spare replaces.
  if (const std::string spare = order.dir + "/" + log_spare_name(order.spare.value_or(0));
      order.spare && disk.exists(spare))
    RETURN_IF_ERROR(disk.rename(spare, segment->path));
  ASSIGN_OR_RETURN(segment->writer, disk.open(segment->path, io::OpenMode::kLog));
  ASSIGN_OR_RETURN(segment->size_bytes, segment->writer->size());
  const uint64_t bytes = affordable(disk, order, segment->size_bytes);
  RETURN_IF_ERROR(size_segment(*segment, bytes, order.least));
  RETURN_IF_ERROR(segment->writer->sync());
  RETURN_IF_ERROR(disk.sync_dir(order.dir));
  ASSIGN_OR_RETURN(segment->reader, disk.open(segment->path, io::OpenMode::kRead));
  return segment;
}

uint64_t whole_blocks(uint64_t bytes) {
  return (bytes + io::kDiskBlockBytes - 1) / io::kDiskBlockBytes * io::kDiskBlockBytes;
}

}  // namespace

Status Log::Core::adopt(LogScan scan) {
  hard_state_ = scan.hard_state;
  start_ = scan.start;
  term_before_start_ = scan.term_before_start;
  last_ = scan.entries.empty() ? start_ - 1 : scan.entries.back().index;
  durable_index_ = last_;
  unwritten_ = last_ + 1;
  for (auto& e : scan.entries) {
    note_term(e.index, e.term);
    recent_bytes_ += e.size_bytes();
    recent_.push_back(std::move(e));
  }
  refs_ = std::move(scan.batches);
  segments_.assign(scan.chain.begin(), scan.chain.end());
  batches_.newest = batches_.durable = batches_.declared_durable = batches_.last_data = scan.sequence;
  batches_.newest_crc = scan.crc;
  next_number_ = scan.number_max + 1;
  stats_.torn_tails_cut = scan.batches_cut > 0;
  stats_.torn_bytes_cut = scan.bytes_cut;
  trim_recent();

  return adopt_files(scan);
}

// --- submissions ----------------------------------------------------------------------------------------------------

void Log::Core::note_term(Index index, Term term) {
  if (terms_.empty() || terms_.rbegin()->second != term) terms_[index] = term;
}

std::optional<Term> Log::Core::term_at(Index index) const {
  if (index + 1 == start_) return term_before_start_;
  if (index < start_ || index > last_) return std::nullopt;
  auto it = terms_.upper_bound(index);
  CHECK(it != terms_.begin(), "no term is recorded for the entry");
  return std::prev(it)->second;
}

bool Log::Core::idle() const { return !in_flight_ && !anything_to_write(); }

uint64_t Log::Core::bytes_total() const {
  uint64_t n = 0;
  for (const auto& s : segments_) n += s->written_bytes;
  return n;
}

// Entries from `first` on are about to be replaced: what was durable of them no longer counts.
void Log::Core::cut_suffix(Index first) {
  ++truncations_;
  while (!recent_.empty() && recent_.back().index >= first) {
    recent_bytes_ -= recent_.back().size_bytes();
    recent_.pop_back();
  }
  terms_.erase(terms_.lower_bound(first), terms_.end());
  last_ = first - 1;
  durable_index_ = std::min(durable_index_, last_);
  unwritten_ = std::min(unwritten_, first);
  if (in_flight_ && in_flight_->last >= first) in_flight_->last = last_;
  for (Submission& s : waiting_) s.last = std::min(s.last, last_);
}

void Log::Core::append(std::optional<raft::HardState> hard_state, std::span<const raft::Entry> entries, WriteSeq seq) {
  CHECK(!stopping_, "cannot append to the WAL after it was stopped");
  CHECK(waiting_.empty() || seq > waiting_.back().seq, "write sequence numbers must increase");
  if (failed_) return;
  if (hard_state) {
    CHECK(hard_state->term >= hard_state_.term, "the term must not decrease");
    hard_state_ = *hard_state;
    header_dirty_ = true;
  }
  if (!entries.empty()) {
    CHECK(entries.front().index <= last_ + 1, "an append must not leave a gap in the WAL");
    CHECK(entries.front().index >= start_, "cannot overwrite compacted entries");
    if (entries.front().index <= last_) cut_suffix(entries.front().index);
    for (const raft::Entry& e : entries) {
      CHECK(e.index == last_ + 1, "entries must be contiguous");
      note_term(e.index, e.term);
      recent_bytes_ += e.size_bytes();
      recent_.push_back(e);
      last_ = e.index;
    }
  }
  waiting_.push_back({seq, entries.empty() ? Index{0} : last_});
  kick();
}

void Log::Core::release(Index start) {
  if (failed_ || stopping_) return;
  CHECK(start >= start_ && start <= durable_index_ + 1, "only durable entries can be compacted");
  if (start == start_) return;
  term_before_start_ = *term_at(start - 1);
  if (auto it = terms_.upper_bound(start); it != terms_.begin()) {  // the run that start lies in begins at start now
    Term term = std::prev(it)->second;
    terms_.erase(terms_.begin(), it);
    if (start <= last_) terms_[start] = term;
  }
  start_ = start;
  while (!recent_.empty() && recent_.front().index < start) recent_pop_front();
  header_dirty_ = true;
  kick();
}

void Log::Core::restart_at(Index index, Term term, std::optional<raft::HardState> hard_state, WriteSeq seq) {
  CHECK(!stopping_, "cannot append to the WAL after it was stopped");
  if (failed_) return;
  if (hard_state) hard_state_ = *hard_state;
  ++truncations_;
  recent_.clear();
  recent_bytes_ = 0;
  terms_.clear();
  start_ = index + 1;
  term_before_start_ = term;
  last_ = durable_index_ = index;
  unwritten_ = start_;
  if (in_flight_) in_flight_->last = Index{0};
  for (Submission& s : waiting_) s.last = Index{0};
  restart_pending_ = true;
  waiting_.push_back({seq, Index{0}});
  kick();
}

void Log::Core::stop(std::function<void()> done) {
  CHECK(!stopping_, "WAL stopped twice");
  stopping_ = true;
  stopped_ = std::move(done);
  kick();
}

void Log::Core::detach() {
  on_durable_ = nullptr;
  on_fatal_ = nullptr;
  stopped_ = nullptr;
  failed_ = true;  // nothing more is written or answered
}

// --- writing --------------------------------------------------------------------------------------------------------

bool Log::Core::anything_to_write() const {
  return header_dirty_ || restart_pending_ || unwritten_ <= last_ || !waiting_.empty();
}

// Starts the next write if none is in flight and there is something to write.
void Log::Core::kick() {
  if (failed_ || in_flight_) return;
  waiting_for_segment_ = false;
  bool mark = false;
  if (!anything_to_write()) {
    if (!stopping_) return;
    mark = batches_.declared_durable < batches_.last_data;
    if (!mark) {
      if (stopped_) world_.loop->post(std::exchange(stopped_, nullptr));
      return;
    }
  }
  uint32_t entries = 0;
  uint64_t body = mark ? 0 : next_body_bytes(entries);
  BatchHeader size;
  size.body_length = static_cast<uint32_t>(body);
  if (!next_ && (entries > 0 || mark) && !leaves_reserve(size.size())) {
    // On a full disk, only a header with a later start can free the older segments for reuse.
    if (header_dirty_ && !restart_pending_ && leaves_reserve(0, 2)) return write_batch(0, 0, 0);
    waiting_for_segment_ = true;
    return prepare(size.size() + io::kDiskBlockBytes);
  }
  if (!take_segment_for(size.size())) return;
  write_batch(mark ? kLogMark : 0, entries, body);
}

// Returns whether this many blocks of the current segment remain after a batch of `bytes`.
bool Log::Core::leaves_reserve(uint64_t bytes, uint64_t blocks) const {
  return current_open_ && !end_segment_ &&
         segments_.back()->written_bytes + bytes + blocks * io::kDiskBlockBytes <= segments_.back()->size_bytes;
}

uint64_t Log::Core::next_body_bytes(uint32_t& entries) const {
  uint64_t bytes = 0;
  entries = 0;
  if (unwritten_ > last_) return 0;
  for (size_t i = unwritten_ - recent_.front().index; i < recent_.size(); ++i) {
    size_t n = log_entry_size(recent_[i]);
    if (entries > 0 && bytes + n > options_.batch_bytes_max) break;
    bytes += n;
    ++entries;
  }
  CHECK(bytes <= kLogBodyBytesMax, "entry exceeds the maximum batch size");
  return bytes;
}

// Makes room for a batch of `bytes` in segments_.back(). Each segment keeps a block for the batch that links to the
// next. False: it is on its way, and kick() will be called.
bool Log::Core::take_segment_for(uint64_t bytes) {
  if (current_open_ && !end_segment_) {
    const LogSegment& s = *segments_.back();
    if (s.written_bytes + bytes + io::kDiskBlockBytes <= s.size_bytes) return true;
  }
  const uint64_t needed = bytes + io::kDiskBlockBytes;
  if (!next_ || next_->size_bytes < needed) {
    waiting_for_segment_ = true;
    prepare(needed);
    return false;
  }
  if (current_open_) {
    write_batch(kLogLast, 0, 0);
    return false;
  }
  segments_.push_back(std::move(next_));
  next_ = nullptr;
  current_open_ = true;
  size_next();
  prepare(0);
  return true;
}

// Only one batch is in flight, so all batches can share a buffer.
std::shared_ptr<io::AlignedBuffer> Log::Core::buffer_for(size_t bytes) {
  if (bytes > kReusedBufferBytesMax) return std::make_shared<io::AlignedBuffer>(bytes);
  if (!batches_.buffer || batches_.buffer->size() < bytes)
    batches_.buffer = std::make_shared<io::AlignedBuffer>(std::bit_ceil(bytes));
  return batches_.buffer;
}

// Encodes and submits one batch: `entries` entries from unwritten_ on, and in its header the newest term, vote and
// start.
void Log::Core::write_batch(uint16_t flags, uint32_t entries, uint64_t body_bytes) {
  LogSegment& s = *segments_.back();
  BatchHeader h;
  h.flags = flags;
  if (s.first_sequence == 0) {
    h.flags |= kLogFirst;
    if (!after_link_) h.flags |= kLogFresh;
    after_link_ = false;
    s.first_sequence = batches_.newest + 1;
  }
  if (restart_pending_) h.flags |= kLogRestart;
  h.log_id = log_id_;
  h.segment = s.number;
  h.offset = s.written_bytes;
  h.sequence = batches_.newest + 1;
  h.durable = batches_.durable;
  h.body_length = static_cast<uint32_t>(body_bytes);
  h.previous_crc = batches_.newest_crc;
  h.entries = entries;
  h.first_index = entries > 0 ? unwritten_ : Index{0};
  h.term = hard_state_.term;
  h.vote = hard_state_.vote;
  h.start = start_;
  h.term_before_start = term_before_start_;
  h.successor = (flags & kLogLast) ? next_->number : 0;
  take_over_refs(h);
  h.last_index = refs_.empty() ? start_ - 1 : refs_.back().last;

  std::shared_ptr<io::AlignedBuffer> buffer = buffer_for(h.size());
  char* const body = buffer->data() + kLogHeaderBytes;
  char* p = body;
  const size_t first = entries > 0 ? unwritten_ - recent_.front().index : 0;
  for (size_t i = 0; i < entries; ++i) p = store_log_entry(p, recent_[first + i]);
  CHECK(p == body + body_bytes, "encoded batch has an unexpected size");
  std::fill(p, buffer->data() + h.size(), '\0');
  h.body_crc = crc32c({body, body_bytes});
  encode_batch_header(buffer->data(), h);

  InFlight f;
  f.declared = h.durable;
  f.link = flags & kLogLast;
  f.mark = flags & kLogMark;
  f.bytes = h.size();
  f.entries = entries;
  f.last = entries > 0 ? unwritten_ + (entries - 1) : Index{0};
  if (entries > 0) unwritten_ = f.last + 1;
  f.seq = take_finished();
  if (entries > 0 || header_dirty_ || restart_pending_ || f.seq.value != 0) batches_.last_data = h.sequence;
  header_dirty_ = restart_pending_ = false;
  batches_.newest = h.sequence;
  batches_.newest_crc = h.crc;
  s.written_bytes = h.end();
  f.submitted = world_.loop->now_precise();
  in_flight_ = f;
  FAILPOINT(walBeforeSync);
  s.writer->write_durable(h.offset, std::move(buffer), h.size(),
                          [self = shared_from_this()](Status status) { self->written(std::move(status)); });
}

// Where entries lie once this batch is durable; what it replaces may go then.
void Log::Core::take_over_refs(const BatchHeader& h) {
  if (h.flags & kLogRestart) truncate_refs(refs_, Index{0}, h.sequence);
  if (h.entries > 0) {
    truncate_refs(refs_, h.first_index, h.sequence);
    ++segments_.back()->live_batches;
    refs_.push_back({h.first_index, h.first_index + (h.entries - 1), segments_.back(), h.offset, h.body_length});
  }
  release_refs(refs_, start_, h.sequence);
}

// The submissions that are wholly in batches by now, in order; their highest sequence, 0 if there is none.
WriteSeq Log::Core::take_finished() {
  WriteSeq seq;
  while (!waiting_.empty() && waiting_.front().last < unwritten_) {
    seq = waiting_.front().seq;
    waiting_.pop_front();
  }
  return seq;
}

void Log::Core::written(Status status) {
  InFlight f = *in_flight_;
  in_flight_.reset();
  if (failed_) return;
  if (!status.is_ok()) return fail(std::move(status));
  FAILPOINT(walAfterSync);
  last_activity_ = world_.loop->now();
  batches_.durable = batches_.newest;
  batches_.declared_durable = f.declared;
  if (f.last.value != 0) durable_index_ = std::max(durable_index_, f.last);
  const io::Nanos latency = world_.loop->now_precise() - f.submitted;
  const double seconds = static_cast<double>(latency) / io::kSecond;
  auto bucket = std::lower_bound(kSyncBucketsSeconds.begin(), kSyncBucketsSeconds.end(), seconds);
  ++stats_.sync_buckets[static_cast<size_t>(bucket - kSyncBucketsSeconds.begin())];
  stats_.sync_seconds_sum += seconds;
  stats_.last_latency = latency;
  ++stats_.syncs;
  stats_.bytes += f.bytes;
  stats_.entries += f.entries;
  stats_.marks += f.mark;
  if (f.mark) batches_.buffer.reset();  // the log is idle
  if (f.link) {
    current_open_ = end_segment_ = false;
    after_link_ = true;
    arm_shrink();
  }
  trim_recent();
  if (f.seq.value != 0 && on_durable_) on_durable_(f.seq);
  kick();
  release_files();
  arm_mark();
}

void Log::Core::fail(Status status) {
  if (failed_) return;
  failed_ = true;
  if (on_fatal_) return on_fatal_(std::move(status));
  early_failure_ = std::move(status);
}

// A restart that the store submitted at the start may fail before anybody listens.
void Log::Core::report_early_failure() {
  if (early_failure_.is_ok()) return;
  world_.loop->post([self = shared_from_this()] {
    if (self->on_fatal_) self->on_fatal_(self->early_failure_);
  });
}

void Log::Core::recent_pop_front() {
  recent_bytes_ -= recent_.front().size_bytes();
  recent_.pop_front();
}

void Log::Core::trim_recent() {
  while (recent_bytes_ > options_.cache_bytes_max && !recent_.empty() && recent_.front().index <= durable_index_ &&
         recent_.front().index < unwritten_)
    recent_pop_front();
}

// --- the durable mark ---------------------------------------------------------------------------------------------

void Log::Core::arm_mark() {
  if (mark_armed_ || failed_ || stopping_ || batches_.declared_durable >= batches_.last_data) return;
  mark_armed_ = true;
  world_.loop->add_timer(last_activity_ + options_.idle_mark_after, [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->idle_check();
  });
}

void Log::Core::idle_check() {
  mark_armed_ = false;
  if (failed_ || stopping_ || in_flight_ || anything_to_write()) return;  // written() arms it again
  if (batches_.declared_durable >= batches_.last_data) return;
  if (world_.loop->now() < last_activity_ + options_.idle_mark_after) return arm_mark();
  if (take_segment_for(io::kDiskBlockBytes)) write_batch(kLogMark, 0, 0);
}

// --- segments --------------------------------------------------------------------------------------------------------
//
// Made in advance, as large as the load asks for, given back when they are not needed. A segment that was full soon is
// followed by one four times as large. What is too large for the load of the last while is cut: files behind their last
// batch, and what was only made in advance. A segment is cut only once it is not written to any more.

// What a log without much to do has ready behind the segment that it writes to.
uint64_t Log::Core::size_at_rest() const {
  return std::min(options_.segment_bytes, kGrowth * options_.first_segment_bytes);
}

// At a start nothing is written to: every segment ends behind its last batch, what holds no batch that counts is the
// first to be used again, and the rest goes. Not what a link names, even when it is empty.
Status Log::Core::adopt_files(const LogScan& scan) {
  for (const auto& segment : segments_) {
    if (segment->size_bytes <= segment->written_bytes) continue;
    RETURN_IF_ERROR(segment->reader->truncate(segment->written_bytes));
    segment->size_bytes = segment->written_bytes;
  }
  std::vector<uint64_t> spares = scan.spares;
  // A log without a batch keeps one segment until the next is there: a start that finds none takes the log for lost.
  const bool keeps_one = segments_.empty() && !scan.unused.empty();
  for (uint64_t number : std::span(scan.unused).subspan(keeps_one ? 1 : 0)) {
    RETURN_IF_ERROR(
        world_.disk->rename(dir_ + "/" + log_segment_name(log_id_, number), dir_ + "/" + log_spare_name(number)));
    spares.push_back(number);
  }
  std::sort(spares.begin(), spares.end());
  std::optional<uint64_t> spare;
  if (!spares.empty()) {
    spare = spares.back();
    spares.pop_back();
  }
  for (uint64_t number : spares) RETURN_IF_ERROR(world_.disk->remove(dir_ + "/" + log_spare_name(number)));
  RETURN_IF_ERROR(world_.disk->sync_dir(dir_));
  sizing_.wanted_bytes = size_at_rest();
  const uint64_t bytes = options_.first_segment_bytes;
  const Order order{dir_, log_id_, next_number_++, bytes, bytes, std::min(bytes, kLeastBytes), spare};
  ASSIGN_OR_RETURN(next_, make_segment(*world_.disk, order));
  if (keeps_one) {
    RETURN_IF_ERROR(world_.disk->remove(dir_ + "/" + log_segment_name(log_id_, scan.unused.front())));
    RETURN_IF_ERROR(world_.disk->sync_dir(dir_));
  }
  stats_.segments = segments_.size() + 1;
  return {};
}

void Log::Core::size_next() {
  const io::Nanos now = world_.loop->now();
  if (sizing_.segment_since && now - *sizing_.segment_since < kFullSoon)
    sizing_.wanted_bytes = std::min(options_.segment_bytes, kGrowth * sizing_.wanted_bytes);
  sizing_.segment_since = now;
  arm_shrink();
}

// next_ is the worker's meanwhile: nothing is written to it before its blocks are durable.
void Log::Core::prepare(uint64_t bytes_min) {
  if (preparing_ || failed_) return;
  preparing_ = true;
  struct Job {
    std::shared_ptr<LogSegment> segment;
    Status status;
  };
  auto job = std::make_shared<Job>();
  job->segment = std::exchange(next_, nullptr);
  const bool fresh = !job->segment;  // else it is there and too small for the next batch
  const uint64_t bytes = whole_blocks(std::max(bytes_min, sizing_.wanted_bytes));
  const uint64_t least = whole_blocks(std::max(bytes_min, std::min(bytes, kLeastBytes)));
  const uint64_t usual = std::min(bytes, options_.first_segment_bytes);
  std::optional<uint64_t> spare;
  if (fresh && !spares_.empty()) spare = spares_.front().number;
  auto work = [job, fresh, disk = world_.disk, order = Order{dir_, log_id_, next_number_, bytes, usual, least, spare}] {
    if (!fresh) {
      const uint64_t share = affordable(*disk, order, job->segment->size_bytes);
      job->status = size_segment(*job->segment, share, order.least);
      return;
    }
    auto made = make_segment(*disk, order);
    if (made.is_ok()) job->segment = std::move(*made);
    job->status = made.status();
  };
  world_.workers->run(std::move(work), [self = shared_from_this(), job, fresh, bytes, spare] {
    self->preparing_ = false;
    self->next_ = job->segment;
    if (job->status.is_ok()) {
      self->next_number_ += fresh;
      if (spare) self->spares_.pop_front();
      self->sizing_.short_of_room = self->next_->size_bytes < std::min(bytes, self->options_.first_segment_bytes);
      if (!self->sizing_.short_of_room)
        self->sizing_.wanted_bytes = std::min(self->sizing_.wanted_bytes, self->next_->size_bytes);
    }
    self->prepared(job->status);
  });
}

void Log::Core::prepared(const Status& status) {
  stats_.segments = segments_.size() + (next_ ? 1 : 0);
  if (status.is_ok() || failed_) {
    if (sizing_.short_of_room) prepare_later();  // it is smaller than it should be
    return kick();
  }
  const bool full = status.code() == Code::kResourceExhausted;
  if (waiting_for_segment_ && (!full)) return fail(status);
  if (full && stopping_ && stopped_) {  // what was not written was not acknowledged
    failed_ = true;
    return world_.loop->post(std::exchange(stopped_, nullptr));
  }
  if (!full || !sizing_.short_of_room)
    world_.log->warn("failed to preallocate the next WAL segment; retrying",
                     {{"dir", dir_}, {"error", status.message()}});
  sizing_.short_of_room |= full;
  prepare_later();
}

void Log::Core::prepare_later() {
  world_.loop->add_timer(world_.loop->now() + kPrepareRetry, [weak = weak_from_this()] {
    auto self = weak.lock();
    if (!self || self->failed_) return;
    if (self->waiting_for_segment_) return self->kick();
    if (!self->stopping_ && (!self->next_ || self->sizing_.short_of_room)) self->prepare(0);
  });
}

// --- back to the file system ---------------------------------------------------------------------------------------

uint64_t Log::Core::bytes_on_disk() const {
  uint64_t n = next_ ? next_->size_bytes : 0;
  for (const auto& s : segments_) n += s->size_bytes;
  for (const Spare& s : spares_) n += s.bytes;
  return n;
}

Index Log::Core::start_within(uint64_t bytes, size_t segments) const {
  Index start = last_ + 1;
  uint64_t taken = 0;
  const LogSegment* in = nullptr;
  for (auto ref = refs_.rbegin(); ref != refs_.rend(); ++ref) {
    if (ref->segment.get() != in) {
      if (segments == 0) break;
      --segments;
      in = ref->segment.get();
    }
    taken += whole_blocks(kLogHeaderBytes + ref->body_length);
    if (taken > bytes) break;
    start = ref->first;
  }
  return std::max(start, start_);
}

// The oldest segment: nothing in it is needed, the batch that made it so is durable, nobody reads it, and a later one
// can be the oldest.
bool Log::Core::front_may_go() const {
  if (segments_.size() < 2) return false;
  const LogSegment& front = *segments_.front();
  if (front.live_batches > 0 || front.free_after > batches_.durable || front.reads_in_flight > 0) return false;
  auto heir = std::find_if(segments_.begin() + 1, segments_.end(), [](auto& s) { return s->first_sequence != 0; });
  return heir != segments_.end() && (*heir)->first_sequence <= batches_.durable;
}

// One file at a time, oldest first, the directory synced before the next. Kept are those that the next segment can be
// made of: of any size where the disk has no room for another.
void Log::Core::release_files() {
  if (releasing_ || failed_ || !front_may_go()) return;
  releasing_ = true;
  std::shared_ptr<LogSegment> segment = std::move(segments_.front());
  segments_.pop_front();
  const bool fits =
      segment->size_bytes >= sizing_.wanted_bytes || (sizing_.short_of_room && segment->size_bytes >= kLeastBytes);
  const bool full_size = segment->size_bytes == options_.segment_bytes;
  const bool keep = fits && spares_.size() < std::max(options_.spares_max, full_size ? options_.full_spares_max : 0);
  struct Job {
    bool kept = false;
    Status status;
  };
  auto job = std::make_shared<Job>();
  auto work = [segment, job, keep, disk = world_.disk, dir = dir_] {
    if (keep) segment->reader->drop_cache();  // otherwise each direct write would have to evict cached pages
    segment->writer.reset();
    segment->reader.reset();
    job->kept = keep && disk->rename(segment->path, dir + "/" + log_spare_name(segment->number)).is_ok();
    if (!job->kept) job->status = disk->remove(segment->path);
    if (job->status.is_ok()) job->status = disk->sync_dir(dir);
  };
  world_.workers->run_background(std::move(work), [self = shared_from_this(), segment, job] {
    self->releasing_ = false;
    if (!job->status.is_ok()) return self->fail(job->status);
    if (job->kept) self->spares_.push_back({segment->number, segment->size_bytes});
    ++self->stats_.segments_recycled;
    self->stats_.segments = self->segments_.size() + (self->next_ ? 1 : 0);
    self->release_files();
    self->arm_shrink();
    if (self->waiting_for_segment_) self->kick();
  });
}

// Behind its last batch, of a segment larger than those that are made now: it could not be used again as it is.
bool Log::Core::has_slack(const std::shared_ptr<LogSegment>& s) const {
  const bool open = current_open_ && s == segments_.back();
  return !open && s->size_bytes > sizing_.wanted_bytes && s->size_bytes > s->written_bytes;
}

bool Log::Core::too_large(const LogSegment& s) const {
  return s.size_bytes > std::max(sizing_.wanted_bytes, options_.first_segment_bytes);
}

bool Log::Core::may_shrink() const {
  if (sizing_.wanted_bytes > size_at_rest() || !spares_.empty()) return true;
  if ((next_ && too_large(*next_)) || (current_open_ && too_large(*segments_.back()))) return true;
  return std::any_of(segments_.begin(), segments_.end(), [this](const auto& s) { return has_slack(s); });
}

void Log::Core::arm_shrink() {
  if (sizing_.shrink_armed || failed_ || stopping_ || !may_shrink()) return;
  sizing_.shrink_armed = true;
  sizing_.shrink_bytes = stats_.bytes;
  world_.loop->add_timer(world_.loop->now() + kShrinkInterval, [weak = weak_from_this()] {
    if (auto self = weak.lock()) self->shrink_check();
  });
}

// A segment is to last longer than such an interval.
void Log::Core::shrink_check() {
  sizing_.shrink_armed = false;
  if (failed_ || stopping_) return;
  uint64_t enough = size_at_rest();
  while (enough < stats_.bytes - sizing_.shrink_bytes && enough < options_.segment_bytes)
    enough = std::min(options_.segment_bytes, kGrowth * enough);
  sizing_.wanted_bytes = std::min(sizing_.wanted_bytes, enough);
  shrink_files();
  arm_shrink();
}

void Log::Core::shrink_files() {
  if (preparing_ || releasing_ || !next_) return;  // the next time
  if (current_open_ && too_large(*segments_.back())) {
    end_segment_ = true;
    if (!in_flight_) write_batch(kLogLast, 0, 0);
    return;
  }
  struct Job {
    std::shared_ptr<LogSegment> next;
    std::vector<std::shared_ptr<LogSegment>> cut;  // behind their last batch
    std::vector<Spare> gone;
    Status status;
  };
  auto job = std::make_shared<Job>();
  for (const auto& s : segments_)
    if (has_slack(s)) job->cut.push_back(s);
  const bool at_rest = sizing_.wanted_bytes <= size_at_rest();  // then none is kept
  for (; !sizing_.short_of_room && !spares_.empty() && (at_rest || spares_.back().bytes > sizing_.wanted_bytes);
       spares_.pop_back())
    job->gone.push_back(spares_.back());
  if (job->cut.empty() && job->gone.empty() && !too_large(*next_)) return;
  preparing_ = releasing_ = true;
  job->next = std::exchange(next_, nullptr);
  auto work = [job, bytes = sizing_.wanted_bytes, disk = world_.disk, dir = dir_] {
    Status& status = job->status;
    if (job->next->size_bytes > bytes) status = size_segment(*job->next, bytes, bytes);
    for (const auto& s : job->cut) {
      if (!status.is_ok()) return;
      auto file = disk->open(s->path, io::OpenMode::kReadWrite);
      status = file.is_ok() ? (*file)->truncate(s->written_bytes) : file.status();
    }
    for (const Spare& spare : job->gone)
      if (status.is_ok()) status = disk->remove(dir + "/" + log_spare_name(spare.number));
    if (status.is_ok()) status = disk->sync_dir(dir);
  };
  world_.workers->run(std::move(work), [self = shared_from_this(), job] {
    self->preparing_ = self->releasing_ = false;
    if (!job->status.is_ok()) return self->fail(job->status);
    for (const auto& s : job->cut) s->size_bytes = s->written_bytes;
    self->next_ = job->next;
    self->kick();
    self->release_files();
  });
}

// --- reading back
// -----------------------------------------------------------------------------------------------------

void Log::Core::read(Index from, Index to, size_t bytes_max, std::function<void(Result<Entries>)> done) {
  CHECK(from < to && to <= last_ + 1, "requested entries are outside the WAL");
  auto answer = [this, &done](Result<Entries> result) {
    world_.loop->post([self = shared_from_this(), done = std::move(done), result = std::move(result)]() mutable {
      if (!self->failed_) done(std::move(result));
    });
  };
  if (from < start_)
    return answer(Status(Code::kOutOfRange, "entry " + std::to_string(from.value) + " was compacted from the WAL"));
  if (!recent_.empty() && from >= recent_.front().index) {
    Entries out;
    size_t bytes = 0;
    for (size_t i = from - recent_.front().index; i < recent_.size() && recent_[i].index < to; ++i) {
      bytes += recent_[i].size_bytes();
      if (!out.empty() && bytes > bytes_max) break;
      out.push_back(recent_[i]);
    }
    return answer(std::move(out));
  }
  read_files(from, to, bytes_max, std::move(done));
}

void Log::Core::read_files(Index from, Index to, size_t bytes_max, std::function<void(Result<Entries>)> done) {
  struct Job {
    std::vector<BatchRef> refs;
    Result<Entries> result = Entries();
  };
  auto job = std::make_shared<Job>();
  auto ref = std::partition_point(refs_.begin(), refs_.end(), [&](const BatchRef& r) { return r.last < from; });
  for (size_t bytes = 0; ref != refs_.end() && ref->first < to && job->refs.size() < kReadBatchesMax; ++ref) {
    if (!job->refs.empty() && bytes + ref->body_length > bytes_max) break;
    bytes += ref->body_length;
    job->refs.push_back(*ref);
    ++ref->segment->reads_in_flight;
  }
  CHECK(!job->refs.empty() && job->refs.front().first <= from, "an entry is neither in memory nor in a WAL segment");
  auto work = [job, from, to, bytes_max, log_id = log_id_] {
    job->result = read_entries(job->refs, log_id, from, to, bytes_max);
  };
  world_.workers->run(
      std::move(work), [self = shared_from_this(), job, from, done = std::move(done), truncations = truncations_] {
        for (const BatchRef& r : job->refs) --r.segment->reads_in_flight;
        if (self->failed_) return;
        self->release_files();
        if (truncations != self->truncations_) return done(Status(Code::kAborted, "the WAL changed during the read"));
        if (from < self->start_)
          return done(Status(Code::kOutOfRange, "entry " + std::to_string(from.value) + " was compacted from the WAL"));
        done(std::move(job->result));
      });
}

}  // namespace fairlead::storage
