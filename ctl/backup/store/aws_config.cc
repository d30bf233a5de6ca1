#include "ctl/backup/store/aws_config.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "base/backup_reason.h"
#include "base/text.h"
#include "base/text_file.h"
#include "base/url.h"

namespace fairlead::backup {
namespace {

// The profile of a section header: [NAME] in the credentials file, [profile NAME] or [default] in the config file.
std::string_view section_profile(std::string_view line, bool in_config) {
  constexpr std::string_view kPrefix = "profile ";
  std::string_view name = trimmed(line.substr(1, line.find(']') - 1));
  if (!in_config || name == "default") return name;
  if (!name.starts_with(kPrefix)) return "";
  name = trimmed(name.substr(kPrefix.size()));
  return name.starts_with('"') || name.starts_with('\'') ? name.substr(1, name.size() - 2) : name;
}

// Removes a comment that follows white space, and quotes around the value. Neither can be part of a key or a name.
std::string_view plain_value(std::string_view value) {
  for (size_t i = 1; i < value.size(); ++i)
    if ((value[i] == '#' || value[i] == ';') && (value[i - 1] == ' ' || value[i - 1] == '\t'))
      value = value.substr(0, i);
  value = trimmed(value);
  const bool is_quoted = value.size() >= 2 && (value[0] == '"' || value[0] == '\'') && value.back() == value[0];
  return is_quoted ? value.substr(1, value.size() - 2) : value;
}

// Returns whether the file has the profile.
Result<bool> merge_profile(std::string path, bool is_config, Profile& profile) {
  if (path.starts_with("~/")) path.replace(0, 1, env_value({"HOME"}));
  if (std::error_code error; !std::filesystem::exists(path, error)) return false;
  ASSIGN_OR_RETURN(const std::string text, read_credentials_file(path));
  std::istringstream lines(text);
  bool found = false, inside = false;
  std::string parent;  // with its dot
  size_t parent_indent = 0;
  for (std::string raw; std::getline(lines, raw);) {
    const std::string_view line = trimmed(raw);
    if (line.empty() || line[0] == '#' || line[0] == ';') continue;
    if (line[0] == '[') {
      inside = section_profile(line, is_config) == profile.name;
      found |= inside;
      parent.clear();
      continue;
    }
    if (!inside) continue;
    const size_t separator = line.find_first_of("=:"), indent = raw.find_first_not_of(" \t");
    if (separator == std::string_view::npos)  // the line is not shown, because it may be a secret
      return invalid_argument(path + ": profile " + profile.name + " has a line that is not NAME = VALUE");
    const std::string key = lower_case(trimmed(line.substr(0, separator)));
    if (indent <= parent_indent) parent.clear();
    const std::string_view rest = line.substr(separator + 1);
    // A command has its own rules for quotes.
    if (const std::string_view value = key == "credential_process" ? trimmed(rest) : plain_value(rest);
        !value.empty()) {
      profile.settings[parent + key] = value;
    } else if (parent.empty()) {
      parent = key + ".";
      parent_indent = indent;
    }
  }
  return found;
}

}  // namespace

std::string env_value(std::initializer_list<const char*> names, const std::string& fallback) {
  for (const char* name : names)
    if (const char* value = getenv(name); value != nullptr && *value != '\0') return std::string(trimmed(value));
  return fallback;
}

Result<std::string> read_credentials_file(const std::string& path) {
  constexpr std::streamsize kFileBytesMax = 4 << 20;
  std::string text(kFileBytesMax, '\0');
  std::ifstream file(path);
  if (file.read(text.data(), kFileBytesMax)) return invalid_argument(path + " is too large for a credentials file");
  if (!file.eof()) return failure(Reason::kAccessDenied, "cannot read " + path + ": " + strerror(errno));
  return std::string(trimmed(plain_text({text.data(), static_cast<size_t>(file.gcount())})));
}

Result<Profile> load_profile(const std::string& name) {
  const std::string config = env_value({"AWS_CONFIG_FILE"}, "~/.aws/config");
  const std::string credentials = env_value({"AWS_SHARED_CREDENTIALS_FILE"}, "~/.aws/credentials");
  Profile profile{name, {}}, overrides{name, {}};
  ASSIGN_OR_RETURN(const bool in_config, merge_profile(config, true, profile));
  ASSIGN_OR_RETURN(const bool in_credentials, merge_profile(credentials, false, overrides));
  if (!in_config && !in_credentials && name != "default")
    return invalid_argument("the profile '" + name + "' is neither in " + config + " (as [profile " + name +
                            "]) nor in " + credentials);
  if (overrides.settings.contains("aws_access_key_id")) profile.settings.erase("aws_session_token");
  overrides.settings.merge(profile.settings);
  return overrides;
}

Result<Profile> selected_profile() {
  if (!env_value({"AWS_ACCESS_KEY_ID"}).empty()) return Profile();
  return load_profile(env_value({"AWS_PROFILE", "AWS_DEFAULT_PROFILE"}, "default"));
}

std::string aws_host(const std::string& service, const std::string& region) {
  return service + "." + region + ".amazonaws.com" + (region.starts_with("cn-") ? ".cn" : "");
}

}  // namespace fairlead::backup
