// Sends v2 API requests to a cluster, with failover between its endpoints.
//
// Endpoints are tried once each, in random order, and the one that responded is tried first afterwards. A request
// marked `once` fails over only if it was never sent or the endpoint has no v2 API. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ctl/cli/command.h"
#include "ctl/v2/http.h"
#include "ctl/v2/settings.h"

namespace fairlead::ctl::v2 {

// Returns whether the server accepted a watch and closed it without an event. The caller must resume the watch.
inline bool ended_without_event(const Reply& reply) { return reply.status == 200 && reply.body.empty(); }

class Cluster {
 public:
  enum class Sync : uint8_t { kUnlessForbidden, kNo };
  // Syncing replaces the endpoints with the members' advertised client URLs. Exits if no endpoint is reachable.
  explicit Cluster(const Context& context, Sync sync = Sync::kUnlessForbidden);

  // A failed reply has the errors of all endpoints. A status of 500 or above is a failure.
  Reply send(const Request& request);
  // Like send(), but exits with code 1 on failure.
  Reply must_send(const Request& request);
  // Sends to one URL, which need not be an endpoint.
  Reply send_to(const std::string& url, const Request& request);

 private:
  void sync();
  void shuffle();
  Reply send_one(const Url& endpoint, const Request& request, Clock::time_point deadline);
  std::string endpoints_text() const;

  Settings settings_;  // the first endpoint is tried next
  Http http_;
};

}  // namespace fairlead::ctl::v2
