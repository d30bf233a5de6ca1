// One watch stream: an exchange whose answer is a line of JSON for each event.
//
// A watch without events is healthy: not every server sends bookmarks, and none does before a resource's first event.
// What ends a dead one is TCP keepalive (dial.h), and the server's own limit: it closes the stream after `timeout`, so
// that one which lasts kWatchOverrunMax longer is dead, also behind a proxy that keeps the connection up.
#pragma once

#include <chrono>
#include <stop_token>

#include "base/http/client.h"
#include "operator/kube/api.h"

namespace fairlead::kube {

inline constexpr size_t kWatchLineBytesMax = 8u << 20;
inline constexpr std::chrono::seconds kWatchOverrunMax{30};

// How long a stream may take, and be silent. Only longer than the server's limit is too long.
std::chrono::milliseconds watch_time_max(const WatchOptions& options);

// `request`: ready but for its callbacks. Errors: as Api::watch.
Status watch_events(http::Client& client, http::Request request, const Gvr& gvr, const WatchOptions& options,
                    const WatchHandler& handler, const std::stop_token& stop);

}  // namespace fairlead::kube
