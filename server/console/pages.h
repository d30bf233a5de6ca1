// Serves the console's files under /ui/, and the RPCs that it uses as JSON under /ui/api/SERVICE/METHOD. Unlike /v3/,
// these can accept client certificates as users, and therefore reject all cross-site requests.
#pragma once

#include "server/api/api.h"

namespace fairlead::console {

// If the request is for the console, takes the reply and returns true.
bool serve_page(const io::World& world, net::Router& router, api::Api& api, const net::HttpRequest& request,
                net::HttpReplyPtr& reply);

}  // namespace fairlead::console
