#include "base/backup_reason.h"

#include <utility>

namespace fairlead::backup {

std::string_view reason_name(Reason reason) {
  switch (reason) {
    case Reason::kInvalidArgument:
      return "InvalidArgument";
    case Reason::kAccessDenied:
      return "AccessDenied";
    case Reason::kClockSkewed:
      return "ClockSkewed";
    case Reason::kNoSuchBucket:
      return "NoSuchBucket";
    case Reason::kNotFound:
      return "NotFound";
    case Reason::kAlreadyExists:
      return "AlreadyExists";
    case Reason::kStoreFull:
      return "StoreFull";
    case Reason::kDiskFull:
      return "DiskFull";
    case Reason::kUnsupported:
      return "Unsupported";
    case Reason::kUntrustedCertificate:
      return "UntrustedCertificate";
    case Reason::kUnreachable:
      return "Unreachable";
    case Reason::kWrongKey:
      return "WrongKey";
    case Reason::kDamaged:
      return "Damaged";
    case Reason::kClusterUnavailable:
      return "ClusterUnavailable";
    case Reason::kError:
      break;
  }
  return "Error";
}

Reason reason_of(const Status& status) {
  const auto reason = static_cast<Reason>(status.code());
  return reason_name(reason) == "Error" ? Reason::kError : reason;
}

Status failure(Reason reason, std::string message) { return {static_cast<Code>(reason), std::move(message)}; }

}  // namespace fairlead::backup
