// Writes a line to the audit log for each selected call: gRPC, the JSON gateway, the console, and the v2 API.
//
// A line is written when its call ends, so that it has the outcome. Only fields that are listed by name are logged, and
// values, passwords and tokens are not among them.
//
// Threads: event loop only.
#pragma once

#include <functional>
#include <string>

#include "server/api/access.h"
#include "server/audit/log.h"
#include "server/net/router.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::api {

class CallAudit final : public net::CallObserver {
 public:
  using HttpUser = std::function<std::string(bool denied)>;  // called when the response starts

  // All calls are also passed on to `next`.
  CallAudit(const io::World& world, const node::Node& node, AccessControl& access, audit::Log& log,
            net::CallObserver& next)
      : world_(world), node_(node), access_(access), log_(log), next_(next) {}

  // In strict mode, rejects a call that would be logged while the log is failing. `request` is null for a stream.
  Status admit(const net::Router::Route& route, const Bytes* request);
  // Replaces `reply` by one that logs the response. Returns false if strict mode has rejected the request.
  bool admit(const net::HttpRequest& request, HttpAccess access, HttpUser user, net::HttpReplyPtr& reply);
  // A watch stream has a line for each of its watches, instead of one for itself.
  void on_watch(net::ServerCall& call, std::string_view key, std::string_view range_end, const Status& status);

  void on_start(net::ServerCall& call, const net::Router::Route& route) override { next_.on_start(call, route); }
  void on_request(net::ServerCall& call, const net::Router::Route& route, const Bytes& request) override;
  void on_sent(net::ServerCall& call, const net::Router::Route& route) override { next_.on_sent(call, route); }
  void on_end(net::ServerCall& call, const net::Router::Route& route, const Status& status,
              std::span<const Bytes> reply) override;

  audit::Log& log() { return log_; }
  void add_metrics(telemetry::Page& page) const;

 private:
  class HttpReply;

  bool selects(audit::Event event, audit::Outcome outcome = audit::Outcome::kOk) const;
  bool must_reject(audit::Event event);
  void add_outcome(audit::Outcome outcome, const Status& status);
  // `code` is the gRPC or HTTP status. The arguments decide which rejections count as repeats of each other.
  void finish_line(audit::Outcome outcome, std::string_view user, std::string_view address, std::string_view operation,
                   int code);

  io::World world_;
  const node::Node& node_;
  AccessControl& access_;
  audit::Log& log_;
  net::CallObserver& next_;
  audit::Line line_;
  uint64_t rejected_ = 0;
};

}  // namespace fairlead::api
