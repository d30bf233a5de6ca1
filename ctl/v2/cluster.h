// The members that a verb of ETCDCTL_API=2 speaks to.
//
// Endpoints are tried in random order, each once; the one that answered is asked first from then on. A request that is
// marked `once` goes on to the next endpoint only if it was never sent, or met no v2 API.
// Threads: one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "ctl/cli/command.h"
#include "ctl/v2/http.h"
#include "ctl/v2/settings.h"

namespace fairlead::ctl::v2 {

// Of a wait that began, and that its member ended or broke off. Its caller knows where to go on.
inline bool ended_without_event(const Reply& reply) { return reply.status == 200 && reply.body.empty(); }

class Cluster {
 public:
  enum class Sync : uint8_t { kUnlessForbidden, kNo };
  // To sync is to replace the endpoints by the members' client URLs. Ends the program if no endpoint can be reached.
  explicit Cluster(const Context& context, Sync sync = Sync::kUnlessForbidden);

  // A failed reply has the errors of all endpoints. A status of 500 or above is a failure.
  Reply send(const Request& request);
  // For the verbs that end with code 1: a reply that has not failed.
  Reply must_send(const Request& request);
  // To a URL that need not be an endpoint.
  Reply send_to(const std::string& url, const Request& request);

 private:
  void sync();
  void shuffle();
  Reply send_one(const Url& endpoint, const Request& request, Clock::time_point deadline);
  std::string endpoints_text() const;

  Settings settings_;  // the first of its endpoints is the one to ask
  Http http_;
};

}  // namespace fairlead::ctl::v2
