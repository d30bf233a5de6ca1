#include "server/console/audit_lines.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "proto/serialize.h"
#include "server/audit/search.h"
#include "server/console/audit_logs.h"

namespace fairlead::console {
namespace {

using fairleadpb::AuditRequest;
using fairleadpb::AuditResponse;

size_t limit_of(const AuditRequest& request) {
  return request.limit() == 0 ? 100 : std::min<size_t>(request.limit(), kAuditLinesMax);
}

io::Nanos search_time_of(const AuditRequest& request) {
  return std::clamp(request.search_ms() * io::kMillisecond, audit::kSearchTime, kAuditSearchTimeMax);
}

audit::Filter filter_of(const AuditRequest& request) {
  audit::Filter filter{request.prefix(), request.user(), request.result(), audit::line_start(request.since_unix_ms()),
                       request.before()};
  if (const std::string until = audit::line_start(request.until_unix_ms());
      request.until_unix_ms() != 0 && (filter.before.empty() || until < filter.before))
    filter.before = until;
  return filter;
}

void add_response(const std::string& member, const AuditResponse* found, AuditResponse& all) {
  AuditResponse::Log& log = *all.add_logs();
  if (found == nullptr || found->logs().empty())
    log.set_problem("no response; it is down, or runs a release before 0.4");
  else
    log = found->logs(0);
  log.set_member(member);
  if (found == nullptr) return;
  for (const AuditResponse::Line& line : found->lines()) (*all.add_lines() = line).set_member(member);
  all.set_next(std::max(all.next(), found->next()));
}

// A page ends where the first member has further lines, and never between equal lines.
void keep_newest(size_t limit, AuditResponse& all) {
  auto& lines = *all.mutable_lines();
  std::sort(lines.pointer_begin(), lines.pointer_end(),
            [](const auto* a, const auto* b) { return a->json() > b->json(); });
  int kept = 0;
  for (size_t count = 0; kept < lines.size() && lines[kept].json() >= all.next(); count += lines[kept++].copies()) {
    if (count < limit || lines[kept].json() == lines[kept - 1].json()) continue;
    all.set_next(lines[kept - 1].json());
    break;
  }
  lines.DeleteSubrange(kept, lines.size() - kept);
  std::sort(all.mutable_logs()->pointer_begin(), all.mutable_logs()->pointer_end(),
            [](const auto* a, const auto* b) { return a->member() < b->member(); });
}

}  // namespace

AuditLinesService::AuditLinesService(const io::World& world, node::Node& node, api::AccessControl& access,
                                     audit::Log* log)
    : Service(world, node, access), log_(log) {
  node.peer_calls().set_handler(node::kCallAudit, lifetime_.guard(search_handler<AuditResponse, AuditRequest>(
                                                      node, std::bind_front(&AuditLinesService::search, this))));
}

void AuditLinesService::add_routes(net::Router& router) {
  router.add_unary("/fairleadpb.Diagnostics/Audit", [this](const net::CallRef& call, const Bytes& in) {
    if (const Status status = ask_members(call, in); !status.is_ok()) call->finish(status);
  });
}

Status AuditLinesService::ask_members(const net::CallRef& call, const Bytes& in) {
  constexpr int64_t kLastMs = 253'402'300'799'999;  // of the year 9999
  AuditRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  if (in.size() > kAuditBytesMax) return invalid_argument("fairlead: the filter is too long");
  if (!request.result().empty() && std::ranges::count(audit::kOutcomeNames, request.result()) == 0)
    return invalid_argument("fairlead: the result must be ok, denied, failed or unknown");
  if (std::min(request.since_unix_ms(), request.until_unix_ms()) < 0 ||
      std::max(request.since_unix_ms(), request.until_unix_ms()) > kLastMs)
    return invalid_argument("fairlead: times must be between the years 1970 and 9999");

  ask_all_members<AuditResponse>(
      *world_.loop, node_, node::kCallAudit, request, search_time_of(request) + io::kSecond,
      std::bind_front(&AuditLinesService::search, this),
      lifetime_.guard([call, all = std::make_shared<AuditResponse>(), limit = limit_of(request)](
                          const std::string& member, const AuditResponse* found, bool is_last) {
        add_response(member, found, *all);
        if (!is_last) return;
        keep_newest(limit, *all);
        call->reply(proto::serialize(*all));
      }));
  return {};
}

void AuditLinesService::search(const AuditRequest& request, Found done) {
  if (log_ == nullptr) {
    AuditResponse response;
    response.add_logs()->set_problem("it has no audit log; set --fairlead-audit-log, or spec.audit on Kubernetes");
    return done(response);
  }
  const auto search = std::make_shared<audit::LineSearch>(filter_of(request), limit_of(request), kAuditBytesMax);
  log_->search([search](std::string_view line) { return search->visit(line); }, search_time_of(request),
               lifetime_.guard([this, search, done = std::move(done)](const Status& status) {
                 AuditResponse response;
                 AuditResponse::Log& log = *response.add_logs();
                 log.set_problem(search_problem(status));
                 log.set_oldest_time(log_->oldest_time());
                 for (const auto& [json, copies] : search->lines()) {
                   AuditResponse::Line& line = *response.add_lines();
                   line.set_json(json);
                   line.set_copies(copies);
                 }
                 if (search->has_more()) response.set_next(search->lines().begin()->first);
                 done(response);
               }));
}

}  // namespace fairlead::console
