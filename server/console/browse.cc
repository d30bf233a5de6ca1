#include "server/console/browse.h"

#include <set>

#include <algorithm>

#include "proto/serialize.h"

namespace fairlead::console {
namespace {

Status check_separator(const std::string& separator) {
  if (separator.size() <= 1 && separator != "\xff") return {};
  return invalid_argument("fairlead: the separator must be a single byte other than 0xff");
}

fairleadpb::UsageResponse::Quota quota_of(const node::QuotaRule& rule, std::string prefix,
                                          const mvcc::PrefixUsage::Usage& usage) {
  fairleadpb::UsageResponse::Quota quota;
  quota.set_prefix(std::move(prefix));
  quota.set_bytes(usage.bytes);
  quota.set_keys(usage.keys);
  quota.set_bytes_limit(rule.bytes == INT64_MAX ? 0 : rule.bytes);
  quota.set_keys_limit(rule.keys == INT64_MAX ? 0 : rule.keys);
  quota.set_report_only(!rule.enforced);
  return quota;
}

void add_quotas(const node::Quotas& quotas, const KeyView& view, std::string_view below, size_t limit,
                fairleadpb::UsageResponse& response) {
  // The key is the negated share of the quota that is used, and then the prefix.
  std::map<std::pair<double, std::string_view>, fairleadpb::UsageResponse::Quota> fullest;
  quotas.for_each_prefix([&](const std::string& prefix, const mvcc::PrefixUsage::Usage& usage) {
    if (!prefix.starts_with(below) && !below.starts_with(prefix)) return;
    const node::QuotaRule& rule = quotas.rules()[usage.pattern];
    const double share = std::max(static_cast<double>(usage.bytes) / static_cast<double>(rule.bytes),
                                  static_cast<double>(usage.keys) / static_cast<double>(rule.keys));
    const std::pair<double, std::string_view> rank(-share, prefix);
    if ((fullest.size() == limit && rank > fullest.rbegin()->first) || !view.may_read_all(prefix)) return;
    fullest[rank] = quota_of(rule, prefix.substr(0, kNameBytesMax), usage);
    if (fullest.size() > limit) fullest.erase(std::prev(fullest.end()));
  });
  for (auto& [share, quota] : fullest) *response.add_quotas() = std::move(quota);
}

}  // namespace

bool accepts_writes(const node::Node& node) { return node.state().replication().primary() && !node.is_learner(); }

void BrowseService::add_routes(net::Router& router) {
  const auto add = [&](const std::string& name, auto method) {
    router.add_unary("/fairleadpb.Browse/" + name, [this, method](net::CallRef call, Bytes in) {
      if (const Status status = (this->*method)(call, in); !status.is_ok()) call->finish(status);
    });
  };
  add("List", &BrowseService::list);
  add("History", &BrowseService::history);
  add("Changes", &BrowseService::changes);
  add("Usage", &BrowseService::usage);
  add("Quotas", &BrowseService::quotas);
  add("Leases", &BrowseService::leases);
}

void BrowseService::add_metrics(telemetry::Page& page) const {
  page.gauge("fairlead_browse_scans", "Running key scans for the web console and fairleadctl usage.",
             static_cast<double>(scans_.size()));
  page.counter("fairlead_browse_scans_rejected_total",
               "Key scans for the web console and fairleadctl usage that were rejected because 64 were already "
               "running.",
               static_cast<double>(rejected_));
  page.counter("fairlead_browse_scan_seconds_total",
               "Event loop time spent on key scans for the web console and fairleadctl usage.",
               static_cast<double>(scan_time_) / 1e9);
}

Status BrowseService::list(const net::CallRef& call, const Bytes& in) {
  constexpr size_t kSearchBytesMax = 256;
  fairleadpb::ListRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  RETURN_IF_ERROR(check_separator(request.separator()));
  if (request.contains().size() > kSearchBytesMax)
    return invalid_argument("fairlead: the search text must be at most 256 bytes long");
  return start(call, [call, scan = ListScan(request)](const KeyView& view) mutable {
    if (!scan.step(view)) return false;
    call->reply(proto::serialize(scan.response));
    return true;
  });
}

Status BrowseService::history(const net::CallRef& call, const Bytes& in) {
  constexpr size_t kVersionsMax = 50;
  fairleadpb::HistoryRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  if (request.key().empty()) return invalid_argument("etcdserver: key is not provided");
  ASSIGN_OR_RETURN(const state::Caller who, caller(call));
  RETURN_IF_ERROR(view_of(who).status());
  const state::State& state = node_.state();
  RETURN_IF_ERROR(state.check_read(who, request.key(), ""));

  const mvcc::IndexReader index(node_.keyspace());
  auto versions = index.history(request.key(), request.before() > 0 ? request.before() : INT64_MAX, kVersionsMax + 1);
  fairleadpb::HistoryResponse response;
  response.set_more(versions.size() > kVersionsMax);
  if (response.more()) versions.pop_back();
  for (const auto& [revision, deleted] : versions) {
    auto* version = response.add_versions();
    version->set_revision(revision);
    version->set_deleted(deleted);
  }
  response.set_compact_revision(index.compact_revision(request.key()));
  response.set_writable(accepts_writes(node_) &&
                        state.auth().check_write({who.user, state.auth().revision()}, request.key(), "").is_ok());
  call->reply(proto::serialize(response));
  return {};
}

Status BrowseService::changes(const net::CallRef& call, const Bytes& in) {
  fairleadpb::ChangesRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  return start(call, [call, scan = ChangesScan(request)](const KeyView& view) mutable {
    if (!scan.step(view)) return false;
    call->reply(proto::serialize(scan.response));
    return true;
  });
}

Status BrowseService::usage(const net::CallRef& call, const Bytes& in) {
  fairleadpb::UsageRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  RETURN_IF_ERROR(check_separator(request.separator()));
  const Sampler::Window window = sampler_.write_window();
  UsageScan scan(request, window.revision);
  scan.response.set_seconds(window.seconds);
  scan.response.set_revision(node_.keyspace().revision());
  return start(call, [this, call, scan, prefix = request.prefix()](const KeyView& view) mutable {
    if (!scan.step(view)) return false;
    add_quotas(node_.quotas(), view, prefix, scan.limit(), scan.response);
    call->reply(proto::serialize(scan.response));
    return true;
  });
}

Status BrowseService::quotas(const net::CallRef& call, const Bytes& in) {
  constexpr int kKeysMax = 1000;
  fairleadpb::QuotasRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  if (request.keys_size() > kKeysMax) return invalid_argument("fairlead: ask for at most 1,000 keys at a time");
  ASSIGN_OR_RETURN(const state::Caller who, caller(call));
  ASSIGN_OR_RETURN(const KeyView view, view_of(who));
  const node::Quotas& quotas = node_.quotas();
  fairleadpb::QuotasResponse response;
  response.set_has_quotas(!quotas.rules().empty());
  std::set<std::string> seen;
  for (const std::string& key : request.keys())
    quotas.for_each_prefix_of(key, [&](const std::string& prefix, const mvcc::PrefixUsage::Usage& usage) {
      if (seen.insert(prefix).second && view.may_read_all(prefix))
        *response.add_matches() = quota_of(quotas.rules()[usage.pattern], prefix, usage);
    });
  call->reply(proto::serialize(response));
  return {};
}

Status BrowseService::leases(const net::CallRef& call, const Bytes& in) {
  fairleadpb::LeasesRequest request;
  RETURN_IF_ERROR(proto::parse(in, request));
  return start(call, [this, call, scan = LeaseScan(request)](const KeyView& view) mutable {
    if (node_.keyspace().stats().leases > 0 && !scan.step(view)) return false;
    reply_with_ttls(call, std::move(scan.response));
    return true;
  });
}

// Only the leader knows the remaining time.
void BrowseService::reply_with_ttls(const net::CallRef& call, fairleadpb::LeasesResponse leases) {
  const auto response = std::make_shared<fairleadpb::LeasesResponse>(std::move(leases));
  const auto pending = std::make_shared<size_t>(1);
  const auto complete = [call, response, pending] {
    if (--*pending == 0) call->reply(proto::serialize(*response));
  };
  for (auto& lease : *response->mutable_leases()) {
    lease.set_ttl(-1);
    if (const auto info = node_.keyspace().lease(lease.id())) lease.set_granted_ttl(info->ttl);
    if (!node_.has_leader()) continue;
    ++*pending;
    node_.lessor().time_to_live({}, lease.id(), false,
                                [&lease, complete](const Status& status, const node::LeaseTimeToLive* left) {
                                  if (status.is_ok()) lease.set_ttl(left->ttl);
                                  complete();
                                });
  }
  complete();
}

Result<KeyView> BrowseService::view_of(const state::Caller& caller) const {
  if (node_.keyspace().unloaded()) return unavailable("fairlead: the member is installing a snapshot; try again");
  ASSIGN_OR_RETURN(const state::KeyRanges* readable, node_.state().readable_keys(caller));
  return KeyView(node_.keyspace(), readable);
}

Status BrowseService::start(const net::CallRef& call, Step step) {
  ASSIGN_OR_RETURN(state::Caller who, caller(call));
  if (scans_.size() >= kScansMax) {
    ++rejected_;
    return {Code::kResourceExhausted, "fairlead: too many key scans are running; try again"};
  }
  scans_.push_back({call, std::move(who), std::move(step)});
  schedule_slice();
  return {};
}

void BrowseService::schedule_slice() {
  if (scans_.empty() || std::exchange(scheduled_, true)) return;
  world_.loop->post(lifetime_.guard([this, at = world_.loop->now_precise()] { run_slice(at); }));
}

// The slice grows with the other work of an iteration, so that scans also finish on a saturated member.
void BrowseService::run_slice(io::Nanos scheduled_at) {
  constexpr int kStepsMax = 64;
  const io::Nanos began = world_.loop->now_precise();
  const io::Nanos length = std::clamp((began - scheduled_at) / 4, 50 * io::kMicrosecond, io::kMillisecond);
  for (int i = 0; i < kStepsMax && !scans_.empty() && world_.loop->now_precise() < began + length; ++i) {
    Scan scan = std::move(scans_.front());
    scans_.pop_front();
    const Result<KeyView> view = view_of(scan.caller);
    if (!view.is_ok())
      scan.call->finish(view.status());
    else if (!scan.call->done() && !scan.step(*view))
      scans_.push_back(std::move(scan));
  }
  scan_time_ += world_.loop->now_precise() - began;
  scheduled_ = false;
  schedule_slice();
}

}  // namespace fairlead::console
