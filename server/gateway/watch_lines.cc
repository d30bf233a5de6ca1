#include "server/gateway/watch_lines.h"

#include <utility>

#include "base/codec.h"
#include "proto/rpc.pb.h"
#include "server/gateway/proto_json.h"

namespace fairlead::gateway {
namespace {

constexpr size_t kEntryOverheadBytes = 128;  // a node of the map, and its allocations

etcdserverpb::WatchResponse parse(const Bytes& part, int events) {
  etcdserverpb::WatchResponse response;
  CHECK(response.ParseFromArray(part.data(), static_cast<int>(part.size())) && response.events_size() == events,
        "cannot parse an encoded watch response: expected its header fields, then one buffer per event");
  return response;
}

std::string key_of(std::span<const Bytes> events) {
  std::string key;
  put_varint(key, events.size());
  for (const Bytes& event : events) put_fixed(key, reinterpret_cast<uintptr_t>(event.data()));
  return key;
}

}  // namespace

Bytes WatchLines::line(const Bytes& head, std::span<const Bytes> events) {
  std::string key = key_of(events);
  key += head.view();
  if (auto it = lines_.texts.find(key); it != lines_.texts.end()) return it->second;
  if (std::exchange(iteration_, loop_.now()) != loop_.now()) iteration_bytes_ = 0;
  if (has_space_ && !has_space_(iteration_bytes_)) return {};
  Bytes text = encode_line(head, events);
  iteration_bytes_ += text.size();
  if (!events.empty()) keep(lines_, key, events, text);
  return text;
}

Bytes WatchLines::encode_line(const Bytes& head, std::span<const Bytes> events) {
  std::string out = "{\"result\":" + to_json(parse(head, 0));
  if (events.empty()) return Bytes::take(out + "}\n");
  out.pop_back();  // the events are the last field, so they go before this brace
  if (out.back() != '{') out += ',';
  out += "\"events\":[";
  constexpr std::string_view kEnd = "]}}\n";
  std::vector<Bytes> texts;
  size_t size = out.size() + kEnd.size();
  for (const Bytes& event : events) size += texts.emplace_back(event_text(event)).size() + 1;
  out.reserve(size);
  for (const Bytes& text : texts) out.append(text.view()).push_back(',');
  out.pop_back();
  out += kEnd;
  return Bytes::take(std::move(out));
}

Bytes WatchLines::event_text(const Bytes& event) {
  std::string key = key_of({&event, 1});
  if (auto it = events_.texts.find(key); it != events_.texts.end()) return it->second;
  ++events_encoded_;
  Bytes text = Bytes::copy(to_json(parse(event, 1).events(0)));  // Copying drops the string's spare capacity.
  keep(events_, key, {&event, 1}, text);
  return text;
}

void WatchLines::keep(Table& table, const std::string& key, std::span<const Bytes> sources, const Bytes& text) {
  size_t bytes = kEntryOverheadBytes + key.size() + text.block_size();
  for (const Bytes& source : sources) bytes += sizeof(Bytes) + source.block_size();
  if (bytes > kWatchTableBytesMax) return;
  if (table.bytes + bytes > kWatchTableBytesMax) {
    // Watchers read a batch one after another. If its last events evicted its first, every lookup would miss.
    if (table.created_at == loop_.now()) return;
    table = Table();
  }
  if (table.bytes == 0) table.created_at = loop_.now();
  table.texts.emplace(key, text);
  table.sources.insert(table.sources.end(), sources.begin(), sources.end());
  table.bytes += bytes;
  if (std::exchange(expiry_scheduled_, true)) return;
  auto release = [this] {
    expiry_scheduled_ = false;
    events_ = Table();
    lines_ = Table();
  };
  loop_.add_timer(loop_.now() + kWatchLinesTtl, lifetime_.guard(release));
}

}  // namespace fairlead::gateway
