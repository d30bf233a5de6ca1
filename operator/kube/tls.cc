#include "operator/kube/tls.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/x509/x509.h"

namespace fairlead::kube {
namespace {

// libcurl alone would accept the common name of a certificate that has no subjectAltName.
void require_alternative_name(SSL_CTX* context, const std::string& name) {
  X509_VERIFY_PARAM* rules = SSL_CTX_get0_param(context);
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  if (X509_VERIFY_PARAM_set1_ip_asc(rules, name.c_str()) != 1) X509_VERIFY_PARAM_set1_host(rules, name.c_str(), 0);
}

Status validate(const http::Options& options) {
  const auto in = [](const std::string& what, const Status& status) {
    return status.is_ok() ? status : invalid_argument(what + ": " + std::string(status.message()));
  };
  if (!options.ca.empty()) RETURN_IF_ERROR(in("CA certificate", x509::parse_certificates(options.ca.text).status()));
  if (options.certificate.empty() != options.key.empty())
    return invalid_argument("client certificate and client key must be set together");
  if (options.certificate.empty()) return {};
  const Result<x509::Chain> chain = x509::parse_certificates(options.certificate.text);
  RETURN_IF_ERROR(in("client certificate", chain.status()));
  return in("client key", x509::check_key(chain->front().get(), options.key.text));
}

}  // namespace

TlsSource::TlsSource(const ConnectionConfig& config, const Url& server) {
  latest_.connect_timeout = kConnectTimeout;
  if (!server.secure()) return;
  latest_.server_name = config.tls_server_name;
  latest_.skip_verify = config.insecure_skip_tls_verify;
  const std::string& host = config.tls_server_name.empty() ? server.host : config.tls_server_name;
  latest_.configure_tls = [name = host.substr(0, host.find('%'))](void* context) {  // without an IPv6 zone
    require_alternative_name(static_cast<SSL_CTX*>(context), name);
  };
  const auto add = [&](http::Pem& pem, const std::string& text, const std::string& path) {
    pem.text = text;
    if (!path.empty()) files_.emplace_back(ReloadedFile(path), &pem);
  };
  add(latest_.ca, config.ca_pem, config.ca_file);
  add(latest_.certificate, config.client_certificate_pem, config.client_certificate_file);
  add(latest_.key, config.client_key_pem, config.client_key_file);
}

Status TlsSource::reload() {
  for (auto& [file, pem] : files_) {
    ASSIGN_OR_RETURN(pem->text, file.text());
  }
  if (valid_ && valid_->ca == latest_.ca && valid_->certificate == latest_.certificate && valid_->key == latest_.key)
    return {};
  RETURN_IF_ERROR(validate(latest_));
  valid_ = std::make_shared<const http::Options>(latest_);
  return {};
}

Result<std::shared_ptr<const http::Options>> TlsSource::current() {
  const std::lock_guard lock(mutex_);
  const Status reloaded = reload();
  if (!valid_) return reloaded;
  return valid_;
}

}  // namespace fairlead::kube
