// What the entries of a token mean for one server. The first `size` entries, in the order of their creation, hold the
// places of the cluster. So all who see all places taken see the same cluster.
//
// Pure functions. Errors are final. They begin with etcd's words, and go on with what to do.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "server/discovery/registry.h"
#include "server/discovery/srv.h"

namespace fairlead::discovery {

constexpr size_t kClusterSizeMax = 1024;

// A server that wants a place.
struct Candidate {
  std::string name;
  std::vector<std::string> peer_urls;                              // sorted
  std::function<MemberId(const std::vector<std::string>&)> id_of;  // of a member with these peer URLs, under this token
  std::string data_dir;

  Entry entry() const;
};

struct Places {
  size_t size = 0;
  std::vector<Entry> taken;  // oldest first; at most `size`
  bool complete() const { return taken.size() == size; }
  bool has(const std::string& id) const;
};

// `registry` only lends its words to the errors.
Result<Places> places_of(const Listing& listing, const Registry& registry);

// Whether the candidate has its place already (true) or may register (false).
// `claimed`: its data directory says that it has registered, or was about to (claim.h).
Result<bool> judge_candidate(const Places& places, const Candidate& candidate, bool claimed, const Registry& registry);
bool means_full(const Status& status);  // of judge_candidate: all places belong to others

// Refuses a name or a URL that two entries have.
Result<PeerMap> members_of(const std::vector<Entry>& entries, const Registry& registry);

// "a=http://x:1,a=http://y:1" -> name -> URLs; kInvalidArgument: "discovery: invalid peer URL".
Result<PeerMap> parse_peers(const std::string& text);

}  // namespace fairlead::discovery
