#include "ctl/v2/cluster.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <random>
#include <utility>

#include "base/http/client.h"
#include "base/http/proxy.h"
#include "base/text.h"
#include "base/url.h"
#include "ctl/cli/exit.h"
#include "ctl/v2/documents.h"
#include "ctl/v2/nodes.h"
#include "ctl/v2/terminal.h"

namespace fairlead::ctl::v2 {
namespace {

using http::Clock;

constexpr size_t kQuotedBytesMax = 500;
constexpr Clock::time_point kNever = Clock::time_point::max();

Clock::time_point after(std::chrono::nanoseconds time) {
  return Clock::now() + std::min(time, std::chrono::nanoseconds::max() / 4);
}

Reply transport_failure(const Url& endpoint, const http::Response& response) {
  using enum Reply::Failure;
  const std::string address = endpoint.is_socket() ? "unix " + endpoint.path : "tcp " + endpoint.host_port();
  const std::string os_error = errno_text(response.os_error != 0 ? response.os_error : ENOENT);
  switch (response.error) {
    case http::Error::kDeadline:
      return {kDeadline, "context deadline exceeded"};
    case http::Error::kHeaderDeadline:
      return {kOther, "client: endpoint " + endpoint.text() + " exceeded header timeout"};
    case http::Error::kConnect:
      return {kConnection, "dial " + address + ": connect: " + os_error};
    case http::Error::kResolve:
      return {kConnection, "dial tcp: lookup " + endpoint.host + ": no such host"};
    case http::Error::kTimeout:
      return {kConnection, "dial " + address + ": i/o timeout"};
    case http::Error::kEmptyResponse:
      return {kOther, "EOF"};
    case http::Error::kTooLarge:
      return {kOther, response.error_text + ": request a smaller directory"};
    default:
      if (response.os_error == ECONNRESET && !endpoint.secure())
        return {kConnection, "read " + address + ": read: " + os_error};
      return {kOther, endpoint.text() + ": " + response.error_text};
  }
}

void explain(const std::string& lines) {
  explain_error([lines] { return lines; });
}

// etcdctl's message hides the server's error, such as an exceeded quota, so that is printed after it.
void note_server_error(const Url& endpoint, Reply& reply) {
  const bool no_leader = reply.status == 500 || reply.status == 503;
  reply.failure = Reply::Failure::kOther;
  reply.error = "client: etcd member " + endpoint.text() +
                (no_leader ? " has no leader" : " returns server error [" + std::to_string(reply.status) + "]");
  explain(endpoint.text() + " responded: " + std::string(trimmed(reply.body).substr(0, kQuotedBytesMax)) + "\n");
}

bool lacks_v2(const Reply& reply) { return !reply.failed() && reply.status == 404 && !reply.body.starts_with('{'); }

}  // namespace

Cluster::Cluster(const Context& context, Sync wanted) : settings_(read_settings(context)), http_(settings_.http) {
  if (const Status loaded = http::load_library(); !loaded.is_ok()) fail(kExitError, message_of(loaded));
  shuffle();
  if (wanted == Sync::kUnlessDisabled && !context.on("no-sync")) sync();
  if (settings_.debug) fprintf(stderr, "Cluster-Endpoints: %s\n", endpoints_text().c_str());
}

void Cluster::shuffle() { std::shuffle(settings_.endpoints.begin(), settings_.endpoints.end(), std::random_device()); }

std::string Cluster::endpoints_text() const {
  std::string text;
  for (const Url& endpoint : settings_.endpoints) text += (text.empty() ? "" : ", ") + endpoint.text();
  return text;
}

// Only connection failures are fatal here. The command's own request reports the others.
void Cluster::sync() {
  const Reply reply = send(plain_request("GET", "/v2/members"));
  if (reply.failure == Reply::Failure::kConnection || reply.failure == Reply::Failure::kDeadline)
    fail_with(kExitBadConnection, reply.error);
  const auto members = !reply.failed() && reply.status == 200 ? parse_members(reply.body) : std::nullopt;
  if (!members) return;
  std::vector<Url> published;
  for (const Member& member : *members)
    for (const std::string& text : member.client_urls)
      if (const Result<Url> url = parse_url(text); url.is_ok()) published.push_back(*url);
  if (published.empty()) {
    fprintf(stderr, "The members advertise no client URLs. Pass --no-sync to use %s.\n", endpoints_text().c_str());
    fail_with(kExitServerError, "client: no endpoints available");
  }
  const std::string answered = settings_.endpoints[0].text();
  settings_.endpoints = std::move(published);
  shuffle();
  // The member that has just answered is the likeliest to answer again.
  std::stable_partition(settings_.endpoints.begin(), settings_.endpoints.end(),
                        [&](const Url& url) { return url.text() == answered; });
  if (settings_.endpoints[0].text() != answered)
    explain("Tried the advertised client URLs: " + endpoints_text() + ". Pass --no-sync to use " + answered + ".\n");
}

Reply Cluster::send_one(const Url& endpoint, const Request& request, Clock::time_point deadline) {
  if (settings_.debug) {
    const std::string body = request.body.empty() ? "" : " -d " + json_string(request.secret ? "***" : request.body);
    fprintf(stderr, "cURL Command: curl -X %s %s%s\n", request.method.c_str(),
            (endpoint.text() + target(request)).c_str(), body.c_str());
  }
  const Result<std::string> proxy = http::select_proxy(endpoint);
  if (!proxy.is_ok()) return {Reply::Failure::kOther, message_of(proxy.status())};
  const char* socket_origin = endpoint.secure() ? "https://localhost" : "http://localhost";
  const bool limited = settings_.header_timeout.count() > 0 && !request.is_watch();
  http::Response response =
      http_.send({.method = request.method,
                  .url = (endpoint.is_socket() ? socket_origin : endpoint.text()) + target(request),
                  .unix_socket = endpoint.is_socket() ? endpoint.path : "",
                  .proxy = *proxy,
                  .headers = {{"Content-Type", request.content_type}, {"Expect", ""}},
                  .body = request.body,
                  .deadline = deadline,
                  .header_deadline = limited ? after(settings_.header_timeout) : kNever,
                  .response_bytes_max = kDocumentBytesMax,
                  .at_most_once = request.method != "GET"});
  Reply reply = response.ok() ? Reply() : transport_failure(endpoint, response);
  reply.sent = response.sent;
  reply.status = response.status;
  reply.index = strtoull(response.header("x-etcd-index").c_str(), nullptr, 10);
  reply.body = std::move(response.body);
  return reply;
}

Reply Cluster::send(const Request& request) {
  const Clock::time_point deadline = request.is_watch() ? kNever : after(settings_.total_timeout);
  std::vector<Url>& endpoints = settings_.endpoints;
  Reply all{Reply::Failure::kConnection, "client: etcd cluster is unavailable or misconfigured"};
  size_t without_v2 = 0;
  for (size_t tried = 0; tried < endpoints.size(); ++tried) {
    Reply reply = send_one(endpoints[0], request, deadline);
    if (!reply.failed() && reply.status >= 500) note_server_error(endpoints[0], reply);
    if (lacks_v2(reply)) {
      // The request had no effect. During an upgrade, other members may serve the API.
      reply.error = endpoints[0].text() + " does not serve the v2 API";
      if (++without_v2 == endpoints.size()) {
        explain(reply.error + ": it is not a client URL, its version lacks the v2 API, or --enable-v2 is off.\n");
        return reply;
      }
    } else if (!reply.failed()) {
      if (reply.status < 300) explain("");
      return reply;
    } else if (reply.failure == Reply::Failure::kDeadline || (request.at_most_once && reply.sent) ||
               (request.is_watch() && ended_without_event(reply))) {
      return reply;
    }
    if (reply.failure != Reply::Failure::kConnection) all.failure = Reply::Failure::kOther;
    all.error += "; error #" + std::to_string(tried) + ": " + reply.error + "\n";
    std::rotate(endpoints.begin(), endpoints.begin() + 1, endpoints.end());
  }
  return all;
}

Reply Cluster::must_send(const Request& request) {
  Reply reply = send(request);
  if (reply.failed()) fail_plain(reply.error);
  return reply;
}

Reply Cluster::send_to(const std::string& url, const Request& request) {
  const Result<Url> parsed = parse_url(url);
  if (parsed.is_ok()) return send_one(*parsed, request, after(settings_.total_timeout));
  return {Reply::Failure::kOther, message_of(parsed.status())};
}

}  // namespace fairlead::ctl::v2
