#include "server/peer/starts.h"

#include <algorithm>

#include "base/codec.h"
#include "base/crc32c.h"

namespace fairlead::peer {
namespace {

constexpr std::string_view kFileMagic = "FLSTART1";

void put_starts(std::string& out, const std::vector<Start>& starts) {
  put_varint(out, starts.size());
  for (const Start& s : starts) {
    put_varint(out, s.counter);
    put_fixed(out, s.random);
  }
}

std::vector<Start> take_starts(Reader& in) {
  std::vector<Start> out;
  for (uint64_t n = in.varint(); in.ok() && n > 0; --n) {
    uint64_t counter = in.varint();
    out.push_back({counter, in.fixed<uint64_t>()});
  }
  return out;
}

}  // namespace

std::string encode(const StartRecords& r) {
  std::string body;
  put_starts(body, r.own);
  put_starts(body, r.missing_starts);
  put_varint(body, r.peers.size());
  for (const auto& [id, start] : r.peers) {
    put_fixed(body, id.value);
    put_varint(body, start.counter);
    put_fixed(body, start.random);
  }
  put_fixed<uint8_t>(body, r.accepted_old_data);
  std::string out(kFileMagic);
  put_fixed(out, crc32c(body));
  return out + body;
}

Result<std::string> read_starts_file(io::Disk& disk, const std::string& path) {
  ASSIGN_OR_RETURN(auto file, disk.open(path, io::OpenMode::kRead));
  ASSIGN_OR_RETURN(uint64_t size, file->size());
  std::string bytes(size, '\0');
  RETURN_IF_ERROR(file->read_at(0, {bytes.data(), bytes.size()}).status());
  return bytes;
}

Result<StartRecords> decode_start_records(std::string_view file) {
  Reader in(file);
  bool known = in.bytes(kFileMagic.size()) == kFileMagic;
  auto crc = in.fixed<uint32_t>();
  if (!known || !in.ok() || crc32c(in.rest()) != crc) return data_loss("checksum mismatch");
  StartRecords r;
  r.own = take_starts(in);
  r.missing_starts = take_starts(in);
  for (uint64_t n = in.varint(); in.ok() && n > 0; --n) {
    MemberId id(in.fixed<uint64_t>());
    uint64_t counter = in.varint();
    r.peers[id] = {counter, in.fixed<uint64_t>()};
  }
  r.accepted_old_data = in.fixed<uint8_t>() != 0;
  if (!in.ok()) return data_loss("malformed start history");
  return r;
}

bool follows(const std::vector<Start>& own, const Start& known) {
  if (own.empty()) return false;
  if (known.random == 0 || own.back().random == 0) return own.back().counter >= known.counter;
  if (std::find(own.begin(), own.end(), known) != own.end()) return true;
  // The start is older than the retained history.
  return own.size() >= kStartsMax && known.counter < own.front().counter;
}

void add_start(std::vector<Start>& own, const Start& start) {
  auto at = std::upper_bound(own.begin(), own.end(), start,
                             [](const Start& a, const Start& b) { return a.counter < b.counter; });
  own.insert(at, start);
  if (own.size() > kStartsMax) own.erase(own.begin());
}

}  // namespace fairlead::peer
