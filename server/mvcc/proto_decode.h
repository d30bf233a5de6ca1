// Decodes protobuf KV requests from clients and from etcd's WAL. It is hand-written because this is the hot path:
// decoded requests point into the message, so a put copies its key and value only once, into the log entry.
//
// proto/rpc.proto defines the fields. The usual protobuf rules apply: unknown fields are skipped, the last value of a
// duplicated scalar wins, a field with the wrong wire type is treated as unknown, and nesting is limited.
#pragma once

#include <string_view>

#include "base/status.h"
#include "server/mvcc/types.h"

namespace fairlead::mvcc {

// The nesting limit for transactions. It is above the default --max-txn-ops and below the log decoder's limit.
constexpr int kNestingMax = 500;

// Malformed input returns kInternal with grpc-go's message, "grpc: error unmarshalling request: ...".
Status decode(std::string_view in, RangeRequest& out);
Status decode(std::string_view in, PutRequest& out);
Status decode(std::string_view in, DeleteRangeRequest& out);
Status decode(std::string_view in, TxnRequest& out);
Status decode(std::string_view in, CompactRequest& out);

}  // namespace fairlead::mvcc
