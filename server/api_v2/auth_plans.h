// What a change of users, roles or the switch writes and answers. Functions of their arguments only.
//
// Each write is conditional on the node as it was read. If one fails, the change is planned again.
// Errors have etcd's words: kInvalidArgument is 400, kPermissionDenied 403, kNotFound 404, kAlreadyExists 409.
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
  std::optional<std::string> value;        // none: delete
  std::optional<uint64_t> modified_index;  // none: the node must not exist

  v2::Command command() const;  // it holds views of this
};

struct AuthPlan {
  std::vector<AuthWrite> writes;  // in order; at least one
  std::string_view event;         // for the log
  int status = 200;
  std::string body;
};

// The body of a PUT to the user or role `name`.
Result<User> read_user_request(std::string_view name, std::string_view body);
Result<Role> read_role_request(std::string_view name, std::string_view body);

// The request's password has been replaced by its hash.
Result<AuthPlan> plan_put_user(const v2::Tree& tree, const User& request);
Result<AuthPlan> plan_delete_user(const v2::Tree& tree, std::string_view name);
Result<AuthPlan> plan_put_role(const v2::Tree& tree, const Role& request);
Result<AuthPlan> plan_delete_role(const v2::Tree& tree, std::string_view name);
Result<AuthPlan> plan_enable(const v2::Tree& tree);
Result<AuthPlan> plan_disable(const v2::Tree& tree);

}  // namespace fairlead::api_v2
