#include "server/proxy/common/endpoint_sync.h"

#include <algorithm>
#include <utility>

#include "base/join.h"
#include "base/text.h"
#include "proto/rpc.pb.h"
#include "proto/serialize.h"
#include "server/proxy/common/upstream.h"
#include "server/tls/net.h"

namespace fairlead::proxy {
namespace {

bool contains(const auto& list, const std::string& item) { return std::ranges::find(list, item) != list.end(); }

void sort_and_limit(std::vector<std::string>& urls) {
  std::ranges::sort(urls);
  urls.erase(std::unique(urls.begin(), urls.end()), urls.end());
  urls.resize(std::min(urls.size(), kUpstreamEndpointsMax));
}

Result<Membership> membership_of(const Status& status, const Bytes& bytes) {
  RETURN_IF_ERROR(status);
  etcdserverpb::MemberListResponse reply;
  RETURN_IF_ERROR(proto::parse(bytes, reply));
  Membership out;
  out.cluster_id = reply.header().cluster_id();
  for (const auto& member : reply.members()) {
    if (member.islearner()) continue;
    out.client_urls.insert(out.client_urls.end(), member.clienturls().begin(), member.clienturls().end());
    out.complete &= !member.clienturls().empty();
  }
  return out;
}

}  // namespace

FetchMembers member_list_fetcher(const io::World& world, bool secure_by_default) {
  struct Query {
    std::unique_ptr<net::Client> client;
    Lifetime lifetime;  // declared last, because destroying the client completes its calls
  };
  return [world, secure_by_default](const std::string& url, MembersDone done) {
    auto pending = std::make_shared<Query>();
    const std::string address = dial_address(url, secure_by_default);
    net::ClientOptions options;
    options.authority = tls::authority_of(address);
    pending->client = std::make_unique<net::Client>(*world.loop, world.net->connect(address), options);
    auto on_response = [loop = world.loop, q = pending.get(), done = std::move(done)](const Status& status,
                                                                                      const Bytes& reply) {
      if (!status.message().ends_with("user name is empty")) return done(membership_of(status, reply));
      auto answered_again = q->lifetime.guard([done, status](const Status& second, const Bytes& endpoints) {
        done(membership_of(second.code() == Code::kUnimplemented ? status : second, endpoints));
      });
      loop->post(q->lifetime.guard([q, answered_again] {
        q->client->unary("/fairleadpb.Cluster/Endpoints", Bytes(), answered_again, {.timeout = kSyncRequestTimeout});
      }));
    };
    pending->client->unary("/etcdserverpb.Cluster/MemberList", Bytes(), pending->lifetime.guard(std::move(on_response)),
                           {.timeout = kSyncRequestTimeout});
    return std::shared_ptr<void>(pending);
  };
}

EndpointSync::EndpointSync(const io::World& world, EndpointSyncOptions options, FetchMembers fetch,
                           OnMembers on_members)
    : world_(world),
      options_(std::move(options)),
      fetch_(std::move(fetch)),
      on_members_(std::move(on_members)),
      known_(options_.known) {
  world_.loop->post(lifetime_.guard([this] { begin_round(); }));
}

const std::vector<std::string>& EndpointSync::known_urls() const {
  return options_.use_peer_urls ? known_.peer_urls : known_.client_urls;
}

void EndpointSync::begin_round() {
  std::vector<std::string> first = known_urls(), then = options_.given;
  // Start at a random member, because a partitioned member has a stale list.
  if (!first.empty()) std::ranges::rotate(first, first.begin() + world_.random->next() % first.size());
  if (options_.prefer_given) first.swap(then);
  queue_.assign(first.begin(), first.end());
  for (const std::string& url : then)
    if (!contains(queue_, url)) queue_.push_back(url);
  found_.reset();
  errors_.clear();
  query_next();
}

// Queries the first URL in the queue.
void EndpointSync::query(void (EndpointSync::*then)(const std::string&, Result<Membership>)) {
  const std::string url = std::move(queue_.front());
  queue_.pop_front();
  pending_ = fetch_(url, [this, then, url](Result<Membership> result) {
    // Deferred, so that the request is not destroyed inside its own callback.
    world_.loop->post(lifetime_.guard([this, then, url, result = std::move(result)] {
      pending_.reset();
      (this->*then)(url, result);
    }));
  });
}

void EndpointSync::query_next() {
  if (!queue_.empty()) return query(&EndpointSync::on_response);
  if (found_) return accept(*found_);
  fail_round();
}

void EndpointSync::on_response(const std::string& url, Result<Membership> result) {
  if (result.is_ok()) {
    if (known_.cluster_id == 0 || result->cluster_id == known_.cluster_id ||
        (options_.prefer_given && contains(options_.given, url)))
      return accept(*std::move(result));
    if (!found_ && (!options_.use_peer_urls || contains(known_urls(), url))) found_ = *result;
    result =
        failed_precondition("the URL serves cluster " + hex(result->cluster_id) + ", not " + hex(known_.cluster_id) +
                            "; to use that cluster, start the proxy with an empty data directory");
  }
  errors_ += (errors_.empty() ? "" : "; ") + url + ": " + std::string(result.status().message());
  query_next();
}

void EndpointSync::accept(Membership found) {
  const bool same = found.cluster_id == known_.cluster_id;
  if (!same && known_.cluster_id != 0)
    world_.log->warn("the cluster ID changed, probably after a restore; using the new cluster",
                     {{"from", hex(known_.cluster_id)}, {"to", hex(found.cluster_id)}});
  sort_and_limit(found.peer_urls);
  sort_and_limit(found.client_urls);
  queue_.clear();
  errors_.clear();
  if (!options_.use_peer_urls)
    for (const std::string& url : found.client_urls)
      if (!same || !contains(known_.client_urls, url)) queue_.push_back(url);
  found_ = std::move(found);
  verify_next();
}

void EndpointSync::verify_next() { queue_.empty() ? end_round() : query(&EndpointSync::on_verified); }

void EndpointSync::on_verified(const std::string& url, Result<Membership> result) {
  if (!result.is_ok() || result->cluster_id != found_->cluster_id) {
    errors_ += (errors_.empty() ? "" : "; ") + url + ": " +
               std::string(result.is_ok() ? "the endpoint belongs to another cluster" : result.status().message());
    std::erase(found_->client_urls, url);
    found_->complete = false;
  }
  verify_next();
}

void EndpointSync::end_round() {
  if (errors_ != reported_ && !errors_.empty())
    world_.log->warn("ignoring some of the members' client URLs until they respond", {{"error", errors_}});
  if (found_->client_urls != known_.client_urls || (errors_.empty() && !reported_.empty()))
    world_.log->info("endpoints found", {{"endpoints", join(found_->client_urls, ",")}});
  reported_ = errors_;
  if (!std::exchange(synced_once_, true) || found_->client_urls != known_.client_urls) backoff_.reset();
  known_ = *found_;
  on_members_(known_);
  schedule_next_round(known_.complete);
}

void EndpointSync::fail_round() {
  ++failures_;
  if (std::exchange(reported_, errors_) != errors_)
    world_.log->warn("failed to sync endpoints from the member list; retrying", {{"error", errors_}});
  if (synced_once_ && !options_.use_peer_urls) {
    Membership all = known_;
    all.client_urls.insert(all.client_urls.end(), options_.given.begin(), options_.given.end());
    sort_and_limit(all.client_urls);
    on_members_(all);
  }
  schedule_next_round(false);
}

void EndpointSync::schedule_next_round(bool settled) {
  const bool early = !synced_once_ && options_.initial_pause_max > 0;
  backoff_.set_max(early ? options_.initial_pause_max : options_.interval);
  if (settled) backoff_.reset();
  world_.loop->add_timer(world_.loop->now() + (settled ? options_.interval : backoff_.next()),
                         lifetime_.guard([this] { begin_round(); }));
}

void EndpointSync::write_metrics(MetricsText& out) const {
  out.add("fairlead_proxy_endpoints", "gauge", "Number of member client URLs found by the last endpoint sync.",
          static_cast<double>(known_.client_urls.size()));
  out.add("fairlead_proxy_endpoint_sync_failures_total", "counter",
          "Total number of endpoint syncs in which no member returned the member list.",
          static_cast<double>(failures_));
}

}  // namespace fairlead::proxy
