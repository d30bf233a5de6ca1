// Reports what Fairlead would do with the flags and environment variables of an etcd member.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/diagnosis/findings.h"

namespace fairlead::ctl {

struct EtcdSettings {
  std::vector<std::string> flags;  // without the name of the program
  std::map<std::string, std::string> variables;
};

// Reads NAME=VALUE items, separated by newlines as in /etc/default/etcd, or by NUL bytes as in /proc/PID/environ.
std::map<std::string, std::string> parse_environment_file(std::string_view text);
// Returns a setting that the text names in a form which parse_environment_file() skips, such as YAML. Otherwise "".
std::string find_skipped_variable(std::string_view text);

// Uses the server's own parser, but reports every setting that it refuses instead of only the first.
diagnosis::Findings check_etcd_settings(const EtcdSettings& settings, const std::string& member);

}  // namespace fairlead::ctl
