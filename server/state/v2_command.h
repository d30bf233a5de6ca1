// Commands that modify the v2 tree (the keys and directories of etcd's v2 API), and their results. A command is the
// payload of a Raft log entry of type kEntryV2 (docs/formats/v2.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/state/v2_record.h"

namespace fairlead::state::v2 {

constexpr uint64_t kQuotaDefaultBytes = uint64_t{256} << 20;  // the default size limit of the tree

// These values are part of the log format.
enum class Method : uint8_t {
  kPut = 1,
  kPost = 2,
  kDelete = 3,
  kExpire = 4,  // removes up to kExpiriesPerCommandMax nodes that have expired at `time`
  kHash = 5,    // a no-op that marks the index at which members hash their trees
};

// The fields are the parameters of etcd's /v2/keys, and mean the same.
struct Command {
  Method method = Method::kPut;
  int64_t time = 0;  // from the leader's clock
  std::string_view path;
  std::string_view value;
  std::string_view prev_value;  // empty means no condition
  uint64_t prev_index = 0;      // 0 means no condition
  std::optional<bool> prev_exist;
  std::optional<int64_t> ttl_ns;  // relative to `time`; the sum wraps around, as in etcd
  bool dir = false;
  bool recursive = false;
  bool refresh = false;
  uint64_t quota_bytes = kQuotaDefaultBytes;  // the proposer's quota, so that all members reject the same commands
};

std::string encode_command(const Command& command);
std::optional<Command> decode_command(std::string_view payload);
constexpr size_t kCommandTimeOffset = 0;  // where `time` is encoded; the leader overwrites it in forwarded commands

// etcd's errorCode.
enum class ErrorCode : uint16_t {
  kNone = 0,
  kKeyNotFound = 100,
  kCompareFailed = 101,
  kNotFile = 102,
  kNotDir = 104,
  kNodeExists = 105,
  kRootReadOnly = 107,
  kDirNotEmpty = 108,
  kUnauthorized = 110,
  kPrevValueRequired = 201,
  kTtlNotANumber = 202,
  kIndexNotANumber = 203,
  kInvalidField = 209,
  kInvalidForm = 210,
  kRefreshValue = 211,
  kRefreshTtlRequired = 212,
  kRaftInternal = 300,
  kEventIndexCleared = 401,
};

struct Error {
  ErrorCode code = ErrorCode::kNone;
  std::string cause;  // etcd's "cause" field; a path in it starts with /1 (keys) or /2 (users and roles)

  explicit operator bool() const { return code != ErrorCode::kNone; }
};

// One event, with the additional data that watchers need.
struct Change {
  std::string record;                // the serialized event, which event() decodes
  std::vector<std::string> removed;  // the paths removed together with a directory

  Event event() const;
};

struct Outcome {
  Method method = Method::kPut;
  Action action = Action::kGet;  // the attempted action
  Error error;
  uint64_t index = 0;           // the v2 modification counter (X-Etcd-Index) after the command
  std::vector<Change> changes;  // A successful kPut, kPost or kDelete has exactly one change.
};

}  // namespace fairlead::state::v2
