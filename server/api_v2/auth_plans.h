// Pure functions that compute the writes and the response for a change to v2 users, roles or the auth-enabled flag.
//
// Each write requires that its v2 node is unchanged since it was read. If one fails, the change is planned again.
// Errors use etcd's messages: kInvalidArgument is 400, kPermissionDenied 403, kNotFound 404, kAlreadyExists 409.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/api_v2/auth_rules.h"

namespace fairlead::api_v2 {

struct AuthWrite {
  std::string path;
  std::optional<std::string> value;        // nullopt deletes the node
  std::optional<uint64_t> modified_index;  // nullopt requires that the node does not exist

  v2::Command command() const;  // the result points into this object
};

struct AuthPlan {
  std::vector<AuthWrite> writes;  // in order; at least one
  std::string_view event;         // the log message
  int status = 200;               // the HTTP status of the response
  std::string body;
};

// Parses the body of a PUT request for the user or role `name`.
Result<User> read_user_request(std::string_view name, std::string_view body);
Result<Role> read_role_request(std::string_view name, std::string_view body);

// The caller must first replace the request's password with its hash.
Result<AuthPlan> plan_put_user(const v2::Tree& tree, const User& request);
Result<AuthPlan> plan_delete_user(const v2::Tree& tree, std::string_view name);
Result<AuthPlan> plan_put_role(const v2::Tree& tree, const Role& request);
Result<AuthPlan> plan_delete_role(const v2::Tree& tree, std::string_view name);
Result<AuthPlan> plan_enable(const v2::Tree& tree);
Result<AuthPlan> plan_disable(const v2::Tree& tree);

}  // namespace fairlead::api_v2
