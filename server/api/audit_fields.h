// Decides which fields of a gRPC request and its response the audit log records.
#pragma once

#include <span>
#include <string_view>

#include "server/audit/line.h"
#include "server/net/router.h"

namespace fairlead::api {

// Returns true for a Txn that only reads, and for a request that only lists alarms.
bool is_read_only(const net::Router::Route& route, std::string_view request);
// For a Txn, this adds the keys of the branch that ran. Without a response it adds those of both branches.
void add_request_fields(audit::Line& line, const net::Router::Route& route, std::string_view request,
                        std::span<const Bytes> response);
// These add the IDs and keys that the server has chosen.
void add_response_fields(audit::Line& line, const net::Router::Route& route, std::string_view request,
                         std::string_view response);
void add_response_fields(audit::Line& line, std::string_view path, const net::HttpResponse& response);
int64_t revision_of_response(const net::Router::Route& route, std::span<const Bytes> response);  // 0 if it has none

}  // namespace fairlead::api
