#include "server/storage/segment_reader.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/codec.h"
#include "base/crc32c.h"
#include "base/planted.h"
#include "server/storage/block_codec.h"
#include "server/storage/segment_format.h"

namespace fairlead::storage {

namespace {
constexpr size_t kCursorReadBytes = 64 << 10;
constexpr uint32_t kBlockBytesMax = 1u << 30;
}  // namespace

struct SegmentReader::State {
  SegmentInfo info;
  std::string path;
  std::shared_ptr<Damages> damages;
  std::unique_ptr<io::File> file;
  SegmentFooter footer;
  SegmentHeader header;
  std::string raw_header;
  struct Block {
    Place first;
    uint64_t offset;
  };
  std::vector<Block> blocks;

  uint64_t end_of(size_t block) const { return block + 1 < blocks.size() ? blocks[block + 1].offset : footer.table; }

  Status damage(uint64_t offset, const std::string& what) const {
    if (damages) damages->report(path, offset, what);
    return data_loss(path + ": " + what + " at offset " + std::to_string(offset) +
                     "; this member's data is damaged: replace the member");
  }
  Result<std::string> read(uint64_t offset, uint64_t size) const {
    std::string out(size, '\0');
    auto got = file->read_at(offset, out);
    if (!got.is_ok()) return damage(offset, "cannot read (" + std::string(got.status().message()) + ")");
    if (*got != size) return damage(offset, "unexpected end of file");
    return out;
  }
  // A piece that ends in its CRC.
  bool whole(uint64_t offset, std::string_view piece) const {
    if (PLANTED(kServeDamaged)) return piece.size() >= kCrcBytes;
    return piece.size() >= kCrcBytes &&
           load_fixed<uint32_t>(piece.data() + piece.size() - kCrcBytes) ==
               placed_crc(info.random_id, offset, piece.substr(0, piece.size() - kCrcBytes));
  }
  Status open();
  Result<std::string> read_table() const;
  Status parse_table();
  // The raw block, checked.
  Result<Bytes> raw_block(size_t block) const;
  Result<uint64_t> verify_part(Verification& progress, uint64_t bytes_max) const;
};

Result<std::shared_ptr<const SegmentReader>> SegmentReader::open(io::Disk& disk, const std::string& dir,
                                                                 const SegmentInfo& info,
                                                                 std::shared_ptr<Damages> damages) {
  auto state = std::make_unique<State>();
  state->info = info;
  state->path = dir + "/" + segment_file_name(info.number);
  state->damages = std::move(damages);
  auto file = disk.open(state->path, io::OpenMode::kRead);
  if (!file.is_ok())
    return state->damage(0,
                         "cannot open a file listed in the manifest (" + std::string(file.status().message()) + "),");
  state->file = std::move(*file);
  RETURN_IF_ERROR(state->open());
  return std::shared_ptr<const SegmentReader>(new SegmentReader(std::move(state)));
}

SegmentReader::SegmentReader(std::unique_ptr<State> state) : state_(std::move(state)) {}
SegmentReader::~SegmentReader() = default;
const SegmentInfo& SegmentReader::info() const { return state_->info; }
Damages* SegmentReader::damages() const { return state_->damages.get(); }
Status SegmentReader::damage(uint64_t offset, const std::string& what) const { return state_->damage(offset, what); }
size_t SegmentReader::block_count() const { return state_->blocks.size(); }
Place SegmentReader::block_first(size_t block) const { return state_->blocks[block].first; }

Status SegmentReader::State::open() {
  ASSIGN_OR_RETURN(uint64_t size, file->size());
  if (size != info.size_bytes || size < kSegmentHeaderBytes + kSegmentFooterBytes)
    return damage(size, "the file has " + std::to_string(size) + " bytes instead of " +
                            std::to_string(info.size_bytes) + "; end of file");
  ASSIGN_OR_RETURN(raw_header, read(0, kSegmentHeaderBytes));
  auto h = decode_segment_header(raw_header);
  if (!h) return damage(0, "damaged header of a data file");
  if (h->format != kSegmentFormat)
    return failed_precondition(path + ": format " + std::to_string(h->format) +
                               " is not supported by this release; run a newer one");
  if (h->kind != info.kind || h->random_id != info.random_id) return damage(0, "header does not match the manifest");
  header = *h;
  const uint64_t at = size - kSegmentFooterBytes;
  ASSIGN_OR_RETURN(std::string raw, read(at, kSegmentFooterBytes));
  auto f = decode_segment_footer(raw);
  if (!f) return damage(at, "damaged footer of a data file");
  if (f->random_id != info.random_id || f->records != info.records || f->hash != info.hash || f->first != info.first ||
      f->last != info.last)
    return damage(at, "footer does not match the manifest");
  footer = *f;
  if (footer.table < kSegmentHeaderBytes || footer.directory < footer.table || footer.index < footer.directory ||
      at < footer.index)
    return damage(at, "invalid footer of a data file");
  return parse_table();
}

Result<std::string> SegmentReader::State::read_table() const {
  ASSIGN_OR_RETURN(std::string table, read(footer.table, footer.directory - footer.table));
  if (!whole(footer.table, table)) return damage(footer.table, "damaged block table");
  return table;
}

Status SegmentReader::State::parse_table() {
  ASSIGN_OR_RETURN(const std::string raw_table, read_table());
  blocks.reserve(std::min<size_t>(footer.blocks, raw_table.size()));
  Reader in(std::string_view(raw_table).substr(0, raw_table.size() - kCrcBytes));
  Place place;
  uint64_t at = 0;
  for (uint32_t i = 0; i < footer.blocks && in.ok(); ++i) {
    place.major += in.varint();
    place.minor = in.varint();
    at += in.varint();
    blocks.push_back({place, at});
  }
  bool good = in.ok() && in.at_end() && !blocks.empty() && blocks[0].offset == kSegmentHeaderBytes;
  for (size_t i = 0; i < blocks.size(); ++i) good = good && blocks[i].offset < end_of(i);
  if (!good) return damage(footer.table, "invalid block table");
  return {};
}

Result<Bytes> SegmentReader::State::raw_block(size_t block) const {
  const Block& b = blocks[block];
  const uint64_t size = end_of(block) - b.offset;
  if (size < kBlockHeaderBytes + kCrcBytes || size > kBlockBytesMax) return damage(b.offset, "invalid block size");
  BytesBuilder builder(size);
  auto got = file->read_at(b.offset, {builder.data(), builder.capacity()});
  if (!got.is_ok()) return damage(b.offset, "cannot read (" + std::string(got.status().message()) + ")");
  std::string_view raw(builder.data(), *got);
  if (*got != size || !whole(b.offset, raw)) return damage(b.offset, "damaged block");
  if (load_fixed<uint32_t>(raw.data()) != size - kBlockHeaderBytes - kCrcBytes)
    return damage(b.offset, "block length mismatch");
  if (load_fixed<BlockCodec>(raw.data() + 8) > BlockCodec::kZstd || raw[9] != 0)
    return failed_precondition(path + ": block at offset " + std::to_string(b.offset) +
                               " uses compression or encryption that this release does not support");
  return std::move(builder).finish(size);
}

size_t SegmentReader::block_of(Place place) const {
  auto it = std::partition_point(state_->blocks.begin(), state_->blocks.end(),
                                 [&](const State::Block& b) { return b.first <= place; });
  return it == state_->blocks.begin() ? 0 : static_cast<size_t>(it - state_->blocks.begin()) - 1;
}

Result<Bytes> SegmentReader::read_block(size_t block, Bytes* frame) const {
  ASSIGN_OR_RETURN(Bytes raw, state_->raw_block(block));
  Bytes stored = raw.slice(kBlockHeaderBytes, raw.size() - kBlockHeaderBytes - kCrcBytes);
  if (load_fixed<BlockCodec>(raw.data() + 8) == BlockCodec::kNone) return stored;
  std::optional<Bytes> records = decompress_block(stored.view());
  if (!records || records->size() <= stored.size())
    return damage(state_->blocks[block].offset, "invalid compressed block");
  if (frame != nullptr) *frame = std::move(stored);
  return std::move(*records);
}

// --- directory
// ----------------------------------------------------------------------------------------------------------

namespace {

// Reads the directory block by block, a few at a time.
class Cursor final : public SegmentReader::DirectoryCursor {
 public:
  Cursor(const std::function<Result<std::string>(uint64_t, uint64_t)>& read,
         const std::function<bool(uint64_t, std::string_view)>& whole,
         const std::function<Status(uint64_t, const std::string&)>& damage, uint64_t from, uint64_t to, uint64_t base,
         uint64_t records)
      : read_(read), whole_(whole), damage_(damage), at_(from), end_(to), base_(base), records_(records) {}

  Result<bool> next() override {
    while (left_ == 0) {
      if (!in_.at_end()) return damage_(block_, "invalid count in a key index block");
      if (at_ == end_) {
        if (seen_ != records_) return damage_(at_, "truncated key index");
        return false;
      }
      RETURN_IF_ERROR(next_block());
    }
    --left_;
    ++seen_;
    const uint64_t shared = in_.varint();
    std::string_view rest = in_.lengthed();
    meta_.flags = in_.fixed<uint8_t>();
    meta_.position.main = static_cast<int64_t>(base_ + in_.varint());
    meta_.position.sub = static_cast<int64_t>(in_.varint());
    meta_.create = static_cast<int64_t>(in_.varint());
    meta_.version = static_cast<int64_t>(in_.varint());
    meta_.lease = unzigzag(in_.varint());
    meta_.value_size = static_cast<uint32_t>(in_.varint());
    if (!in_.ok() || shared > key_.size()) return damage_(block_, "malformed key index block");
    key_.resize(shared);
    key_.append(rest);
    return true;
  }
  std::string_view key() const override { return key_; }
  const mvcc::RecordMeta& meta() const override { return meta_; }

 private:
  Status next_block() {
    uint64_t size = 0;
    for (uint64_t want = kCursorReadBytes;;) {
      const uint64_t have = buffer_.size() - taken_;
      if (have >= kDirectoryHeaderBytes) {
        size = kDirectoryHeaderBytes + load_fixed<uint32_t>(buffer_.data() + taken_) + kCrcBytes;
        if (size > end_ - at_) return damage_(at_, "invalid length of a key index block");
        if (have >= size) break;
        want = std::max(want, size);
      } else if (have >= end_ - at_) {
        return damage_(at_, "truncated key index block");
      }
      ASSIGN_OR_RETURN(buffer_, read_(at_, std::min(want, end_ - at_)));
      taken_ = 0;
    }
    std::string_view raw = std::string_view(buffer_).substr(taken_, size);
    if (!whole_(at_, raw)) return damage_(at_, "damaged key index block");
    left_ = load_fixed<uint32_t>(raw.data() + 4);
    in_ = Reader(raw.substr(kDirectoryHeaderBytes, size - kDirectoryHeaderBytes - kCrcBytes));
    key_.clear();
    block_ = at_;
    at_ += size;
    taken_ += size;
    return {};
  }

  std::function<Result<std::string>(uint64_t, uint64_t)> read_;
  std::function<bool(uint64_t, std::string_view)> whole_;
  std::function<Status(uint64_t, const std::string&)> damage_;
  uint64_t at_;  // offset of the next block
  uint64_t end_;
  uint64_t base_;
  uint64_t records_;
  uint64_t seen_ = 0;
  uint64_t block_ = 0;  // offset of the one being read
  std::string buffer_;
  uint64_t taken_ = 0;
  uint32_t left_ = 0;
  Reader in_{std::string_view()};
  std::string key_;
  mvcc::RecordMeta meta_;
};

}  // namespace

std::unique_ptr<SegmentReader::DirectoryCursor> SegmentReader::directory() const {
  const State* s = state_.get();
  return std::make_unique<Cursor>([s](uint64_t offset, uint64_t size) { return s->read(offset, size); },
                                  [s](uint64_t offset, std::string_view piece) { return s->whole(offset, piece); },
                                  [s](uint64_t offset, const std::string& what) { return s->damage(offset, what); },
                                  s->footer.directory, s->footer.index, s->header.base,
                                  s->info.kind == SegmentKind::kKeys ? s->info.records : 0);
}

// --- everything
// ---------------------------------------------------------------------------------------------------------

void SegmentReader::drop_cache() const { state_->file->drop_cache(); }

// Checks the part of the file that begins at the offset, and returns its length. What open() has read is read again.
Result<uint64_t> SegmentReader::State::verify_part(Verification& progress, uint64_t bytes_max) const {
  const uint64_t at = progress.offset, footer_at = info.size_bytes - kSegmentFooterBytes;
  if (at == 0 || at == footer.table) {
    ASSIGN_OR_RETURN(const std::string raw, at == 0 ? read(0, raw_header.size()) : read_table());
    if (at == 0 && raw != raw_header) return damage(0, "damaged header");
    progress.hash.add(raw);
    return raw.size();
  }
  if (at < footer.table) {
    auto block = std::partition_point(blocks.begin(), blocks.end(), [at](const Block& b) { return b.offset < at; });
    ASSIGN_OR_RETURN(const Bytes raw, raw_block(static_cast<size_t>(block - blocks.begin())));
    progress.hash.add(raw.view().substr(raw.size() - kCrcBytes));
    return raw.size();
  }
  if (at < footer_at) {
    ASSIGN_OR_RETURN(const std::string raw, read(at, std::min(bytes_max, footer_at - at)));
    progress.hash.add(raw);
    return raw.size();
  }
  ASSIGN_OR_RETURN(const std::string raw, read(at, kSegmentFooterBytes));
  const auto decoded = decode_segment_footer(raw);
  if (!decoded || decoded->hash != info.hash) return damage(at, "damaged footer of a data file");
  if (progress.hash.finish() != info.hash) return damage(0, "hash mismatch in the file's contents, starting");
  return raw.size();
}

Status SegmentReader::verify_piece(Verification& progress, uint64_t bytes) const {
  const uint64_t end = std::min(progress.offset + bytes, state_->info.size_bytes);
  while (progress.offset < end) {
    ASSIGN_OR_RETURN(const uint64_t length, state_->verify_part(progress, end - progress.offset));
    progress.offset += length;
  }
  return {};
}

Status SegmentReader::verify() const {
  for (Verification progress; progress.offset < state_->info.size_bytes;)
    RETURN_IF_ERROR(verify_piece(progress, 1 << 20));
  auto cursor = directory();  // names the place, should it be there
  for (;;) {
    ASSIGN_OR_RETURN(bool more, cursor->next());
    if (!more) return {};
  }
}

Result<RecordFrame> record_frame(std::string_view in) {
  Reader r(in);
  r.fixed<uint32_t>();
  std::string_view body = r.lengthed();
  RecordFrame frame;
  frame.size = static_cast<size_t>(r.position() - in.data());
  Reader b(body);
  b.bytes(2);
  frame.place.major = b.varint();
  frame.place.minor = b.varint();
  if (!r.ok() || !b.ok()) return data_loss("a data file contains a malformed record");
  return frame;
}

}  // namespace fairlead::storage
