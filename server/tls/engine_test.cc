// Tests the server's Engine against a plain OpenSSL client, because Fairlead's own client does not resume sessions.
#include "server/tls/engine.h"

#include <gtest/gtest.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <cstdlib>
#include <ctime>
#include <filesystem>
#include <fstream>

#include "base/check.h"
#include "base/x509/x509.h"
#include "server/io/real/world.h"
#include "server/tls/test_pki.h"

namespace fairlead::tls {
namespace {

using test::Cert;
using test::make_cert;

constexpr long kDaySeconds = 24 * 3600;
constexpr long kIntermediateSerial = 5, kClientSerial = 7;

// The parameter is the TLS version.
struct TlsEngine : testing::TestWithParam<int> {
  TlsEngine() {
    CHECK(mkdtemp(directory.data()) != nullptr);
    issue({kDaySeconds, kDaySeconds, kDaySeconds});
  }
  ~TlsEngine() override { std::filesystem::remove_all(directory); }

  std::string write_file(const std::string& name, const std::string& content) const {
    std::ofstream(directory + "/" + name) << content;
    return directory + "/" + name;
  }

  struct Lifetimes {
    long root, intermediate, client;
  };
  void issue(Lifetimes seconds) {
    root = make_cert({.common_name = "root", .to_seconds = seconds.root, .authority = true}, nullptr);
    intermediate = make_cert(
        {.common_name = "sub", .serial = kIntermediateSerial, .to_seconds = seconds.intermediate, .authority = true},
        &root);
    alice = make_cert({.common_name = "alice", .serial = kClientSerial, .to_seconds = seconds.client}, &intermediate);
    const Cert own = make_cert({.common_name = "server"}, &intermediate);
    config.cert_file = write_file("cert", own.cert_pem);
    config.key_file = write_file("key", own.key_pem);
    config.trusted_ca_file = write_file("ca", root.cert_pem);
    config.crl_file = write_file("crl", test::make_crl(root, {}, false));
    restart();
  }
  void restart() { context = Context::create(real->world(), config).value(); }

  std::string client_output() const {
    std::string bytes(BIO_ctrl_pending(SSL_get_wbio(client.get())), '\0');
    BIO_read(SSL_get_wbio(client.get()), bytes.data(), static_cast<int>(bytes.size()));
    return bytes;
  }
  std::string client_read(const std::string& ciphertext) const {
    BIO_write(SSL_get_rbio(client.get()), ciphertext.data(), static_cast<int>(ciphertext.size()));
    std::string plain;
    char buffer[4096];
    for (size_t n = 0; SSL_read_ex(client.get(), buffer, sizeof buffer, &n) == 1;) plain.append(buffer, n);
    return plain;
  }

  // Offers the last session, `seconds` from now. Returns "full", "resumed" or the server's error.
  std::string connect(long seconds = 0) {
    const auto material = context->current(now += kTlsRecheckInterval);
    if (seconds != 0) X509_VERIFY_PARAM_set_time(SSL_CTX_get0_param(material->server()), std::time(nullptr) + seconds);
    server = std::make_unique<Engine>(material, true, "");
    client.reset(SSL_new(client_context.get()), SSL_free);
    SSL* ssl = client.get();
    SSL_set_max_proto_version(ssl, GetParam());
    SSL_use_certificate(ssl, x509::parse_certificates(alice.cert_pem).value()[0].get());
    SSL_use_PrivateKey(ssl, x509::parse_key(alice.key_pem).value().get());
    SSL_add1_chain_cert(ssl, x509::parse_certificates(intermediate.cert_pem).value()[0].get());
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_session(ssl, session.get());
    SSL_connect(ssl);
    Engine::Step step = Engine::Step::kMore;
    for (int flight = 0; flight < 4 && step == Engine::Step::kMore; ++flight) {
      std::string out;
      step = server->handshake(client_output(), out);
      client_read(out);
    }
    if (step != Engine::Step::kDone) return std::string(server->error().message());
    session.reset(SSL_SESSION_dup(SSL_get_session(ssl)), SSL_SESSION_free);
    return server->peer().resumed ? "resumed" : "full";
  }
  void establish_session() {
    ASSERT_EQ(connect(), "full");
    ASSERT_EQ(connect(), "resumed");
  }

  std::unique_ptr<io::RealWorld> real = io::RealWorld::create({}).value();
  std::string directory = testing::TempDir() + "tls-XXXXXX";
  io::Nanos now = real->loop().now() + 3600 * io::kSecond;
  Cert root, intermediate, alice;
  Config config;
  std::shared_ptr<Context> context;
  std::unique_ptr<Engine> server;
  std::shared_ptr<SSL_CTX> client_context{SSL_CTX_new(TLS_client_method()), SSL_CTX_free};
  std::shared_ptr<SSL> client;
  std::shared_ptr<SSL_SESSION> session;
};

TEST_P(TlsEngine, AResumedSessionKeepsItsIdentity) {
  establish_session();
  ASSERT_EQ(connect(), "resumed");
  EXPECT_EQ(SSL_version(client.get()), GetParam());
  EXPECT_TRUE(server->peer().verified);
  EXPECT_EQ(server->peer().common_name, "alice");
  EXPECT_FALSE(server->names_address("127.0.0.2"));
}

TEST_P(TlsEngine, ResumesWithoutClientCertificates) {
  config.trusted_ca_file.clear();
  restart();
  establish_session();
  EXPECT_FALSE(server->peer().verified);
}

TEST_P(TlsEngine, AcceptsRsaKeysOnBothSides) {
  alice = make_cert({.common_name = "alice", .rsa_bits = 2048}, &intermediate);
  write_file("cert", alice.cert_pem);
  write_file("key", alice.key_pem);
  establish_session();
  EXPECT_EQ(server->peer().common_name, "alice");
}

TEST_P(TlsEngine, ATicketExpiresWithAnyCertificateOfTheChain) {
  for (long Lifetimes::* first : {&Lifetimes::root, &Lifetimes::intermediate, &Lifetimes::client}) {
    Lifetimes seconds{kDaySeconds, kDaySeconds, kDaySeconds};
    seconds.*first = 1000;
    issue(seconds);
    establish_session();
    EXPECT_EQ(connect(1001), "tls: failed to verify certificate: certificate has expired");
  }
}

TEST_P(TlsEngine, RenewalDoesNotExtendASession) {
  establish_session();
  EXPECT_EQ(connect(kTlsSessionSeconds / 2), "resumed");
  EXPECT_EQ(connect(kTlsSessionSeconds), "full");
  EXPECT_EQ(connect(kTlsSessionSeconds), "resumed");
}

TEST_P(TlsEngine, ATicketDoesNotBypassRevocation) {
  for (long serial : {kClientSerial, kIntermediateSerial}) {
    write_file("crl", test::make_crl(root, {}, false));
    establish_session();
    write_file("crl", test::make_crl(root, {serial}, false));
    EXPECT_EQ(connect(), "transport: certificate serial 0" + std::to_string(serial) + " revoked");
  }
}

TEST_P(TlsEngine, ATicketDoesNotBypassAChangedCa) {
  establish_session();
  write_file("ca", make_cert({.common_name = "other", .authority = true}, nullptr).cert_pem);
  EXPECT_EQ(connect(), "tls: failed to verify certificate: unable to get local issuer certificate");
}

TEST_P(TlsEngine, ATicketDoesNotBypassTheAllowedNamesOfAnotherListener) {
  establish_session();
  config.allowed_names = {"bob"};
  restart();
  EXPECT_EQ(connect(), "client certificate authentication failed");
}

TEST_P(TlsEngine, SendsIntermediatesFromTheCaFile) {
  write_file("ca", root.cert_pem + intermediate.cert_pem);
  ASSERT_EQ(connect(), "full");
  const STACK_OF(X509)* chain = SSL_get_peer_cert_chain(client.get());
  ASSERT_EQ(sk_X509_num(chain), 2);
  EXPECT_EQ(common_name_of(sk_X509_value(chain, 1)), "sub");
}

TEST_P(TlsEngine, PrefersAes128Gcm) {
  ASSERT_EQ(connect(), "full");
  EXPECT_EQ(SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(client.get())), NID_aes_128_gcm);
}

std::string numbered_text(size_t size) {
  std::string text;
  while (text.size() < size) text += std::to_string(text.size());
  return text.substr(0, size);
}

TEST_P(TlsEngine, WritesPartsUpToTheLimitWithAnyFragmentLength) {
  const std::string text = numbered_text(70'000);
  const std::string_view all = text;
  const std::string_view parts[] = {{}, all.substr(0, 9), {}, all.substr(9, 50'000), all.substr(50'009), {}};
  for (int length : {TLSEXT_max_fragment_length_DISABLED, TLSEXT_max_fragment_length_512}) {
    SSL_CTX_set_tlsext_max_fragment_length(client_context.get(), static_cast<uint8_t>(length));
    session.reset();
    ASSERT_EQ(connect(), "full");
    for (size_t limit : {1U, 16'384U, 60'000U, 100'000U}) {
      std::string out;
      EXPECT_EQ(server->write(parts, limit, out), all.substr(0, limit).size());
      EXPECT_TRUE(client_read(out) == all.substr(0, limit)) << limit;
    }
  }
}

TEST_P(TlsEngine, ReadsRecordsThatAreSplitAnywhere) {
  ASSERT_EQ(connect(), "full");
  const std::string text = numbered_text(40'000);
  for (size_t chunk : {1U, 5U, 17'000U, 50'000U}) {
    SSL_write(client.get(), text.data(), static_cast<int>(text.size()));
    const std::string ciphertext = client_output();
    ERR_raise(ERR_LIB_USER, 1);  // An unrelated error on this thread must not fail the connection.
    std::string plain, out;
    char buffer[3000];
    for (std::string_view rest = ciphertext; !rest.empty() || server->holds_input();) {
      const std::string_view in = rest.substr(0, chunk);
      rest.remove_prefix(in.size());
      const Engine::Read got = server->read(in, buffer, out);
      ASSERT_TRUE(got.error.is_ok()) << got.error.to_string();
      plain.append(buffer, got.bytes);
    }
    EXPECT_TRUE(plain == text) << chunk;
  }
}

INSTANTIATE_TEST_SUITE_P(Versions, TlsEngine, testing::Values(TLS1_2_VERSION, TLS1_3_VERSION));

}  // namespace
}  // namespace fairlead::tls
