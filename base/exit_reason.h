// The field names and exit reasons in the server's termination log, which the operator reads. See
// docs/formats/exit-reason.md.
#pragma once

namespace fairlead::exit_reason {

constexpr const char* kReasonField = "exitReason";
constexpr const char* kMessageField = "msg";

// The member belongs to an existing cluster, but its data directory is absent or empty.
constexpr const char* kDataMissing = "DataMissing";
// The data directory is not empty, but the member cannot use it.
constexpr const char* kDataDamaged = "DataDamaged";
// Any other failure. Readers treat unknown reasons like this one.
constexpr const char* kError = "Error";

}  // namespace fairlead::exit_reason
