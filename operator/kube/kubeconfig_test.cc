// Tests kubeconfig files, the in-cluster configuration and proxy selection.

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "base/http/proxy.h"
#include "operator/kube/http_api.h"
#include "operator/kube/test_temp_dir.h"

namespace fairlead::kube {
namespace {

TEST(Kubeconfig, InlineFilesAndContexts) {
  const TempDir folder;
  const std::string path = folder.write("config", R"(
apiVersion: v1
kind: Config
current-context: one
clusters:
- {name: c1, cluster: {server: "https://127.0.0.1:1", certificate-authority: ca.pem, tls-server-name: kubernetes}}
- {name: c2, cluster: {server: "https://127.0.0.1:2", certificate-authority-data: SEVMTE8=, insecure-skip-tls-verify: true, proxy-url: "socks5://p"}}
users:
- {name: u1, user: {client-certificate-data: Y2VydA==, client-key-data: a2V5}}
- {name: u2, user: {token: secret}}
- {name: u3, user: {tokenFile: secrets/token, client-certificate: /etc/c.pem, client-key: ../key.pem}}
contexts:
- {name: one, context: {cluster: c1, user: u1, namespace: ns1}}
- {name: two, context: {cluster: c2, user: u2}}
- {name: files, context: {cluster: c2, user: u3}}
- {name: anonymous, context: {cluster: c2}}
- {name: lost, context: {cluster: c9, user: u2}}
- {name: nobody, context: {cluster: c1, user: u9}}
)");
  const ConnectionConfig one = load_kubeconfig(path).value();
  EXPECT_EQ(one.server, "https://127.0.0.1:1");
  EXPECT_EQ(one.ca_file, folder.path() + "/ca.pem");
  EXPECT_EQ(one.client_certificate_pem, "cert");
  EXPECT_EQ(one.client_key_pem, "key");
  EXPECT_EQ(one.default_namespace, "ns1");
  EXPECT_EQ(one.tls_server_name, "kubernetes");
  const ConnectionConfig two = load_kubeconfig(path, "two").value();
  EXPECT_EQ(two.ca_pem, "HELLO");
  EXPECT_EQ(two.token, "secret");
  EXPECT_EQ(two.proxy_url, "socks5://p");
  EXPECT_TRUE(two.insecure_skip_tls_verify);
  const ConnectionConfig files = load_kubeconfig(path, "files").value();
  EXPECT_EQ(files.token_file, folder.path() + "/secrets/token");
  EXPECT_EQ(files.client_certificate_file, "/etc/c.pem");
  EXPECT_EQ(files.client_key_file, folder.path() + "/../key.pem");
  const ConnectionConfig anonymous = load_kubeconfig(path, "anonymous").value();
  EXPECT_EQ(anonymous.token + anonymous.token_file + anonymous.client_key_pem, "");
  for (const char* context : {"lost", "nobody", "three"}) {
    EXPECT_EQ(load_kubeconfig(path, context).code(), Code::kInvalidArgument) << context;
  }
  EXPECT_FALSE(load_kubeconfig(folder.path() + "/none").is_ok());
}

// The first definition of a cluster or user wins. Paths are relative to the file that contains them.
TEST(Kubeconfig, AListOfFilesIsMerged) {
  const TempDir folder;
  const std::string clusters = folder.write("a/config", R"(
clusters: [{name: c, cluster: {server: "https://first", certificate-authority: ca.pem}}]
contexts: [{name: x, context: {cluster: c, user: u}}]
)");
  const std::string users = folder.write("b/config", R"(
current-context: x
clusters: [{name: c, cluster: {server: "https://second", tls-server-name: other}}]
users: [{name: u, user: {tokenFile: token}}]
)");
  const std::string last = folder.write("c/config", "current-context: y\n");
  const std::string empty = folder.write("d/config", "");
  const std::string list = folder.path() + "/none:" + clusters + "::" + users + ":" + last + ":" + empty;
  const ConnectionConfig config = load_kubeconfig_list(list).value();
  EXPECT_EQ(config.server, "https://first");
  EXPECT_EQ(config.tls_server_name, "");
  EXPECT_EQ(config.ca_file, folder.path() + "/a/ca.pem");
  EXPECT_EQ(config.token_file, folder.path() + "/b/token");
  EXPECT_EQ(load_kubeconfig_list(folder.path() + "/none:" + folder.path() + "/neither").code(), Code::kNotFound);
  EXPECT_EQ(load_kubeconfig_list(clusters + ":" + folder.write("bad", "a: [")).code(), Code::kInvalidArgument);
}

TEST(Kubeconfig, UnsupportedFieldsSuggestAnAlternative) {
  const TempDir folder;
  for (const auto& [user, way_out] : {std::pair("auth-provider: {name: gcp}", "client certificate"),
                                      std::pair("{token: a, as: b}", "the permissions")}) {
    const std::string path = folder.write("config", R"(
current-context: x
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]
contexts: [{name: x, context: {cluster: c, user: u}}]
users:
- name: u
  user:
    )" + std::string(user) + "\n");
    const Status status = load_kubeconfig(path).status();
    EXPECT_EQ(status.code(), Code::kUnimplemented);
    EXPECT_NE(status.message().find(way_out), std::string_view::npos) << status.to_string();
  }
}

TEST(InCluster, ReadsTheMountedAccount) {
  const TempDir folder;
  folder.write("namespace", "fairlead-system\n");
  ::unsetenv("KUBERNETES_SERVICE_HOST");
  EXPECT_EQ(load_in_cluster(folder.path()).code(), Code::kFailedPrecondition);
  ::setenv("KUBERNETES_SERVICE_HOST", "fd00::1", 1);
  ::setenv("KUBERNETES_SERVICE_PORT", "443", 1);
  const ConnectionConfig config = load_in_cluster(folder.path()).value();
  EXPECT_EQ(config.server, "https://[fd00::1]:443");
  EXPECT_EQ(config.ca_file, folder.path() + "/ca.crt");
  EXPECT_EQ(config.token_file, folder.path() + "/token");
  EXPECT_EQ(config.default_namespace, "fairlead-system");
  ::unsetenv("KUBERNETES_SERVICE_HOST");
  ::unsetenv("KUBERNETES_SERVICE_PORT");
}

TEST(Connect, RefusesWhatItCannotUse) {
  const auto code = [](const std::string& server, const std::string& ca = "", const std::string& certificate = "",
                       const std::string& key = "") {
    ConnectionConfig config;
    config.server = server;
    config.ca_pem = ca;
    config.client_certificate_pem = certificate;
    config.client_key_pem = key;
    return connect(config).code();
  };
  EXPECT_EQ(code("127.0.0.1:1"), Code::kInvalidArgument);
  EXPECT_EQ(code("http://"), Code::kInvalidArgument);
  EXPECT_EQ(code("http://host:99999"), Code::kInvalidArgument);
  EXPECT_EQ(code("http://[::1"), Code::kInvalidArgument);
  EXPECT_EQ(code("https://host", "not a certificate"), Code::kInvalidArgument);
  EXPECT_EQ(code("https://host", "", "certificate without key"), Code::kInvalidArgument);
  EXPECT_EQ(code("https://host"), Code::kOk);
  EXPECT_EQ(code("http://[::1]:80/prefix/"), Code::kOk);
  ConnectionConfig missing;
  missing.server = "https://host";
  missing.ca_file = "no/such/ca.crt";
  EXPECT_FALSE(connect(missing).is_ok());
}

// ---- proxies ----

TEST(ProxyTest, NoProxyIsReadAsGoReadsIt) {
  struct Case {
    const char* server;
    const char* no_proxy;
    bool bypassed;
  };
  constexpr Case kCases[] = {{"https://api.example.com", "", false},
                             {"https://localhost:6443", "", true},
                             {"https://127.0.0.2", "", true},
                             {"https://[::1]:6443", "", true},
                             {"https://api.example.com", "*", true},
                             {"https://api.example.com", "other, EXAMPLE.com", true},
                             {"https://example.com", "example.com", true},
                             {"https://notexample.com", "example.com", false},
                             {"https://example.com", ".example.com", false},
                             {"https://api.example.com", ".example.com", true},
                             {"https://api.example.com", "*.example.com", true},
                             {"https://api.example.com", "example.com:443", true},
                             {"https://api.example.com:6443", "example.com:443", false},
                             {"https://10.96.0.1", "10.96.0.0/12", true},
                             {"https://10.112.0.1", "10.96.0.0/12", false},
                             {"https://10.96.0.1", "10.96.0.1:443,x", true},
                             {"https://10.96.0.1", "0.1", false},
                             {"https://10.96.0.1", "::/0", false},
                             {"https://[fd00::1]", "fd00::/8", true},
                             {"https://[fd00::1]", "fd00:0::1", true},
                             {"https://[fd00::1]:6443", "[fd00::1]:443", false}};
  for (const Case& c : kCases) {
    EXPECT_EQ(http::bypasses_proxy(c.no_proxy, parse_url(c.server).value()), c.bypassed)
        << c.server << " NO_PROXY=" << c.no_proxy;
  }
}

std::string selected_proxy(const char* server, const char* proxy_url = "") {
  return http::select_proxy(parse_url(server).value(), proxy_url).value();
}

TEST(ProxyTest, TheKubeconfigWinsOverTheEnvironment) {
  ::setenv("HTTP_PROXY", "http://for-http:1", 1);
  ::setenv("HTTPS_PROXY", "for-https:3128", 1);
  ::setenv("NO_PROXY", "example.com", 1);
  EXPECT_EQ(selected_proxy("https://a.b"), "http://for-https:3128");
  EXPECT_EQ(selected_proxy("http://a.b"), "http://for-http:1");
  EXPECT_EQ(selected_proxy("https://example.com"), "");
  EXPECT_EQ(selected_proxy("https://example.com", "socks5://own"), "socks5h://own");
  EXPECT_EQ(selected_proxy("https://localhost", "http://[fd00::9]"), "http://[fd00::9]:80");
  EXPECT_EQ(selected_proxy("https://a.b", "http://me:p%40ss@host"), "http://me:p%40ss@host:80");
  EXPECT_EQ(connect({.server = "https://a.b", .proxy_url = "https://host"}).code(), Code::kUnimplemented);
  EXPECT_EQ(connect({.server = "https://a.b", .proxy_url = "ftp://host"}).code(), Code::kInvalidArgument);
  for (const char* name : {"HTTP_PROXY", "HTTPS_PROXY", "NO_PROXY"}) ::unsetenv(name);
}

TEST(ProxyTest, TheEnvironmentIsReadInBothSpellings) {
  ::setenv("https_proxy", "lower", 1);
  EXPECT_EQ(selected_proxy("https://a.b"), "http://lower:80");
  ::setenv("HTTPS_PROXY", "upper", 1);
  EXPECT_EQ(selected_proxy("https://a.b"), "http://upper:80");
  ::unsetenv("https_proxy");
  ::unsetenv("HTTPS_PROXY");
}

}  // namespace
}  // namespace fairlead::kube
