// Implements the v2 commands auth, user and role.
#include <optional>
#include <utility>

#include "base/join.h"
#include "base/text.h"
#include "ctl/v2/cluster.h"
#include "ctl/v2/documents.h"
#include "ctl/v2/terminal.h"
#include "ctl/v2/verbs.h"

namespace fairlead::ctl::v2 {
namespace {

// Returns the body of a successful response, and exits otherwise.
std::string call(Cluster& cluster, const Request& request) {
  Reply reply = cluster.must_send(request);
  if (reply.status != 200 && reply.status != 201)
    fail_plain(parse_message(reply.body).value_or("unexpected status code " + std::to_string(reply.status)));
  return std::move(reply.body);
}

template <typename T>
T require_valid_json(std::optional<T> document) {
  if (!document) fail_plain("client: response is invalid json");
  return std::move(*document);
}

// kind: "user" or "role".
std::string path_of(const std::string& kind, const std::string& name) { return "/v2/auth/" + kind + "s/" + name; }

const std::string& name_of(const Context& c, const std::string& kind) {
  if (c.args().size() != 1) fail_plain(kind == "user" ? "Please provide a username" : "Please provide a role name");
  return c.args()[0];
}

// `fields` follow the name in the body.
Request change(const std::string& kind, const std::string& name, const std::string& fields) {
  return json_request("PUT", path_of(kind, name), "{\"" + kind + "\":" + json_string(name) + "," + fields + "}");
}

void switch_auth(Context& c, bool on) {
  if (!c.args().empty()) fail_plain("No arguments accepted");
  Cluster cluster(c);
  call(cluster, plain_request(on ? "PUT" : "DELETE", "/v2/auth/enable"));
  print(on ? "Authentication Enabled\n" : "Authentication Disabled\n");
}

void list_names(Context& c, const std::string& kind) {
  if (!c.args().empty()) fail_plain("No arguments accepted");
  Cluster cluster(c);
  for (const std::string& name :
       require_valid_json(parse_names(call(cluster, plain_request("GET", "/v2/auth/" + kind + "s")), kind)))
    print(name + "\n");
}

void remove_named(Context& c, const std::string& kind) {
  const std::string& name = name_of(c, kind);
  Cluster cluster(c);
  call(cluster, plain_request("DELETE", path_of(kind, name)));
  print((kind == "user" ? "User " : "Role ") + name + " removed\n");
}

void set_password(Cluster& cluster, const std::string& name, const std::string& password) {
  Request request = change("user", name, "\"password\":" + json_string(password));
  request.secret = true;
  call(cluster, request);
}

void add_user(Context& c) {
  const std::string& given = name_of(c, "user");
  Cluster cluster(c);
  const size_t colon = given.find(':');
  const std::string name = given.substr(0, colon);
  set_password(cluster, name, colon == std::string::npos ? prompt_password("New password: ") : given.substr(colon + 1));
  print("User " + name + " created\n");
}

void change_password(Context& c) {
  const std::string& name = name_of(c, "user");
  Cluster cluster(c);
  // Check that the user exists, because setting a password would create it.
  const std::string password = prompt_password("New password: ");
  call(cluster, plain_request("GET", path_of("user", name)));
  set_password(cluster, name, password);
  print("Password updated\n");
}

void get_user(Context& c) {
  const std::string& name = name_of(c, "user");
  Cluster cluster(c);
  const User user = require_valid_json(parse_user(call(cluster, plain_request("GET", path_of("user", name)))));
  // etcdctl prints one extra space for each role.
  print("User: " + user.name + "\nRoles: " + std::string(user.roles.size(), ' ') + join(user.roles, " ") + "\n");
}

// The command's name, grant or revoke, is also the name of the JSON field.
void change_roles(Context& c) {
  if (c.list("roles").empty()) fail_plain("No roles specified; please use `--roles`");
  const std::string& name = name_of(c, "user");
  Cluster cluster(c);
  call(cluster, change("user", name, json_string(c.command().name()) + ":" + json_list(c.list("roles"))));
  print("User " + name + " updated\n");
}

Role read_role(Cluster& cluster, const std::string& name) {
  return require_valid_json(parse_role(call(cluster, plain_request("GET", path_of("role", name)))));
}

std::string permissions(const std::string& read, const std::string& write) {
  return "{\"kv\":{\"read\":" + read + ",\"write\":" + write + "}}";
}

void add_role(Context& c) {
  const std::string& name = name_of(c, "role");
  Cluster cluster(c);
  if (cluster.must_send(plain_request("GET", path_of("role", name))).status == 200)
    fail_plain("Role " + name + " already exists");
  call(cluster, change("role", name, "\"permissions\":" + permissions("null", "null")));
  print("Role " + name + " created\n");
}

void get_role(Context& c) {
  const std::string& name = name_of(c, "role");
  Cluster cluster(c);
  const Role role = read_role(cluster, name);
  print("Role: " + role.name + "\nKV Read:\n");
  for (const std::string& path : role.read) print("\t" + path + "\n");
  print("KV Write:\n");
  for (const std::string& path : role.write) print("\t" + path + "\n");
}

std::string permissions_of_flags(const Context& c) {
  const std::string path = c.text("path");
  if (path.empty()) fail_plain("No path specified; please use `--path`");
  if (canonical_path(path) != path) fail_plain("Not canonical path; please use `--path=" + canonical_path(path) + "`");
  const bool read = c.on("read"), write = c.on("write"), both = c.on("readwrite") || c.on("rw");
  if (int{read} + int{write} + int{both} != 1)
    fail_plain("Please specify exactly one of --read, --write or --readwrite");
  return permissions(write ? "null" : json_list({path}), read ? "null" : json_list({path}));
}

void change_permissions(Context& c) {
  const std::string& verb = c.command().name();
  const std::string wanted = permissions_of_flags(c);
  const std::string& name = name_of(c, "role");
  Cluster cluster(c);
  const Role before = read_role(cluster, name);
  const Role after =
      require_valid_json(parse_role(call(cluster, change("role", name, json_string(verb) + ":" + wanted))));
  // etcdctl prints no newline here.
  if (after == before) print(verb == "grant" ? "Role unchanged; already granted" : "Role unchanged; already revoked");
  print("Role " + name + " updated\n");
}

void add_user_verbs(Command& user) {
  user.add("add <user>[:password]", "Adds a user", add_user);
  user.add("get <user>", "Shows the roles of a user", get_user);
  user.add("list", "Lists the users", [](Context& c) { list_names(c, "user"); });
  user.add("remove <user>", "Removes a user", [](Context& c) { remove_named(c, "user"); });
  for (Command* verb : {&user.add("grant <user>", "Grants roles to a user", change_roles),
                        &user.add("revoke <user>", "Revokes roles from a user", change_roles)})
    verb->flag(Kind::kList, "roles", "", "comma-separated list of roles");
  user.add("passwd <user>", "Changes the password of a user", change_password);
}

void add_role_verbs(Command& role) {
  role.add("add <role>", "Adds a role", add_role);
  role.add("get <role>", "Shows the permissions of a role", get_role);
  role.add("list", "Lists the roles", [](Context& c) { list_names(c, "role"); });
  role.add("remove <role>", "Removes a role", [](Context& c) { remove_named(c, "role"); });
  for (Command* verb : {&role.add("grant <role>", "Grants a permission to a role", change_permissions),
                        &role.add("revoke <role>", "Revokes a permission from a role", change_permissions)})
    verb->flag(Kind::kString, "path", "", "a key, or a prefix followed by *")
        .flag(Kind::kBool, "read", "false", "read permission")
        .flag(Kind::kBool, "write", "false", "write permission")
        .flag(Kind::kBool, "readwrite", "false", "read and write permission")
        .flag(Kind::kBool, "rw", "false", "the same as --readwrite");
}

}  // namespace

void add_auth_verbs(Command& root) {
  add_user_verbs(root.add("user <subcommand>", "Lists and changes the users of the v2 API"));
  add_role_verbs(root.add("role <subcommand>", "Lists and changes the roles of the v2 API"));
  Command& auth = root.add("auth <subcommand>", "Enables or disables authentication for the v2 API");
  auth.add("enable", "Enables authentication", [](Context& c) { switch_auth(c, true); });
  auth.add("disable", "Disables authentication", [](Context& c) { switch_auth(c, false); });
}

}  // namespace fairlead::ctl::v2
