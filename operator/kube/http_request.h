// Converts a Kubernetes API request to its HTTP method, path, query, content type and body.
#pragma once

#include <string>
#include <string_view>

#include "operator/kube/api.h"

namespace fairlead::kube {

std::string_view method_of(Verb verb);
inline bool is_log(const Request& request) { return request.verb == Verb::kGet && request.subresource == "log"; }

// Returns the path and query. `continue_token` selects the next page of a list, and is empty for the first page.
std::string target_of(const Request& request, const std::string& continue_token = "");
std::string watch_target(const Gvr& gvr, const WatchOptions& options);

// These functions apply only to writes.
std::string_view content_type_of(Verb verb);
std::string body_of(const Request& request);

}  // namespace fairlead::kube
