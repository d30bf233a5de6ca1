// The reasons for which the discovery service rejects a request, and their status codes in each protocol.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "server/state/v2_command.h"

namespace fairlead::discovery_service {

namespace v2 = state::v2;

enum class Reason : uint8_t {
  kUnknownToken,
  kUnknownKey,
  kDuplicateId,
  kOtherProtocol,  // A token that is in use with v2 was used with v3, or the reverse.
  kForbidden,
  kUnauthenticated,
  kMalformed,
  kUnavailable,
  kTokensLimit,
  kSizeLimit,        // The requested cluster size is too large.
  kEntriesLimit,     // Too many members have registered with the token.
  kEntryBytesLimit,  // A member's registration is too large.
  kWritesLimit,      // Too many writes are in progress.
  kWaitsLimit,       // Too many requests are waiting for members to register.
};
constexpr size_t kReasonCount = static_cast<size_t>(Reason::kWaitsLimit) + 1;

struct Rejection {
  Reason reason = Reason::kUnavailable;
  std::string cause;
};

struct ReasonCodes {
  std::string_view label;  // the metric label
  int http_status = 0;
  v2::ErrorCode error_code = v2::ErrorCode::kNone;
  std::string_view message;  // the "message" field of a v2 error
  Code grpc_code = Code::kInternal;
};
const ReasonCodes& codes_of(Reason reason);

Rejection unknown_token();
Rejection not_available(std::string_view cause);

// Counts rejected requests by reason.
class Rejections {
 public:
  void count(Reason reason) { ++counts_.at(static_cast<size_t>(reason)); }
  uint64_t total(Reason reason) const { return counts_.at(static_cast<size_t>(reason)); }
  Status count_as_status(const Rejection& rejection);  // Counts it and returns its gRPC status.

 private:
  std::array<uint64_t, kReasonCount> counts_{};
};

}  // namespace fairlead::discovery_service
