// What changes the v2 tree, as the payload of a log entry of kind kEntryV2 (docs/formats/v2.md), and what comes of it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/state/v2_record.h"

namespace fairlead::state::v2 {

constexpr uint64_t kQuotaDefaultBytes = uint64_t{256} << 20;

// The numbers are format.
enum class Method : uint8_t {
  kPut = 1,
  kPost = 2,
  kDelete = 3,
  kExpire = 4,  // removes what has expired by `time`, kExpiriesPerCommandMax at most
  kHash = 5,    // changes nothing: the point of the log at which members compare their trees
};

// The fields are the parameters of etcd's /v2/keys, and mean the same.
struct Command {
  Method method = Method::kPut;
  int64_t time = 0;  // by the leader's clock
  std::string_view path;
  std::string_view value;
  std::string_view prev_value;  // empty: no condition
  uint64_t prev_index = 0;      // 0: no condition
  std::optional<bool> prev_exist;
  std::optional<int64_t> ttl_ns;  // from `time` on; the sum wraps around, as etcd's does
  bool dir = false;
  bool recursive = false;
  bool refresh = false;
  uint64_t quota_bytes = kQuotaDefaultBytes;  // of the member that proposes: so all members refuse the same commands
};

std::string encode_command(const Command& command);
std::optional<Command> decode_command(std::string_view payload);
constexpr size_t kCommandTimeOffset = 0;  // in the payload, 8 bytes: a leader overwrites them in what is forwarded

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
  std::string cause;  // a path in it has its namespace

  explicit operator bool() const { return code != ErrorCode::kNone; }
};

// One event, with what watchers need beside it.
struct Change {
  std::string record;                // encode_event()
  std::vector<std::string> removed;  // the paths that went with a directory

  Event event() const;
};

struct Outcome {
  Method method = Method::kPut;
  Action action = Action::kGet;  // what was tried
  Error error;
  uint64_t index = 0;           // of the tree, afterwards
  std::vector<Change> changes;  // one, unless it failed or the method is kExpire or kHash
};

}  // namespace fairlead::state::v2
