// Builds the responses that the v2 endpoints share, with the same text as etcd.
#pragma once

#include <initializer_list>
#include <memory>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "server/net/http.h"
#include "server/state/v2_command.h"

namespace fairlead::api_v2 {

namespace v2 = state::v2;

using Reply = std::shared_ptr<net::HttpReply>;  // shared, because callbacks must be copyable

// Returns {"message":...}, the error format of /v2/members, /v2/stats and /v2/auth.
net::HttpResponse message_error(int status, std::string_view message);
// Returns {"errorCode":...}, the error format of /v2/keys.
net::HttpResponse key_error(const v2::Error& error, uint64_t index);
net::HttpResponse with_cluster_id(net::HttpResponse response, ClusterId cluster);

// Responds with 405 and returns false if the method is not allowed.
bool allow_method(const net::HttpRequest& request, net::HttpReply& reply,
                  std::initializer_list<std::string_view> methods);

}  // namespace fairlead::api_v2
