#include "server/api/debug_endpoints.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "server/io/real/cpu_profile.h"
#include "server/io/real/symbols.h"

namespace fairlead::api {
namespace {

constexpr int64_t kProfileSecondsDefault = 30;  // as Go's
constexpr int64_t kProfileSecondsMax = 300;
constexpr size_t kSymbolsMax = 100'000;  // asked for at once
constexpr size_t kSymbolRequestsMax = 8;  // being made, each by a worker

constexpr std::string_view kIndex =
    "<html><head><title>/debug/pprof/</title></head><body>/debug/pprof/<ul>"
    "<li><a href=\"profile?seconds=30\">profile</a>: CPU profile for <code>go tool pprof</code> "
    "(?seconds=, at most 300)</li>"
    "<li><a href=\"cmdline\">cmdline</a>: the command line of this process</li>"
    "<li><a href=\"symbol\">symbol</a>: maps addresses to symbol names</li></ul>"
    "goroutine, heap, block, mutex, threadcreate and trace are specific to Go and not available. Memory: "
    "<code>process_resident_memory_bytes</code> of <a href=\"/metrics\">/metrics</a>; slow requests: <a "
    "href=\"/debug/requests\">/debug/requests</a>.</body></html>\n";

}  // namespace

bool DebugEndpoints::serve(const net::HttpRequest& request, net::HttpReplyPtr& reply, bool client_port) {
  const std::string& path = request.path;
  if (path == "/config/local/log" && options_.log_level)
    return serve_log_level(request, std::move(reply), client_port), true;
  if (path == "/debug/requests") return serve_slow_requests(request, std::move(reply), client_port), true;
  if (!client_port) return false;
  if (path == "/debug/vars") {
    if (request.method != "GET") return reply->send(net::method_not_allowed("GET")), true;
    net::HttpResponse r = net::HttpResponse::json(200, vars_body());
    r.content_type = "application/json; charset=utf-8";
    return reply->send(std::move(r)), true;
  }
  if (!options_.enabled || !path.starts_with("/debug/pprof")) return false;
  if (path == "/debug/pprof/profile") return serve_profile(request, std::move(reply)), true;
  if (path == "/debug/pprof/symbol") return serve_symbols(request, std::move(reply)), true;
  if (path == "/debug/pprof/cmdline") {
    std::string line;
    for (const std::string& word : options_.command_line) line += (line.empty() ? "" : std::string(1, '\0')) + word;
    return reply->send(net::plain_text(200, line)), true;
  }
  if (path != "/debug/pprof/" && path != "/debug/pprof") return false;
  net::HttpResponse index = net::plain_text(200, std::string(kIndex));
  index.content_type = "text/html; charset=utf-8";
  return reply->send(std::move(index)), true;
}

// The level of now, and another one until the next start: {"Level":"debug"}, as etcd's 3.4 took it. Who may change it:
// on the client port anybody while authentication is off, else root by its token; on a metrics port nobody.
void DebugEndpoints::serve_log_level(const net::HttpRequest& request, net::HttpReplyPtr reply, bool client_port) {
  if (request.method == "GET")
    return reply->send(net::HttpResponse::json(200, nlohmann::json{{"Level", options_.log_level()}}.dump() + "\n"));
  if (request.method != "PUT" || !client_port)
    return reply->send(net::method_not_allowed(client_port ? "GET, PUT" : "GET"));
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  access_.with_http_admin(request, [this, shared, body = request.body](const Status& allowed) {
    if (!allowed.is_ok()) return shared->send(net::plain_error(401, std::string(allowed.message())));
    auto json = nlohmann::json::parse(body, nullptr, false);
    if (!json.is_object() || !json.contains("Level") || !json["Level"].is_string())
      return shared->send(net::plain_error(400, "expected a body such as {\"Level\":\"debug\"}"));
    std::string level = lower_case(json["Level"].get<std::string>());
    if (level == "warning") level = "warn";
    if (Status s = options_.set_log_level(level); !s.is_ok())
      return shared->send(net::plain_error(400, std::string(s.message())));
    world_.log->log(io::LogLevel::kWarn, "the log level was changed", {{"level", level}});
    shared->send(net::plain_text(204, ""));
  });
}

// Everybody sees the times. Keys and addresses need the debug pages, the client port, and root if there are users.
void DebugEndpoints::serve_slow_requests(const net::HttpRequest& request, net::HttpReplyPtr reply, bool client_port) {
  if (request.method != "GET" && request.method != "HEAD") return reply->send(net::method_not_allowed("GET"));
  std::vector<std::string> format = request.query_values("format");
  bool json = (!format.empty() && format[0] == "json") ||
              request.header("accept").find("application/json") != std::string_view::npos;
  const auto send = [this, json, shared = std::shared_ptr<net::HttpReply>(std::move(reply))](bool with_names) {
    std::vector<telemetry::SlowRequest> calls = requests_.slowest();
    if (!with_names)
      for (telemetry::SlowRequest& r : calls) r.content.clear(), r.peer.clear();
    if (json) return shared->send(net::HttpResponse::json(200, telemetry::slow_requests_json(calls)));
    net::HttpResponse page = net::plain_text(200, telemetry::slow_requests_html(calls));
    page.content_type = "text/html; charset=utf-8";
    shared->send(std::move(page));
  };
  if (!client_port || (!options_.enabled && !world_.log->enabled(io::LogLevel::kDebug))) return send(false);
  access_.with_http_admin(request, lifetime_.guard([send](const Status& allowed) { send(allowed.is_ok()); }));
}

std::string DebugEndpoints::vars_body() const {
  node::NodeStatus s = node_.status();
  const char* state = node_.is_leader() ? "StateLeader" : node_.has_leader() ? "StateFollower" : "StateCandidate";
  nlohmann::ordered_json vars = {{"cmdline", options_.command_line},
                                 {"raft.status",
                                  {{"id", hex(s.member.value)},
                                   {"term", s.term.value},
                                   {"commit", s.raft_index.value},
                                   {"lead", hex(s.leader.value)},
                                   {"raftState", state},
                                   {"applied", s.applied.value}}}};
  return vars.dump(1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

void DebugEndpoints::serve_profile(const net::HttpRequest& request, net::HttpReplyPtr reply) {
  const std::vector<std::string> values = request.query_values("seconds");
  int64_t seconds = values.empty() ? 0 : parse_integer<int64_t>(values[0]).value_or(0);
  if (seconds <= 0) seconds = kProfileSecondsDefault;
  seconds = std::min(seconds, kProfileSecondsMax);
  if (Status s = io::start_cpu_profile(); !s.is_ok())
    return reply->send(net::plain_error(500, "Could not enable CPU profiling: " + std::string(s.message())));
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  auto stop = [this, shared] {
    auto profile = std::make_shared<std::string>();
    world_.workers->run([profile] { *profile = io::stop_cpu_profile(); },
                        [shared, profile] {
                          net::HttpResponse r = net::plain_text(200, "");
                          r.body = Bytes::take(std::move(*profile));
                          r.content_type = "application/octet-stream";
                          r.headers.emplace_back("Content-Disposition", "attachment; filename=\"profile\"");
                          shared->send(std::move(r));
                        });
  };
  world_.loop->add_timer(world_.loop->now() + seconds * io::kSecond, lifetime_.guard(std::move(stop)));
}

// "0x1234+0x5678" in the body or the query -> a line "0x1234 name" for each that is known; without one: how many
// symbols there are, as pprof's tools ask first.
void DebugEndpoints::serve_symbols(const net::HttpRequest& request, net::HttpReplyPtr reply) {
  std::string asked = request.method == "POST" ? request.body : request.query;
  if (symbol_requests_ >= kSymbolRequestsMax)
    return reply->send(net::plain_error(503, "too many concurrent symbol requests"));
  ++symbol_requests_;
  std::shared_ptr<net::HttpReply> shared(std::move(reply));
  auto answer = std::make_shared<std::string>("num_symbols: 1\n");
  world_.workers->run(
      [asked = std::move(asked), answer] {
        std::string_view rest = asked;
        for (size_t n = 0; !rest.empty() && n < kSymbolsMax; ++n) {
          std::string_view word = rest.substr(0, rest.find('+'));
          rest.remove_prefix(std::min(rest.size(), word.size() + 1));
          std::string_view digits = word.starts_with("0x") ? word.substr(2) : word;
          uint64_t address = 0;
          auto [end, error] = std::from_chars(digits.data(), digits.data() + digits.size(), address, 16);
          if (error != std::errc() || address == 0) continue;
          if (std::string name = io::symbol_of(address); !name.empty())
            *answer += std::string(word) + " " + name + "\n";
        }
      },
      [shared, answer, release = lifetime_.guard([this] { --symbol_requests_; })] {
        release();
        shared->send(net::plain_text(200, *answer));
      });
}

}  // namespace fairlead::api
