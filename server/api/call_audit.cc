#include "server/api/call_audit.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/text.h"
#include "base/time.h"
#include "proto/rpc.pb.h"
#include "server/api/audit_fields.h"
#include "server/mvcc/errors.h"
#include "server/net/websocket.h"

namespace fairlead::api {
namespace {

using audit::Outcome;

constexpr std::string_view kReasonAuditFailing = "AUDIT_LOG_FAILING";
constexpr std::string_view kAuditFailing =
    "fairlead: the audit log cannot be written, and --fairlead-audit-log-strict is set; try another member";

// The lock and election services pass on only the text of an error.
bool has_text_of(const Status& status, std::initializer_list<Status> errors) {
  return std::ranges::any_of(errors, [&](const Status& error) { return error.message() == status.message(); });
}

Outcome outcome_of(const Status& status, audit::Event event, const net::CallNote& note) {
  if (status.is_ok()) return Outcome::kOk;
  if (status.code() == Code::kPermissionDenied || status.code() == Code::kUnauthenticated ||
      status.message().starts_with("etcdserver: authentication failed") ||
      has_text_of(status, {mvcc::err_permission_denied(), mvcc::err_user_empty(), mvcc::err_auth_old_revision()}))
    return Outcome::kDenied;
  if ((event != audit::kWrites && event != audit::kAdmin) || note.dispatched == 0) return Outcome::kFailed;
  const bool may_have_effect =
      status.code() == Code::kCancelled || status.code() == Code::kDeadlineExceeded ||
      (status.code() == Code::kUnavailable && status.reason().empty()) ||
      has_text_of(status, {node::err_timeout(), node::err_leader_changed(), node::err_connection_lost()});
  return may_have_effect ? Outcome::kUnknown : Outcome::kFailed;
}

Outcome outcome_of_http(std::string_view path, int status, audit::Event event) {
  if (status < 300) return Outcome::kOk;
  // The v2 API uses 403 for errors such as "not a file". The gateway gets here only if it refuses a certificate.
  if (status == 401 || (status == 403 && !path.starts_with("/v2/")) || (status == 400 && path.starts_with("/v3")))
    return Outcome::kDenied;
  return status >= 500 && event != audit::kReads ? Outcome::kUnknown : Outcome::kFailed;
}

}  // namespace

// Logs a request when its response starts.
class CallAudit::HttpReply final : public net::HttpReply {
 public:
  struct Request {
    audit::Event event;
    HttpUser user;
    std::string address, operation, path;
    size_t bytes = 0;
  };

  HttpReply(CallAudit& audit, Request request, net::HttpReplyPtr reply)
      : audit_(audit), request_(std::move(request)), reply_(std::move(reply)) {}

  void send(net::HttpResponse response) override {
    log(response);
    reply_->send(std::move(response));
  }
  void send_head(net::HttpResponse head) override {
    log(head);
    reply_->send_head(std::move(head));
  }
  void send_chunk(Bytes chunk) override { reply_->send_chunk(std::move(chunk)); }
  void end() override { reply_->end(); }
  size_t queued_bytes() const override { return reply_->queued_bytes(); }
  bool alive() const override { return reply_->alive(); }
  bool may_be_gone() const override { return reply_->may_be_gone(); }
  void on_gone(std::function<void()> callback) override { reply_->on_gone(std::move(callback)); }
  std::unique_ptr<net::WebSocket> upgrade(const net::HttpRequest& request, const net::HttpHeaders& headers) override {
    return reply_->upgrade(request, headers);
  }

 private:
  void log(const net::HttpResponse& response) {
    const Outcome outcome = outcome_of_http(request_.path, response.status, request_.event);
    if (!audit_.selects(request_.event, outcome)) return;
    audit::Line& line = audit_.line_;
    const std::string user = request_.user(outcome == Outcome::kDenied);
    line.begin(audit_.world_.loop->wall_ms(), user, request_.address, request_.operation);
    line.text("path", request_.path);
    add_response_fields(line, request_.path, response);
    line.outcome(outcome);
    line.number("status", response.status);
    for (const auto& [name, value] : response.headers)
      if (name == "X-Etcd-Index") line.number("index", parse_integer<int64_t>(value).value_or(0));
    line.number("request_bytes", static_cast<int64_t>(request_.bytes));
    line.number("response_bytes", static_cast<int64_t>(response.body.size()));
    audit_.finish_line(outcome, user, request_.address, request_.operation, response.status);
  }

  CallAudit& audit_;
  const Request request_;
  net::HttpReplyPtr reply_;
};

bool CallAudit::selects(audit::Event event, Outcome outcome) const {
  return (log_.options().events & (event | (outcome == Outcome::kDenied ? audit::kDenials : 0))) != 0;
}

bool CallAudit::must_reject(audit::Event event) {
  const bool rejects = log_.options().strict && selects(event) && log_.is_failing();
  rejected_ += rejects ? 1 : 0;
  return rejects;
}

Status CallAudit::admit(const net::Router::Route& route, const Bytes* request) {
  if (!log_.options().strict || !log_.is_failing()) return {};
  if (method_of(route.path).strict_audit == StrictAudit::kServes) return {};
  const bool only_reads = request != nullptr && is_read_only(route, request->view());
  if (!must_reject(only_reads ? audit::kReads : method_of(route.path).event)) return {};
  return unavailable(std::string(kAuditFailing)).with_reason(kReasonAuditFailing);
}

bool CallAudit::admit(const net::HttpRequest& request, HttpAccess access, HttpUser user, net::HttpReplyPtr& reply) {
  // The path of a discovery request starts with its token.
  const bool has_token = access == HttpAccess::kDiscovery && request.path != "/" && request.path != "/new";
  audit::Event event = has_token || request.path.starts_with("/v2/keys") ? audit::kWrites : audit::kAdmin;
  if ((request.method == "GET" || request.method == "HEAD") && request.path != "/new") event = audit::kReads;
  if (must_reject(event)) {
    reply->send(net::plain_error(503, kAuditFailing));
    return false;
  }
  reply = std::make_unique<HttpReply>(
      *this,
      HttpReply::Request{event, std::move(user), request.peer_address, "HTTP." + request.method,
                         has_token ? "/TOKEN" : request.path, request.query.size() + request.body.size()},
      std::move(reply));
  return true;
}

// The user is looked up early, because the call may delete it or end its token.
void CallAudit::on_request(net::ServerCall& call, const net::Router::Route& route, const Bytes& request) {
  next_.on_request(call, route, request);
  if (route.kind == net::MethodKind::kBidi) return;
  call.note().audited_request = request;
  if (selects(method_of(route.path).event)) call.note().user = access_.caller_name(call);
}

void CallAudit::on_end(net::ServerCall& call, const net::Router::Route& route, const Status& status,
                       std::span<const Bytes> reply) {
  next_.on_end(call, route, status, reply);
  net::CallNote& note = call.note();
  const Bytes request = std::exchange(note.audited_request, Bytes());
  audit::Event event = method_of(route.path).event;
  if (event != audit::kReads && note.written_revision == 0 && is_read_only(route, request.view()))
    event = audit::kReads;
  const Outcome outcome = outcome_of(status, event, note);
  if (!selects(event, outcome) || status.reason() == kReasonAuditFailing) return;
  if (route.method == "Watch" && route.kind == net::MethodKind::kBidi && outcome != Outcome::kDenied) return;

  if (note.user.empty()) note.user = access_.caller_name(call);
  const std::string_view path = route.path;
  const std::string_view operation = path.substr(path.rfind('.') + 1);
  line_.begin(world_.loop->wall_ms(), note.user, call.peer_address(), operation);
  add_request_fields(line_, route, request.view(), reply);
  if (!reply.empty()) add_response_fields(line_, route, request.view(), reply.front().view());
  add_outcome(outcome, status);
  if (note.written_revision != 0)
    line_.changed(note.written_revision, node_.state().provenance().timeline());
  else if (const int64_t revision = revision_of_response(route, reply); revision != 0)
    line_.number("revision", revision);
  size_t response_bytes = 0;
  for (const Bytes& part : reply) response_bytes += part.size();
  line_.number("request_bytes", static_cast<int64_t>(request.size()));
  if (route.kind == net::MethodKind::kUnary) line_.number("response_bytes", static_cast<int64_t>(response_bytes));
  // Failed logins for one account must not hide those for another. Made-up names count as one, or they could flood the log.
  if (etcdserverpb::AuthenticateRequest login;
      operation == "Auth/Authenticate" && !status.is_ok() &&
      login.ParseFromArray(request.view().data(), static_cast<int>(request.size())) &&
      node_.state().auth().users().contains(login.name()))
    return finish_line(outcome, login.name(), call.peer_address(), operation, static_cast<int>(status.code()));
  finish_line(outcome, note.user, call.peer_address(), operation, static_cast<int>(status.code()));
}

void CallAudit::on_watch(net::ServerCall& call, std::string_view key, std::string_view range_end,
                         const Status& status) {
  const Outcome outcome = outcome_of(status, audit::kReads, call.note());
  if (!selects(audit::kReads, outcome)) return;
  const std::string user = access_.caller_name(call);
  line_.begin(world_.loop->wall_ms(), user, call.peer_address(), "Watch/Watch");
  line_.key("watch", key, range_end);
  add_outcome(outcome, status);
  finish_line(outcome, user, call.peer_address(), "Watch/Watch", static_cast<int>(status.code()));
}

void CallAudit::finish_line(Outcome outcome, std::string_view user, std::string_view address,
                            std::string_view operation, int code) {
  if (outcome == Outcome::kOk || outcome == Outcome::kUnknown) return log_.append(line_.finish());
  const std::string_view host = address.substr(0, address.rfind(':'));
  std::string group = std::to_string(code);
  for (const std::string_view part : {host, operation, user})
    group.append(" ").append(part.substr(0, audit::kTextBytesMax));
  log_.append_rejection(group, line_.finish());
}

// Errors from parsing a request may quote it, so only the server's own messages are logged.
void CallAudit::add_outcome(Outcome outcome, const Status& status) {
  line_.outcome(outcome);
  if (status.is_ok()) return;
  line_.text("code", code_name(status.code()));
  if (status.message().starts_with("etcdserver: ") || status.message().starts_with("fairlead: "))
    line_.text("error", status.message());
}

void CallAudit::add_metrics(telemetry::Page& page) const {
  const audit::Log::Stats& stats = log_.stats();
  const auto counter = [&](std::string_view name, const char* help, uint64_t value) {
    page.counter(name, help, static_cast<double>(value));
  };
  counter("fairlead_audit_lines_total", "Lines that were accepted for the audit log.", stats.lines);
  counter("fairlead_audit_dropped_lines_total", "Lines of the audit log that were dropped because its buffer was full.",
          stats.dropped_lines);
  counter("fairlead_audit_summarized_calls_total",
          "Repeated rejections that the audit log has counted in a summary, instead of writing a line for each.",
          stats.summarized_calls);
  counter("fairlead_audit_write_errors_total", "Failed attempts to write the audit log.", stats.write_errors);
  counter("fairlead_audit_rejected_requests_total",
          "Requests that strict mode rejected while the audit log was failing.", rejected_);
  counter("fairlead_audit_searches_rejected_total",
          "Searches of the audit log that were rejected because four were already running.", stats.searches_rejected);
  page.gauge("fairlead_audit_buffered_bytes", "Bytes of the audit log that have not been written yet.",
             static_cast<double>(log_.buffered_bytes()));
  if (const std::optional<Timestamp> oldest = parse_rfc3339(log_.oldest_time()))
    page.gauge("fairlead_audit_oldest_line_timestamp_seconds",
               "The time of the oldest line in the files of the audit log.", static_cast<double>(oldest->seconds));
  page.gauge("fairlead_audit_failing", "Whether the audit log cannot be written, is stalled, or has a full buffer.",
             log_.is_failing() ? 1 : 0, {{"strict", log_.options().strict ? "true" : "false"}});
}

}  // namespace fairlead::api
