#include "server/api/health_endpoints.h"

#include <algorithm>

#include "server/api/admit.h"

namespace fairlead::api {
namespace {

Status err_not_serving() { return unavailable("the member has not opened its client ports yet"); }

struct Check {
  std::string_view name;
  bool ready_only;  // not part of /livez
};
constexpr Check kChecks[] = {
    {"linearizable_read", true}, {"non_learner", true}, {"data_corruption", true}, {"serializable_read", false}};

bool is_cluster_corrupt(const node::Node& node) {
  return state::corrupt_cluster(node.state().alarms(), node.members(), node.state().feature_level());
}

}  // namespace

std::string stalled_probe_response(std::string_view path, io::Nanos stalled) {
  std::string why = "event loop has been blocked for " + std::to_string(stalled / io::kSecond) + "s";
  std::string body;
  for (std::string_view root : {"/livez", "/readyz"})
    if (path == root || path.starts_with(std::string(root) + "/"))
      body = "[-]serializable_read failed: " + why + "\n\n";
  if (path == "/health") body = "{\"health\":\"false\",\"reason\":\"" + why + "\"}\n";
  if (body.empty()) body = why + "\n";
  return "HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: "
         "nosniff\r\nConnection: close\r\nContent-Length: " +
         std::to_string(body.size()) + "\r\n\r\n" + body;
}

void HealthEndpoints::health(const net::HttpRequest& request, net::HttpReplyPtr reply) {
  std::vector<std::string> serializable = request.query_values("serializable");
  bool local = !serializable.empty() && serializable[0] == "true";
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  auto answer = [this, shared](const std::string& reason) {
    bool ok = reason.empty();
    ++(ok ? health_success_ : health_failures_);
    net::HttpResponse r =
        net::HttpResponse::text(ok ? 200 : 503, std::string("{\"health\":\"") + (ok ? "true" : "false") +
                                                    "\",\"reason\":\"" + reason + "\"}" + (ok ? "" : "\n"));
    if (!ok) r.headers.emplace_back("X-Content-Type-Options", "nosniff");
    shared->send(std::move(r));
  };
  if (std::string reason = alarm_reason(request.query_values("exclude")); !reason.empty()) return answer(reason);
  if (!local && !node_.has_leader()) return answer("RAFT NO LEADER");
  if (local) return answer("");
  if (!node_.published()) return answer(std::string(err_not_serving().message()));
  if (const Status stalled = node_.progress().check_writes(); !stalled.is_ok())
    return answer(std::string(stalled.message()));
  node_.barrier().wait(
      [answer](const Status& status) { answer(status.is_ok() ? "" : "RANGE ERROR:" + std::string(status.message())); });
}

// Returns the first active alarm that is not excluded, in the format of etcd's /health.
std::string HealthEndpoints::alarm_reason(const std::vector<std::string>& excluded) const {
  for (const state::Alarm& alarm : node_.state().alarms().all()) {
    std::string name = state::alarm_name(alarm.type);
    if (std::find(excluded.begin(), excluded.end(), name) != excluded.end()) continue;
    if (alarm.type == state::AlarmType::kCorrupt && !is_cluster_corrupt(node_) && !is_fenced(node_))
      continue;  // the alarm is for another member
    bool known = alarm.type == state::AlarmType::kNoSpace || alarm.type == state::AlarmType::kCorrupt;
    return "ALARM " + (known ? name : "UNKNOWN");
  }
  return "";
}

// Returns why clients should use another member. A member with damaged files stays ready if it is the only one.
std::string HealthEndpoints::corruption_reason() const {
  if (is_cluster_corrupt(node_) || is_fenced(node_)) return "alarm activated: CORRUPT";
  const std::vector<storage::Damage>& damages = node_.store().damages();
  return damages.empty() || node_.members().size() < 2 ? "" : storage::damage_text(damages.front());
}

// Serves /readyz and /livez, including the per-check paths, ?exclude and ?verbose.
void HealthEndpoints::checks(const net::HttpRequest& request, net::HttpReplyPtr reply, bool ready) {
  std::string_view root = ready ? "/readyz" : "/livez";
  std::string_view only =
      request.path.size() > root.size() ? std::string_view(request.path).substr(root.size() + 1) : std::string_view();
  std::vector<std::string> excluded = request.query_values("exclude");
  bool verbose = request.query.find("verbose") != std::string::npos;
  std::vector<std::string_view> names;
  for (const Check& check : kChecks)
    if ((ready || !check.ready_only) && (only.empty() || only == check.name) &&
        std::find(excluded.begin(), excluded.end(), check.name) == excluded.end())
      names.push_back(check.name);
  if (ready && only == "primary") names.emplace_back("primary");  // for load balancers; not part of /readyz
  if (names.empty() && !only.empty()) return reply->send(net::page_not_found());
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  auto answer = [this, shared, names, verbose, root](const Status& linearizable) {
    std::string lines;
    bool ok = true;
    for (std::string_view name : names) {
      std::string reason;
      if (name == "linearizable_read" && !linearizable.is_ok()) reason = linearizable.message();
      if (name == "primary") reason = node_.barrier().check_role(linearizable, false).message();
      if (name == "data_corruption") reason = corruption_reason();
      if (name == "non_learner" && node_.status().is_learner) reason = "not supported for learner";
      ok &= reason.empty();
      CheckCount& count = health_checks_[{std::string(root.substr(1)), std::string(name)}];
      count.last_succeeded = reason.empty();
      ++(count.last_succeeded ? count.succeeded : count.failed);
      lines += reason.empty() ? "[+]" + std::string(name) + " ok\n"
                              : "[-]" + std::string(name) + " failed: " + reason + "\n";
    }
    shared->send(net::plain_text(ok ? 200 : 503, ok ? (verbose ? lines + "ok\n" : "ok\n") : lines + "\n"));
  };
  bool needs_barrier = only == "primary" || std::find(names.begin(), names.end(), "linearizable_read") != names.end();
  if (!needs_barrier) return answer(Status());
  if (!node_.has_leader()) return answer(node::err_no_leader());
  if (!node_.published()) return answer(err_not_serving());
  if (node_.draining()) return answer(node::err_stopped());
  if (const Status stalled = node_.progress().check_writes(); !stalled.is_ok()) return answer(stalled);
  node_.barrier().wait(answer);
}

void HealthEndpoints::add_metrics(telemetry::Page& page) const {
  page.counter("etcd_server_health_success", "The total number of successful health checks.",
               static_cast<double>(health_success_));
  page.counter("etcd_server_health_failures", "The total number of failed health checks.",
               static_cast<double>(health_failures_));
  auto labels = [](const auto& check) { return telemetry::Labels{{"type", check.first}, {"name", check.second}}; };
  for (const auto& [check, count] : health_checks_)
    page.gauge("etcd_server_healthcheck", "The result of each kind of healthcheck.", count.last_succeeded,
               labels(check));
  for (const auto& [check, count] : health_checks_) {
    const char* help = "The total number of each kind of healthcheck.";
    for (bool ok : {true, false}) {
      uint64_t n = ok ? count.succeeded : count.failed;
      telemetry::Labels l = labels(check);
      l.emplace_back("status", ok ? "success" : "error");
      if (n > 0) page.counter("etcd_server_healthchecks_total", help, static_cast<double>(n), l);
    }
  }
}

}  // namespace fairlead::api
