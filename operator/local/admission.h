// What kube-apiserver does to the writes of people, beyond what operator/sim does to the operator's. Threads: any.
#pragma once

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

// Checks a request that has a target and is no GET, and changes it into a form that the HTTP front understands.
Status admit_write(const apisim::Server& server, apisim::HttpRequest& request);

// Creates the objects of a YAML file, as `kubectl apply` would.
Status create_from_file(apisim::Server& server, const std::string& path);

// Characters of the alphabet, from the operating system's random source.
std::string random_text(size_t size, std::string_view alphabet = "0123456789abcdef");

}  // namespace fairlead::local
