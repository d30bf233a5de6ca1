#include "operator/kubectl/wait.h"

#include <iostream>
#include <thread>

#include "base/backoff.h"

namespace fairlead::kubectl {

namespace {

using namespace std::chrono_literals;

Result<Progress> poll(kube::Api& api, const Gvr& gvr, Json& object, const Check& check) {
  Result<Json> fresh = api.get(gvr, kube::key_of(object));
  if (kube::is_transient(fresh.status())) return Progress{.text = "retrying: " + std::string(fresh.status().message())};
  if (fresh.code() == Code::kNotFound || (fresh.is_ok() && kube::uid_of(*fresh) != kube::uid_of(object))) {
    return not_found(reference(gvr, object) + " was deleted");
  }
  if (!fresh.is_ok())
    return with_advice(fresh.status(), "The operator keeps processing " + reference(gvr, object) + ".");
  object = *std::move(fresh);
  return check(object);
}

}  // namespace

std::string reference(const Gvr& gvr, const Json& object) {
  return gvr.resource.substr(0, gvr.resource.size() - 1) + "/" + name_of(object);
}

Result<Exit> wait_for(kube::Api& api, const Gvr& gvr, Json& object, std::chrono::nanoseconds timeout,
                      const Check& check) {
  const auto start = std::chrono::steady_clock::now();
  std::string printed;
  for (Backoff backoff(20ms, 1000ms);;) {
    ASSIGN_OR_RETURN(Progress progress, poll(api, gvr, object, check));
    if (progress.done) return Exit::kOk;
    if (progress.text.empty()) progress.text = "waiting for the operator";
    const auto elapsed = std::chrono::steady_clock::now() - start;
    if (progress.text != printed) std::cerr << "[" << elapsed / 1s << "s] " << progress.text << "\n";
    printed = progress.text;
    if (timeout != 0s && elapsed >= timeout) break;
    std::this_thread::sleep_for(backoff.next());
  }
  std::cerr << "error: timed out, but the request is not cancelled. Follow it with: kubectl get -n "
            << kube::namespace_of(object) << " " << reference(gvr, object) << " --watch\n";
  return Exit::kTimeout;
}

}  // namespace fairlead::kubectl
