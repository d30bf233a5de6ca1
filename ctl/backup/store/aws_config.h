// Reads the AWS CLI's configuration: environment variables, and profiles in ~/.aws/config and ~/.aws/credentials.
#pragma once

#include <initializer_list>
#include <map>
#include <string>

#include "base/status.h"

namespace fairlead::backup {

struct Profile {
  std::string name;
  std::map<std::string, std::string> settings;  // nested keys have a dot: "s3.addressing_style"

  std::string get(const std::string& key) const {
    const auto at = settings.find(key);
    return at == settings.end() ? "" : at->second;
  }
};

// Returns the trimmed value of the first environment variable that is not empty, or `fallback`.
std::string env_value(std::initializer_list<const char*> names, const std::string& fallback = "");

// Merges both files; the credentials file takes precedence. A missing profile is an error, except for "default".
Result<Profile> load_profile(const std::string& name);
// Loads the profile that AWS_PROFILE selects. Returns an empty profile if AWS_ACCESS_KEY_ID is set.
Result<Profile> selected_profile();

// Reads a settings or token file and trims surrounding white space.
Result<std::string> read_credentials_file(const std::string& path);

std::string aws_host(const std::string& service, const std::string& region);  // "s3.eu-west-1.amazonaws.com"

}  // namespace fairlead::backup
