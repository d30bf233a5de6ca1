// Runs kubectl-fairlead as a user does, against a simulated Kubernetes with the FairleadCluster ns/demo.
#pragma once

#include <gtest/gtest.h>

#include <mutex>
#include <random>

#include "base/text.h"
#include "operator/apiserver/http_front.h"
#include "operator/kube/subprocess.h"
#include "operator/kube/test_temp_dir.h"
#include "operator/kube/yaml.h"
#include "operator/kubectl/target.h"
#include "operator/sim/world_for_test.h"

namespace fairlead::kubectl {

inline Json yaml(const std::string& text) { return kube::parse_yaml(text).value().at(0); }
inline std::string new_secret() { return "s" + hex(std::random_device()() | 1u << 31); }

struct Output {
  int code = 0;
  std::string text;  // standard output and standard error

  testing::AssertionResult is(int wanted_code, const std::string& part = "") const {
    return testing::AssertionResult(code == wanted_code && has(part)) << "exit code " << code << ":\n" << text;
  }
  bool has(const std::string& part) const { return text.find(part) != std::string::npos; }
};

class PluginTest : public testing::Test {
 protected:
  // Lets a test act between two requests of the plugin, or supply a response.
  struct Interceptor : apisim::Client {
    using Client::Client;
    Result<Json> call(const kube::Request& request) override {
      std::lock_guard lock(mutex);
      return handler ? handler(request) : Client::call(request);
    }
    std::mutex mutex;
    std::function<Result<Json>(const kube::Request&)> handler;
  };

  PluginTest() {
    for (const Gvr& gvr : {kBackups, kSchedules, kRestores}) {
      if (world_.server.find_resource(gvr.group, gvr.version, gvr.resource)) continue;
      EXPECT_EQ(world_.server.load_crds("manifests/crds/" + gvr.resource + ".yaml").to_string(), "OK");
    }
  }

  // Uses an empty environment, so that the tests cannot find the developer's kubeconfig.
  Output shell(const std::string& command) {
    std::string programs = std::filesystem::read_symlink("/proc/self/exe").parent_path() / "../bin";
    if (const char* emulator = std::getenv("FAIRLEAD_EMULATOR")) {
      const std::string script =
          "#!/bin/sh\nexec " + std::string(emulator) + " " + programs + "/kubectl-fairlead \"$@\"\n";
      std::filesystem::permissions(home_.write("kubectl-fairlead", script), std::filesystem::perms::owner_all);
      programs = home_.path();
    }
    world_lock_.unlock();
    const Result<std::string> code =
        kube::output_of({.command = {"env", "-i", "HOME=" + home_.path(), "PATH=" + programs + ":/usr/bin:/bin", "sh",
                                     "-c", "cd && (" + command + ") >output 2>&1; echo $?"}});
    world_lock_.lock();
    return {std::stoi(code.value()), file("output")};
  }
  Output plugin(const std::string& arguments) {
    return shell("kubectl-fairlead " + arguments + " -n ns --server " + front_->url());
  }
  std::string file(const std::string& name) const { return kube::read_file(home_.path() + "/" + name).value(); }

  kube::TempDir home_;
  apisim::TestWorld world_{yaml("replicas: 3")};  // the simulated Kubernetes
  Interceptor api_{world_.server, "plugin"};
  std::unique_ptr<apisim::HttpFront> front_ = apisim::HttpFront::start(world_.server, api_).value();  // serves api_
  std::unique_lock<std::mutex> world_lock_{api_.mutex};  // held by the test, except while a command runs
};

}  // namespace fairlead::kubectl
