#include "server/mvcc/proto_decode.h"

#include "base/codec.h"

namespace fairlead::mvcc {
namespace {

enum WireType : uint32_t { kVarint = 0, kFixed64 = 1, kLengthed = 2, kFixed32 = 5 };

Status malformed(const char* what) {
  return {Code::kInternal, std::string("grpc: error unmarshalling request: proto: ") + what};
}

// Walks the fields of one message.
class Fields {
 public:
  explicit Fields(std::string_view in) : in_(in) {}

  // Returns the next field number, or 0 at the end or on malformed input. ok() distinguishes the two.
  uint32_t next() {
    if (in_.at_end()) return 0;
    uint64_t tag = in_.varint();
    uint32_t number = static_cast<uint32_t>(tag >> 3);
    type_ = static_cast<uint32_t>(tag & 7);
    if (!in_.ok() || number == 0 || tag >> 32 != 0) return bad_ = true, 0;
    switch (type_) {
      case kVarint:
        scalar_ = in_.varint();
        break;
      case kFixed64:
        scalar_ = in_.fixed<uint64_t>();
        break;
      case kLengthed:
        bytes_ = in_.lengthed();
        break;
      case kFixed32:
        scalar_ = in_.fixed<uint32_t>();
        break;
      default:
        bad_ = true;  // groups are not part of proto3
    }
    if (!in_.ok()) bad_ = true;
    return bad_ ? 0 : number;
  }
  bool ok() const { return !bad_; }

  // Returns false for the wrong wire type, which is treated as an unknown field.
  bool take(std::string_view& out) const {
    if (type_ == kLengthed) out = bytes_;
    return type_ == kLengthed;
  }
  bool take(int64_t& out) const {
    if (type_ == kVarint) out = static_cast<int64_t>(scalar_);
    return type_ == kVarint;
  }
  void take(bool& out) const {
    if (type_ == kVarint) out = scalar_ != 0;
  }
  template <typename Enum>
  void take_enum(Enum& out) const {
    if (type_ == kVarint) out = static_cast<Enum>(static_cast<int32_t>(scalar_));
  }
  bool is_message() const { return type_ == kLengthed; }
  std::string_view message() const { return bytes_; }

 private:
  Reader in_;
  uint32_t type_ = 0;
  uint64_t scalar_ = 0;
  std::string_view bytes_;
  bool bad_ = false;
};

Status decode_range(std::string_view in, RangeRequest& out) {
  Fields f(in);
  while (uint32_t n = f.next()) {
    switch (n) {
      case 1:
        f.take(out.key);
        break;
      case 2:
        f.take(out.range_end);
        break;
      case 3:
        f.take(out.limit);
        break;
      case 4:
        f.take(out.revision);
        break;
      case 5:
        f.take_enum(out.sort_order);
        break;
      case 6:
        f.take_enum(out.sort_target);
        break;
      case 7:
        f.take(out.serializable);
        break;
      case 8:
        f.take(out.keys_only);
        break;
      case 9:
        f.take(out.count_only);
        break;
      case 10:
        f.take(out.min_mod_revision);
        break;
      case 11:
        f.take(out.max_mod_revision);
        break;
      case 12:
        f.take(out.min_create_revision);
        break;
      case 13:
        f.take(out.max_create_revision);
        break;
      default:
        break;
    }
  }
  return f.ok() ? Status() : malformed("cannot parse RangeRequest");
}

Status decode_put(std::string_view in, PutRequest& out) {
  Fields f(in);
  while (uint32_t n = f.next()) {
    switch (n) {
      case 1:
        f.take(out.key);
        break;
      case 2:
        f.take(out.value);
        break;
      case 3:
        f.take(out.lease);
        break;
      case 4:
        f.take(out.prev_kv);
        break;
      case 5:
        f.take(out.ignore_value);
        break;
      case 6:
        f.take(out.ignore_lease);
        break;
      default:
        break;
    }
  }
  return f.ok() ? Status() : malformed("cannot parse PutRequest");
}

Status decode_delete(std::string_view in, DeleteRangeRequest& out) {
  Fields f(in);
  while (uint32_t n = f.next()) {
    switch (n) {
      case 1:
        f.take(out.key);
        break;
      case 2:
        f.take(out.range_end);
        break;
      case 3:
        f.take(out.prev_kv);
        break;
      default:
        break;
    }
  }
  return f.ok() ? Status() : malformed("cannot parse DeleteRangeRequest");
}

// The last field of the oneof wins, and is used only if it matches the compare's target.
Status decode_compare(std::string_view in, Compare& out) {
  Fields f(in);
  int64_t numbers[4] = {0, 0, 0, 0};  // version, create, mod, lease
  uint32_t given = 0;
  while (uint32_t n = f.next()) {
    switch (n) {
      case 1:
        f.take_enum(out.result);
        break;
      case 2:
        f.take_enum(out.target);
        break;
      case 3:
        f.take(out.key);
        break;
      case 4:
      case 5:
      case 6:
        if (f.take(numbers[n - 4])) given = n;
        break;
      case 7:
        if (f.take(out.value)) given = n;
        break;
      case 8:
        if (f.take(numbers[3])) given = n;
        break;
      case 64:
        f.take(out.range_end);
        break;
      default:
        break;
    }
  }
  if (!f.ok()) return malformed("cannot parse Compare");
  if (given != 7) out.value = {};
  switch (out.target) {  // a value for a different target is ignored
    case CompareTarget::kVersion:
      out.number = given == 4 ? numbers[0] : 0;
      break;
    case CompareTarget::kCreate:
      out.number = given == 5 ? numbers[1] : 0;
      break;
    case CompareTarget::kMod:
      out.number = given == 6 ? numbers[2] : 0;
      break;
    case CompareTarget::kLease:
      out.number = given == 8 ? numbers[3] : 0;
      break;
    default:
      break;
  }
  return {};
}

Status decode_txn(std::string_view in, TxnRequest& out, int depth);

// Multiple occurrences of a message field are merged, as in every protobuf decoder.
template <typename T>
T& op_of(RequestOp& out) {
  T* there = std::get_if<T>(&out.op);
  return there ? *there : out.op.emplace<T>();
}

Status decode_op(std::string_view in, RequestOp& out, int depth) {
  Fields f(in);
  while (uint32_t n = f.next()) {
    if (!f.is_message()) continue;
    switch (n) {
      case 1:
        RETURN_IF_ERROR(decode_range(f.message(), op_of<RangeRequest>(out)));
        break;
      case 2:
        RETURN_IF_ERROR(decode_put(f.message(), op_of<PutRequest>(out)));
        break;
      case 3:
        RETURN_IF_ERROR(decode_delete(f.message(), op_of<DeleteRangeRequest>(out)));
        break;
      case 4:
        RETURN_IF_ERROR(decode_txn(f.message(), op_of<TxnRequest>(out), depth + 1));
        break;
      default:
        break;
    }
  }
  return f.ok() ? Status() : malformed("cannot parse RequestOp");
}

Status decode_txn(std::string_view in, TxnRequest& out, int depth) {
  if (depth > kNestingMax) return malformed("exceeded maximum recursion depth");
  Fields f(in);
  while (uint32_t n = f.next()) {
    if (!f.is_message()) continue;
    switch (n) {
      case 1:
        RETURN_IF_ERROR(decode_compare(f.message(), out.compares.emplace_back()));
        break;
      case 2:
        RETURN_IF_ERROR(decode_op(f.message(), out.success.emplace_back(), depth));
        break;
      case 3:
        RETURN_IF_ERROR(decode_op(f.message(), out.failure.emplace_back(), depth));
        break;
      default:
        break;
    }
  }
  return f.ok() ? Status() : malformed("cannot parse TxnRequest");
}

}  // namespace

Status decode(std::string_view in, RangeRequest& out) { return decode_range(in, out); }
Status decode(std::string_view in, PutRequest& out) { return decode_put(in, out); }
Status decode(std::string_view in, DeleteRangeRequest& out) { return decode_delete(in, out); }
Status decode(std::string_view in, TxnRequest& out) { return decode_txn(in, out, 0); }
Status decode(std::string_view in, CompactRequest& out) {
  Fields f(in);
  while (uint32_t n = f.next()) {
    if (n == 1) f.take(out.revision);
    if (n == 2) f.take(out.physical);
  }
  return f.ok() ? Status() : malformed("cannot parse CompactionRequest");
}

}  // namespace fairlead::mvcc
