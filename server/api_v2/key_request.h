// Parses and validates a request to /v2/keys. If a request has several errors, this reports the one that etcd would.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/net/http.h"
#include "server/state/v2_command.h"

namespace fairlead::api_v2 {

constexpr std::string_view kKeysPrefix = "/v2/keys";

struct KeyRequest {
  std::optional<state::v2::Method> method;  // nullopt for GET and HEAD
  std::string path;                         // the key, prefixed with "/1", the internal directory of client keys
  std::string value;
  std::string prev_value;
  uint64_t prev_index = 0;
  uint64_t wait_index = 0;
  std::optional<bool> prev_exist;
  std::optional<uint64_t> ttl;  // seconds
  bool dir = false;
  bool recursive = false;
  bool refresh = false;
  bool wait = false;
  bool stream = false;
  bool quorum = false;
  bool no_value_on_success = false;

  // The request's path must begin with kKeysPrefix.
  state::v2::Error parse(const net::HttpRequest& request);
  // Returns the command for a write request. It points into this object.
  state::v2::Command command() const;
};

}  // namespace fairlead::api_v2
