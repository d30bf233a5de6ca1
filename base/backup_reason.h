// The machine-readable failure reasons that backup commands write to --result-file. Each reason maps to one Status
// code, so an ordinary Status carries it through the library.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

namespace fairlead::backup {

enum class Reason : uint8_t {
  kInvalidArgument = static_cast<uint8_t>(Code::kInvalidArgument),
  kAccessDenied = static_cast<uint8_t>(Code::kPermissionDenied),
  kClockSkewed = static_cast<uint8_t>(Code::kOutOfRange),
  kNoSuchBucket = static_cast<uint8_t>(Code::kFailedPrecondition),
  kNotFound = static_cast<uint8_t>(Code::kNotFound),
  kAlreadyExists = static_cast<uint8_t>(Code::kAlreadyExists),
  kStoreFull = static_cast<uint8_t>(Code::kResourceExhausted),  // the bucket or directory of the backups
  kDiskFull = static_cast<uint8_t>(Code::kCancelled),           // the target disk of a restore
  kUnsupported = static_cast<uint8_t>(Code::kUnimplemented),    // a feature or format is not supported
  kUntrustedCertificate = static_cast<uint8_t>(Code::kUnauthenticated),
  kUnreachable = static_cast<uint8_t>(Code::kUnavailable),
  kWrongKey = static_cast<uint8_t>(Code::kAborted),  // the encryption key is missing or does not match
  kDamaged = static_cast<uint8_t>(Code::kDataLoss),
  kClusterUnavailable = static_cast<uint8_t>(Code::kDeadlineExceeded),
  kError = static_cast<uint8_t>(Code::kUnknown),  // anything else
};

std::string_view reason_name(Reason reason);  // "AccessDenied"
Reason reason_of(const Status& status);
Status failure(Reason reason, std::string message);

}  // namespace fairlead::backup
