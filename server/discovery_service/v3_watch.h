// A Watch stream on the keys of tokens. It has events for registrations only.
//
// Beside a cluster's keyspace, the stream's first request decides whether the service or the keyspace serves it.
//
// Bounds: those of Waits, one request at a time, and kWatchQueueBytesMax. Threads: the loop.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "server/discovery_service/registry.h"
#include "server/net/router.h"

namespace fairlead::discovery_service {

constexpr size_t kWatchQueueBytesMax = 256 << 10;  // unread, beside the last response; then the stream ends
// etcd opens a canceled watch again at once, and for ever.
constexpr io::Nanos kUnknownTokenPause = 5 * io::kSecond;

using IsForService = std::function<bool(const net::ServerCall& call, std::string_view token)>;

// `others` is the keyspace's method, or empty. It must outlive the call.
std::unique_ptr<net::CallHandler> make_watch_handler(io::Loop& loop, node::Node& node, Registry& registry,
                                                     const net::StreamMethod& others, IsForService is_for_service);

}  // namespace fairlead::discovery_service
