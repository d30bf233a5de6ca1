// Keeps a proxy's endpoints current by periodically fetching the member list, trying one member after another.
//
// Responses from other clusters are ignored, because the address of a removed member may have been reused. If no member
// responds with the old cluster ID, the proxy assumes a restore and accepts the new ID. With `use_peer_urls`, the new
// ID must come from a known member's URL, so that changed flags cannot override the saved member list. Without
// `use_peer_urls`, a newly listed client URL is used only after it has returned the expected cluster ID, because from
// the proxy's host an advertised address may lead to a different server.
//
// Each refresh is a "round". After a round without a response, or with a member that is not usable yet, the retry
// delay doubles from kSyncPauseMin up to the interval. At most kUpstreamEndpointsMax peer URLs and as many client URLs
// are kept. Runs on the event loop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "base/lifetime.h"
#include "base/status.h"
#include "server/io/io.h"
#include "server/proxy/common/metrics_text.h"

namespace fairlead::proxy {

constexpr io::Nanos kSyncPauseMin = 100 * io::kMillisecond;
constexpr io::Nanos kSyncRequestTimeout = 5 * io::kSecond;

struct Membership {
  uint64_t cluster_id = 0;
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;  // voting members only, because learners reject most requests
  bool complete = true;                  // Every voting member has a client URL.
};

// Queries one URL. `done` runs once, never inside the call or after the returned object is destroyed.
using MembersDone = std::function<void(Result<Membership>)>;
using FetchMembers = std::function<std::shared_ptr<void>(const std::string& url, MembersDone done)>;

// Calls MemberList on a new connection, or the Endpoints RPC if MemberList requires authentication. `world.net` must be
// able to dial "tls:" addresses.
FetchMembers member_list_fetcher(const io::World& world, bool secure_by_default);

struct EndpointSyncOptions {
  std::vector<std::string> given;  // URLs from flags, queried when no known member responds
  bool prefer_given = false;       // Query `given` first, and follow the cluster that they belong to.
  bool use_peer_urls = false;      // Query peer URLs instead of client URLs.
  Membership known;                // from an earlier run
  io::Nanos interval = 30 * io::kSecond;
  io::Nanos initial_pause_max = 0;  // Caps the retry delay until the first response.
};

class EndpointSync {
 public:
  // Receives sorted URLs after each successful round. After a failed round it receives the known client URLs plus the
  // `given` URLs, because all known members could be replaced while the proxy is unable to read the member list.
  using OnMembers = std::function<void(const Membership&)>;

  EndpointSync(const io::World& world, EndpointSyncOptions options, FetchMembers fetch, OnMembers on_members);
  void write_metrics(MetricsText& out) const;

 private:
  const std::vector<std::string>& known_urls() const;
  void begin_round();
  void query_next();
  void on_response(const std::string& url, Result<Membership> result);
  void accept(Membership found);
  void verify_next();  // Checks the cluster ID of the next new client URL.
  void query(void (EndpointSync::*then)(const std::string&, Result<Membership>));
  void on_verified(const std::string& url, Result<Membership> result);
  void end_round();
  void fail_round();
  void schedule_next_round(bool settled);  // Waits for the full interval if `settled`; otherwise backs off.

  const io::World world_;  // event loop, network, disk and logger
  const EndpointSyncOptions options_;
  const FetchMembers fetch_;
  const OnMembers on_members_;
  Membership known_;
  bool synced_once_ = false;
  Backoff<io::Nanos> backoff_{kSyncPauseMin, kSyncPauseMin};  // Its maximum depends on the options.
  uint64_t failures_ = 0;
  std::string reported_;  // the errors last logged, to avoid repeating them
  // The state of the current round.
  std::deque<std::string> queue_;  // the URLs still to query
  std::shared_ptr<void> pending_;  // the request in flight
  std::optional<Membership> found_;
  std::string errors_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::proxy
