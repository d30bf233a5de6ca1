#include "ctl/cli/flag_check.h"

#include <algorithm>
#include <cstdio>
#include <set>

#include "ctl/cli/exit.h"

namespace fairlead::ctl {
namespace {

// Whether the command has the flag, and it was given with a value.
bool has_value(const Context& context, std::string_view name) {
  const Flag* flag = context.command().find(name);
  return flag != nullptr && flag->changed && !flag->value.empty() && (flag->kind != Kind::kBool || context.on(name));
}

bool must_not_be_empty(const Context& context, const std::string& flag) {
  static const std::set<std::string_view> kAlways = {"data-dir",  "backup-dir", "backup-name", "dest-cacert",
                                                     "dest-cert", "dest-key",   "with-value",  "swap-with-value"};
  const Command& verb = context.command();
  if (flag == "name") return verb.name() == "restore";
  if (flag == "prefix") return verb.parent() != nullptr && verb.parent()->name() == "check";
  if (flag == "dest-prefix") return has_value(context, "prefix") && !has_value(context, "no-dest-prefix");
  if (flag == "discovery-srv") return !has_value(context, "endpoints") && getenv("ETCDCTL_ENDPOINTS") == nullptr;
  return kAlways.contains(flag) || ((verb.name() == "replicate" || verb.name() == "switchover") &&
                                    (flag.starts_with("from") || flag.starts_with("to-")));
}

void check_if_empty(const Context& context, const Flag& flag) {
  if (!flag.changed || !flag.value.empty()) return;
  if (must_not_be_empty(context, flag.name))
    fail(kExitBadArgs, "--" + flag.name + " is empty. Give it a value, or " +
                           (flag.name == "dest-prefix" ? "use --no-dest-prefix" : "omit the flag"));
  // The commands reject empty values of these flags themselves.
  static const std::set<std::string_view> kHandled = {"cacert", "cert",      "key",    "endpoints",
                                                      "to",     "write-out", "s3-sse", "s3-sse-kms-key-id"};
  if (!kHandled.contains(flag.name)) fprintf(stderr, "Warning: --%s is empty\n", flag.name.c_str());
}

}  // namespace

void check_ignored_flags(const Context& context) {
  for (const Flag& flag : context.command().own_flags()) check_if_empty(context, flag);
  for (const Command* command = &context.command(); command != nullptr; command = command->parent())
    for (const Flag& flag : command->global_flags()) check_if_empty(context, flag);

  for (const auto& [flag, winner] : {std::pair{"cacert", "insecure-skip-tls-verify"},
                                     {"user", "auth-jwt-token"},
                                     {"new-user-password", "no-password"}})
    if (has_value(context, flag) && has_value(context, winner))
      fprintf(stderr, "Warning: --%s has no effect with --%s\n", flag, winner);

  for (const auto& [flag, name] : {std::pair{"password", "user"},
                                   {"key", "cert"},
                                   {"dest-password", "dest-user"},
                                   {"discovery-srv-name", "discovery-srv"}}) {
    const Flag* needed = context.command().find(name);
    if (has_value(context, flag) && needed != nullptr && needed->value.empty() &&
        getenv(environment_name("ETCDCTL", *needed).c_str()) == nullptr)
      fprintf(stderr, "Warning: --%s has no effect without --%s\n", flag, name);
  }

  const auto check_tls = [&](std::initializer_list<const char*> flags, const std::vector<std::string>& endpoints) {
    const auto is_plain = [](const std::string& endpoint) { return endpoint.starts_with("http://"); };
    for (const char* flag : flags)
      if (has_value(context, flag) && std::ranges::any_of(endpoints, is_plain))
        fprintf(stderr, "Warning: --%s has no effect on an http:// endpoint, which is not encrypted\n", flag);
  };
  if (has_value(context, "endpoints"))
    check_tls({"cacert", "cert", "ca-file", "cert-file", "insecure-skip-tls-verify"}, context.list("endpoints"));
  check_tls({"dest-cacert", "dest-cert"}, context.args());
  if (context.command().find("from-cacert") == nullptr) return;
  check_tls({"from-cacert", "from-cert"}, context.list("from"));
  check_tls({"to-cacert", "to-cert"}, context.list("to"));
  if (context.command().find("to") == nullptr) return;  // `promote` acts on the cluster in --endpoints.
  for (const char* flag : {"endpoints", "discovery-srv"})
    if (has_value(context, flag)) fprintf(stderr, "Warning: --%s has no effect with --from and --to\n", flag);
}

}  // namespace fairlead::ctl
