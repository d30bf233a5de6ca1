// The answers that the pages of the v2 API have in common, as etcd words them.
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

// As Go's http.Error(), which ends the line.
net::HttpResponse plain_error(int status, std::string_view text);
// {"message":...}: of /v2/members, /v2/stats and /v2/auth.
net::HttpResponse message_error(int status, std::string_view message);
// {"errorCode":...}: of /v2/keys.
net::HttpResponse key_error(const v2::Error& error, uint64_t index);
net::HttpResponse with_cluster_id(net::HttpResponse response, ClusterId cluster);

// False after it has answered 405.
bool allow_method(const net::HttpRequest& request, net::HttpReply& reply,
                  std::initializer_list<std::string_view> methods);

}  // namespace fairlead::api_v2
