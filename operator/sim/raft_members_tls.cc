#include "operator/sim/raft_members_tls.h"

#include "operator/controller/certificates.h"
#include "operator/controller/objects.h"
#include "operator/pki/pki.h"
#include "operator/sim/raft_members_container.h"

namespace fairlead::apisim {
namespace {

using kube::string_at;

constexpr int64_t kSecretPeriodMs = 60'000;

}  // namespace

bool RaftMembers::Tls::fetch_certificates(const Json& pod, Container& container) const {
  for (const Json& volume : kube::at(pod, {"spec", "volumes"})) {
    const std::string name = string_at(volume, {"secret", "secretName"});
    if (name.empty()) continue;
    const ObjectPtr secret = server_.find(kube::gvr::kSecrets, {container.pod.ns, name});
    if (secret == nullptr) return container.certificates != nullptr;  // what was mounted stays
    const std::string version = kube::resource_version_of(*secret);
    if (version == container.certificates_version) return true;
    const bool told = string_at(pod, {"metadata", "annotations", ops::kAnnotationCertificates}) == version;
    const bool due = server_.time_ms() >= container.certificates_ms + kSecretPeriodMs;
    if (container.certificates != nullptr && !told && !due) return true;
    container.certificates = std::make_shared<const member::Credentials>(member::Credentials{
        ops::text_at(*secret, "ca.crt"), ops::text_at(*secret, "tls.crt"), ops::text_at(*secret, "tls.key")});
    container.certificates_version = version;
    container.certificates_ms = server_.time_ms();
  }
  return true;
}

bool RaftMembers::Tls::trusts(const member::Credentials& verifier, const member::Credentials& peer) {
  constexpr int64_t kHourMs = 3'600'000;  // cache lifetime, limited because certificates expire
  const std::string hour = std::to_string(server_.time_ms() / kHourMs);
  const auto [known, fresh] = verified_.try_emplace({hour + verifier.authorities, peer.certificate}, false);
  if (fresh) known->second = pki::check({peer.certificate, peer.key}, verifier.authorities, server_.time_ms()).is_ok();
  return known->second;
}

bool RaftMembers::Tls::handshake(const member::Credentials* from, const Schemes& schemes, const Container& to,
                                 bool https) {
  if (!https) return schemes.http;
  return schemes.https && from != nullptr && to.certificates != nullptr && trusts(*from, *to.certificates) &&
         trusts(*to.certificates, *from);
}

// Returns true if `from` can connect to `to` at the peer URL in its member list.
bool RaftMembers::Tls::can_reach_peer(const Container& from, const Container& to) {
  const state::MemberMap& known = from.process->state().members;
  const auto it = known.find(to.process->id());
  const std::vector<std::string>& urls = it == known.end() ? to.settings.peer_urls : it->second.peer_urls;
  return !urls.empty() && handshake(from.certificates.get(), to.settings.peers, to, urls[0].starts_with("https:"));
}

}  // namespace fairlead::apisim
