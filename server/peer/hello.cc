#include "server/peer/hello.h"

#include "base/codec.h"
#include "server/peer/wire_text.h"

namespace fairlead::peer {

std::string encode(const Starts& s) {
  std::string out;
  put_fixed(out, s.process);
  put_varint(out, s.own.size());
  for (const Start& start : s.own) {
    put_varint(out, start.counter);
    put_fixed(out, start.random);
  }
  put_varint(out, s.known.size());
  for (const KnownStart& known : s.known) {
    put_fixed(out, known.member.value);
    put_varint(out, known.start.counter);
    put_fixed(out, known.start.random);
  }
  return out;
}

Result<Starts> decode_starts(std::string_view bytes) {
  Reader in(bytes);
  Starts s;
  s.process = in.fixed<uint64_t>();
  uint64_t own = in.varint();
  for (uint64_t i = 0; in.ok() && own <= kStartsMax && i < own; ++i) {
    uint64_t counter = in.varint();
    s.own.push_back({counter, in.fixed<uint64_t>()});
  }
  uint64_t known = in.varint();
  for (uint64_t i = 0; in.ok() && known <= kKnownStartsMax && i < known; ++i) {
    MemberId member(in.fixed<uint64_t>());
    uint64_t counter = in.varint();
    s.known.push_back({member, {counter, in.fixed<uint64_t>()}});
  }
  if (!in.ok() || own > kStartsMax || known > kKnownStartsMax)
    return invalid_argument("malformed start history from a peer");
  return s;
}

std::string encode(const Hello& h) {
  std::string out;
  put_fixed(out, h.format_min);
  put_fixed(out, h.format_max);
  put_fixed(out, static_cast<uint8_t>(h.kind));
  put_fixed(out, h.cluster.value);
  put_fixed(out, h.from.value);
  put_fixed(out, h.to.value);
  put_fixed(out, h.store.value);
  put_fixed(out, h.start_counter);
  put_fixed(out, h.features);
  size_t count = std::min(h.removed.size(), kRemovedInHelloMax);
  put_varint(out, count);
  for (size_t i = h.removed.size() - count; i < h.removed.size(); ++i) put_fixed(out, h.removed[i].value);
  put_lengthed(out, encode(h.starts));
  put_lengthed(out, encode_history(h.history));
  if (h.restored_hash != 0 || h.restored_revision != 0) put_varints(out, h.restored_hash, h.restored_revision);
  return out;
}

Result<Hello> decode_hello(std::string_view bytes) {
  Reader in(bytes);
  Hello h;
  h.format_min = in.fixed<uint16_t>();
  h.format_max = in.fixed<uint16_t>();
  h.kind = static_cast<ChannelKind>(in.fixed<uint8_t>());
  h.cluster = ClusterId(in.fixed<uint64_t>());
  h.from = MemberId(in.fixed<uint64_t>());
  h.to = MemberId(in.fixed<uint64_t>());
  h.store = StoreId(in.fixed<uint64_t>());
  h.start_counter = in.fixed<uint64_t>();
  h.features = in.fixed<uint64_t>();
  uint64_t count = in.varint();
  if (count > kRemovedInHelloMax) return invalid_argument("malformed handshake from a peer");
  for (uint64_t i = 0; i < count; ++i) h.removed.push_back(MemberId(in.fixed<uint64_t>()));
  if (in.ok() && !in.at_end()) {
    ASSIGN_OR_RETURN(h.starts, decode_starts(in.lengthed()));
    ASSIGN_OR_RETURN(h.history, state::decode_history(in.lengthed()));
  }
  if (in.ok() && !in.at_end()) in.varints(h.restored_hash, h.restored_revision);
  // Later releases may add fields behind these.
  if (!in.ok() || (h.kind != ChannelKind::kMessages && h.kind != ChannelKind::kSnapshot))
    return invalid_argument("malformed handshake from a peer");
  return h;
}

std::string_view refusal_name(Refusal refusal) {
  switch (refusal) {
    case Refusal::kNone:
      return "none";
    case Refusal::kCluster:
      return "cluster-mismatch";
    case Refusal::kNotMe:
      return "wrong-address";
    case Refusal::kUnknown:
      return "unknown-member";
    case Refusal::kRemoved:
      return "removed-member";
    case Refusal::kAmnesia:
      return "data-lost";
    case Refusal::kOldStart:
      return "started-again";
    case Refusal::kFormat:
      return "no-common-format";
    case Refusal::kRestore:
      return "restored-differently";
  }
  return "?";
}

std::string encode(const Verdict& v) {
  std::string out;
  put_fixed(out, static_cast<uint8_t>(v.refusal));
  put_lengthed(out, to_wire_text(v.text));
  return out;
}

Result<Verdict> decode_verdict(std::string_view bytes) {
  Reader in(bytes);
  Verdict v;
  v.refusal = static_cast<Refusal>(in.fixed<uint8_t>());
  v.text = from_wire_text(std::string(in.lengthed()));
  if (!in.ok()) return invalid_argument("malformed handshake response from a peer");
  return v;
}

}  // namespace fairlead::peer
