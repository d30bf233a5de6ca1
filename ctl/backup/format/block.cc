#include "ctl/backup/format/block.h"

#include "base/codec.h"
#include "ctl/backup/format/cipher.h"
#include "ctl/backup/format/compress.h"
#include "ctl/backup/format/unpack.h"
#include "ctl/backup/store/checksum.h"

namespace fairlead::archive {

namespace {

constexpr std::string_view kBlockMagic = "FLCHANGE";
constexpr uint64_t kBlockFormat = 1;

struct StringSink final : backup::Sink {
  Status write(std::string_view bytes) override {
    text += bytes;
    return {};
  }
  Status finish() override { return {}; }

  std::string text;
};

Status write_all(backup::Sink& sink, std::string_view bytes) {
  RETURN_IF_ERROR(sink.write(bytes));
  return sink.finish();
}

std::string sha256_of(std::string_view bytes) {
  backup::Sha256 sha;
  sha.add(bytes);
  return sha.digest();
}

}  // namespace

void append_entry(std::string& entries, const Entry& entry) {
  put_lengthed(entries, state::encode_batch(entry.batch));
  put_varints(entries, entry.time_ms);
}

Result<std::string> encode_block(const Header& header, std::string_view entries,
                                 const std::optional<backup::Key>& key) {
  StringSink body;
  put_varints(body.text, kBlockFormat, header.generation, header.sequence, header.from_ms, header.to_ms,
              header.first_revision);
  for (const std::string& field : {header.previous, key ? key->id() : "", header.position.SerializeAsString()})
    put_lengthed(body.text, field);
  const std::unique_ptr<backup::Sink> cipher = key ? backup::encrypt(*key, body) : nullptr;
  const std::unique_ptr<backup::Sink> compressor = backup::compress_zstd(cipher ? *cipher : body);
  // Without this, the entries could begin like another layer of compression.
  RETURN_IF_ERROR(compressor->write(kBlockMagic));
  RETURN_IF_ERROR(write_all(*compressor, entries));
  std::string out(kBlockMagic);
  put_lengthed(out, body.text);
  out += sha256_of(body.text);
  return out;
}

Result<Block> take_block(std::string_view& bytes) {
  Reader frame(bytes);
  if (frame.bytes(kBlockMagic.size()) != kBlockMagic) return data_loss("it is not a change file");
  const std::string_view body = frame.lengthed();
  Block block;
  block.hash = frame.bytes(backup::kSha256Bytes);
  if (!frame.ok()) return data_loss("it is truncated");
  if (block.hash != sha256_of(body)) return data_loss("its checksum does not match");
  block.bytes = bytes.substr(0, bytes.size() - frame.remaining());
  bytes = frame.rest();

  Reader in(body);
  if (in.varint() != kBlockFormat)
    return failure(Reason::kUnsupported, "a later release wrote it; upgrade fairleadctl");
  Header& h = block.header;
  in.varints(h.generation, h.sequence, h.from_ms, h.to_ms, h.first_revision);
  h.previous = in.lengthed();
  h.key_id = in.lengthed();
  if (!h.position.ParseFromString(std::string(in.lengthed())) || !in.ok()) return data_loss("its header is malformed");
  block.payload = in.rest();
  return block;
}

Result<bool> for_each_entry(const Block& block, const std::optional<backup::Key>& key, const EntryVisitor& visit) {
  StringSink entries;
  RETURN_IF_ERROR(write_all(*backup::unpack(key, entries), block.payload));
  Reader in(entries.text);
  in.bytes(kBlockMagic.size());
  while (!in.at_end()) {
    const Result<state::Batch> batch = state::decode_batch(in.lengthed());
    const auto time_ms = static_cast<int64_t>(in.varint());
    if (!batch.is_ok() || !in.ok()) return data_loss("a change file has a malformed entry");
    ASSIGN_OR_RETURN(const bool more, visit({time_ms, *batch}));
    if (!more) return false;
  }
  return true;
}

Result<std::string> read_object(backup::Store& store, const std::string& name) {
  StringSink sink;
  RETURN_IF_ERROR(store.get(name, sink));
  return std::move(sink.text);
}

Status write_object(backup::Store& store, const std::string& name, std::string_view bytes) {
  const Result<std::unique_ptr<backup::Sink>> sink = store.put(name);
  Status status = sink.is_ok() ? write_all(**sink, bytes) : sink.status();
  if (status.code() != Code::kAlreadyExists) return status;
  ASSIGN_OR_RETURN(const std::string existing, read_object(store, name));
  return existing == bytes ? Status() : status;
}

}  // namespace fairlead::archive
