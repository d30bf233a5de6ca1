#include "server/tls/context.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <string_view>

#include "base/text.h"
#include "base/x509/x509.h"
#include "base/x509_issuer.h"
#include "server/tls/engine.h"
#include "server/tls/etcd_rules.h"
#include "server/tls/gate.h"
#include "server/tls/library.h"
#include "server/tls/tickets.h"

namespace fairlead::tls {
namespace {

template <typename T, void (*Free)(T*)>
struct Deleter {
  void operator()(T* p) const { Free(p); }
};
using CrlPtr = std::unique_ptr<X509_CRL, Deleter<X509_CRL, X509_CRL_free>>;
using CtxPtr = std::unique_ptr<SSL_CTX, Deleter<SSL_CTX, SSL_CTX_free>>;

int no_password(char*, int, int, void*) { return 0; }

Result<std::string> read_file(io::Disk& disk, const std::string& path) {
  ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk.open(path, io::OpenMode::kRead));
  ASSIGN_OR_RETURN(uint64_t size, file->size());
  if (size > kTlsFileBytesMax) return invalid_argument(path + " is too large to be a certificate file");
  std::string out(size, '\0');
  ASSIGN_OR_RETURN(size_t got, file->read_at(0, out));
  out.resize(got);
  return out;
}

Status use_certificate(SSL_CTX* ctx, const std::string& cert_path, std::string_view cert_pem,
                       const std::string& key_path, std::string_view key_pem) {
  const Result<x509::Chain> parsed = x509::parse_certificates(cert_pem, /*strict=*/false);
  if (!parsed.is_ok()) return invalid_argument("tls: failed to find any PEM data in certificate input " + cert_path);
  const x509::Chain& chain = *parsed;
  const Result<std::shared_ptr<EVP_PKEY>> key = x509::parse_key(key_pem);
  if (!key.is_ok()) return invalid_argument("tls: failed to find a private key in " + key_path);
  if (SSL_CTX_use_certificate(ctx, chain[0].get()) != 1)
    return invalid_argument("tls: cannot use the certificate " + cert_path + ": " + tls_error_text("unknown error"));
  for (size_t i = 1; i < chain.size(); ++i) {
    if (SSL_CTX_add1_chain_cert(ctx, chain[i].get()) != 1)
      return invalid_argument("tls: cannot use the chain in " + cert_path + ": " + tls_error_text("unknown error"));
  }
  if (SSL_CTX_use_PrivateKey(ctx, key->get()) != 1 || SSL_CTX_check_private_key(ctx) != 1) {
    ERR_clear_error();
    return invalid_argument("tls: private key does not match public key: " + cert_path + ", " + key_path);
  }
  return {};
}

// h2 before HTTP/1.1 for who offers both, as etcd: a gRPC client may, and pages are served over either.
int choose_alpn(SSL*, const unsigned char** out, unsigned char* out_size, const unsigned char* in, unsigned size,
                void*) {
  for (std::string_view wanted : {kHttp2, kHttp1}) {
    for (unsigned at = 0; at < size; at += 1 + in[at]) {
      if (std::string_view(reinterpret_cast<const char*>(in + at + 1), in[at]) != wanted) continue;
      *out = in + at + 1;
      *out_size = in[at];
      return SSL_TLSEXT_ERR_OK;
    }
  }
  return SSL_TLSEXT_ERR_ALERT_FATAL;
}

// What a certificate may be used for is said by its extended key usage alone, as in Go. OpenSSL asks for a signing key
// in clients' certificates too, and many have "keyEncipherment" alone.
bool may_be_used(X509* certificate, bool leaf, bool by_server) {
  uint32_t wanted = XKU_ANYEKU | (by_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT);
  return (X509_get_extended_key_usage(certificate) & wanted) != 0 && (leaf || X509_check_ca(certificate) > 0);
}

// Returns whether Go, and so etcd, accepts the certificate despite the error that OpenSSL reports.
bool is_accepted_by_go(X509_STORE_CTX* store, bool from_server) {
  X509* certificate = X509_STORE_CTX_get_current_cert(store);
  const bool is_leaf = X509_STORE_CTX_get_error_depth(store) == 0;
  if (X509_STORE_CTX_get_error(store) == X509_V_ERR_INVALID_PURPOSE)
    return may_be_used(certificate, is_leaf, from_server);
  if (is_issued_by_ca_of_same_name(store, from_server ? XKU_SSL_SERVER : XKU_SSL_CLIENT)) return true;
  const char* host = X509_VERIFY_PARAM_get0_host(X509_STORE_CTX_get0_param(store), 0);
  return X509_STORE_CTX_get_error(store) == X509_V_ERR_HOSTNAME_MISMATCH && is_leaf && host != nullptr &&
         certificate_matches(certificate, host);
}

std::vector<X509*> certificates_of(STACK_OF(X509) * stack, X509* first = nullptr) {
  std::vector<X509*> chain;
  if (first != nullptr) chain.push_back(first);
  for (int i = 0; i < sk_X509_num(stack); ++i) chain.push_back(sk_X509_value(stack, i));
  return chain;
}

// Called for each certificate of a chain that is good so far, from the root to the leaf, and for what is wrong.
int verify_certificate(int good, X509_STORE_CTX* store) {
  auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  int depth = X509_STORE_CTX_get_error_depth(store);
  if (!good) {
    if (!is_accepted_by_go(store, !SSL_is_server(ssl))) return 0;
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
  }
  if (depth > 0 && !is_marked_as_ca(X509_STORE_CTX_get_current_cert(store))) {
    X509_STORE_CTX_set_error(store, X509_V_ERR_INVALID_CA);
    return 0;
  }
  Engine* engine = Engine::of(ssl);
  std::string why = engine->material().refusal(X509_STORE_CTX_get_current_cert(store), depth == 0);
  if (why.empty() && depth == 0)
    engine->material().warn_if_etcd_rejects(certificates_of(X509_STORE_CTX_get0_chain(store)));
  if (why.empty()) return 1;
  engine->set_refusal(std::move(why));
  X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
  return 0;
}

Status load_authorities(SSL_CTX* ctx, const Config& config, std::string_view pem, bool server) {
  X509_STORE* store = SSL_CTX_get_cert_store(ctx);
  // Go takes every certificate of the file as a root, an intermediate too.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_TRUSTED_FIRST);
  if (config.trusted_ca_file.empty()) {
    SSL_CTX_set_default_verify_paths(ctx);
    X509_STORE_set_check_issued(store, has_issued);
    return {};
  }
  const Result<x509::Chain> list = x509::parse_certificates(pem, /*strict=*/false);
  if (!list.is_ok()) return invalid_argument("tls: no certificate in " + config.trusted_ca_file);
  X509_STORE_set_check_issued(store, has_likely_issued);
  std::set<unsigned long> names;  // hashes
  for (const std::shared_ptr<X509>& one : *list) {
    // A signature costs as much as the rest of the check, so it is looked at twice only where that decides something.
    if (!names.insert(X509_subject_name_hash(one.get())).second) X509_STORE_set_check_issued(store, has_issued);
    if (X509_STORE_add_cert(store, one.get()) != 1)
      return invalid_argument("tls: cannot use " + config.trusted_ca_file + ": " + tls_error_text("unknown error"));
    if (server) SSL_CTX_add_client_CA(ctx, one.get());
  }
  return {};
}

// If the certificate file has no intermediate CAs, adds them from the trusted CAs. OpenSSL would otherwise build and
// verify this chain in every handshake. An incomplete chain is not an error, because the peer may have the rest.
void complete_chain(SSL_CTX* ctx) {
  SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(ctx, &chain);
  if (chain || !SSL_CTX_get0_certificate(ctx)) return;
  SSL_CTX_build_cert_chain(ctx, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  ERR_clear_error();
}

Status set_protocol(SSL_CTX* ctx, const Config& config) {
  ASSIGN_OR_RETURN(int version_min, tls_version(config.version_min));
  ASSIGN_OR_RETURN(int version_max, tls_version(config.version_max));
  ASSIGN_OR_RETURN(Ciphers ciphers, tls_ciphers(config.cipher_suites));
  if (ciphers.tls12.empty()) version_min = TLS1_3_VERSION;
  SSL_CTX_set_min_proto_version(ctx, version_min == 0 ? TLS1_2_VERSION : version_min);
  SSL_CTX_set_max_proto_version(ctx, version_max);
  if (!ciphers.tls12.empty() && SSL_CTX_set_cipher_list(ctx, ciphers.tls12.c_str()) != 1)
    return invalid_argument("--cipher-suites: none of the suites can be used: " + tls_error_text("unknown error"));
  if (SSL_CTX_set_ciphersuites(ctx, ciphers.tls13.c_str()) != 1)
    return internal_error("cannot set the TLS 1.3 cipher suites: " + tls_error_text("unknown error"));
  SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE |
                               SSL_OP_PRIORITIZE_CHACHA);
  // Like Go, accept RSA keys of 1024 bits, and do not apply a CA's constraints on DNS names to the common name.
  SSL_CTX_set_security_level(ctx, 1);
  X509_VERIFY_PARAM_set_hostflags(SSL_CTX_get0_param(ctx), X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  // An idle connection holds no record buffers.
  SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  return {};
}

Status check_no_common_name(SSL_CTX* ctx, const std::string& cert_path) {
  X509* leaf = SSL_CTX_get0_certificate(ctx);
  const std::string name = leaf ? common_name_of(leaf) : "";
  return name.empty() ? Status() : failed_precondition("cert has non empty Common Name (" + name + "): " + cert_path);
}

int64_t not_after(SSL_CTX* ctx) {
  const X509* leaf = SSL_CTX_get0_certificate(ctx);
  return leaf ? x509::unix_seconds(X509_get0_notAfter(leaf)) : 0;
}

std::string serial_of(const ASN1_INTEGER* number) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(number)),
          static_cast<size_t>(ASN1_STRING_length(number))};
}

Result<std::set<std::string>> revoked_in(std::string_view file, const std::string& path) {
  auto* start = reinterpret_cast<const unsigned char*>(file.data());
  CrlPtr crl(d2i_X509_CRL(nullptr, &start, static_cast<long>(file.size())));
  if (!crl) {
    const std::shared_ptr<BIO> bio(BIO_new_mem_buf(file.data(), static_cast<int>(file.size())), BIO_free);
    crl.reset(PEM_read_bio_X509_CRL(bio.get(), nullptr, no_password, nullptr));
  }
  ERR_clear_error();
  if (!crl) return invalid_argument("tls: " + path + " contains no certificate revocation list");
  std::set<std::string> out;
  STACK_OF(X509_REVOKED)* list = X509_CRL_get_REVOKED(crl.get());
  for (int i = 0; i < sk_X509_REVOKED_num(list); ++i)
    out.insert(serial_of(X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(list, i))));
  return out;
}

}  // namespace

std::string tls_error_text(std::string_view fallback) {
  unsigned long code = ERR_get_error();
  ERR_clear_error();
  if (code == 0) return std::string(fallback);
  const char* reason = ERR_reason_error_string(code);
  return reason ? reason : std::string(fallback);
}

std::string common_name_of(x509_st* certificate) {
  X509_NAME* subject = X509_get_subject_name(certificate);
  int at = -1;
  for (int next = at; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) at = next;
  if (at < 0) return {};
  unsigned char* text = nullptr;
  int size = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size < 0) return {};
  std::string out(reinterpret_cast<char*>(text), static_cast<size_t>(size));
  OPENSSL_free(text);
  return out;
}

bool certificate_matches(x509_st* certificate, const std::string& host) {
  std::string address = host;
  if (address.size() > 2 && address.front() == '[' && address.back() == ']')
    address = address.substr(1, address.size() - 2);
  if (x509::is_ip_address(address)) return X509_check_ip_asc(certificate, address.c_str(), 0) == 1;
  ERR_clear_error();
  // X509_check_host() rejects wildcards that Go accepts, such as *.etcd and those with an underscore in the name.
  std::string name = lower_case(host);
  if (name.ends_with('.')) name.pop_back();
  if (name.empty()) return false;
  const size_t dot = name.find('.');
  const std::string wildcard = dot == 0 || dot == std::string::npos ? name : "*" + name.substr(dot);
  return std::ranges::any_of(x509::alternative_names(certificate), [&](const std::string& pattern) {
    return !x509::is_ip_address(pattern) && (lower_case(pattern) == name || lower_case(pattern) == wildcard);
  });
}

Material::~Material() {
  SSL_CTX_free(server_);
  SSL_CTX_free(client_);
}

std::string Material::refusal(x509_st* certificate, bool leaf) const {
  if (!crl_error_.empty()) return crl_error_;
  if (!revoked_.empty()) {
    std::string serial = serial_of(X509_get0_serialNumber(certificate));
    if (revoked_.contains(serial)) return "transport: certificate serial " + encode_hex(serial) + " revoked";
  }
  if (!leaf || (config_.allowed_names.empty() && config_.allowed_hostnames.empty())) return {};
  std::string name = common_name_of(certificate);
  for (const std::string& allowed : config_.allowed_names)
    if (allowed == name) return {};
  for (const std::string& allowed : config_.allowed_hostnames)
    if (certificate_matches(certificate, allowed)) return {};
  return "client certificate authentication failed";
}

void Material::warn_if_etcd_rejects(std::span<x509_st* const> chain) const {
  constexpr size_t kWarningsMax = 100;
  for (const EtcdRejection& rejection : find_etcd_rejections(chain)) {
    const std::lock_guard lock(warned_mutex_);
    if (warned_.size() < kWarningsMax && warned_.insert(rejection.subject + rejection.reason).second)
      log_->warn("accepted a certificate that etcd and other Go programs reject; replace it",
                 {{"subject", rejection.subject}, {"reason", rejection.reason}});
  }
}

struct Context::Files {
  std::string cert, key, client_cert, client_key, ca, crl;
  Status error;  // of the first file that could not be read, the revocation list aside
  Status crl_error;
  bool operator==(const Files& o) const = default;
};

Context::Context(const io::World& world, Config config) : world_(world), config_(std::move(config)) {}

Context::~Context() = default;

Context::Files Context::read_files() const {
  Files out;
  auto read = [&](const std::string& path, std::string& into) {
    if (path.empty()) return Status();
    Result<std::string> got = read_file(*world_.disk, path);
    if (!got.is_ok()) return got.status();
    into = *std::move(got);
    return Status();
  };
  for (auto [path, into] :
       {std::pair{&config_.cert_file, &out.cert}, std::pair{&config_.key_file, &out.key},
        std::pair{&config_.client_cert_file, &out.client_cert}, std::pair{&config_.client_key_file, &out.client_key},
        std::pair{&config_.trusted_ca_file, &out.ca}}) {
    Status status = read(*path, *into);
    if (!status.is_ok() && out.error.is_ok()) out.error = status;
  }
  out.crl_error = read(config_.crl_file, out.crl);
  return out;
}

Result<std::shared_ptr<const Material>> Context::build(const Files& files) const {
  RETURN_IF_ERROR(files.error);
  std::shared_ptr<Material> m(new Material);
  m->config_ = config_;
  m->log_ = world_.log;
  if (!config_.empty()) {
    CtxPtr server(SSL_CTX_new_ex(handshake_library(), nullptr, TLS_server_method()));
    RETURN_IF_ERROR(set_protocol(server.get(), config_));
    RETURN_IF_ERROR(use_certificate(server.get(), config_.cert_file, files.cert, config_.key_file, files.key));
    if (config_.wants_client_certificate()) {
      RETURN_IF_ERROR(load_authorities(server.get(), config_, files.ca, true));
      SSL_CTX_set_verify(server.get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, verify_certificate);
    }
    SSL_CTX_set_alpn_select_cb(server.get(), choose_alpn, nullptr);
    enable_session_tickets(server.get());
    complete_chain(server.get());
    m->not_after_seconds_ = not_after(server.get());
    m->server_ = server.release();
  }
  CtxPtr client(SSL_CTX_new(TLS_client_method()));
  RETURN_IF_ERROR(set_protocol(client.get(), config_));
  bool own = !config_.client_cert_file.empty();
  if (own)
    RETURN_IF_ERROR(use_certificate(client.get(), config_.client_cert_file, files.client_cert, config_.client_key_file,
                                    files.client_key));
  else if (!config_.empty())
    RETURN_IF_ERROR(use_certificate(client.get(), config_.cert_file, files.cert, config_.key_file, files.key));
  if (config_.forbid_common_name)
    RETURN_IF_ERROR(check_no_common_name(client.get(), own ? config_.client_cert_file : config_.cert_file));
  RETURN_IF_ERROR(load_authorities(client.get(), config_, files.ca, false));
  complete_chain(client.get());
  if (!config_.self_signed) SSL_CTX_set_verify(client.get(), SSL_VERIFY_PEER, verify_certificate);
  m->client_ = client.release();
  for (SSL_CTX* own_side : {m->server_, m->client_}) {
    STACK_OF(X509)* issuers = nullptr;
    if (own_side == nullptr || SSL_CTX_get0_chain_certs(own_side, &issuers) != 1) continue;
    m->warn_if_etcd_rejects(certificates_of(issuers, SSL_CTX_get0_certificate(own_side)));
  }
  if (!config_.crl_file.empty()) {
    if (!files.crl_error.is_ok()) {
      m->crl_error_ = files.crl_error.message();
    } else if (auto revoked = revoked_in(files.crl, config_.crl_file); revoked.is_ok()) {
      m->revoked_ = *std::move(revoked);
    } else {
      m->crl_error_ = revoked.status().message();
    }
  }
  return std::shared_ptr<const Material>(std::move(m));
}

Status Context::take(const Files& files, io::Nanos now) {
  Result<std::shared_ptr<const Material>> built = build(files);
  if (!built.is_ok()) return built.status();
  material_ = *std::move(built);
  files_ = std::make_unique<Files>(files);
  built_at_ = now;
  not_after_seconds_ = material_->not_after_seconds();
  return {};
}

Result<std::shared_ptr<Context>> Context::create(const io::World& world, Config config) {
  RETURN_IF_ERROR(check_tls_config(config));
  std::shared_ptr<Context> context(new Context(world, std::move(config)));
  io::Nanos now = world.loop->now();
  context->checked_at_ = now;
  RETURN_IF_ERROR(context->take(context->read_files(), now));
  if (!context->material_->crl_error_.empty()) return invalid_argument(context->material_->crl_error_);
  return context;
}

static_assert(kTlsStepsAtOnceMax == 1, "concurrent handshake steps would need a lock here");

std::shared_ptr<const Material> Context::current(io::Nanos now) {
  if (now - checked_at_ < kTlsRecheckInterval) return material_;
  checked_at_ = now;
  Files files = read_files();
  bool changed = !(files == *files_);
  if (!changed && now - built_at_ < kTlsTicketKeyLife) return material_;
  Status status = take(files, now);
  if (!status.is_ok()) {
    ++reload_failures_;
    if (last_error_ != status.message())
      world_.log->warn("failed to reload TLS files; keeping the previous ones",
                       {{"cert-file", config_.cert_file}, {"error", status.message()}});
    last_error_ = status.message();
    Files mixed = *files_;
    mixed.crl = files.crl;
    mixed.crl_error = files.crl_error;
    if (!(mixed == *files_) && take(mixed, now).is_ok()) ++reloads_;
    return material_;
  }
  last_error_.clear();
  if (!changed) return material_;
  ++reloads_;
  world_.log->info(
      "reloaded TLS files",
      {{"cert-file", config_.cert_file}, {"trusted-ca-file", config_.trusted_ca_file}, {"crl-file", config_.crl_file}});
  return material_;
}

}  // namespace fairlead::tls
