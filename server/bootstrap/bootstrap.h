// The first start of a member: who its peers are, from --initial-cluster, DNS SRV records, a discovery URL or a
// discovery token, that its own URLs are among them, and, where it joins a running cluster, what that says of its
// members. A data directory that knows its cluster already makes all of these flags idle.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "server/bootstrap/join.h"
#include "server/bootstrap/quorum_probe.h"
#include "server/config/options.h"
#include "server/discovery/rendezvous.h"
#include "server/discovery/srv.h"
#include "server/node/config.h"
#include "server/tls/net.h"

namespace fairlead::server {

class Bootstrap {
 public:
  using Done = std::function<void(Result<node::Config>)>;

  // lookups: workers for name servers. tls: for asking members.
  Bootstrap(const io::World& world, io::Workers& lookups, const Options& options, JoinQuestion::TlsOf tls);
  // `done` runs once: inside this call where nothing has to be looked up, else later on the loop.
  void run(node::Config config, Done done);
  // After run() has failed: discovery found all places of the cluster taken by others.
  bool cluster_is_full() const { return full_; }

  // For a proxy, in place of run() or after it: the members that the flags lead to. Nothing is registered. With
  // discovery it waits until all members have registered. `found` runs once, inside this call or later on the loop.
  using Found = std::function<void(Result<discovery::PeerMap>)>;
  void find_members(Found found);

 private:
  void find_by_names();
  void find_by_token();
  void meet(std::optional<discovery::Candidate> candidate, Found found);
  Result<std::unique_ptr<discovery::Registry>> open_registry();
  void verify(bool advertised_too);
  void ask_founder(const std::vector<std::string>& urls, size_t attempt);
  void ask_cluster();
  void ask_majority();
  void finish(Status status);

  io::World world_;
  const Options& options_;
  discovery::Asker asker_;
  std::unique_ptr<tls::Net> tls_net_;
  std::unique_ptr<discovery::Rendezvous> rendezvous_;
  JoinQuestion::TlsOf tls_of_members_;
  std::unique_ptr<JoinQuestion> question_;
  std::unique_ptr<QuorumProbe> quorum_probe_;
  std::vector<std::string> advertised_;
  node::Config config_;
  Done done_;
  bool full_ = false;
  std::unique_ptr<net::HttpExchange> founder_request_;
  Lifetime lifetime_;
};

}  // namespace fairlead::server
