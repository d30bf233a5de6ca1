// Follows the membership of a cluster: asks one member after another for the list of members, at an interval.
//
// It stays with its cluster, because the address of a removed member may belong to another cluster by now. It accepts
// a new cluster ID only if nobody answers with the old one: that is a restore. Peer URLs outlive the flags, so there
// the new ID must also come from a current member's address. Where client URLs are asked, a new one counts once it has answered for the same cluster itself: a member may
// advertise an address that means something else here.
//
// After a round without an answer, or with a member that cannot be used yet, the pause doubles from kSyncPauseMin up to
// the interval. Bounds: kUpstreamEndpointsMax URLs of each kind, kSyncAskTimeout for an answer. Threads: the loop.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "base/status.h"
#include "server/io/io.h"
#include "server/proxy/common/metrics_text.h"

namespace fairlead::proxy {

constexpr io::Nanos kSyncPauseMin = 100 * io::kMillisecond;
constexpr io::Nanos kSyncAskTimeout = 5 * io::kSecond;

struct Membership {
  uint64_t cluster_id = 0;
  std::vector<std::string> peer_urls;
  std::vector<std::string> client_urls;  // of voting members: a learner refuses most requests
  bool complete = true;                  // no voting member lacks a client URL
};

// Asks one URL. `done` runs once, not inside the call, and not after the returned object is destroyed.
using MembersDone = std::function<void(Result<Membership>)>;
using AskMembers = std::function<std::shared_ptr<void>(const std::string& url, MembersDone done)>;

// By the RPC MemberList, or Endpoints if that needs a user, over a connection of its own.
// world.net must dial "tls:" addresses.
AskMembers ask_by_member_list(const io::World& world, bool secure_by_default);

struct EndpointSyncOptions {
  std::vector<std::string> given;  // by flags; asked when no known member answers
  bool given_decide = false;       // instead they are asked first, and their cluster is the one to follow
  bool ask_peer_urls = false;      // else client URLs
  Membership known;                // from an earlier run
  io::Nanos interval = 30 * io::kSecond;
  io::Nanos pause_max_before_answer = 0;  // in place of the interval, until any member has answered once
};

class EndpointSync {
 public:
  // Runs after each round that had an answer. URLs are sorted. Members that refuse the question, as with authentication,
  // may be replaced unseen: so after a round without an answer it runs with the given client URLs added.
  using OnMembers = std::function<void(const Membership&)>;

  EndpointSync(const io::World& world, EndpointSyncOptions options, AskMembers ask, OnMembers on_members);
  void write_metrics(MetricsText& out) const;

 private:
  const std::vector<std::string>& known_urls() const;
  void begin_round();
  void ask_next();
  void answered(const std::string& url, Result<Membership> answer);
  void accept(Membership found);
  void verify_next();
  void ask(void (EndpointSync::*then)(const std::string&, Result<Membership>));
  void verified(const std::string& url, Result<Membership> answer);
  void end_round();
  void fail_round();
  void wait(bool settled);

  const io::World world_;
  const EndpointSyncOptions options_;
  const AskMembers ask_;
  const OnMembers on_members_;
  Membership known_;
  bool answered_once_ = false;
  io::Nanos pause_ = 0;
  uint64_t failures_ = 0;
  std::string reported_;  // the errors in the log, which are not repeated
  // Of the round:
  std::deque<std::string> queue_;
  std::shared_ptr<void> question_;
  std::optional<Membership> found_;
  std::string errors_;
  Lifetime lifetime_;
};

}  // namespace fairlead::proxy
