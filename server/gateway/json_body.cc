#include "server/gateway/json_body.h"

#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/codec.h"
#include "proto/rpc.pb.h"
#include "server/gateway/proto_json.h"

namespace fairlead::gateway {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

// Reads encoded bytes across parts.
class PartReader {
 public:
  explicit PartReader(std::span<const Bytes> parts) {
    for (const Bytes& part : parts)
      if (!part.empty()) held_bytes_ += parts_.emplace_back(part).size();
  }

  size_t held_bytes() const { return held_bytes_; }
  size_t remaining() const { return held_bytes_ - offset_; }

  std::string bytes(size_t size) {
    CHECK(size <= remaining(), "encoded response is truncated");
    std::string out;
    while (out.size() < size) {
      std::string_view some = parts_.front().view().substr(offset_, size - out.size());
      out += some;
      offset_ += some.size();
      if (offset_ < parts_.front().size()) break;
      held_bytes_ -= std::exchange(offset_, 0);
      parts_.pop_front();
    }
    return out;
  }

  uint64_t varint() {
    std::string encoded = bytes(1);  // It may span parts, and Reader needs contiguous input.
    while (static_cast<uint8_t>(encoded.back()) >= 0x80) encoded += bytes(1);
    fairlead::Reader in(encoded);
    const uint64_t value = in.varint();
    CHECK(in.ok(), "encoded response has an oversized varint");
    return value;
  }

 private:
  std::deque<Bytes> parts_;
  size_t held_bytes_ = 0;
  size_t offset_ = 0;  // in the first part
};

class JsonBody final : public net::BodySource {
 public:
  JsonBody(const Descriptor& type, std::span<const Bytes> parts) : in_(parts) { open(type, in_.remaining()); }

  Bytes next() override {
    while (!open_.empty() && out_.size() < kJsonPieceBytes)
      in_.remaining() == open_.back().end ? close() : print_field();
    // Release the value's buffer, which held_bytes() does not count.
    key_value_ = mvccpb::KeyValue();
    return Bytes::copy(std::exchange(out_, {}));
  }
  size_t held_bytes() const override { return in_.held_bytes(); }

 private:
  struct OpenMessage {
    const Descriptor* type = nullptr;
    size_t end = 0;  // the number of input bytes that follow this message
    const FieldDescriptor* last = nullptr;
  };

  void open(const Descriptor& type, size_t size) {
    open_.push_back({&type, in_.remaining() - size});
    out_ += '{';
  }

  void close() {
    const FieldDescriptor* last = open_.back().last;
    out_ += last && last->is_repeated() ? "]}" : "}";
    open_.pop_back();
  }

  void print_field() {
    const FieldDescriptor* field = open_.back().type->FindFieldByNumber(static_cast<int>(in_.varint() >> 3));
    CHECK(field, "encoded response has an unknown field");
    print_name(*field);
    uint64_t number = in_.varint();  // the value, or the size of a message
    const Descriptor* type = field->message_type();
    if (type == mvccpb::KeyValue::descriptor()) return print_message(key_value_, number);
    if (type == etcdserverpb::ResponseHeader::descriptor()) return print_message(header_, number);
    if (type) return open(*type, number);
    if (field->type() == FieldDescriptor::TYPE_BOOL) {
      out_ += number != 0 ? "true" : "false";
      return;
    }
    CHECK(field->type() == FieldDescriptor::TYPE_INT64, "encoded response has an unsupported scalar type");
    out_.append("\"").append(std::to_string(static_cast<int64_t>(number))).append("\"");
  }

  void print_name(const FieldDescriptor& field) {
    const FieldDescriptor* last = std::exchange(open_.back().last, &field);
    if (last) out_ += last != &field && last->is_repeated() ? "]," : ",";
    if (last != &field) out_.append("\"").append(field.name()).append(field.is_repeated() ? "\":[" : "\":");
  }

  void print_message(google::protobuf::Message& message, size_t size) {
    CHECK(message.ParseFromString(in_.bytes(size)), "cannot parse the server's own response");
    out_ += to_json(message);
  }

  PartReader in_;
  std::vector<OpenMessage> open_;
  std::string out_;
  mvccpb::KeyValue key_value_;
  etcdserverpb::ResponseHeader header_;
};

}  // namespace

std::shared_ptr<net::BodySource> json_body(const Descriptor& type, std::span<const Bytes> parts) {
  size_t size = 0;
  for (const Bytes& part : parts) size += part.size();
  if (size <= kJsonBufferedBytesMax) return nullptr;
  bool has_keys = &type == etcdserverpb::RangeResponse::descriptor() ||
                  &type == etcdserverpb::TxnResponse::descriptor() ||
                  &type == etcdserverpb::DeleteRangeResponse::descriptor();
  return has_keys ? std::make_shared<JsonBody>(type, parts) : nullptr;
}

}  // namespace fairlead::gateway
