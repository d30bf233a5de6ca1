#include "server/discovery_service/rejection.h"

namespace fairlead::discovery_service {

// etcd's v2 client repeats a read after a 5xx, and prints the body of a 4xx. Its v3 client backs off after kUnavailable.
const ReasonCodes& codes_of(Reason reason) {
  using enum v2::ErrorCode;
  static constexpr std::array<ReasonCodes, kReasonCount> kCodes = {{
      {"unknown_token", 404, kKeyNotFound, "Key not found", Code::kNotFound},
      {"unknown_key", 404, kKeyNotFound, "Key not found", Code::kNotFound},
      {"duplicate_id", 412, kNodeExists, "Key already exists", Code::kAlreadyExists},
      {"other_protocol", 409, kCompareFailed, "Wrong discovery protocol", Code::kFailedPrecondition},
      {"forbidden", 403, kUnauthorized, "Forbidden", Code::kPermissionDenied},
      {"unauthenticated", 401, kUnauthorized, "The request requires user authentication", Code::kUnauthenticated},
      {"malformed", 400, kInvalidField, "Invalid field", Code::kInvalidArgument},
      {"unavailable", 503, kRaftInternal, "Raft Internal Error", Code::kUnavailable},
      {"tokens_limit", 429, kRaftInternal, "Too many tokens", Code::kResourceExhausted},
      {"size_limit", 400, kInvalidField, "Invalid field", Code::kInvalidArgument},
      {"entries_limit", 429, kRaftInternal, "Too many entries", Code::kResourceExhausted},
      {"entry_bytes_limit", 413, kInvalidField, "Entry too large", Code::kInvalidArgument},
      {"writes_limit", 503, kRaftInternal, "Too many writes", Code::kUnavailable},
      {"waits_limit", 503, kRaftInternal, "Too many waiting requests", Code::kUnavailable},
  }};
  return kCodes.at(static_cast<size_t>(reason));
}

Rejection unknown_token() {
  return {Reason::kUnknownToken, "the discovery token is unknown or has expired: get a new one from /new?size=N"};
}

Rejection not_available(std::string_view cause) { return {Reason::kUnavailable, std::string(cause)}; }

Status Rejections::count_as_status(const Rejection& rejection) {
  count(rejection.reason);
  return {codes_of(rejection.reason).grpc_code, "discovery service: " + rejection.cause};
}

}  // namespace fairlead::discovery_service
