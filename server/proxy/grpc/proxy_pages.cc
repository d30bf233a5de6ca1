// The pages of the grpc-proxy.
#include <utility>

#include "base/text.h"
#include "proto/serialize.h"
#include "server/io/real/process_stats.h"
#include "server/net/http.h"
#include "server/proxy/grpc/grpc_proxy.h"

namespace fairlead::proxy {
namespace {

void answer_health(net::HttpReply& reply, const std::string& why_not) {
  std::string body = "{\"health\":\"" + std::string(why_not.empty() ? "true" : "false") +
                     "\",\"reason\":" + json_string(why_not) + "}";
  reply.send(net::HttpResponse::text(why_not.empty() ? 200 : 503, why_not.empty() ? body : body + "\n"));
}

std::string labels_of(const net::Router::Route& route) {
  const char* kinds[] = {"unary", "client_stream", "server_stream", "bidi_stream"};
  return "grpc_method=\"" + route.method + "\",grpc_service=\"" + route.service + "\",grpc_type=\"" +
         kinds[static_cast<size_t>(route.kind)] + "\"";
}

void add_calls(MetricsText& out, const net::Router& router) {
  struct Family {
    const char* name;
    const char* help;
    uint64_t net::MethodStats::*value;
  };
  for (const Family& f :
       {Family{"grpc_server_started_total", "Total number of RPCs started.", &net::MethodStats::started},
        Family{"grpc_server_msg_received_total", "Total number of messages received from clients.",
               &net::MethodStats::messages_received},
        Family{"grpc_server_msg_sent_total", "Total number of messages sent to clients.",
               &net::MethodStats::messages_sent}}) {
    out.head(f.name, "counter", f.help);
    for (const auto& route : router.routes())
      out.sample(f.name, "{" + labels_of(*route) + "}", static_cast<double>(route->stats.*f.value));
  }
  out.head("grpc_server_handled_total", "counter", "Total number of RPCs completed, by status code.");
  const char* codes[] = {"OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
                         "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
                         "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
                         "DataLoss", "Unauthenticated"};
  for (const auto& route : router.routes())
    for (size_t code = 0; code < route->stats.handled.size(); ++code)
      if (route->stats.handled[code] > 0)
        out.sample("grpc_server_handled_total",
                   "{grpc_code=\"" + std::string(codes[code]) + "\"," + labels_of(*route) + "}",
                   static_cast<double>(route->stats.handled[code]));
}

}  // namespace

void GrpcProxy::add_pages(net::Router& router, net::HttpHandler other) {
  router.set_http([this, other = std::move(other)](net::HttpRequest request, net::HttpReplyPtr reply) {
    page(std::move(request), std::move(reply), other);
  });
}

void GrpcProxy::page(net::HttpRequest request, net::HttpReplyPtr reply, const net::HttpHandler& other) {
  bool is_health = request.path == "/health" || request.path == "/proxy/health";
  if (is_health && request.method != "GET") return reply->send(net::only_get_allowed());
  if (is_health) return health(request.path == "/proxy/health", std::move(reply));
  if (request.path == "/proxy/metrics") {
    net::HttpResponse ok = net::HttpResponse::text(200, own_metrics());
    ok.content_type = kMetricsType;
    return reply->send(std::move(ok));
  }
  if (other) return other(std::move(request), std::move(reply));
  reply->send(net::page_not_found());
}

void GrpcProxy::health(bool of_proxy, net::HttpReplyPtr reply) {
  if (of_proxy && options_.members.advertise_client_url.empty()) {
    ++health_bad_;
    return answer_health(*reply, "no connection to proxy");
  }
  etcdserverpb::RangeRequest request;
  request.set_key("a");
  if (!name_space_.empty()) (void)name_space_.request(request);  // it has a key
  UpstreamCall call{"/etcdserverpb.KV/Range", proto::serialize(request), {{"fairlead-health-check", "true"}}};
  call.deadline = world_.loop->now() + kHealthReadTimeout;
  call.repeatable = true;
  auto kept = std::make_shared<net::HttpReplyPtr>(std::move(reply));
  upstream_.unary(std::move(call), [this, alive = alive_, of_proxy, kept](const Status& status, Bytes) {
    if (!*alive) return;
    if (status.is_ok() || status.code() == Code::kPermissionDenied ||
        status.message().ends_with("user name is empty")) {
      if (of_proxy) return watch_health(std::move(*kept));
      ++health_good_;
      return answer_health(**kept, "");
    }
    ++health_bad_;
    answer_health(**kept, "GET ERROR:" + std::string(status.message()));
  });
}

void GrpcProxy::watch_health(net::HttpReplyPtr reply) {
  struct Try {
    net::HttpReplyPtr reply;
    WatchHub::StreamId stream = 0;
    io::TimerId timer = 0;
  };
  auto one = std::make_shared<Try>();
  one->reply = std::move(reply);
  auto end = [this, one](const std::string& why_not) {
    if (!one->reply) return;
    ++(why_not.empty() ? health_good_ : health_bad_);
    answer_health(*one->reply, why_not);
    one->reply = nullptr;
    world_.loop->cancel_timer(one->timer);
    watches_.close(one->stream);
  };
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("a");
  one->timer = world_.loop->add_timer(world_.loop->now() + kHealthWatchTimeout, [alive = alive_, end] {
    if (*alive) end("WATCH TIMEOUT");
  });
  one->stream = watches_.listen(request, [end](const etcdserverpb::WatchResponse&) { end(""); });
}

std::string GrpcProxy::own_metrics() const {
  WatchHub::Stats watch = watches_.stats();
  MetricsText out;
  auto number = [](uint64_t n) { return static_cast<double>(n); };
  out.add("etcd_grpc_proxy_cache_hits_total", "gauge", "Range requests served from the cache.",
          number(kv_.stats().cache_hits));
  out.add("etcd_grpc_proxy_cache_keys_total", "gauge", "Range responses in the cache.", number(kv_.cache().size()));
  out.add("etcd_grpc_proxy_cache_misses_total", "gauge", "Serializable range requests that missed the cache.",
          number(kv_.stats().cache_misses));
  out.add("etcd_grpc_proxy_events_coalescing_total", "counter", "Watch responses delivered from a coalesced watch.",
          number(watch.events_coalesced));
  out.add("etcd_grpc_proxy_watchers_coalescing_total", "gauge", "Client watchers coalesced onto an existing watch.",
          number(watch.coalescing));
  out.add("etcd_server_health_failures", "counter", "Health checks that failed.", number(health_bad_));
  out.add("etcd_server_health_success", "counter", "Health checks that succeeded.", number(health_good_));
  out.add("fairlead_proxy_watchers", "gauge", "Number of client watchers.", number(watch.watchers));
  out.add("fairlead_proxy_watches", "gauge", "Number of watches that the proxy has open on the cluster.",
          number(watch.watches));
  out.add("fairlead_proxy_watches_resumed_total", "counter", "Watches resumed after a lost connection.",
          number(watch.resumed));
  keep_alives_.add_metrics(out);
  if (leasing_) leasing_->add_metrics(out);
  if (more_metrics_) more_metrics_(out);
  if (router_) add_calls(out, *router_);
  io::ProcessStats p = io::process_stats();
  out.add("process_cpu_seconds_total", "counter", "Total user and system CPU time in seconds.", p.cpu_seconds);
  out.add("process_open_fds", "gauge", "Open file descriptors.", number(p.files_open));
  out.add("process_resident_memory_bytes", "gauge", "Resident memory size in bytes.", number(p.resident_bytes));
  out.add("process_start_time_seconds", "gauge", "Start time of the process in seconds since the Unix epoch.",
          p.start_unix_seconds);
  return std::move(out.text);
}

}  // namespace fairlead::proxy
