// Resolves a backup URL to a Store and a directory or object in it. The URL has one of these forms:
//
//   s3://BUCKET/PREFIX   with the settings and credentials of the AWS CLI
//   /DIR, file:///DIR, and any other path
#pragma once

#include <memory>
#include <string>

#include "ctl/backup/store/s3_store.h"
#include "ctl/backup/store/store.h"

namespace fairlead::backup {

struct Location {
  std::unique_ptr<Store> store;
  std::string name;  // a directory or object, without surrounding slashes; empty for the entire bucket

  std::string dir() const { return name.empty() ? "" : name + "/"; }
  std::string url() const { return store->url(name); }
};

// The values of the --s3-* flags, which take precedence over the environment.
struct S3Flags {
  std::string endpoint, region, ca_file, addressing_style, encryption, kms_key_id;
};

bool is_url(const std::string& text);  // s3:// or file://, and not a path
Result<Location> open_location(const std::string& url, const S3Flags& flags);

}  // namespace fairlead::backup
