#include "ctl/client/http_get.h"

#include "ctl/client/address.h"

namespace fairlead::ctl {

http::Response http_get(const std::string& endpoint, const std::string& path, const TlsOptions& tls,
                        std::chrono::nanoseconds timeout) {
  const Address address = parse_address(endpoint, wants_tls(tls));
  const std::string host = address.unix_path.empty() ? address.text() : "localhost";
  http::Client client({.ca = {.file = tls.cacert},
                       .certificate = {.file = tls.cert},
                       .key = {.file = tls.key},
                       .server_name = tls.server_name,
                       .skip_verify = tls.skip_verify});
  return client.send({.url = (address.secure ? "https://" : "http://") + host + path,
                      .unix_socket = address.unix_path,
                      .deadline = http::Clock::now() + timeout});
}

}  // namespace fairlead::ctl
