#include "server/storage/segment_writer.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/codec.h"
#include "server/io/preemption.h"
#include "server/mvcc/key_store.h"
#include "server/storage/block_codec.h"
#include "server/storage/directory_builder.h"
#include "server/storage/segment_format.h"

namespace fairlead::storage {

namespace {
constexpr size_t kWriteBytes = 256 << 10;  // one write call; small enough to stay in the CPU cache
// A few large records compress poorly, so a compressed block with fewer records than this may have twice the size.
constexpr uint32_t kCompressedRecordsMin = 8;
}  // namespace

struct SegmentWriter::State {
  SegmentWriterArgs args;
  std::string path;
  std::unique_ptr<io::File> file;
  uint64_t offset = 0;  // of the end of the file so far, without the open block
  std::string waiting;  // not written yet; the open block is built in place at its end
  Sha256Hasher hash;

  BlockCompressor compressor;
  uint64_t saved_bytes = 0;
  bool compressible = false;
  BlockCodec last_codec = BlockCodec::kNone;

  size_t block_bytes = 0;  // of the records in the open block
  uint32_t block_records = 0;

  struct Block {
    Place first;
    uint64_t offset;
  };
  std::vector<Block> blocks;
  uint64_t records = 0;
  Place first, last;
  DirectoryBuilder directory;

  Status put(std::string_view data) {
    io::preemption_point();
    waiting.append(data);
    offset += data.size();
    return waiting.size() >= kWriteBytes ? flush() : Status();
  }
  Status flush() {
    Status status = file->write_at(offset - waiting.size(), waiting);
    waiting.clear();
    return status;
  }
  Status begin(uint64_t base) {
    std::string header = encode_segment_header({kSegmentFormat, args.kind, args.number, args.random_id, base});
    hash.add(header);
    return put(header);
  }
  Status index_record(std::string_view& in);
  void count_in_block(size_t record_bytes);
  Status close_block();
  Status seal_block(BlockCodec codec, size_t stored_bytes);
  Status put_table(SegmentFooter& footer);
  Status put_directory(SegmentFooter& footer);
  Status put_directory_block(std::string& entries_bytes, uint32_t count);
};

Result<std::unique_ptr<SegmentWriter>> SegmentWriter::create(io::Disk& disk, const SegmentWriterArgs& args) {
  auto state = std::make_unique<State>();
  state->args = args;
  state->compressible = args.compression == Compression::kNone;
  state->path = args.dir + "/" + segment_file_name(args.number);
  ASSIGN_OR_RETURN(state->file, disk.open(state->path, io::OpenMode::kCreate));
  return std::unique_ptr<SegmentWriter>(new SegmentWriter(std::move(state)));
}

SegmentWriter::SegmentWriter(std::unique_ptr<State> state) : state_(std::move(state)) {}
SegmentWriter::~SegmentWriter() = default;
uint64_t SegmentWriter::bytes() const { return state_->offset + state_->saved_bytes + state_->block_bytes; }
uint64_t SegmentWriter::records() const { return state_->records; }

// Verifies the first record of `in`, removes it from there and adds it to the directory.
Status SegmentWriter::State::index_record(std::string_view& in) {
  Place place;
  mvcc::KeyRecord key;
  if (args.kind == SegmentKind::kKeys) {
    ASSIGN_OR_RETURN(key, mvcc::decode_key_record(in));
    place = place_of(key.position);
  } else {
    ASSIGN_OR_RETURN(mvcc::SideRecord r, mvcc::decode_side_record(in));
    place = place_of(r.position);
  }
  if (records > 0 && place <= last) return internal_error(path + ": records out of order");
  if (records == 0) {
    RETURN_IF_ERROR(begin(place.major));
    first = place;
  }
  if (args.kind == SegmentKind::kKeys) directory.add(key, first.major);
  ++records;
  last = place;
  return {};
}

// Assigns the last record to the open block, and opens one if necessary.
void SegmentWriter::State::count_in_block(size_t record_bytes) {
  if (block_records++ == 0) {
    blocks.push_back({last, offset});
    waiting.append(kBlockHeaderBytes, '\0');
  }
  block_bytes += record_bytes;
}

Status SegmentWriter::add(std::string_view record) {
  State& s = *state_;
  std::string_view rest = record;
  RETURN_IF_ERROR(s.index_record(rest));
  if (!rest.empty()) return internal_error(s.path + ": unexpected bytes after a record");
  const bool extend = s.last_codec == BlockCodec::kZstd && s.block_records < kCompressedRecordsMin;
  if (s.block_bytes + record.size() > s.args.block_bytes * (extend ? 2 : 1)) RETURN_IF_ERROR(s.close_block());
  s.count_in_block(record.size());
  s.waiting.append(record);
  return {};
}

Status SegmentWriter::add_compressed(std::string_view records, std::string_view frame) {
  State& s = *state_;
  CHECK(s.args.compression == Compression::kZstd && frame.size() < records.size());
  RETURN_IF_ERROR(s.close_block());
  while (!records.empty()) {
    const size_t before = records.size();
    RETURN_IF_ERROR(s.index_record(records));
    s.count_in_block(before - records.size());
  }
  s.waiting.append(frame);
  return s.seal_block(BlockCodec::kZstd, frame.size());
}

Status SegmentWriter::State::close_block() {
  if (block_records == 0) return {};
  const std::string_view block = std::string_view(waiting).substr(waiting.size() - block_bytes);
  if (args.compression == Compression::kZstd) {
    if (const std::optional<std::string_view> frame = compressor.compress(block)) {
      waiting.resize(waiting.size() - block_bytes);
      waiting.append(*frame);
      return seal_block(BlockCodec::kZstd, frame->size());
    }
  } else if (!compressible) {
    compressible = compressor.probe(block);
  }
  return seal_block(BlockCodec::kNone, block_bytes);
}

// Fills in the header of the open block, and appends its checksum.
Status SegmentWriter::State::seal_block(BlockCodec codec, size_t stored_bytes) {
  const size_t size = kBlockHeaderBytes + stored_bytes;
  char* block = waiting.data() + waiting.size() - size;
  store_fixed(block, static_cast<uint32_t>(stored_bytes));
  store_fixed(block + 4, std::exchange(block_records, 0));
  store_fixed(block + 8, codec);
  char crc[kCrcBytes];
  store_fixed(crc, placed_crc(args.random_id, offset, {block, size}));
  hash.add({crc, kCrcBytes});
  saved_bytes += std::exchange(block_bytes, 0) - stored_bytes;
  last_codec = codec;
  offset += size;
  return put({crc, kCrcBytes});
}

Status SegmentWriter::State::put_table(SegmentFooter& footer) {
  std::string out;
  Place place;
  uint64_t at = 0;
  for (const Block& b : blocks) {
    put_varint(out, b.first.major - place.major);
    put_varint(out, b.first.minor);
    put_varint(out, b.offset - at);
    place = b.first;
    at = b.offset;
  }
  footer.table = offset;
  put_fixed<uint32_t>(out, placed_crc(args.random_id, offset, out));
  hash.add(out);
  return put(out);
}

Status SegmentWriter::State::put_directory_block(std::string& bytes, uint32_t count) {
  std::string out;
  put_fixed<uint32_t>(out, static_cast<uint32_t>(bytes.size()));
  put_fixed<uint32_t>(out, count);
  out.append(bytes);
  put_fixed<uint32_t>(out, placed_crc(args.random_id, offset, out));
  bytes.clear();
  hash.add(out);
  return put(out);
}

Status SegmentWriter::State::put_directory(SegmentFooter& footer) {
  footer.directory = offset;
  directory.sort();
  std::string bytes, index;
  uint32_t count = 0;
  std::string_view previous;
  for (size_t i = 0; i < directory.size(); ++i) {
    const auto [k, fields] = directory[i];
    if (count > 0 && bytes.size() >= args.block_bytes) {
      RETURN_IF_ERROR(put_directory_block(bytes, count));
      count = 0;
    }
    if (count == 0) {
      ++footer.directory_blocks;
      put_varint(index, offset - footer.directory);
      put_lengthed(index, k);
      previous = {};
    }
    const size_t shared = mvcc::common_prefix(previous, k);
    put_varint(bytes, shared);
    put_lengthed(bytes, k.substr(shared));
    bytes.append(fields);
    previous = k;
    ++count;
  }
  if (count > 0) RETURN_IF_ERROR(put_directory_block(bytes, count));
  footer.index = offset;
  put_fixed<uint32_t>(index, placed_crc(args.random_id, offset, index));
  hash.add(index);
  return put(index);
}

Result<SegmentInfo> SegmentWriter::finish() {
  State& s = *state_;
  if (s.records == 0) return internal_error(s.path + ": cannot write a segment without records");
  RETURN_IF_ERROR(s.close_block());
  SegmentFooter footer;
  RETURN_IF_ERROR(s.put_table(footer));
  RETURN_IF_ERROR(s.put_directory(footer));
  footer.records = s.records;
  footer.first = s.first;
  footer.last = s.last;
  footer.blocks = static_cast<uint32_t>(s.blocks.size());
  footer.random_id = s.args.random_id;
  footer.hash = s.hash.finish();
  RETURN_IF_ERROR(s.put(encode_segment_footer(footer)));
  RETURN_IF_ERROR(s.flush());
  RETURN_IF_ERROR(s.file->sync());
  SegmentInfo info;
  info.kind = s.args.kind;
  info.number = s.args.number;
  info.random_id = s.args.random_id;
  info.size_bytes = s.offset;
  info.first = s.first;
  info.last = s.last;
  info.records = s.records;
  info.hash = footer.hash;
  info.saved_bytes = s.saved_bytes;
  info.compressible = s.compressible;
  return info;
}

}  // namespace fairlead::storage
