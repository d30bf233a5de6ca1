// Helpers that read Kubernetes objects. Built-in kinds are not validated here, so a field may have any type.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/text.h"
#include "operator/apiserver/server.h"

namespace fairlead::local {

using apisim::ObjectPtr;
using kube::at;
using kube::bool_at;
using kube::int_at;
using kube::Json;
using kube::string_at;

// The element of a list whose `field` is `value`, or null.
inline const Json& element_with(const Json& list, std::string_view field, std::string_view value) {
  static const Json kNone;
  for (const Json& element : list) {
    if (string_at(element, {field}) == value) return element;
  }
  return kNone;
}

inline const Json& condition_of(const Json& object, std::string_view type) {
  return element_with(at(object, {"status", "conditions"}), "type", type);
}
inline bool is_ready(const Json& object) { return string_at(condition_of(object, "Ready"), {"status"}) == "True"; }

inline bool has_terminated(const Json& pod) {
  const std::string phase = string_at(pod, {"status", "phase"});
  return phase == "Succeeded" || phase == "Failed";
}

inline std::string text_of(const Json& value) {
  return value.is_string() ? value.get<std::string>() : value.is_null() ? "" : value.dump();
}

// Resolves a container port that is given by number or name. Returns 0 for an unknown name.
inline int port_number(const Json& container, const Json& port) {
  if (port.is_number_integer()) return port.get<int>();
  return static_cast<int>(int_at(element_with(at(container, {"ports"}), "name", text_of(port)), {"containerPort"}));
}

// Returns the CustomResourceDefinition of a resource, or null for a built-in resource.
inline ObjectPtr definition_of(const apisim::Server& server, const kube::Gvr& gvr) {
  return server.find(kube::gvr::kCustomResourceDefinitions, {"", gvr.resource + "." + gvr.group});
}

// Replaces invalid UTF-8, which cannot be serialized as JSON.
inline std::string valid_utf8(std::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    uint32_t rune = 0;
    const size_t size = decode_rune(bytes, rune);
    append_rune(text, size > 0 ? rune : 0xFFFD);
    bytes.remove_prefix(size > 0 ? size : 1);
  }
  return text;
}

// Runs `work` and converts the exception that nlohmann/json throws for a field of the wrong type into an error.
inline Status catch_malformed(const std::function<Status()>& work) {
  try {
    return work();
  } catch (const Json::exception& error) {
    return invalid_argument("malformed object: " + valid_utf8(error.what()));
  }
}

}  // namespace fairlead::local
