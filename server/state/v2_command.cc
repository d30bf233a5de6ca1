#include "server/state/v2_command.h"

#include "base/check.h"
#include "base/codec.h"

namespace fairlead::state::v2 {
namespace {

constexpr unsigned kDir = 1, kRecursive = 2, kRefresh = 4, kTtl = 8, kMustExist = 16, kMustNotExist = 32;
constexpr unsigned kFlagsEnd = 64;

unsigned flags_of(const Command& command) {
  unsigned flags = 0;
  if (command.dir) flags |= kDir;
  if (command.recursive) flags |= kRecursive;
  if (command.refresh) flags |= kRefresh;
  if (command.ttl_ns) flags |= kTtl;
  if (command.prev_exist) flags |= *command.prev_exist ? kMustExist : kMustNotExist;
  return flags;
}

}  // namespace

std::string encode_command(const Command& command) {
  std::string out;
  out.reserve(8 * kVarintMax + command.path.size() + command.value.size() + command.prev_value.size());
  put_fixed(out, command.time);
  put_fixed(out, command.method);
  put_fixed(out, static_cast<uint8_t>(flags_of(command)));
  put_varint(out, command.quota_bytes);
  put_varint(out, zigzag(command.ttl_ns.value_or(0)));
  put_varint(out, command.prev_index);
  put_lengthed(out, command.path);
  put_lengthed(out, command.value);
  put_lengthed(out, command.prev_value);
  return out;
}

std::optional<Command> decode_command(std::string_view payload) {
  Reader in(payload);
  Command command;
  command.time = in.fixed<int64_t>();
  const auto method = in.fixed<uint8_t>(), flags = in.fixed<uint8_t>();
  command.quota_bytes = in.varint();
  const int64_t ttl_ns = unzigzag(in.varint());
  command.prev_index = in.varint();
  command.path = in.lengthed();
  command.value = in.lengthed();
  command.prev_value = in.lengthed();
  if (!in.ok() || !in.at_end() || method == 0 || method > static_cast<uint8_t>(Method::kHash) || flags >= kFlagsEnd)
    return std::nullopt;
  command.method = static_cast<Method>(method);
  command.dir = (flags & kDir) != 0;
  command.recursive = (flags & kRecursive) != 0;
  command.refresh = (flags & kRefresh) != 0;
  if ((flags & kTtl) != 0) command.ttl_ns = ttl_ns;
  if ((flags & (kMustExist | kMustNotExist)) != 0) command.prev_exist = (flags & kMustExist) != 0;
  const bool has_path = command.method != Method::kExpire && command.method != Method::kHash;
  if (has_path && !is_valid_path(command.path)) return std::nullopt;
  return command;
}

Event Change::event() const {
  const std::optional<Event> event = decode_event(record);
  CHECK(event, "failed to decode a v2 event");
  return *event;
}

}  // namespace fairlead::state::v2
