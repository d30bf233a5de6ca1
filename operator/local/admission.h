// When the operator runs locally without Kubernetes, kubectl talks to a simulated API server. This adds what that
// server lacks for writes: strict field validation, more patch types and deletion protection. Thread-safe.
#pragma once

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

// Validates a write to a resource and converts it to a form that the API server accepts.
Status admit_write(const apisim::Server& server, apisim::HttpRequest& request);

// Creates the objects of a YAML file, as `kubectl apply` would.
Status create_from_file(apisim::Server& server, const std::string& path);

// Returns `size` characters of the alphabet, chosen by the operating system's random source.
std::string random_text(size_t size, std::string_view alphabet = "0123456789abcdef");

}  // namespace fairlead::local
