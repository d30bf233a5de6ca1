// Resolves host names for outgoing connections. Concurrent requests for a name share one lookup, so repeated dials of a
// peer during a DNS outage occupy only one thread.
//
// Bounds: kNamesMax concurrent names; more are rejected. Threads: event loop only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/io/io.h"
#include "server/io/real/address.h"

namespace fairlead::io {

constexpr size_t kNamesMax = 1024;
// If a lookup finishes after its dial has timed out, the result is cached this long for the next dial.
constexpr Nanos kUnclaimedResultTtl = 10 * kSecond;

class NameResolver {
 public:
  using Addresses = Result<std::vector<SocketAddress>>;
  using Found = std::function<void(const Addresses&)>;
  using Resolve = std::function<Addresses(const std::string& host)>;  // blocking; runs on a worker
  using Ticket = std::pair<std::string, uint64_t>;  // identifies a request: host name and sequence number

  NameResolver(Loop* loop, Workers* workers, Resolve resolve);
  ~NameResolver() { *alive_ = false; }
  // `found` runs later on the event loop, unless the ticket is canceled first. The addresses have port 0.
  Ticket find(const std::string& host, Found found);
  void cancel(const Ticket& ticket) { waiting_.erase(ticket); }
  size_t name_count() const { return names_.size(); }  // names being resolved or cached

 private:
  struct Name {
    std::optional<Addresses> unclaimed;  // a result that arrived after all requests were canceled
    Nanos resolved_at = 0;
  };
  void on_resolved(const std::string& host, const Addresses& result);
  void notify(const Ticket& ticket, const Addresses& result);
  void drop_expired();

  Loop* loop_;
  Workers* workers_;
  Resolve resolve_;
  std::map<std::string, Name> names_;
  std::map<Ticket, Found> waiting_;
  uint64_t last_number_ = 0;                                    // the sequence number of the last Ticket
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // lets pending callbacks detect destruction
};

}  // namespace fairlead::io
