// Serves Watch streams for etcd's v3 discovery protocol, in which the members of a new cluster register under a shared
// token. Only registrations produce events. If this server also serves the regular etcd API, a stream's first request
// decides whether the stream goes to that API or to the discovery service. Requests are processed one at a time, and
// the number and duration of watches are limited (waits.h). Runs on the event loop.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "server/discovery_service/registry.h"
#include "server/net/router.h"

namespace fairlead::discovery_service {

// A stream is closed if its client leaves more than this many bytes unread, not counting the last response.
constexpr size_t kWatchQueueBytesMax = 256 << 10;
// A watch on an unknown token is canceled only after this delay, because etcd always reopens a canceled watch at once.
constexpr io::Nanos kUnknownTokenPause = 5 * io::kSecond;

// Returns true if the discovery service, rather than the regular API, should handle the call.
using IsForService = std::function<bool(const net::ServerCall& call, std::string_view token)>;

// `fallback` is the regular Watch handler, or empty. It must outlive the call.
std::unique_ptr<net::CallHandler> make_watch_handler(io::Loop& loop, node::Node& node, Registry& registry,
                                                     const net::StreamMethod& fallback, IsForService is_for_service);

}  // namespace fairlead::discovery_service
