// Decides what the audit log says about each gRPC method: its kind of event, and which fields of its request.
#pragma once

#include <span>
#include <string_view>

#include "server/audit/line.h"
#include "server/net/router.h"

namespace fairlead::api {

// A method that is not listed counts as administration, so that it is logged by default.
audit::Event event_of_method(const net::Router::Route& route);
// Returns true for a Txn that only reads, and for a request that only lists alarms.
bool is_read_only(const net::Router::Route& route, std::string_view request);
// For a Txn, this adds the keys of the branch that ran. Without a response it adds those of both branches.
void add_request_fields(audit::Line& line, const net::Router::Route& route, std::string_view request,
                        std::span<const Bytes> response);
int64_t revision_of_response(const net::Router::Route& route, std::span<const Bytes> response);  // 0 if it has none

}  // namespace fairlead::api
