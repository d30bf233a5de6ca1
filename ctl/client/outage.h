// Why a cluster did not serve a call. etcd's clients have one error for a lost quorum, a port that nobody listens on, a
// wrong scheme and a refused certificate: "context deadline exceeded". So each endpoint is asked once more, all at the
// same time and for a second at most, and the end of the program (exit.h) tells what they say. Threads: any.
#pragma once

#include <string>
#include <vector>

#include "ctl/client/client.h"

namespace fairlead::ctl {

// What keeps clients from a server that is there, after a call to it that ended with `status`: the scheme, a
// certificate, a peer URL. "" where it is something else. Takes half a second at most.
std::string misuse_of(const ClientOptions& options, const std::string& endpoint, const grpc::Status& status);

struct EndpointState {
  std::string endpoint;
  enum Kind : uint8_t {
    kSilent,     // no answer, or none that a client can use
    kMisused,    // it would answer, but not to these flags
    kNoLeader,   // answers, and knows no leader
    kHasLeader,  // answers, and knows one
    kAnswers,    // whether it knows one it does not say
  } kind = kSilent;
  std::string why;  // where it does not answer, with what to do
};
std::vector<EndpointState> ask_endpoints(const ClientOptions& options);

// A line for each endpoint, then what follows from them and what to do next.
std::string outage_text(const std::vector<EndpointState>& states);

// A call to these endpoints failed for want of a connection, a leader or time. `first`: a line to put before the
// others.
void note_outage(const ClientOptions& options, const std::string& first = "");

}  // namespace fairlead::ctl
