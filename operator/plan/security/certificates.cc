// Issues and renews a cluster's certificates. A CA is rotated in three steps, so that no peer or client sees a
// certificate from an unknown CA: trust the new CA, switch to its certificates, and remove the old CA. Between the
// steps, members and clients have time to reload their Secrets.
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

ObjectRef ref(const std::string& name, const OwnedObject& secret) {
  return {name, secret.uid, secret.resource_version};
}

bool uses_tls(const Target& target) { return target.peers != Transport::kPlain || target.clients != Transport::kPlain; }

// Returns false and adds a Block if the Secret has a different owner or is being deleted.
bool usable(Round& r, const std::string& name, const OwnedObject& secret) {
  if (secret.uid.empty()) return true;
  if (secret.owner_uid != r.cluster.uid) {
    r.block("", "SecretForeign",
            "Secret " + name + " already exists and is not owned by this cluster; rename the Secret or the cluster",
            {rule::kCheckOwnership}, true);
    return false;
  }
  if (secret.terminating) {
    r.block("", "ObjectTerminating", "Secret " + name + " is being deleted and will be recreated",
            {rule::kTerminatingIsNotGone}, false);
    return false;
  }
  return true;
}

// Recorded before the first Secret is created, so that the operator reads the Secrets from then on.
void record_secrets(Round& r, bool there, const char* text) {
  Journal next = r.journal;
  next.secrets = there;
  r.write(std::move(next), there ? "TLSBegins" : "TLSEnded", text, {rule::kIntentBeforeEffect});
}

// Deletes the Secrets when no pod mounts them.
void drop_certificates(Round& r) {
  if (!r.journal.secrets) return;
  for (const JournalMember& m : r.journal.members) {
    const Pod* pod = own_pod(r.o, m);
    if (pod != nullptr && pod->template_id != template_id(target_of(r.journal, m.name))) return;
  }
  const Certificates& c = r.o.certificates;
  const std::pair<std::string, const OwnedObject&> all[] = {{client_secret_name(r.cluster.name), c.clients},
                                                            {certificates_name(r.cluster.name), c.members},
                                                            {authority_name(r.cluster.name), c.ca_secret}};
  for (const auto& [name, secret] : all) {
    if (secret.uid.empty() || secret.owner_uid != r.cluster.uid || secret.terminating) continue;
    return r.act(DeleteSecret{ref(name, secret)}, "CertificatesDeleted", "deleting the Secret because TLS is disabled",
                 {rule::kCheckOwnership});
  }
  record_secrets(r, false, "all certificate Secrets are deleted");
}

bool contains(const std::vector<std::string>& ids, const std::string& id) {
  return std::find(ids.begin(), ids.end(), id) != ids.end();
}

// Returns the time from which all members and clients trust the CAs of the next certificates.
TimeMs known_from(const Certificates& c) {
  TimeMs from = 0;
  for (const TrustedCa& t : c.trusted) {
    const bool at_once = t.since_ms == 0 || PLANTED(kOperatorNoOverlap);
    if (contains(c.authorities, t.id) && !at_once) from = std::max(from, t.since_ms + c.overlap_ms);
  }
  return std::min(from, c.ends_ms - kSecretReadMs);  // Switch before the current certificate expires.
}

std::vector<std::string> trusted_ids(const Certificates& c) {
  std::vector<std::string> ids;
  for (const TrustedCa& t : c.trusted) ids.push_back(t.id);
  return ids;
}

// Adds the CAs of the next certificates to the members' trust bundle.
void complete_trust(Round& r, const std::string& name) {
  const Certificates& c = r.o.certificates;
  if (c.members.uid.empty()) {
    return r.act(ApplyCertificates{ref(name, c.members), c.authorities, true}, "CertificatesIssued",
                 "creating the Secret with the member certificate", {rule::kIntentBeforeEffect});
  }
  std::vector<std::string> ids = trusted_ids(c);
  for (const std::string& id : c.authorities) {
    if (!contains(ids, id)) ids.push_back(id);
  }
  if (ids.size() == c.trusted.size()) return;
  r.act(ApplyCertificates{ref(name, c.members), std::move(ids), false}, "AuthorityTrusted",
        "adding the new CA to the trust bundle of members and clients", {rule::kTrustBeforeUse});
}

void renew(Round& r, const std::string& name) {
  const Certificates& c = r.o.certificates;
  if (r.o.now_ms >= c.due_ms) {
    const TimeMs from = known_from(c);
    if (r.o.now_ms < from) return r.wake_at(from);
    return r.act(ApplyCertificates{ref(name, c.members), trusted_ids(c), true}, "CertificatesRenewed",
                 "renewing the certificate; members reload it without a restart", {rule::kTrustBeforeUse});
  }
  r.wake_at(c.due_ms);
  if (c.authorities.size() == c.trusted.size()) return;
  const TimeMs until = c.in_use_since_ms + c.overlap_ms;
  if (r.o.now_ms < until) return r.wake_at(until);
  r.act(ApplyCertificates{ref(name, c.members), c.authorities, false}, "AuthorityForgotten",
        "removing the old CA, whose certificates are no longer in use", {rule::kTrustBeforeUse});
}

}  // namespace

void reconcile_certificates(Round& r) {
  if (!uses_tls(r.cluster.spec) && !uses_tls(r.journal.target)) return drop_certificates(r);
  if (!r.journal.secrets) return record_secrets(r, true, "preparing TLS certificates for the cluster");
  const Certificates& c = r.o.certificates;
  const std::string members = certificates_name(r.cluster.name), clients = client_secret_name(r.cluster.name),
                    authority = authority_name(r.cluster.name);
  if (!usable(r, members, c.members) || !usable(r, clients, c.clients)) return;
  if (c.request_outdated) {
    if (!usable(r, members, c.request)) return;
    return r.act(RequestCertificate{ref(members, c.request)}, "CertificateRequested",
                 "requesting a certificate from cert-manager", {rule::kIntentBeforeEffect});
  }
  if (!c.error.empty()) return r.block("", "CertificateUnusable", c.error, {rule::kSpecIsLatched}, !c.pending);
  if (c.generates_ca) {
    if (!usable(r, authority, c.ca_secret)) return;
    const Request* rotation = pending_rotation(r.o);
    const bool asked = rotation != nullptr && c.requested_by != rotation->uid;
    if (c.ca_secret.uid.empty() || r.o.now_ms >= c.ca_rotation_ms || asked) {
      return r.act(CreateCA{ref(authority, c.ca_secret), rotation != nullptr ? rotation->uid : ""}, "AuthorityMade",
                   "generating a new CA for the cluster", {rule::kIntentBeforeEffect});
    }
    r.wake_at(c.ca_rotation_ms);
  }
  complete_trust(r, members);
  if (r.acted()) return;
  if (c.clients_up_to_date) return renew(r, members);
  r.act(ApplyClientCertificates{ref(clients, c.clients)}, "ClientCertificates", "writing the TLS Secret for clients",
        {rule::kIntentBeforeEffect, rule::kTrustBeforeUse});
}

}  // namespace fairlead::plan
