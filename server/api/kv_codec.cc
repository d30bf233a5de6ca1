#include "server/api/kv_codec.h"

#include <cstring>
#include <span>

#include "base/codec.h"
#include "server/mvcc/proto_decode.h"
#include "server/mvcc/proto_encode.h"

namespace fairlead::api {
namespace {

constexpr uint32_t kLengthed = 2;  // wire type

// ---- encoding: sizes first, then one buffer of exactly that size

size_t varint_field_size(uint64_t value) { return value == 0 ? 0 : 1 + varint_size(value); }
char* store_varint_field(char* out, int number, uint64_t value) {
  if (value == 0) return out;
  *out++ = static_cast<char>(number << 3);
  return store_varint(out, value);
}
char* store_length(char* out, int number, size_t size) {
  *out++ = static_cast<char>(number << 3 | kLengthed);
  return store_varint(out, size);
}
size_t lengthed_size(size_t size) { return 1 + varint_size(size) + size; }

size_t header_size(const Header& h) {
  return varint_field_size(h.cluster_id) + varint_field_size(h.member_id) +
         varint_field_size(static_cast<uint64_t>(h.revision)) + varint_field_size(h.raft_term);
}

size_t key_values_size(const mvcc::KeyValues& kvs) {
  size_t size = 0;
  for (const mvcc::KeyValue& kv : kvs.items) size += mvcc::key_value_field_size(kv);
  return size;
}
char* store_key_values(char* out, int number, std::span<const mvcc::KeyValue> items) {
  for (const mvcc::KeyValue& kv : items) {
    out = store_length(out, number, mvcc::key_value_size(kv));
    out = mvcc::store_key_value(out, kv);
  }
  return out;
}
char* store_key_values(char* out, int number, const mvcc::KeyValues& kvs) {
  return store_key_values(out, number, std::span<const mvcc::KeyValue>(kvs.items));
}

size_t body_size(const Header& h, const mvcc::RangeResult& r) {
  return header_field_size(h) + key_values_size(r.kvs) + (r.more ? 2 : 0) +
         varint_field_size(static_cast<uint64_t>(r.count));
}
char* store_body(char* out, const Header& h, const mvcc::RangeResult& r) {
  out = store_header_field(out, h);
  out = store_key_values(out, 2, r.kvs);
  out = store_varint_field(out, 3, r.more);
  return store_varint_field(out, 4, static_cast<uint64_t>(r.count));
}
size_t body_size(const Header& h, const mvcc::PutResult& r) { return header_field_size(h) + key_values_size(r.prev); }
char* store_body(char* out, const Header& h, const mvcc::PutResult& r) {
  return store_key_values(store_header_field(out, h), 2, r.prev);
}
size_t body_size(const Header& h, const mvcc::DeleteRangeResult& r) {
  return header_field_size(h) + varint_field_size(static_cast<uint64_t>(r.deleted)) + key_values_size(r.prev_kvs);
}
char* store_body(char* out, const Header& h, const mvcc::DeleteRangeResult& r) {
  out = store_varint_field(store_header_field(out, h), 2, static_cast<uint64_t>(r.deleted));
  return store_key_values(out, 3, r.prev_kvs);
}

size_t body_size(const Header& h, const mvcc::TxnResult& r);
char* store_body(char* out, const Header& h, const mvcc::TxnResult& r);

// Inside a transaction a reply's header carries the revision only, and a nested transaction's nothing at all.
Header inner_header(int64_t revision) { return Header{0, 0, revision, 0}; }
Header inner_header_of(const mvcc::RangeResult& r) { return inner_header(r.revision); }
Header inner_header_of(const mvcc::PutResult& r) { return inner_header(r.revision); }
Header inner_header_of(const mvcc::DeleteRangeResult& r) { return inner_header(r.revision); }
Header inner_header_of(const mvcc::TxnResult&) { return {}; }

int op_field(const mvcc::OpResult& op) { return static_cast<int>(op.result.index()) + 1; }
size_t op_body_size(const mvcc::OpResult& op) {
  return std::visit([](const auto& r) { return body_size(inner_header_of(r), r); }, op.result);
}
size_t body_size(const Header& h, const mvcc::TxnResult& r) {
  size_t size = header_field_size(h) + (r.succeeded ? 2 : 0);
  for (const mvcc::OpResult& op : r.results) size += lengthed_size(lengthed_size(op_body_size(op)));
  return size;
}
char* store_body(char* out, const Header& h, const mvcc::TxnResult& r) {
  out = store_varint_field(store_header_field(out, h), 2, r.succeeded);
  for (const mvcc::OpResult& op : r.results) {
    size_t size = op_body_size(op);
    out = store_length(out, 3, lengthed_size(size));
    out = store_length(out, op_field(op), size);
    out = std::visit([out](const auto& x) { return store_body(out, inner_header_of(x), x); }, op.result);
  }
  return out;
}

template <typename R>
Bytes encode(const Header& header, const R& result) {
  size_t size = body_size(header, result);
  BytesBuilder builder(size);
  char* end = store_body(builder.data(), header, result);
  CHECK(end == builder.data() + size);
  return std::move(builder).finish(size);
}

}  // namespace

static_assert(kNestingMax == mvcc::kNestingMax);
Status decode(std::string_view in, mvcc::RangeRequest& out) { return mvcc::decode(in, out); }
Status decode(std::string_view in, mvcc::PutRequest& out) { return mvcc::decode(in, out); }
Status decode(std::string_view in, mvcc::DeleteRangeRequest& out) { return mvcc::decode(in, out); }
Status decode(std::string_view in, mvcc::TxnRequest& out) { return mvcc::decode(in, out); }
Status decode(std::string_view in, mvcc::CompactRequest& out) { return mvcc::decode(in, out); }

size_t header_field_size(const Header& header) { return lengthed_size(header_size(header)); }
char* store_header_field(char* out, const Header& h) {
  out = store_length(out, 1, header_size(h));
  out = store_varint_field(out, 1, h.cluster_id);
  out = store_varint_field(out, 2, h.member_id);
  out = store_varint_field(out, 3, static_cast<uint64_t>(h.revision));
  return store_varint_field(out, 4, h.raft_term);
}

Bytes encode_range_response(const Header& h, const mvcc::RangeResult& r) { return encode(h, r); }

Pieces encode_range_chunk(const mvcc::RangeResult& r) {
  Pieces out;
  const auto& items = r.kvs.items;
  for (size_t from = 0, to = 0; from < items.size(); from = to) {
    size_t size = 0;
    for (; to < items.size(); ++to) {
      const size_t next = mvcc::key_value_field_size(items[to]);
      if (to > from && size + next > kPieceBytes) break;
      size += next;
    }
    BytesBuilder builder(size);
    char* end = store_key_values(builder.data(), 2, std::span(items).subspan(from, to - from));
    CHECK(end == builder.data() + size);
    out.push_back(std::move(builder).finish(size));
  }
  return out;
}

Pieces encode_range_pieces(const Header& h, const mvcc::RangeResult& r) {
  mvcc::RangeResult rest;  // the same without its keys: what stands before and behind them
  rest.more = r.more;
  rest.count = r.count;
  Bytes around = encode(h, rest);
  Pieces out = encode_range_chunk(r);
  out.insert(out.begin(), around.slice(0, header_field_size(h)));
  out.push_back(around.slice(header_field_size(h), around.size() - header_field_size(h)));
  return out;
}

Pieces encode_txn_pieces(const Header& h, const mvcc::TxnResult& r) {
  mvcc::TxnResult head;
  head.succeeded = r.succeeded;
  Pieces out = {encode(h, head)};
  for (const mvcc::OpResult& op : r.results) {
    size_t size = op_body_size(op);
    char lengths[2 * (1 + kVarintMax)];
    char* end = store_length(store_length(lengths, 3, lengthed_size(size)), op_field(op), size);
    out.push_back(Bytes::copy({lengths, static_cast<size_t>(end - lengths)}));
    const auto& range = std::get<mvcc::RangeResult>(op.result);
    for (Bytes& piece : encode_range_pieces(inner_header_of(range), range)) out.push_back(std::move(piece));
  }
  return out;
}

Bytes encode_put_response(const Header& h, const mvcc::PutResult& r) { return encode(h, r); }
Bytes encode_delete_range_response(const Header& h, const mvcc::DeleteRangeResult& r) { return encode(h, r); }
Bytes encode_txn_response(const Header& h, const mvcc::TxnResult& r) { return encode(h, r); }
Bytes encode_keep_alive_response(const Header& h, int64_t id, int64_t ttl) {
  BytesBuilder builder(header_field_size(h) + 2 * (1 + kVarintMax));
  char* out = store_varint_field(store_header_field(builder.data(), h), 2, static_cast<uint64_t>(id));
  const auto size = static_cast<size_t>(store_varint_field(out, 3, static_cast<uint64_t>(ttl)) - builder.data());
  return std::move(builder).finish(size);
}
Bytes encode_header_only(const Header& h) {
  size_t size = header_field_size(h);
  BytesBuilder builder(size);
  store_header_field(builder.data(), h);
  return std::move(builder).finish(size);
}

}  // namespace fairlead::api
