// Sends v2 API requests to a cluster, with failover between its endpoints.
//
// Endpoints are tried once each, in random order, and the one that responded is tried first afterwards. A request
// marked `at_most_once` fails over only if it was never sent or the endpoint has no v2 API. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/http/client.h"
#include "ctl/cli/command.h"
#include "ctl/v2/request.h"
#include "ctl/v2/settings.h"

namespace fairlead::ctl::v2 {

// `error` is worded like Go's network errors, because existing scripts match that wording.
struct Reply {
  enum class Failure : uint8_t { kNone, kConnection, kDeadline, kOther };
  Failure failure = Failure::kNone;
  std::string error = {};
  bool sent = false;  // a server may have received the request
  int status = 0;
  uint64_t index = 0;  // X-Etcd-Index
  std::string body = {};

  bool failed() const { return failure != Failure::kNone; }
};

// Returns whether the server accepted a watch and closed it without an event. The caller must resume the watch.
inline bool ended_without_event(const Reply& reply) { return reply.status == 200 && reply.body.empty(); }

class Cluster {
 public:
  enum class Sync : uint8_t { kUnlessDisabled, kNo };  // kUnlessDisabled syncs unless --no-sync is set
  // Syncing replaces the endpoints with the members' advertised client URLs. Exits if no endpoint is reachable.
  explicit Cluster(const Context& context, Sync sync = Sync::kUnlessDisabled);

  // A failed reply has the errors of all endpoints. A status of 500 or above is a failure.
  Reply send(const Request& request);
  // Like send(), but exits with code 1 on failure.
  Reply must_send(const Request& request);
  // Sends to one URL, which need not be an endpoint.
  Reply send_to(const std::string& url, const Request& request);

 private:
  void sync();
  void shuffle();
  Reply send_one(const Url& endpoint, const Request& request, http::Clock::time_point deadline);
  std::string endpoints_text() const;

  Settings settings_;  // the first endpoint is tried next
  http::Client http_;
};

}  // namespace fairlead::ctl::v2
