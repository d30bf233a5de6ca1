// The first start of a member that was added to a running cluster: asks the other members of --initial-cluster who
// belongs to the cluster (the page /members of a peer port), and finds itself in the answer. As etcd does it; its
// words, too, where a script may look for them.
//
// The members are asked one after the other, each as it will be dialed later: the same TLS, the same sockets.
// Threads: the loop; names are looked up apart from it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "server/discovery/srv.h"
#include "server/net/http_exchange.h"
#include "server/node/config.h"
#include "server/tls/net.h"

namespace fairlead::server {

using InitialCluster = std::map<std::string, std::vector<std::string>>;  // name -> peer URLs

constexpr io::Nanos kAskTimeout = 10 * io::kSecond;       // each URL
constexpr io::Nanos kAskNamesWaitMax = 30 * io::kSecond;  // for names that do not resolve yet; as etcd
constexpr io::Nanos kAskNamesInterval = 1 * io::kSecond;

struct JoinRequest {
  InitialCluster initial_cluster;
  std::string name;
  size_t learners_max = 1;
};

class JoinQuestion {
 public:
  using Done = std::function<void(Result<node::Config::Join>)>;
  using TlsOf = std::function<Result<tls::DialOptions>()>;  // of members; asked where an URL is one of TLS

  // `done` runs once on the loop, not inside this call.
  JoinQuestion(const io::World& world, TlsOf tls, discovery::Asker names, JoinRequest request, Done done);
  ~JoinQuestion();

 private:
  void ask_next();
  void answered(const std::string& url, Result<net::HttpResponse> answer);
  void compare(node::Config::Join join);
  void failed(const std::string& url, std::string_view why);

  io::World world_;
  TlsOf tls_;
  discovery::Asker names_;
  std::shared_ptr<const JoinRequest> request_;
  Done done_;
  std::vector<std::string> urls_;  // still to be asked, the next one last
  std::unique_ptr<net::HttpExchange> page_;
  std::string reasons_;
  io::Nanos names_end_ = 0;
  io::TimerId timer_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Asks a member for its page /members, by one of its peer URLs.
Result<std::unique_ptr<net::HttpExchange>> request_members(const io::World& world, const JoinQuestion::TlsOf& tls,
                                                           const std::string& url, io::Nanos timeout,
                                                           net::HttpExchange::Done done);
// The answer of one member, parsed and compared with --initial-cluster.
Result<node::Config::Join> read_members_page(std::string_view body, std::string_view cluster_id_hex);
// Peer URLs are the same if their texts are, or, with a resolver (which may block), if they mean the same addresses.
// kUnavailable: a name did not resolve, and might have been the same.
Status find_self(const JoinRequest& request, node::Config::Join& join, discovery::Resolver* resolver = nullptr);

}  // namespace fairlead::server
