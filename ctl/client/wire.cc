#include "ctl/client/wire.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <fstream>
#include <sstream>

#include "base/text.h"
#include "base/x509/x509.h"

namespace fairlead::ctl {
namespace {

std::string ssl_error() {
  unsigned long code = ERR_get_error();
  ERR_clear_error();
  const char* reason = code ? ERR_reason_error_string(code) : nullptr;
  return reason ? reason : "connection closed";
}

std::string name_text(const X509_NAME* name) {
  std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  X509_NAME_print_ex(out.get(), name, 0, XN_FLAG_RFC2253);
  char* data = nullptr;
  long size = BIO_get_mem_data(out.get(), &data);
  return {data, static_cast<size_t>(size)};
}

Certificate describe(X509* x) {
  return {name_text(X509_get_subject_name(x)), x509::unix_seconds(X509_get0_notBefore(x)),
          x509::unix_seconds(X509_get0_notAfter(x)), X509_check_ca(x) == 1};
}

std::string alternative_names(const X509* leaf) {
  constexpr int kNamesShownMax = 6;
  auto* names = static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(leaf, NID_subject_alt_name, nullptr, nullptr));
  STACK_OF(CONF_VALUE)* values = names == nullptr ? nullptr : i2v_GENERAL_NAMES(nullptr, names, nullptr);
  std::string text;
  for (int i = 0; i < std::min(sk_CONF_VALUE_num(values), kNamesShownMax); ++i)
    if (const char* name = sk_CONF_VALUE_value(values, i)->value) text += (text.empty() ? "" : ", ") + go_quote(name);
  if (sk_CONF_VALUE_num(values) > kNamesShownMax) text += " and others";
  sk_CONF_VALUE_pop_free(values, X509V3_conf_free);
  GENERAL_NAMES_free(names);
  return text;
}

std::string check_name(X509* leaf, const std::string& name) {
  const int fits = x509::is_ip_address(name) ? X509_check_ip_asc(leaf, name.c_str(), 0)
                                             : X509_check_host(leaf, name.c_str(), name.size(), 0, nullptr);
  if (fits == 1) return "";
  const std::string names = alternative_names(leaf);
  return "it is not valid for " + name + (names.empty() ? "" : ", only for " + names);
}

}  // namespace

std::vector<Certificate> read_certificates(const std::string& file) {
  std::vector<Certificate> out;
  std::ostringstream pem;
  pem << std::ifstream(file).rdbuf();
  if (const Result<x509::Chain> chain = x509::parse_certificates(pem.view(), false); chain.is_ok())
    for (const auto& certificate : *chain) out.push_back(describe(certificate.get()));
  return out;
}

Wire::~Wire() {
  ssl_.reset();
  if (fd_ >= 0) close(fd_);
}

Status Wire::wait(short events) {
  while (true) {
    auto left = std::chrono::duration_cast<std::chrono::milliseconds>(until_ - Clock::now()).count();
    pollfd p{fd_, events, 0};
    int n = left > 0 ? poll(&p, 1, static_cast<int>(left) + 1) : 0;
    if (n > 0) return {};
    if (n == 0) return {Code::kDeadlineExceeded, "timed out"};
    if (errno != EINTR) return unavailable(strerror(errno));
  }
}

Status Wire::connect(const Address& address) {
  sockaddr_un path{};
  addrinfo unix_socket{}, *found = &unix_socket;
  std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> list(nullptr, freeaddrinfo);
  if (!address.unix_path.empty()) {
    if (address.unix_path.size() >= sizeof path.sun_path) return invalid_argument("the path is too long for a socket");
    path.sun_family = AF_UNIX;
    strncpy(path.sun_path, address.unix_path.c_str(), sizeof path.sun_path - 1);
    unix_socket.ai_family = AF_UNIX;
    unix_socket.ai_addr = reinterpret_cast<sockaddr*>(&path);
    unix_socket.ai_addrlen = sizeof path;
  } else {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    if (int e = getaddrinfo(address.host.c_str(), address.port.c_str(), &hints, &found); e != 0)
      return unavailable("cannot resolve " + address.host + ": " + gai_strerror(e));
    list.reset(found);
  }
  Status last = unavailable("cannot resolve " + address.host);
  // A silent address holds up the next for a moment only, and stays in the race (RFC 8305).
  constexpr std::chrono::milliseconds kHeadStart{250};
  std::vector<pollfd> attempts;
  for (addrinfo* next = found; fd_ < 0 && (next || !attempts.empty());) {
    if (const addrinfo* at = next ? std::exchange(next, next->ai_next) : nullptr) {
      const int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
      if (fd < 0 || (::connect(fd, at->ai_addr, at->ai_addrlen) != 0 && errno != EINPROGRESS)) {
        last = unavailable(strerror(errno));
        close(fd);
        continue;
      }
      attempts.push_back({fd, POLLOUT, 0});
    }
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until_ - Clock::now());
    if (left.count() <= 0) {
      last = {Code::kDeadlineExceeded, "timed out"};
      break;
    }
    if (poll(attempts.data(), attempts.size(), static_cast<int>(std::min(left, kHeadStart).count())) <= 0) continue;
    const auto done = std::ranges::find_if(attempts, &pollfd::revents);
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(done->fd, SOL_SOCKET, SO_ERROR, &error, &size);
    last = error == 0 ? Status() : unavailable(strerror(error));
    if (error == 0)
      fd_ = done->fd;
    else
      close(done->fd);
    attempts.erase(done);
  }
  for (const pollfd& attempt : attempts) close(attempt.fd);
  return last;
}

Status Wire::tls_failed(int result, const char* what) {
  int error = SSL_get_error(ssl_.get(), result);
  if (error == SSL_ERROR_WANT_READ) return wait(POLLIN);
  if (error == SSL_ERROR_WANT_WRITE) return wait(POLLOUT);
  return unavailable(std::string(what) + ": " + ssl_error());
}

namespace {

Status load_files(SSL_CTX* context, const TlsOptions& tls) {
  if (!tls.cacert.empty() && !tls.skip_verify && SSL_CTX_load_verify_file(context, tls.cacert.c_str()) != 1)
    return invalid_argument(tls.cacert + ": " + ssl_error());
  if (!tls.cert.empty() && SSL_CTX_use_certificate_chain_file(context, tls.cert.c_str()) != 1)
    return invalid_argument(tls.cert + ": " + ssl_error());
  if (tls.key.empty() || SSL_CTX_use_PrivateKey_file(context, tls.key.c_str(), SSL_FILETYPE_PEM) == 1) return {};
  const bool other = !tls.cert.empty() && ERR_GET_REASON(ERR_peek_last_error()) == X509_R_KEY_VALUES_MISMATCH;
  return invalid_argument(tls.key + ": " + (other ? "the private key does not match " + tls.cert : ssl_error()));
}

}  // namespace

Status check_tls_files(const TlsOptions& tls) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
  return load_files(context.get(), tls);
}

Status Wire::shake_hands(const Address& address, const TlsOptions& tls) {
  context_.reset(SSL_CTX_new(TLS_client_method()));
  // The system's authorities take long to load.
  if (!tls.skip_verify && tls.cacert.empty()) SSL_CTX_set_default_verify_paths(context_.get());
  RETURN_IF_ERROR(load_files(context_.get(), tls));
  ssl_.reset(SSL_new(context_.get()));
  SSL_set_verify(ssl_.get(), SSL_VERIFY_NONE, nullptr);
  SSL_set_fd(ssl_.get(), fd_);
  std::string name = !tls.server_name.empty() ? tls.server_name : address.host.empty() ? "localhost" : address.host;
  if (!x509::is_ip_address(name)) SSL_set_tlsext_host_name(ssl_.get(), name.c_str());
  Status status;
  for (int n = 0; status.is_ok() && (n = SSL_connect(ssl_.get())) != 1;) status = tls_failed(n, "TLS handshake");
  // Also of a handshake that failed because the server wants a certificate of ours: it has shown its own by then.
  STACK_OF(X509)* chain = SSL_get_peer_cert_chain(ssl_.get());
  for (int i = 0; i < sk_X509_num(chain); ++i) certificates_.push_back(describe(sk_X509_value(chain, i)));
  if (certificates_.empty()) return status;
  wrong_name_ = check_name(sk_X509_value(chain, 0), name);
  const long result = SSL_get_verify_result(ssl_.get());
  if (!tls.skip_verify) verify_ = result == X509_V_OK ? wrong_name_ : X509_verify_cert_error_string(result);
  return {};
}

Result<std::unique_ptr<Wire>> Wire::open(const Address& address, const TlsOptions& tls, Clock::time_point until) {
  std::unique_ptr<Wire> wire(new Wire);
  wire->until_ = until;
  RETURN_IF_ERROR(wire->connect(address));
  if (address.secure) RETURN_IF_ERROR(wire->shake_hands(address, tls));
  return wire;
}

bool Wire::serves_plain_http() {
  constexpr std::string_view kRequest = "GET /version HTTP/1.0\r\nHost: localhost\r\n\r\n";
  std::array<char, sizeof "HTTP/1.0 200"> start{};
  return send(fd_, kRequest.data(), kRequest.size(), MSG_NOSIGNAL) > 0 && wait(POLLIN).is_ok() &&
         recv(fd_, start.data(), start.size() - 1, 0) > 0 && std::string_view(start.data()).ends_with(" 200");
}

}  // namespace fairlead::ctl
