#include "server/import/v2_bucket.h"

#include "base/codec.h"

namespace fairlead::import {
namespace {

std::string item_key(uint64_t number) {
  std::string key;
  put_fixed(key, __builtin_bswap64(number));
  return key;
}

// Collects consecutive items from a given number, up to `bytes_max`.
class Window final : public mvcc::IndexLoader {
 public:
  Window(uint64_t first, size_t bytes_max, std::vector<std::string>& items)
      : first_(first), bytes_max_(bytes_max), items_(items) {}

  void add_key(std::string_view, std::span<const mvcc::RecordMeta>) override {}
  void add_side(const mvcc::SideRecord& record) override {
    if (!is_v2_record(record.kind) || seen_++ < first_ || bytes_ >= bytes_max_) return;
    std::string& item = items_.emplace_back();
    item.reserve(1 + kVarintMax + record.id.size() + record.payload.size());
    put_fixed(item, static_cast<uint8_t>(record.kind));
    put_lengthed(item, record.id);
    item.append(record.payload);
    bytes_ += sizeof(std::string) + item.capacity();
  }

 private:
  uint64_t first_;
  size_t bytes_max_;
  std::vector<std::string>& items_;
  uint64_t seen_ = 0;
  size_t bytes_ = 0;
};

Status bad_bucket(std::string_view what) {
  return data_loss("database bucket " + std::string(bolt::kV2Bucket) + " " + std::string(what));
}

}  // namespace

Result<bool> V2BucketWriter::write_some(const storage::PinReader& pin, bolt::Writer& writer, size_t bytes) {
  if (records_ == 0) return true;
  if (next_ == 0) writer.begin_bucket(bolt::kV2Bucket);
  for (size_t done = 0; done < bytes && next_ < records_; ++next_) {
    if (next_ < window_first_ || next_ - window_first_ >= window_.size()) {
      window_.clear();
      window_first_ = next_;
      Window window(next_, window_bytes_, window_);
      RETURN_IF_ERROR(pin.load(window, /*keys=*/false));
      CHECK(!window_.empty(), "v2 records disappeared while the snapshot was being written");
    }
    const std::string& item = window_[next_ - window_first_];
    writer.add(item_key(next_), item);
    done += item.size();
  }
  if (next_ < records_) return false;
  writer.end_bucket();
  next_ = 0;
  return true;
}

Result<std::optional<V2Records>> read_v2_bucket(const bolt::Reader& reader, const bolt::EtcdState& state) {
  const auto format = state.fairlead.find("format");
  if (format == state.fairlead.end() || format->second != kFormatWithV2) return std::optional<V2Records>();
  V2Records out;
  uint64_t number = 0;
  RETURN_IF_ERROR(reader.for_each(bolt::kV2Bucket, [&](std::string_view key, std::string_view value) -> Status {
    if (key != item_key(number)) return bad_bucket("lacks item " + std::to_string(number));
    Reader in(value);
    const auto kind = static_cast<mvcc::SideKind>(in.fixed<uint8_t>());
    const std::string_view id = in.lengthed();
    if (!in.ok() || !is_v2_record(kind)) return bad_bucket("has a malformed item " + std::to_string(number));
    out.add(kind, id, in.rest());
    ++number;
    return {};
  }));
  if (out.empty()) return bad_bucket("is missing");
  if (const Status s = out.check(); !s.is_ok())
    return bad_bucket("is not a valid v2 store: " + std::string(s.message()));
  return std::optional(std::move(out));
}

}  // namespace fairlead::import
