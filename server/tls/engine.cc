#include "server/tls/engine.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstdio>

#include "base/check.h"
#include "server/tls/library.h"

namespace fairlead::tls {
namespace {

constexpr size_t kRecordBytes = 16 * 1024;

// An idle connection holds no record buffers. While more records follow, OpenSSL must not free them after each one.
void keep_buffers(SSL* ssl, bool keep) {
  if (keep)
    SSL_clear_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
  else
    SSL_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
}

bool is_address(const std::string& host) {
  ASN1_OCTET_STRING* ip = a2i_IPADDRESS(host.c_str());
  ASN1_OCTET_STRING_free(ip);
  ERR_clear_error();
  return ip != nullptr;
}

std::string printed(const unsigned char* ip, int size) {
  std::string out;
  char part[8];
  for (int i = 0; size == 4 && i < 4; ++i) out += (i ? "." : "") + std::to_string(ip[i]);
  for (int i = 0; size == 16 && i < 16; i += 2) {
    snprintf(part, sizeof part, "%s%x", i ? ":" : "", ip[i] << 8 | ip[i + 1]);
    out += part;
  }
  return out;
}

void add_names(X509* certificate, Peer& peer) {
  auto* names = static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr));
  for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
    if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
    const ASN1_STRING* value = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
    const unsigned char* data = ASN1_STRING_get0_data(value);
    int size = ASN1_STRING_length(value);
    if (name->type == GEN_DNS)
      peer.dns_names.emplace_back(reinterpret_cast<const char*>(data), static_cast<size_t>(size));
    else
      peer.ip_addresses.push_back(printed(data, size));
  }
  GENERAL_NAMES_free(names);
  ERR_clear_error();
}

// Why the other side has ended it (RFC 8446, 6), in the words that Go prints; empty: it did not say.
std::string remote_alert(unsigned long error) {
  static constexpr std::pair<int, const char*> kAlerts[] = {
      {SSL3_AD_UNEXPECTED_MESSAGE, "unexpected message"},
      {SSL3_AD_BAD_RECORD_MAC, "bad record MAC"},
      {TLS1_AD_RECORD_OVERFLOW, "record overflow"},
      {SSL3_AD_HANDSHAKE_FAILURE, "handshake failure"},
      {SSL3_AD_BAD_CERTIFICATE, "bad certificate"},
      {SSL3_AD_UNSUPPORTED_CERTIFICATE, "unsupported certificate"},
      {SSL3_AD_CERTIFICATE_REVOKED, "revoked certificate"},
      {SSL3_AD_CERTIFICATE_EXPIRED, "expired certificate"},
      {SSL3_AD_CERTIFICATE_UNKNOWN, "unknown certificate"},
      {SSL3_AD_ILLEGAL_PARAMETER, "illegal parameter"},
      {TLS1_AD_UNKNOWN_CA, "unknown certificate authority"},
      {TLS1_AD_ACCESS_DENIED, "access denied"},
      {TLS1_AD_DECODE_ERROR, "error decoding message"},
      {TLS1_AD_DECRYPT_ERROR, "error decrypting message"},
      {TLS1_AD_PROTOCOL_VERSION, "protocol version not supported"},
      {TLS1_AD_INSUFFICIENT_SECURITY, "insufficient security level"},
      {TLS1_AD_INTERNAL_ERROR, "internal error"},
      {TLS1_AD_USER_CANCELLED, "user canceled"},
      {TLS1_AD_UNRECOGNIZED_NAME, "unrecognized name"},
      {TLS13_AD_CERTIFICATE_REQUIRED, "certificate required"},
      {TLS1_AD_NO_APPLICATION_PROTOCOL, "no application protocol"},
  };
  int alert = ERR_GET_REASON(error) - SSL_AD_REASON_OFFSET;
  if (ERR_GET_LIB(error) != ERR_LIB_SSL || alert < 0 || alert > 255) return {};
  std::string out = "remote error: tls: ";
  for (auto [number, text] : kAlerts)
    if (number == alert) return out + text;
  return out + "alert(" + std::to_string(alert) + ")";
}

}  // namespace

// The BIO: OpenSSL's view of our buffers.
struct TlsBio {
  static int write(BIO* bio, const char* data, int size) {
    auto* engine = static_cast<Engine*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (!engine->out_ || size <= 0) return -1;
    engine->out_->append(data, static_cast<size_t>(size));
    return size;
  }
  static int read(BIO* bio, char* data, int size) {
    auto* engine = static_cast<Engine*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (size <= 0) return 0;
    if (!has_input(*engine)) {
      BIO_set_retry_read(bio);
      return -1;
    }
    size_t n = engine->rest_.copy(data, static_cast<size_t>(size), engine->rest_offset_);
    engine->rest_offset_ += n;
    if (n == 0) {
      n = engine->in_.copy(data, static_cast<size_t>(size));
      engine->in_.remove_prefix(n);
    }
    if (!has_input(*engine)) keep_buffers(engine->ssl_, false);
    return static_cast<int>(n);
  }
  static bool has_input(const Engine& engine) {
    return engine.rest_offset_ < engine.rest_.size() || !engine.in_.empty();
  }
  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }
  static int create(BIO* bio) {
    BIO_set_init(bio, 1);
    return 1;
  }
  static BIO_METHOD* method() {
    static BIO_METHOD* made = [] {
      BIO_METHOD* m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "fairlead");
      CHECK(m != nullptr);
      BIO_meth_set_write(m, write);
      BIO_meth_set_read(m, read);
      BIO_meth_set_ctrl(m, control);
      BIO_meth_set_create(m, create);
      return m;
    }();
    return made;
  }
  static int index() {
    static int at = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
    return at;
  }
};

Engine* Engine::of(ssl_st* ssl) { return static_cast<Engine*>(SSL_get_ex_data(ssl, TlsBio::index())); }

Engine::Engine(std::shared_ptr<const Material> material, bool server, const std::string& host,
               std::string_view protocol)
    : material_(std::move(material)), server_(server) {
  SSL_CTX* ctx = server ? material_->server() : material_->client();
  CHECK(ctx != nullptr, "cannot accept a TLS connection without a server certificate");
  ssl_ = SSL_new(ctx);
  BIO* bio = BIO_new(TlsBio::method());
  CHECK(ssl_ && bio, "out of memory");
  BIO_set_data(bio, this);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_ex_data(ssl_, TlsBio::index(), this);
  if (server) {
    SSL_set_accept_state(ssl_);
    return;
  }
  SSL_set_connect_state(ssl_);
  std::string offer = static_cast<char>(protocol.size()) + std::string(protocol);
  SSL_set_alpn_protos(ssl_, reinterpret_cast<const unsigned char*>(offer.data()), static_cast<unsigned>(offer.size()));
  if (host.empty()) return;
  X509_VERIFY_PARAM* rules = SSL_get0_param(ssl_);
  if (is_address(host)) {
    X509_VERIFY_PARAM_set1_ip_asc(rules, host.c_str());
  } else {
    X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT | X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    X509_VERIFY_PARAM_set1_host(rules, host.data(), host.size());
    SSL_set_tlsext_host_name(ssl_, host.c_str());
  }
}

Engine::~Engine() { SSL_free(ssl_); }

void Engine::begin(std::string_view in, std::string& out) {
  if (ERR_peek_error() != 0) ERR_clear_error();  // Clearing visits every slot, even of an empty queue.
  in_ = in;
  out_ = &out;
}

void Engine::end() {
  if (rest_offset_ == rest_.size()) {
    rest_.clear();
    if (rest_.capacity() > kRecordBytes) rest_.shrink_to_fit();
    rest_offset_ = 0;
  }
  if (!in_.empty()) rest_.append(in_);
  in_ = {};
  out_ = nullptr;
}

Status Engine::failure(int result) {
  int code = SSL_get_error(ssl_, result);
  if (!refusal_.empty()) {
    ERR_clear_error();
    return Status(Code::kUnauthenticated, refusal_);
  }
  long verify = SSL_get_verify_result(ssl_);
  unsigned long top = ERR_peek_error();
  if (ERR_GET_REASON(top) == SSL_R_CERTIFICATE_VERIFY_FAILED && verify != X509_V_OK) {
    ERR_clear_error();
    return Status(Code::kUnauthenticated,
                  std::string("tls: failed to verify certificate: ") + X509_verify_cert_error_string(verify));
  }
  if (ERR_GET_REASON(top) == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
    ERR_clear_error();
    return Status(Code::kUnauthenticated, "tls: client didn't provide a certificate");
  }
  if (std::string alert = remote_alert(top); !alert.empty()) {
    ERR_clear_error();
    return unavailable(std::move(alert));
  }
  return unavailable("tls: " + tls_error_text(code == SSL_ERROR_SYSCALL ? "broken connection" : "protocol error"));
}

Engine::Step Engine::handshake(std::string_view in, std::string& out) {
  begin(in, out);
  // OpenSSL parses the certificate in a ticket with the thread's default context. Null leaves that unchanged.
  OSSL_LIB_CTX* previous = OSSL_LIB_CTX_set0_default(server_ ? handshake_library() : nullptr);
  int result = SSL_do_handshake(ssl_);
  OSSL_LIB_CTX_set0_default(previous);
  Step step = Step::kDone;
  if (result != 1) {
    int code = SSL_get_error(ssl_, result);
    step = code == SSL_ERROR_WANT_READ || code == SSL_ERROR_WANT_WRITE ? Step::kMore : Step::kFailed;
    if (step == Step::kFailed) error_ = failure(result);
  }
  end();
  return step;
}

Peer Engine::peer() const {
  Peer out;
  out.version = SSL_get_version(ssl_);
  out.resumed = SSL_session_reused(ssl_) == 1;
  if (const char* name = SSL_get_servername(ssl_, TLSEXT_NAMETYPE_host_name); name && server_) out.server_name = name;
  X509* leaf = SSL_get0_peer_certificate(ssl_);
  if (!leaf) return out;
  out.verified = SSL_get_verify_mode(ssl_) != SSL_VERIFY_NONE && SSL_get_verify_result(ssl_) == X509_V_OK;
  if (out.verified) out.common_name = common_name_of(leaf);
  add_names(leaf, out);
  return out;
}

bool Engine::names_address(const std::string& address) const {
  X509* leaf = SSL_get0_peer_certificate(ssl_);
  return !leaf || certificate_matches(leaf, address);
}

Engine::Read Engine::read(std::string_view in, std::span<char> into, std::string& out) {
  begin(in, out);
  Read got;
  keep_buffers(ssl_, TlsBio::has_input(*this));
  while (got.bytes < into.size() && (TlsBio::has_input(*this) || SSL_pending(ssl_) > 0)) {
    size_t n = 0;
    int result = SSL_read_ex(ssl_, into.data() + got.bytes, into.size() - got.bytes, &n);
    if (result == 1) {
      got.bytes += n;
      continue;
    }
    int code = SSL_get_error(ssl_, result);
    if (code == SSL_ERROR_ZERO_RETURN) {
      got.end = true;
    } else if (code != SSL_ERROR_WANT_READ) {
      got.error = failure(result);
    }
    break;
  }
  end();
  return got;
}

bool Engine::holds_input() const { return !rest_.empty() || SSL_pending(ssl_) > 0; }

bool Engine::write_record(std::string_view bytes) {
  size_t n = 0;
  return SSL_write_ex(ssl_, bytes.data(), bytes.size(), &n) == 1 && n == bytes.size();
}

size_t Engine::write(std::span<const std::string_view> parts, size_t bytes_max, std::string& out) {
  static thread_local std::unique_ptr<char[]> record(new char[kRecordBytes]);
  begin({}, out);
  size_t total = 0, taken = 0, next = 0;
  for (std::string_view part : parts) total += part.size();
  total = std::min(total, bytes_max);
  std::string_view part;
  const auto take = [&](size_t size_max) {
    while (part.empty()) part = parts[next++];
    const std::string_view piece = part.substr(0, size_max);
    part.remove_prefix(piece.size());
    return piece;
  };
  while (taken < total) {
    const size_t size = std::min(kRecordBytes, total - taken);
    std::string_view plain = take(size);
    if (plain.size() < size) {
      for (size_t n = plain.copy(record.get(), size); n < size;) n += take(size - n).copy(record.get() + n, size - n);
      plain = {record.get(), size};
    }
    keep_buffers(ssl_, taken + size < total);
    if (!write_record(plain)) break;
    taken += size;
  }
  end();
  return taken;
}

void Engine::close(std::string& out) {
  begin({}, out);
  if (SSL_is_init_finished(ssl_)) SSL_shutdown(ssl_);
  ERR_clear_error();
  end();
}

}  // namespace fairlead::tls
