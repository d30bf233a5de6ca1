// Sets the root password from a Secret and enables authentication. The journal first records that the operator manages
// authentication. Both steps are then repeated until root can log in, and only then is the Secret's version recorded.
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

void record_credential(Round& r, const std::string& version, const char* reason, const char* text) {
  Journal next = r.journal;
  next.credential = version;
  r.write(std::move(next), reason, text, {rule::kIntentBeforeEffect});
}

// Neither a member that is down nor a stuck rolling update may keep the cluster open. A new pod will serve HTTPS.
bool all_pods_use_https(const Round& r) {
  const Target& target = r.journal.target;
  if (target.clients == Transport::kPlain || runs_outside(r.journal)) return false;
  if (target.peers == Transport::kTls) return true;  // The peers stop using HTTP only after all pods serve HTTPS.
  return std::ranges::all_of(r.journal.members, [&](const JournalMember& m) {
    const Pod* pod = own_pod(r.o, m);
    return pod == nullptr || pod->template_id == template_id(target_of(r.journal, m.name));
  });
}

}  // namespace

bool auth_is_due(const Round& r) {
  const Auth& auth = r.o.auth;
  const bool was_enabled = !r.journal.credential.empty() && r.journal.credential != kNoCredentialYet;
  return auth.wanted && auth.error.empty() && !(auth.answered ? auth.enabled : was_enabled) && !follows_source(r.o) &&
         all_pods_use_https(r);
}

void reconcile_auth(Round& r) {
  const Auth& auth = r.o.auth;
  if (!auth.wanted && r.journal.credential.empty()) return;
  if (follows_source(r.o) && r.o.replication.role != Role::kPrimary) {  // It has the users of its source.
    if (r.journal.credential.empty() || !auth.answered) return;
    if (!auth.wanted && !auth.enabled) return record_credential(r, "", "AuthEnded", "authentication is disabled");
    if (r.journal.credential != kNoCredentialYet)
      record_credential(r, kNoCredentialYet, "AuthPlanned", "spec.auth applies again after a promotion");
    return;
  }
  if (!auth.error.empty()) return r.block("", "RootSecretUnusable", auth.error, {rule::kSpecIsLatched}, true);
  const std::string via = any_voter(r);
  if (!auth.answered || via.empty()) return;  // Other steps report unhealthy members.
  if (!auth.wanted) {
    if (auth.enabled) {
      return r.act(DisableAuth{r.cluster.name, via}, "AuthDisabled",
                   "disabling authentication because spec.auth was removed", {rule::kChangeOnPurpose});
    }
    return record_credential(r, "", "AuthEnded", "authentication is disabled");
  }
  if (auth.enabled && auth.credential == r.journal.credential) return;
  if (!all_pods_use_https(r)) {
    return r.block(
        "", "AuthWaitsForTLS",
        "waiting for all members to serve HTTPS, because the operator authenticates as root with a client certificate",
        {rule::kBothProtocolsFirst}, false);
  }
  if (r.journal.credential.empty()) {
    return record_credential(r, kNoCredentialYet, "AuthPlanned", "the operator now manages authentication");
  }
  if (!auth.enabled || !auth.accepted) {
    return r.act(EnableAuth{r.cluster.name, via}, "AuthEnabled",
                 "enabling authentication with the root password from the Secret",
                 {rule::kChangeOnPurpose, rule::kIntentBeforeEffect});
  }
  record_credential(r, auth.credential, "RootPasswordSet", "the root password matches the Secret");
}

}  // namespace fairlead::plan
