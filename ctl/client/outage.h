// Explains why a request failed. etcd's clients report "context deadline exceeded" alike for a lost quorum, a closed
// port, a wrong scheme and a rejected certificate. To find the cause, all endpoints are probed in parallel for at most
// a second, and the result is printed when the program exits (exit.h). Thread-safe.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "ctl/client/client.h"

namespace fairlead::ctl {

// Returns the client misconfiguration that caused `status` (a wrong scheme, a certificate problem or a peer URL), or ""
// if none is found within `timeout`.
std::string diagnose_misconfiguration(const ClientOptions& options, const std::string& endpoint,
                                      const grpc::Status& status,
                                      std::chrono::milliseconds timeout = std::chrono::milliseconds(500));

struct EndpointState {
  std::string endpoint;
  enum Kind : uint8_t {
    kUnreachable,    // no usable response
    kMisconfigured,  // the client's flags do not match the server
    kNoLeader,       // reachable, without a leader
    kHasLeader,      // reachable, with a leader
    kReachable,      // reachable, but it rejected the status request
  } kind = kUnreachable;
  std::string reason;  // the error and advice, for the first two kinds
};
// The default timeout suits an error message. A caller that acts on kUnreachable must allow for slow networks.
std::vector<EndpointState> probe_endpoints(const ClientOptions& options,
                                           std::chrono::milliseconds timeout = std::chrono::seconds(1));

// Returns one line per endpoint, followed by a conclusion and advice.
std::string outage_text(const std::vector<EndpointState>& states);

// Records that a request failed because of a timeout or an unavailable member, so that these endpoints are probed on
// exit. `preamble` is printed before the result.
void record_outage(const ClientOptions& options, const std::string& preamble = "");

}  // namespace fairlead::ctl
