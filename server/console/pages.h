// Serves the console's files under /ui/, and the RPCs that it uses as JSON under /ui/api/SERVICE/METHOD. Unlike /v3/,
// these accept client certificates as users, and therefore reject all cross-site requests.
#pragma once

#include "server/gateway/gateway.h"

namespace fairlead::console {

// If the request is for the console, takes the reply and returns true.
bool serve_page(const io::World& world, net::Router& router, const gateway::GatewayOptions& options,
                const net::HttpRequest& request, net::HttpReplyPtr& reply);

}  // namespace fairlead::console
