// The real client against a server that behaves, over TLS and not: broken streams, rotated tokens and authorities,
// certificates, proxies, IPv6. Servers that misbehave: operator/kube/http_client_test.cc.

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <thread>

#include "operator/apiserver/client.h"
#include "operator/apiserver/http_front.h"
#include "operator/apiserver/server.h"
#include "operator/kube/http_api.h"
#include "operator/kube/test_certificates.h"
#include "operator/kube/test_proxy.h"
#include "operator/kube/test_temp_dir.h"

namespace fairlead::apisim {
namespace {

using kube::issue;
using std::chrono::milliseconds;
namespace gvr = kube::gvr;

TEST(HttpWatch, BrokenStreamsAreResumed) {
  Server server;
  Client client(server, "op");
  auto front = HttpFront::start(server, client).value();
  kube::ConnectionConfig config;
  config.server = front->url();
  auto api = kube::connect(config).value();
  const auto config_map = [](const std::string& name) {
    return Json{{"apiVersion", "v1"}, {"kind", "ConfigMap"}, {"metadata", {{"namespace", "default"}, {"name", name}}}};
  };
  kube::WatchOptions options;
  options.resource_version = api->list(gvr::kConfigMaps).value().resource_version;
  std::string seen;
  const auto watch_until = [&](const std::string& last) {
    return api->watch(gvr::kConfigMaps, options,
                      [&](kube::WatchEvent event) {
                        options.resource_version = kube::resource_version_of(event.object);
                        if (event.type == kube::WatchEventType::kBookmark) return true;
                        seen += kube::name_of(event.object);
                        if (seen == "a") front->break_watches();
                        return kube::name_of(event.object) != last;
                      },
                      {});
  };
  ASSERT_TRUE(api->create(gvr::kConfigMaps, config_map("a")).is_ok());
  EXPECT_EQ(watch_until("z").code(), Code::kUnavailable);
  ASSERT_TRUE(api->create(gvr::kConfigMaps, config_map("b")).is_ok());
  EXPECT_TRUE(watch_until("b").is_ok());
  EXPECT_EQ(seen, "ab");
}

// ---- who we are, and who the server is ----

TEST(HttpIdentity, TokenFileIsReadAgainWhenItChanges) {
  const kube::TempDir folder;
  Server server;
  Client client(server, "op");
  HttpFrontOptions options;
  options.required_token = "first";
  auto front = HttpFront::start(server, client, options).value();
  kube::ConnectionConfig config;
  config.server = front->url();
  config.token = "never used";
  config.token_file = folder.write("token", "first\n");
  auto api = kube::connect(config).value();
  EXPECT_TRUE(api->list(gvr::kConfigMaps).is_ok());
  front->set_required_token("second");
  EXPECT_EQ(api->list(gvr::kConfigMaps).code(), Code::kUnauthenticated);
  folder.write("token", "second\n");
  EXPECT_TRUE(api->list(gvr::kConfigMaps).is_ok());
  EXPECT_TRUE(api->watch(gvr::kConfigMaps,
                         {.ns = "", .label_selector = "", .resource_version = "", .timeout = milliseconds(0)},
                         [](kube::WatchEvent) { return true; }, {})
                  .is_ok());
}

// A server behind TLS whose certificate has the names that the test wants.
class HttpTls : public testing::Test {
 protected:
  std::unique_ptr<HttpFront> start(const std::string& names, const std::string& address = "127.0.0.1",
                                   const std::string& client_ca = "") {
    const x509::KeyPair issued = issue("server", names, &ca_);
    HttpFrontOptions options;
    options.certificate_file = folder_.write("server.crt", issued.certificate);
    options.key_file = folder_.write("server.key", issued.key);
    if (!client_ca.empty()) options.client_ca_file = folder_.write("client-ca.crt", client_ca);
    options.address = address;
    return HttpFront::start(server_, client_, options).value();
  }
  kube::ConnectionConfig to(const std::string& url) const {
    kube::ConnectionConfig config;
    config.server = url;
    config.ca_pem = ca_.certificate;
    return config;
  }
  static Status list(const kube::ConnectionConfig& config) {
    return kube::connect(config).value()->list(gvr::kConfigMaps).status();
  }
  Json config_map(const std::string& name) const {
    return {{"apiVersion", "v1"}, {"kind", "ConfigMap"}, {"metadata", {{"namespace", "default"}, {"name", name}}}};
  }

  const x509::KeyPair ca_ = issue("the authority", "", nullptr), other_ca_ = issue("another", "", nullptr);
  const kube::TempDir folder_;
  Server server_;
  Client client_{server_, "op"};
};

TEST_F(HttpTls, TrustsOnlyTheGivenAuthority) {
  const auto front = start("127.0.0.1");
  kube::ConnectionConfig config = to(front->url());
  EXPECT_EQ(list(config).code(), Code::kOk);
  config.ca_pem = other_ca_.certificate;
  EXPECT_EQ(list(config).code(), Code::kUnavailable);
  config.ca_pem.clear();
  EXPECT_EQ(list(config).code(), Code::kUnavailable);
  // An authority that the system trusts does not count when one is given.
  ::setenv("SSL_CERT_FILE", folder_.write("system.crt", ca_.certificate).c_str(), 1);
  EXPECT_EQ(list(config).code(), Code::kOk);
  config.ca_pem = other_ca_.certificate;
  EXPECT_EQ(list(config).code(), Code::kUnavailable);
  ::unsetenv("SSL_CERT_FILE");
}

TEST_F(HttpTls, TheCertificateMustNameTheServer) {
  const auto front = start("kubernetes.default.svc,10.0.0.1");
  kube::ConnectionConfig config = to(front->url());
  const Status refused = list(config);
  EXPECT_EQ(refused.code(), Code::kUnavailable);
  EXPECT_NE(refused.message().find("match"), std::string_view::npos) << refused.to_string();
  for (const char* name : {"kubernetes.default.svc", "10.0.0.1"}) {
    config.tls_server_name = name;
    EXPECT_TRUE(list(config).is_ok()) << name;
  }
  config.tls_server_name = "server";  // the common name counts no more than in Go
  EXPECT_EQ(list(config).code(), Code::kUnavailable);
  config.insecure_skip_tls_verify = true;
  EXPECT_TRUE(list(config).is_ok());
}

TEST_F(HttpTls, TheCommonNameIsNoFallbackForMissingAlternativeNames) {
  const auto front = start("");
  kube::ConnectionConfig config = to(front->url());
  config.tls_server_name = "server";
  EXPECT_EQ(list(config).code(), Code::kUnavailable);
}

TEST_F(HttpTls, TheServerKnowsUsByOurCertificate) {
  const auto front = start("127.0.0.1", "127.0.0.1", ca_.certificate);
  kube::ConnectionConfig config = to(front->url());
  EXPECT_FALSE(list(config).is_ok());
  for (const x509::KeyPair* authority : {&ca_, &other_ca_}) {
    const x509::KeyPair user = issue("operator", "", authority);
    config.client_certificate_file = folder_.write("user.crt", user.certificate);
    config.client_key_file = folder_.write("user.key", user.key);
    EXPECT_EQ(list(config).is_ok(), authority == &ca_);
  }
}

// The cluster's authority is rotated while the operator runs.
TEST_F(HttpTls, TheMountedAuthorityIsReadAgainWhenItChanges) {
  const auto front = start("127.0.0.1");
  folder_.write("ca.crt", other_ca_.certificate);
  folder_.write("token", "a token");
  ::setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1", 1);
  ::setenv("KUBERNETES_SERVICE_PORT", std::to_string(front->port()).c_str(), 1);
  const auto api = kube::connect(kube::load_in_cluster(folder_.path()).value()).value();
  EXPECT_EQ(api->list(gvr::kConfigMaps).code(), Code::kUnavailable);
  folder_.write("ca.crt", ca_.certificate);
  EXPECT_TRUE(api->list(gvr::kConfigMaps).is_ok());
  folder_.write("ca.crt", "half writ");
  EXPECT_TRUE(api->list(gvr::kConfigMaps).is_ok()) << "the last good one stays";
  folder_.write("ca.crt", other_ca_.certificate);
  EXPECT_EQ(api->list(gvr::kConfigMaps).code(), Code::kUnavailable)
      << "nor does a kept connection outlive its authority";
  ::unsetenv("KUBERNETES_SERVICE_HOST");
  ::unsetenv("KUBERNETES_SERVICE_PORT");
}

// The front closes connections after a second without a request. TLS says goodbye, which looks like data to a socket.
TEST_F(HttpTls, AWriteAfterAPauseDoesNotUseADeadConnection) {
  const auto front = start("127.0.0.1");
  const auto api = kube::connect(to(front->url())).value();
  ASSERT_TRUE(api->list(gvr::kConfigMaps).is_ok());
  std::this_thread::sleep_for(milliseconds(1'500));
  const Status created = api->create(gvr::kConfigMaps, config_map("a")).status();
  EXPECT_TRUE(created.is_ok()) << created.to_string();
}

// ---- ways there ----

TEST_F(HttpTls, AServerWithAnIpv6Address) {
  if (::access("/proc/net/if_inet6", R_OK) != 0) GTEST_SKIP() << "no IPv6 here";
  const auto front = start("::1", "::1");
  folder_.write("ca.crt", ca_.certificate);
  folder_.write("token", "a token");
  ::setenv("KUBERNETES_SERVICE_HOST", "::1", 1);
  ::setenv("KUBERNETES_SERVICE_PORT", std::to_string(front->port()).c_str(), 1);
  const kube::ConnectionConfig config = kube::load_in_cluster(folder_.path()).value();
  EXPECT_EQ(config.server, front->url());
  EXPECT_TRUE(list(config).is_ok()) << list(config).to_string();
  ::unsetenv("KUBERNETES_SERVICE_HOST");
  ::unsetenv("KUBERNETES_SERVICE_PORT");
}

TEST_F(HttpTls, ProxiesLeadToTheServer) {
  const auto front = start("api.example,fd00::1");
  kube::TestProxy proxy(front->port(), "bWU6c2VjcmV0");
  kube::ConnectionConfig config = to("https://api.example:6443");
  config.proxy_url = "http://me:s%65cret@" + proxy.address();
  EXPECT_TRUE(list(config).is_ok()) << list(config).to_string();
  config.server = "https://[fd00::1]";  // the default port, without which some write an IPv6 address bare
  EXPECT_TRUE(list(config).is_ok()) << list(config).to_string();
  config.proxy_url = "socks5://" + proxy.address();
  EXPECT_TRUE(list(config).is_ok()) << list(config).to_string();
  config.server = "https://api.example:6443";
  EXPECT_TRUE(list(config).is_ok()) << list(config).to_string();
  EXPECT_EQ(proxy.requests(), (std::vector<std::string>{"CONNECT api.example:6443", "CONNECT [fd00::1]:443",
                                                        "SOCKS fd00::1:443", "SOCKS api.example:6443"}));
  config.proxy_url = "http://" + proxy.address();
  const Status refused = list(config);
  EXPECT_EQ(refused.code(), Code::kUnavailable);
  EXPECT_NE(refused.message().find("407"), std::string_view::npos) << refused.to_string();
}

TEST_F(HttpTls, TheEnvironmentNamesTheProxy) {
  const auto front = start("api.example");
  kube::TestProxy proxy(front->port());
  ::setenv("HTTPS_PROXY", proxy.address().c_str(), 1);
  EXPECT_TRUE(list(to("https://api.example")).is_ok());
  ::setenv("HTTP_PROXY", proxy.address().c_str(), 1);
  EXPECT_TRUE(list(to("http://api.example:8080/prefix")).is_ok());
  ::unsetenv("HTTPS_PROXY");
  ::unsetenv("HTTP_PROXY");
  EXPECT_EQ(proxy.requests(),
            (std::vector<std::string>{"CONNECT api.example:443",
                                      "GET http://api.example:8080/prefix/api/v1/configmaps?limit=500"}));
}

}  // namespace
}  // namespace fairlead::apisim
