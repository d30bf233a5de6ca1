// A browser adds its client certificate to every request for a server, also when a page of another site has made it.
#pragma once

#include "server/net/http.h"

namespace fairlead::net {

// Returns whether a page of another site has made the request, and a client certificate has admitted it.
bool borrows_certificate(const HttpRequest& request);

// A proxy calls this before it forwards a request. The member sees neither the client's certificate nor its Host header.
void prepare_origin_for_member(HttpRequest& request);

}  // namespace fairlead::net
