// Decides which registrations of a discovery token form the cluster. The first `size` entries, in creation order, take
// the cluster's slots, so all servers that see every slot taken compute the same membership.
//
// The functions are pure. Errors are final; they start with etcd's text, followed by a suggested fix.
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

// A server that is trying to become a member.
struct Candidate {
  std::string name;
  std::vector<std::string> peer_urls;                              // sorted
  std::function<MemberId(const std::vector<std::string>&)> id_of;  // Derives a member ID from peer URLs and the token.
  std::string data_dir;

  Entry entry() const;  // Returns the registration that this server submits.
};

struct Slots {
  size_t size = 0;
  std::vector<Entry> taken;  // oldest first; at most `size`
  bool complete() const { return taken.size() == size; }
  bool has(const std::string& id) const;
};

// `registry`, the client of the discovery service, is used only for error messages.
Result<Slots> slots_of(const Listing& listing, const Registry& registry);

// Returns true if the candidate already has a slot, and false if it may register. `claimed` means that its data
// directory has the marker file that a server writes just before it registers (claim.h).
Result<bool> check_candidate(const Slots& slots, const Candidate& candidate, bool claimed, const Registry& registry);
bool is_cluster_full(const Status& status);  // Returns whether check_candidate() failed because the cluster is full.

// Fails if two entries share a name or a URL.
Result<PeerMap> members_of(const std::vector<Entry>& entries, const Registry& registry);

// Parses "a=http://x:1,a=http://y:1" into the URLs of each name. Fails with kInvalidArgument.
Result<PeerMap> parse_peers(const std::string& text);

}  // namespace fairlead::discovery
