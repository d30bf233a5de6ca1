// Probes a server to diagnose what gRPC does not report: whether it uses TLS, and which certificates it presents.
// The handshake accepts any certificate, so that an invalid one can be described; verify() returns the error or "".
// Calls block until one overall deadline. libcurl cannot do this: docs/decisions/0027-tls-probes-use-openssl.md.
#pragma once

#include <openssl/ssl.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "ctl/client/address.h"
#include "ctl/client/client.h"
#include "server/diagnosis/findings.h"

namespace fairlead::ctl {

using diagnosis::Certificate;

// All of a PEM file. Empty where there is none.
std::vector<Certificate> read_certificates(const std::string& file);

// An error for a file of these flags that no connection could be made with.
Status check_tls_files(const TlsOptions& tls);

class Wire {
 public:
  using Clock = std::chrono::steady_clock;
  ~Wire();
  Wire(const Wire&) = delete;
  Wire& operator=(const Wire&) = delete;

  static Result<std::unique_ptr<Wire>> open(const Address& address, const TlsOptions& tls, Clock::time_point until);

  const std::vector<Certificate>& certificates() const { return certificates_; }  // leaf first
  const std::string& verify() const { return verify_; }
  // Says that the certificate is for other names, whoever has signed it; "" if it is valid for the server's name.
  const std::string& wrong_name() const { return wrong_name_; }

  // Returns whether the response to an unencrypted GET /version has status 200.
  bool serves_plain_http();

 private:
  Wire() = default;
  Status connect(const Address& address);
  Status shake_hands(const Address& address, const TlsOptions& tls);
  Status wait(short events);
  Status tls_failed(int result, const char* what);

  int fd_ = -1;
  std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context_{nullptr, SSL_CTX_free};
  std::unique_ptr<SSL, decltype(&SSL_free)> ssl_{nullptr, SSL_free};
  Clock::time_point until_;
  std::vector<Certificate> certificates_;
  std::string verify_;
  std::string wrong_name_;
};

}  // namespace fairlead::ctl
