// Converts objects to a meta.k8s.io/v1 Table with the columns that `kubectl get` prints.
#pragma once

#include <string_view>

#include "operator/local/node.h"

namespace fairlead::local {

// Evaluates the JSONPath of a printer column: fields, [N] and [?(@.field=="value")]. Returns null if nothing matches.
Json value_at(const Json& object, std::string_view path);

// `response` is one object or a list.
Json table_of(const apisim::Server& server, const kube::Gvr& gvr, const Json& response);

}  // namespace fairlead::local
