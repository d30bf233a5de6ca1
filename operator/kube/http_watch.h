// Reads a Kubernetes watch, an HTTP response with one line of JSON for each event.
//
// An idle watch is healthy, because not every server sends bookmarks. TCP keepalive detects a dead connection, unless a
// proxy keeps it alive. As a second check, the server must close the stream after WatchOptions::timeout. If the stream
// is still open kWatchOverrunMax after that timeout, it is treated as dead.
#pragma once

#include <chrono>
#include <stop_token>

#include "base/http/client.h"
#include "operator/kube/api.h"

namespace fairlead::kube {

inline constexpr size_t kWatchLineBytesMax = 8u << 20;
inline constexpr std::chrono::seconds kWatchOverrunMax{30};

// Returns the maximum duration of a watch.
std::chrono::milliseconds watch_time_max(const WatchOptions& options);

// Sends `request`, which must have its URL and headers set. Returns the same errors as Api::watch.
Status watch_events(http::Client& client, http::Request request, const Gvr& gvr, const WatchOptions& options,
                    const WatchHandler& handler, const std::stop_token& stop);

}  // namespace fairlead::kube
