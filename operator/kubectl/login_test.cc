// How the plugin finds the API server and authenticates.

#include "operator/kube/test_certificates.h"
#include "operator/kubectl/test_plugin.h"

namespace fairlead::kubectl {
namespace {

class Login : public PluginTest {
 protected:
  Login() { serve({.required_token = token_}); }

  void serve(apisim::HttpFrontOptions options) {
    const x509::KeyPair server = kube::issue("server", "127.0.0.1", &ca_);
    options.certificate_file = home_.write("server.crt", server.certificate);
    options.key_file = home_.write("server.key", server.key);
    front_ = apisim::HttpFront::start(world_.server, api_, options).value();
  }
  void write_config(const std::string& user) {
    home_.write(".kube/config", R"(
current-context: a
contexts: [{name: a, context: {cluster: c, user: u, namespace: ns}}, {name: b, context: {cluster: c, user: u}}]
clusters:
- name: c
  cluster:
    certificate-authority: ../ca.crt
    extensions: [{name: client.authentication.k8s.io/exec, extension: {audience: x}}]
    server: )" + front_->url() + "\nusers: [{name: u, user: {" +
                                    user + "}}]\n");
  }
  // A credential plugin that runs `script`, and adds a line to the file "runs".
  void use_exec(const std::string& script, const std::string& fields = "") {
    home_.write("runs", "");
    std::filesystem::permissions(home_.write(".kube/login", "#!/bin/sh\necho \"$*$WORD\" >>runs\n" + script),
                                 std::filesystem::perms::owner_all);
    write_config("exec: {apiVersion: client.authentication.k8s.io/v1, command: ./login, " + fields + "}");
  }
  void write_credential(const std::string& name, const Json& status) {
    Json credential = yaml("{apiVersion: client.authentication.k8s.io/v1, kind: ExecCredential}");
    credential["status"] = status;
    home_.write(name, credential.dump());
  }
  Output list(const std::string& flags = "") { return shell("kubectl-fairlead " + flags + " members demo"); }

  const std::string token_ = new_secret();
  const x509::KeyPair ca_ = kube::issue("ca", "", nullptr);
  const std::string ca_file_ = home_.write("ca.crt", ca_.certificate);
};

TEST_F(Login, FindsTheKubeconfigAsKubectlDoes) {
  EXPECT_TRUE(list().is(1, "Use --kubeconfig or --server"));
  write_config("token: " + token_);
  EXPECT_TRUE(list().is(0, "MEMBER"));
  EXPECT_TRUE(list("--context b").is(1, "in namespace default"));
  EXPECT_TRUE(list("--context=b --namespace=ns").is(0));
  EXPECT_TRUE(list("--context c").is(1, "no context 'c'"));
  EXPECT_TRUE(shell("mv .kube/config .kube/other; KUBECONFIG=none:.kube/other kubectl-fairlead members").is(0));
  EXPECT_TRUE(list("--kubeconfig .kube/other").is(0));
  EXPECT_TRUE(list("--kubeconfig none").is(1, "cannot read none"));
}

TEST_F(Login, FlagsOverrideTheKubeconfig) {
  write_config("token: " + new_secret());
  EXPECT_TRUE(list().is(1, "Check your credentials"));
  EXPECT_TRUE(list("--token " + token_).is(0));
  home_.write(".kube/config", "");
  EXPECT_TRUE(plugin("members --token " + token_).is(1, "unable to get local issuer certificate"));
  EXPECT_TRUE(plugin("members --certificate-authority ca.crt --token " + token_).is(0));
}

TEST_F(Login, CredentialsAreNotSentWithoutTls) {
  write_config("token: " + token_);
  front_ = apisim::HttpFront::start(world_.server, api_, {.required_token = token_}).value();
  EXPECT_TRUE(plugin("members").is(1, "HTTP 401"));
  EXPECT_TRUE(plugin("members --token " + token_).is(1, "need an https://"));
}

TEST_F(Login, ClientCertificatesComeFromTheKubeconfigOrAPlugin) {
  serve({.client_ca_file = ca_file_});
  const x509::KeyPair user = kube::issue("user", "", &ca_);
  write_config("");
  EXPECT_TRUE(list().is(1));
  write_config("client-certificate-data: " + base64(user.certificate) + ", client-key-data: " + base64(user.key));
  EXPECT_TRUE(list().is(0));
  write_credential("good", {{"clientCertificateData", user.certificate}, {"clientKeyData", user.key}});
  use_exec("cat good");
  EXPECT_TRUE(list().is(0));
}

TEST_F(Login, APluginGetsItsInputAndRunsOnce) {
  write_credential("good", {{"token", token_}, {"expirationTimestamp", "2999-01-01T00:00:00Z"}});
  use_exec("printenv KUBERNETES_EXEC_INFO >input; cat good",
           "args: [a, 1], env: [{name: WORD, value: w}], provideClusterInfo: true");
  EXPECT_TRUE(list().is(0));
  EXPECT_TRUE(list("--token " + token_).is(0));
  EXPECT_EQ(file("runs"), "a 1w\n");
  EXPECT_EQ(yaml(file("input"))["spec"],
            yaml("{interactive: false, cluster: {config: {audience: x}, server: '" + front_->url() +
                 "', certificate-authority-data: " + base64(ca_.certificate) + "}}"));
}

TEST_F(Login, AnExpiredCredentialIsRenewed) {
  write_credential("good", {{"token", token_}, {"expirationTimestamp", "2001-01-01T00:00:00Z"}});
  use_exec("cat good");
  EXPECT_TRUE(list().is(0));
  EXPECT_GT(front_->requests(), 1u);
  EXPECT_EQ(file("runs").size(), front_->requests());
}

TEST_F(Login, ARefusedCredentialIsRenewedOnce) {
  write_credential("next", {{"token", new_secret()}});
  write_credential("good", {{"token", token_}});
  use_exec("cat next");
  EXPECT_TRUE(list().is(1, "HTTP 401"));
  EXPECT_EQ(file("runs"), "\n\n");
  use_exec("cat next; cp good next");
  EXPECT_TRUE(list().is(0));
  EXPECT_EQ(file("runs"), "\n\n");
}

TEST_F(Login, ABrokenPluginIsExplainedAndSendsNothing) {
  use_exec("echo log in first >&2; exit 7");
  EXPECT_TRUE(list().is(1, "log in first\nerror: credential plugin"));
  use_exec("echo " + token_);
  EXPECT_TRUE(list().is(1, "not an ExecCredential"));
  EXPECT_FALSE(list().has(token_));
  write_credential("empty", Json::object());
  use_exec("cat empty");
  EXPECT_TRUE(list().is(1, "neither a token nor a certificate"));
  use_exec("", "interactiveMode: Always");
  EXPECT_TRUE(list().is(1, "needs a terminal"));
  write_config("exec: {apiVersion: client.authentication.k8s.io/v1beta1, command: ./none, installHint: ask the admin}");
  // Under qemu, posix_spawn cannot report a failed exec.
  EXPECT_TRUE(list().is(1, std::getenv("FAIRLEAD_EMULATOR") ? "exit code 127" : "not found. ask the admin"));
  write_config("exec: {apiVersion: client.authentication.k8s.io/v1alpha1, command: ./login}");
  EXPECT_TRUE(list().is(1, "v1 or v1beta1"));
  EXPECT_EQ(front_->requests(), 0u);
}

}  // namespace
}  // namespace fairlead::kubectl
