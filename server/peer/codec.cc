#include "server/peer/codec.h"

#include <algorithm>
#include <cstring>

#include "base/codec.h"
#include "base/crc32c.h"

namespace fairlead::peer {
namespace {

using namespace raft;

constexpr uint64_t kEntriesMax = 1 << 20;

// Kind numbers are format: the order of Message::body's alternatives, frozen here.
enum Kind : uint8_t {
  kAppend = 0,
  kAppendReply,
  kHeartbeat,
  kHeartbeatReply,
  kVote,
  kVoteReply,
  kTimeoutNow,
  kPropose,
  kProposeReply,
  kReadIndex,
  kReadIndexReply,
};
static_assert(std::variant_size_v<decltype(Message::body)> == kReadIndexReply + 1,
              "a new peer message type needs a wire type number, an encoder and a decoder");

void put(std::string& out, uint64_t v) { put_varint(out, v); }
template <typename Tag>
void put(std::string& out, StrongId<Tag, uint64_t> id) {
  put_varint(out, id.value);
}
template <typename Id>
Id take(Reader& in) {
  return Id(in.varint());
}

void write(std::string& o, const Append& m) {
  put(o, m.prev_index), put(o, m.prev_term), put(o, m.commit), put(o, m.match), put(o, m.read_id),
      put(o, m.entries.size());
}
// Who does not know of snapshots for joining members reads 2 as any other rejection.
uint64_t rejection(const AppendReply& m) { return m.needs_snapshot ? 2 : m.rejected ? 1 : 0; }
void write(std::string& o, const AppendReply& m) {
  put(o, m.index), put(o, rejection(m)), put(o, m.lost), put(o, m.hint_index), put(o, m.hint_term), put(o, m.read_id);
}
void write(std::string& o, const Heartbeat& m) {
  put(o, m.commit), put(o, m.match), put(o, m.read_id), put(o, m.reply_wanted);
}
void write(std::string& o, const HeartbeatReply& m) { put(o, m.read_id); }
void write(std::string& o, const Vote& m) {
  put(o, m.pre), put(o, m.transfer), put(o, m.last_index), put(o, m.last_term);
}
void write(std::string& o, const VoteReply& m) { put(o, m.pre), put(o, m.granted); }
void write(std::string&, const TimeoutNow&) {}
void write(std::string& o, const Propose& m) { put(o, m.id), put(o, m.data.size()); }
void write(std::string& o, const ProposeReply& m) {
  put(o, m.id), put(o, static_cast<uint64_t>(m.error)), put(o, m.term), put(o, m.first_index);
}
void write(std::string& o, const ReadIndex& m) { put(o, m.read_id); }
void write(std::string& o, const ReadIndexReply& m) { put(o, m.read_id), put(o, m.index); }

// An item of a body is an entry or a proposal. Only an entry has a prefix before its length and data.
const Bytes& data_of(const Entry& e) { return e.data; }
const Bytes& data_of(const Bytes& proposal) { return proposal; }
size_t prefix_size(const Entry& e) { return 1 + varint_size(e.term.value); }
size_t prefix_size(const Bytes&) { return 0; }
char* store_prefix(char* p, const Entry& e) {
  *p = static_cast<char>(e.type);
  return store_varint(p + 1, e.term.value);
}
char* store_prefix(char* p, const Bytes&) { return p; }

// Appends the body to the empty `parts` and returns its checksum. Everything between two shared items is one part.
template <typename Item>
uint32_t encode_body(std::span<const Item> items, std::vector<Bytes>& parts) {
  while (!items.empty()) {
    size_t count = 0, size = 0;
    const Bytes* shared = nullptr;
    for (; count < items.size() && shared == nullptr; ++count) {
      const Bytes& data = data_of(items[count]);
      if (data.size() >= kSharedEntryBytesMin) shared = &data;
      size += prefix_size(items[count]) + varint_size(data.size()) + (shared ? 0 : data.size());
    }
    BytesBuilder builder(size);
    char* p = builder.data();
    for (const Item& item : items.first(count)) {
      const Bytes& data = data_of(item);
      p = store_varint(store_prefix(p, item), data.size());
      if (&data == shared || data.empty()) continue;
      std::memcpy(p, data.data(), data.size());
      p += data.size();
    }
    parts.push_back(std::move(builder).finish(size));
    if (shared) parts.push_back(*shared);
    items = items.subspan(count);
  }
  uint32_t crc = 0;
  for (const Bytes& part : parts) crc = crc32c_extend(crc, part.view());
  return crc;
}

Status malformed() { return invalid_argument("a peer's message is malformed"); }

Result<Entries> decode_entries(const Bytes& body, Index first, uint64_t count) {
  if (count > kEntriesMax || count > body.size()) return malformed();
  std::vector<Entry> out;
  out.reserve(count);
  Reader in(body.view());
  for (uint64_t i = 0; i < count; ++i) {
    Entry e;
    e.type = static_cast<EntryType>(in.fixed<uint8_t>());
    e.term = Term(in.varint());
    e.index = first + i;
    std::string_view data = in.lengthed();
    if (!in.ok() || e.type > EntryType::kEmpty) return malformed();
    e.data = body.slice_of(data);
    out.push_back(std::move(e));
  }
  if (!in.at_end()) return malformed();
  return Entries(std::move(out));
}

Result<Message> read_append(Message m, Reader& in, const Bytes& body) {
  Append a;
  a.prev_index = take<Index>(in), a.prev_term = take<Term>(in), a.commit = take<Index>(in), a.match = take<Index>(in),
  a.read_id = take<ReadId>(in);
  uint64_t count = in.varint();
  if (!in.ok()) return malformed();
  if (count != 0) {
    ASSIGN_OR_RETURN(a.entries, decode_entries(body, a.prev_index + 1, count));
  }
  m.body = std::move(a);
  return m;
}

Result<Message> read_propose(Message m, Reader& in, const Bytes& body) {
  Propose p;
  p.id = take<ForwardId>(in);
  uint64_t count = in.varint();
  if (!in.ok() || count > kEntriesMax) return malformed();
  p.data.reserve(std::min<uint64_t>(count, body.size()));
  Reader data(body.view());
  for (uint64_t i = 0; i < count; ++i) {
    p.data.push_back(body.slice_of(data.lengthed()));
    if (!data.ok()) return malformed();
  }
  m.body = std::move(p);
  return m;
}

Result<Message> read_small(Message m, Kind kind, Reader& in) {
  switch (kind) {
    case kAppendReply: {
      AppendReply r;
      r.index = take<Index>(in);
      uint64_t rejection = in.varint();
      r.rejected = rejection != 0, r.needs_snapshot = rejection == 2, r.lost = in.varint() != 0,
      r.hint_index = take<Index>(in), r.hint_term = take<Term>(in), r.read_id = take<ReadId>(in);
      m.body = r;
      break;
    }
    case kHeartbeat: {
      Heartbeat h;
      h.commit = take<Index>(in), h.match = take<Index>(in), h.read_id = take<ReadId>(in),
      h.reply_wanted = in.varint() != 0;
      m.body = h;
      break;
    }
    case kHeartbeatReply: {
      HeartbeatReply h;
      h.read_id = take<ReadId>(in);
      m.body = h;
      break;
    }
    case kVote: {
      Vote v;
      v.pre = in.varint() != 0, v.transfer = in.varint() != 0, v.last_index = take<Index>(in),
      v.last_term = take<Term>(in);
      m.body = v;
      break;
    }
    case kVoteReply: {
      VoteReply v;
      v.pre = in.varint() != 0, v.granted = in.varint() != 0;
      m.body = v;
      break;
    }
    case kTimeoutNow:
      m.body = TimeoutNow{};
      break;
    case kProposeReply: {
      ProposeReply p;
      p.id = take<ForwardId>(in), p.error = static_cast<ProposeError>(in.varint()), p.term = take<Term>(in),
      p.first_index = take<Index>(in);
      m.body = p;
      break;
    }
    case kReadIndex:
      m.body = ReadIndex{take<ReadId>(in)};
      break;
    case kReadIndexReply: {
      ReadIndexReply r;
      r.read_id = take<ReadId>(in), r.index = take<Index>(in);
      m.body = r;
      break;
    }
    default:
      return malformed();
  }
  if (!in.ok()) return malformed();
  return m;
}

}  // namespace

MessageEncoder::Cached& MessageEncoder::encoded(const Entries& entries) {
  for (Cached& c : cache_)
    if (!c.entries.empty() && c.entries.same_block(entries)) return c;
  Cached& slot = cache_[next_++ % kCachedRuns];
  slot.entries = entries;
  slot.body.clear();
  slot.crc = encode_body<Entry>({entries.begin(), entries.size()}, slot.body);
  return slot;
}

MessageParts MessageEncoder::encode_parts(const Message& m) {
  head_.clear();
  proposals_.clear();
  put_fixed<uint8_t>(head_, static_cast<uint8_t>(m.body.index()));
  put(head_, m.from), put(head_, m.to), put(head_, m.term);
  std::visit([&](const auto& body) { write(head_, body); }, m.body);
  if (const auto* a = std::get_if<Append>(&m.body); a && !a->entries.empty()) {
    const Cached& c = encoded(a->entries);
    return {head_, c.body, c.crc};
  }
  const auto* p = std::get_if<Propose>(&m.body);
  const uint32_t crc = p ? encode_body<Bytes>(p->data, proposals_) : 0;
  return {head_, proposals_, crc};
}

EncodedMessage MessageEncoder::encode(const Message& m) {
  const MessageParts parts = encode_parts(m);
  if (parts.body.size() == 1) return {head_, parts.body.front(), parts.body_crc};
  std::string body;
  for (const Bytes& part : parts.body) body += part.view();
  return {head_, Bytes::take(std::move(body)), parts.body_crc};
}

Result<Message> decode_message(std::string_view head, const Bytes& body) {
  Reader in(head);
  auto kind = static_cast<Kind>(in.fixed<uint8_t>());
  Message m;
  m.from = take<MemberId>(in), m.to = take<MemberId>(in), m.term = take<Term>(in);
  if (!in.ok()) return malformed();
  if (kind == kAppend) return read_append(std::move(m), in, body);
  if (kind == kPropose) return read_propose(std::move(m), in, body);
  return read_small(std::move(m), kind, in);
}

}  // namespace fairlead::peer
