// How requests are written in HTTP: method, path and query, content type, body. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "operator/kube/api.h"

namespace fairlead::kube {

std::string_view method_of(Verb verb);
inline bool is_log(const Request& request) { return request.verb == Verb::kGet && request.subresource == "log"; }

// `continue_token`: of the list's next page; empty: its first.
std::string target_of(const Request& request, const std::string& continue_token = "");
std::string watch_target(const Gvr& gvr, const WatchOptions& options);

// For writes.
std::string_view content_type_of(Verb verb);
std::string body_of(const Request& request);

}  // namespace fairlead::kube
