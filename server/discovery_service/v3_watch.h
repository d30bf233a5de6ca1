// Serves Watch streams on the keys of discovery tokens. Only registrations produce events.
//
// If the member also serves the regular API, the first request of a stream selects the handler. Requests are processed
// one at a time, and the number and duration of watches are limited (waits.h). Runs on the event loop.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "server/discovery_service/registry.h"
#include "server/net/router.h"

namespace fairlead::discovery_service {

// A stream is closed if more than this is unread, not counting the last response.
constexpr size_t kWatchQueueBytesMax = 256 << 10;
// Delays canceling a watch on an unknown token, because etcd reopens a canceled watch immediately and indefinitely.
constexpr io::Nanos kUnknownTokenPause = 5 * io::kSecond;

// Returns true if the discovery service, rather than the regular API, should handle the call.
using IsForService = std::function<bool(const net::ServerCall& call, std::string_view token)>;

// `fallback` is the regular Watch handler, or empty. It must outlive the call.
std::unique_ptr<net::CallHandler> make_watch_handler(io::Loop& loop, node::Node& node, Registry& registry,
                                                     const net::StreamMethod& fallback, IsForService is_for_service);

}  // namespace fairlead::discovery_service
