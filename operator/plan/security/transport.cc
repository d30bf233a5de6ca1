// Switches between HTTP and HTTPS without downtime. Members first serve both, then their peer URLs are updated, and
// then the old protocol is disabled. Each step is a rolling update (roll.cc) or one URL change, and is reversible.
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool is_found_by(const ListedMember& l, bool tls) {
  return std::all_of(l.peer_urls.begin(), l.peer_urls.end(),
                     [tls](const std::string& url) { return url.starts_with("https://") == tls; });
}

// Returns true if a peer URL needed an update.
bool update_urls(Round& r, bool tls) {
  for (const JournalMember& m : r.journal.members) {
    const ListedMember* listed = find_listed(r.o, m.name, m.id);
    if (listed == nullptr || is_found_by(*listed, tls)) continue;
    r.act(UpdateMember{m.name, any_voter(r), listed->id, tls}, "PeerURLChanged",
          std::string("changing the member's peer URL to ") + (tls ? "https" : "http"),
          {rule::kOneChangeAtATime, rule::kIdentityById, rule::kCallsGoToVoters, rule::kBothProtocolsFirst});
    return true;
  }
  return false;
}

// The operator authenticates with its certificate, so it needs TLS while authentication is enabled.
bool may_leave_tls(Round& r) {
  if (!r.journal.credential.empty() || !r.o.auth.answered) return false;  // reconcile_auth() comes first
  if (!r.o.auth.enabled) return true;
  r.block("", "AuthNeedsTLS", "authentication is enabled and needs TLS: set spec.tls again, or disable authentication",
          {rule::kBothProtocolsFirst}, true);
  return false;
}

}  // namespace

void change_transport(Round& r) {
  const Target &spec = r.cluster.spec, &target = r.journal.target;
  if (spec.peers == target.peers && spec.clients == target.clients) {
    update_urls(r, spec.peers == Transport::kTls);  // A URL may have been changed manually.
    return;
  }
  if (spec.peers == Transport::kPlain && !may_leave_tls(r)) return;
  // reconcile_certificates() reports this.
  if (spec.peers != Transport::kPlain && r.o.certificates.members.uid.empty()) return;
  for (const JournalMember& m : r.journal.members) {
    if (serves_as_made(r.o, m)) continue;
    return r.block("", "TLSChanging", "the TLS change will continue when " + m.name + " is healthy",
                   {rule::kRepairFirst, rule::kBothProtocolsFirst}, false);
  }
  Journal next = r.journal;
  std::string text;
  if (spec.peers != target.peers && target.peers != Transport::kBoth && !PLANTED(kOperatorSwitchesAtOnce)) {
    next.target.peers = Transport::kBoth;
    if (spec.clients != target.clients) next.target.clients = Transport::kBoth;
    text = "enabling both HTTP and HTTPS on all members while TLS is turned on or off";
  } else {
    if (spec.peers != target.peers && update_urls(r, spec.peers == Transport::kTls)) return;
    next.target.peers = spec.peers;
    next.target.clients = spec.clients;
    text = spec.clients == Transport::kPlain  ? "switching members to HTTP only"
           : spec.clients == Transport::kBoth ? "switching members to HTTPS; clients may still use HTTP"
                                              : "switching members to HTTPS only";
  }
  ++next.operations;  // Distinguishes the requests from those of an earlier transition.
  r.write(std::move(next), "TLSChanged", text,
          {rule::kChangeOnPurpose, rule::kResizeIsReversible, rule::kBothProtocolsFirst});
}

}  // namespace fairlead::plan
