// Writing a checkpoint: docs/formats/segments.md, "Life of a checkpoint".
#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "base/check.h"
#include "server/storage/ballast.h"
#include "server/storage/segment_writer.h"
#include "server/storage/store_core.h"

namespace fairlead::storage {

namespace {

constexpr uint64_t kDeferredShareOfFree = 4;  // segments that wait for compression may take 1/N of the free space
constexpr size_t kTailSamples = 1000;

bool mostly_new_keys(const mvcc::FrozenTail& tail) {
  uint64_t all = 0, created = 0;
  for (size_t i = 0; i < tail.records.size(); i += 1 + tail.records.size() / kTailSamples) {
    const std::string_view record = tail.records[i].record.view();
    const size_t bytes = record.size() + tail.records[i].following.size();  // The first record stands for its run.
    all += bytes;
    if (mvcc::trusted_key_record(record).version == 1) created += bytes;
  }
  return 2 * created > all;
}

// One checkpoint on its worker. Everything it needs was copied on the loop; `list` is pinned meanwhile.
class CheckpointJob {
 public:
  CheckpointJob(std::shared_ptr<Store::Core> core, CheckpointArgs args, uint64_t id_seed)
      : core_(std::move(core)),
        args_(std::move(args)),
        old_(core_->list_),
        manifest_(core_->manifest_),
        id_seed_(id_seed) {}

  void run() {
    status_ = write_files();
    if (status_.is_ok()) {
      status_ = fatal(core_->world_.disk->sync_dir(core_->dir_));
      manifest_.local.next_file = core_->next_file_.load();
      if (status_.is_ok()) status_ = fatal(core_->write(manifest_));
      if (status_.is_ok()) *args_.tail = {};
      if (status_.is_ok() || status_.code() == kFatal) return;
    }
    for (const std::string& path : written_)  // abandoned; a retry uses new numbers
      if (Status s = core_->world_.disk->remove(path); !s.is_ok())
        core_->world_.log->warn("cannot remove a failed checkpoint's file", {{"path", path}, {"error", s.message()}});
  }

  Status status() const { return status_; }
  Manifest take_manifest() { return std::move(manifest_); }
  std::shared_ptr<SegmentList> take_list() { return std::move(list_); }

 private:
  bool lists_in_parts() const { return args_.feature_level >= kLevelDeadParts; }

  // With directories, dead lists (should all be merged) and both manifests.
  uint64_t bytes_needed() const {
    const mvcc::FrozenTail& tail = *args_.tail;
    uint64_t bytes =
        kSmallFilesBytes + tail.bytes + tail.bytes / 8 + 4 * (tail.dead_keys.size() + tail.dead_side.size());
    for (const DeadFileInfo& f : manifest_.shared.dead_files) bytes += f.size_bytes;
    return bytes;
  }

  // Compaction soon deletes most updates of existing keys, so the cleaner compresses only those that remain.
  Compression choose_compression() const {
    if (!core_->compresses_at(args_.feature_level)) return Compression::kNone;
    const mvcc::FrozenTail& tail = *args_.tail;
    const SegmentSizes sizes = manifest_.shared.sizes();
    if (sizes.uncompressed_bytes + tail.bytes < core_->options_.compress_bytes_min) return Compression::kDeferred;
    const Result<uint64_t> free = core_->world_.disk->free_bytes(core_->dir_);
    const bool has_space = free.is_ok() && sizes.compressible_bytes + tail.bytes <= *free / kDeferredShareOfFree;
    return has_space && !mostly_new_keys(tail) ? Compression::kDeferred : Compression::kZstd;
  }

  Status write_files() {
    const mvcc::FrozenTail& tail = *args_.tail;
    RETURN_IF_ERROR(ensure_free_space(core_->world_, core_->dir_, bytes_needed()));
    compression_ = choose_compression();
    std::vector<SegmentInfo> keys, side;
    for (const SegmentInfo& s : manifest_.shared.segments) (s.kind == SegmentKind::kKeys ? keys : side).push_back(s);
    RETURN_IF_ERROR(merge_dead(keys, args_.tail->dead_keys));
    RETURN_IF_ERROR(merge_dead(side, args_.tail->dead_side));
    RETURN_IF_ERROR(write_keys(keys));
    RETURN_IF_ERROR(write_side(side));

    SharedManifest& m = manifest_.shared;
    m.segments = std::move(keys);
    m.segments.insert(m.segments.end(), side.begin(), side.end());
    RETURN_IF_ERROR(write_dead_file(m));
    drop_unused_dead_files(m);
    m.applied = args_.applied;
    m.applied_term = args_.applied_term;
    m.config = args_.config;
    m.feature_level = args_.feature_level;
    m.revision = tail.revision;
    m.compact_revision = tail.compact_revision;
    manifest_.local.log_position = args_.log_position;
    manifest_.local.reason = ManifestReason::kCheckpoint;
    ASSIGN_OR_RETURN(list_, core_->open_list(m, old_.get()));
    return {};
  }

  Result<std::unique_ptr<SegmentWriter>> new_segment(SegmentKind kind) {
    const SegmentWriterArgs args = core_->new_segment_args(kind, mixed_id(id_seed_), compression_);
    written_.push_back(args.dir + "/" + segment_file_name(args.number));
    return SegmentWriter::create(*core_->world_.disk, args);
  }

  Status write_keys(std::vector<SegmentInfo>& out) {
    std::unique_ptr<SegmentWriter> writer;
    auto add = [&](mvcc::Position position, std::string_view record) -> Status {
      if (writer && writer->bytes() + record.size() > core_->options_.segment_bytes_max)
        RETURN_IF_ERROR(close(writer, out));
      if (!writer) {
        if (!out.empty() && place_of(position) <= out.back().last)
          return internal_error("cannot write a data file: out-of-order revision " + std::to_string(position.main));
        ASSIGN_OR_RETURN(writer, new_segment(SegmentKind::kKeys));
      }
      return writer->add(record);
    };
    RETURN_IF_ERROR(mvcc::for_each_record(*args_.tail, add));
    return writer ? close(writer, out) : Status();
  }

  Status write_side(std::vector<SegmentInfo>& out) {
    std::unique_ptr<SegmentWriter> writer;
    for (const auto& side : args_.tail->side) {
      if (side.records.empty()) continue;
      if (!writer) {
        ASSIGN_OR_RETURN(writer, new_segment(SegmentKind::kSide));
      }
      for (std::string_view rest = side.records; !rest.empty();) {
        ASSIGN_OR_RETURN(RecordFrame frame, record_frame(rest));
        RETURN_IF_ERROR(writer->add(rest.substr(0, frame.size)));
        rest.remove_prefix(frame.size);
      }
    }
    if (!writer) return {};
    const Place before = out.empty() ? Place() : out.back().last;
    RETURN_IF_ERROR(close(writer, out));
    if (out.size() > 1 && out.back().first <= before)
      return internal_error("cannot write a data file: non-key records (e.g. leases) are out of order at log index " +
                            std::to_string(out.back().first.major));
    return {};
  }

  static Status close(std::unique_ptr<SegmentWriter>& writer, std::vector<SegmentInfo>& out) {
    ASSIGN_OR_RETURN(SegmentInfo info, writer->finish());
    out.push_back(info);
    writer = nullptr;
    return {};
  }

  // New parts for the segments that lost records. A segment without live records goes.
  // Sorts `dead` in place: it may be as large as the index.
  Status merge_dead(std::vector<SegmentInfo>& segments, auto& dead) {
    std::sort(dead.begin(), dead.end());
    std::vector<SegmentInfo> kept;
    auto next = dead.begin();
    for (SegmentInfo& s : segments) {
      DeadList died;
      for (; next != dead.end() && place_of(*next) <= s.last; ++next)
        if (place_of(*next) >= s.first) died.push_back(place_of(*next));
      if (!died.empty()) {
        ASSIGN_OR_RETURN(DeadList old, read_dead_list(*core_->world_.disk, core_->dir_, s.dead, core_->damages_.get()));
        DeadList merged = merge(old, died);
        if (merged.size() >= s.records) {
          ASSIGN_OR_RETURN(bool all, wholly_dead(s, merged));
          if (all) continue;
        }
        if (merged.size() > s.records)
          return internal_error(segment_file_name(s.number) + " has " + std::to_string(s.records) + " records, but " +
                                std::to_string(merged.size()) + " are marked obsolete");
        s.dead_bytes = s.size_bytes / s.records * merged.size();
        if (lists_in_parts()) {
          DeadList fresh;
          std::set_difference(died.begin(), died.end(), old.begin(), old.end(), std::back_inserter(fresh));
          if (!fresh.empty()) new_parts_[s.number] = std::move(fresh);
        } else {
          s.dead = {};
          new_parts_[s.number] = std::move(merged);
        }
      }
      kept.push_back(s);
    }
    segments = std::move(kept);
    return {};
  }

  // Looks every record up rather than trusting two counts: the answer removes a file. Values stay unread.
  Result<bool> wholly_dead(const SegmentInfo& info, const DeadList& dead) const {
    for (const auto& s : old_->segments)
      if (s.info.number == info.number)
        return info.kind == SegmentKind::kKeys ? all_keys_dead(*s.reader, dead) : all_records_dead(*s.reader, dead);
    return false;
  }
  static Result<bool> all_keys_dead(const SegmentReader& reader, const DeadList& dead) {
    auto cursor = reader.directory();
    for (;;) {
      ASSIGN_OR_RETURN(bool more, cursor->next());
      if (!more) return true;
      if (!contains(dead, place_of(cursor->meta().position))) return false;
    }
  }
  static Result<bool> all_records_dead(const SegmentReader& reader, const DeadList& dead) {
    for (size_t b = 0; b < reader.block_count(); ++b) {
      ASSIGN_OR_RETURN(Bytes block, reader.read_block(b));
      for (std::string_view rest = block.view(); !rest.empty();) {
        ASSIGN_OR_RETURN(RecordFrame frame, record_frame(rest));
        if (!contains(dead, frame.place)) return false;
        rest.remove_prefix(frame.size);
      }
    }
    return true;
  }

  Status write_dead_file(SharedManifest& m) {
    if (new_parts_.empty()) return {};
    uint64_t fresh = 0;
    for (const auto& [segment, part] : new_parts_) fresh += part.size();
    const std::set<uint64_t> merged = lists_in_parts() ? dead_files_to_merge(m.segments, fresh) : std::set<uint64_t>();
    const uint64_t number = core_->take_number();
    written_.push_back(core_->dir_ + "/" + dead_file_name(number));
    DeadFileWriter writer(number);
    for (SegmentInfo& s : m.segments) {
      const DeadList part = merge(take_parts(s.dead, merged), new_parts_[s.number]);
      if (!part.empty()) s.dead.parts.push_back(writer.add(part));
    }
    ASSIGN_OR_RETURN(DeadFileInfo info, writer.finish(*core_->world_.disk, core_->dir_));
    m.dead_files.push_back(info);
    return {};
  }

  // Removes the parts that lie in `files` and returns their places. A damaged part is noted and stays where it is: the
  // checkpoint does not need it.
  DeadList take_parts(DeadRefs& dead, const std::set<uint64_t>& files) const {
    DeadList places;
    std::erase_if(dead.parts, [&](const DeadRef& ref) {
      if (!files.contains(ref.file)) return false;
      const Result<DeadList> part = read_dead_part(*core_->world_.disk, core_->dir_, ref, core_->damages_.get());
      if (part.is_ok()) places = merge(places, *part);
      return part.is_ok();
    });
    return places;
  }

  std::shared_ptr<Store::Core> core_;
  CheckpointArgs args_;
  Pin old_;
  Manifest manifest_;
  uint64_t id_seed_;
  Compression compression_ = Compression::kNone;
  std::vector<std::string> written_;
  std::map<uint64_t, DeadList> new_parts_;  // by segment
  std::shared_ptr<SegmentList> list_;
  Status status_;
};

}  // namespace

void drop_unused_dead_files(SharedManifest& m) {
  std::set<uint64_t> used;
  for (const SegmentInfo& s : m.segments)
    for (const DeadRef& part : s.dead.parts) used.insert(part.file);
  std::erase_if(m.dead_files, [&](const DeadFileInfo& f) { return !used.count(f.number); });
}

void Store::Core::checkpoint(CheckpointArgs args, std::function<void(Status)> done) {
  CHECK(!busy_, "a checkpoint or snapshot install is already in progress");
  CHECK(args.applied >= manifest_.shared.applied, "a checkpoint must not lower the applied index");
  CHECK(args.tail != nullptr);
  busy_ = true;
  auto job = std::make_shared<CheckpointJob>(shared_from_this(), std::move(args), world_.random->next());
  const io::Nanos begin = world_.loop->now();
  world_.workers->run_background([job] { job->run(); },
                                 [self = shared_from_this(), job, begin, done = std::move(done)] {
                                   if (self->closed_) return;
                                   self->busy_ = false;
                                   Status status = job->status();
                                   if (status.is_ok()) {
                                     ++self->checkpoints_;
                                     self->checkpoint_seconds_ +=
                                         static_cast<double>(self->world_.loop->now() - begin) / io::kSecond;
                                     self->adopt(job->take_manifest(), job->take_list());
                                   }
                                   done(status);
                                 });
}

}  // namespace fairlead::storage
