// Turns a ConnectionConfig into options for the HTTP client, and reloads certificate files when they change.
// Verification follows Go: a trusted CA may be an intermediate, and the server's name must be in subjectAltName.
#pragma once

#include <memory>
#include <mutex>
#include <string>

#include "base/http/client.h"
#include "base/url.h"
#include "operator/kube/http_api.h"
#include "operator/kube/reloaded_file.h"

namespace fairlead::kube {

// Thread-safe.
class TlsSource {
 public:
  TlsSource(const ConnectionConfig& config, const Url& server);

  // Returns the same pointer until a file changes. While the files are invalid, as they may be during a rotation, the
  // previous options stay in use. Fails only if they have never been valid.
  Result<std::shared_ptr<const http::Options>> current();

 private:
  Status reload();

  std::mutex mutex_;                                        // guards all other members
  http::Options latest_;                                    // not validated yet
  std::vector<std::pair<ReloadedFile, http::Pem*>> files_;  // each file and the field of latest_ that it fills
  std::shared_ptr<const http::Options> valid_;              // the last options that passed validation
};

}  // namespace fairlead::kube
