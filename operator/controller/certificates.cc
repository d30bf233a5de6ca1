#include "operator/controller/certificates.h"

#include <algorithm>
#include <limits>
#include <map>

#include "base/text.h"
#include "base/time.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/pki/pki.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::Json;
using pki::Certificate;
using x509::KeyPair;

constexpr const char *kAuthorities = "ca.crt", *kCertificate = "tls.crt", *kKey = "tls.key", *kEndpoints = "endpoints";
constexpr const char* kTrustedSince = "fairlead.io/trusted-since";  // JSON map from CA ID to time
constexpr const char* kInUseSince = "fairlead.io/shown-since";
constexpr const char* kMadeFor = "fairlead.io/made-for";
constexpr int64_t kCaLifetimeMs = 3650LL * 86'400'000;
constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

KeyPair pair_at(const Json& secret) { return {text_at(secret, kCertificate), text_at(secret, kKey)}; }

int64_t annotated_time(const Json& secret, const char* annotation) {
  return time_at(secret, {"metadata", "annotations", annotation});
}

// Certificates that the operator issues are renewed after two thirds of their lifetime.
int64_t renewal_of(const Certificate& c) {
  const int64_t issued_ms = c.begins_ms + pki::kBackdateMs;
  return issued_ms + (c.ends_ms - issued_ms) / 3 * 2;
}

std::string host_of(const View& view, const std::string& service) {
  return service + "." + view.parsed.meta.name_space + ".svc";
}

// Returns all names and addresses by which peers and clients may reach a member.
std::vector<std::string> names_of(const View& view) {
  const std::string& cluster = view.parsed.meta.name;
  const std::string domain = "." + view.defaults.cluster_domain;
  const std::string peers = host_of(view, plan::peer_service_name(cluster));
  const std::string clients = host_of(view, plan::client_service_name(cluster));
  std::vector<std::string> names = {"*." + peers,
                                    peers,
                                    "*." + peers + domain,
                                    peers + domain,
                                    clients,
                                    clients + domain,
                                    plan::client_service_name(cluster),
                                    plan::client_service_name(cluster) + "." + view.parsed.meta.name_space,
                                    "localhost",
                                    "127.0.0.1",
                                    "::1"};
  const std::string& zone = view.parsed.spec.target.bootstrap.domain;  // external DNS zone of the members
  if (!zone.empty()) names.push_back(zone);
  for (const std::vector<std::string>* more : {&view.service_names, &view.parsed.spec.tls.names}) {
    for (const std::string& name : *more) {
      if (std::find(names.begin(), names.end(), name) == names.end()) names.push_back(name);
    }
  }
  return names;
}

plan::OwnedObject owned_object(const Json& live) {
  return {kube::uid_of(live), kube::resource_version_of(live), kube::string_at(kube::controller_of(live), {"uid"}),
          !live.is_null() && kube::is_terminating(live)};
}

bool has_names(const Certificate& certificate, const std::vector<std::string>& names) {
  return std::all_of(names.begin(), names.end(),
                     [&](const std::string& name) { return is_valid_for(certificate, name); });
}

// ---- certificate sources ----

std::string given_name(const View& view) {
  const crd::Tls& tls = view.parsed.spec.tls;
  return tls.mode == crd::TlsMode::kCertManager ? plan::issued_name(view.parsed.meta.name) : tls.secret_name;
}

void read_generated_ca(const View& view, plan::Certificates* c) {
  const Json& secret = view.secrets.authority;
  if (secret.is_null()) return;
  const std::string own = text_at(secret, kCertificate);
  const Status status = pki::check(pair_at(secret), own, view.observed.now_ms);
  const Result<std::vector<Certificate>> read = pki::read_certificates(own);
  if (!status.is_ok() || !read.is_ok()) {
    c->error = "Secret " + kube::name_of(secret) + ": " + std::string(status.message()) +
               "; delete the Secret to generate a new CA";
    return;
  }
  c->authorities = {read->front().id};
  c->ca_rotation_ms = renewal_of(read->front());
  c->requested_by = kube::string_at(secret, {"metadata", "annotations", kMadeFor});
}

Status check_given(const View& view, const KeyPair& pair, const std::string& authorities) {
  if (authorities.empty()) return invalid_argument("ca.crt is missing; members need it to verify each other");
  RETURN_IF_ERROR(pki::check(pair, authorities, view.observed.now_ms));
  ASSIGN_OR_RETURN(const std::vector<Certificate> chain, pki::read_certificates(pair.certificate));
  if (!view.parsed.spec.root_secret.empty() && chain.front().common_name != "root") {
    return invalid_argument(
        "with spec.auth, the operator can change membership only if the certificate's common name is root, but it is "
        "\"" +
        chain.front().common_name + "\"");
  }
  if (!chain.front().for_servers || !chain.front().for_clients) {
    return invalid_argument("the certificate must allow both server and client authentication");
  }
  const std::string& cluster = view.parsed.meta.name;
  const std::string peers = "*." + host_of(view, plan::peer_service_name(cluster));
  std::vector<std::string> names = {peers, host_of(view, plan::client_service_name(cluster))};
  if (view.parsed.spec.target.bootstrap.mode == plan::BootstrapMode::kDnsSrv)
    names.push_back(peers + "." + view.defaults.cluster_domain);
  for (const std::string& name : names) {
    if (!is_valid_for(chain.front(), name)) return invalid_argument("the certificate is not valid for " + name);
  }
  return {};
}

void read_given(const View& view, plan::Certificates* c) {
  const std::string name = given_name(view);
  if (view.secrets.given.is_null()) {
    c->pending = view.parsed.spec.tls.mode == crd::TlsMode::kCertManager;
    c->error =
        "Secret " + name + " not found" + (c->pending ? ": cert-manager has not issued the certificate yet" : "");
    return;
  }
  const std::string authorities = text_at(view.secrets.given, kAuthorities);
  if (const Status status = check_given(view, pair_at(view.secrets.given), authorities); !status.is_ok()) {
    c->error = "Secret " + name + ": " + std::string(status.message());
    return;
  }
  const Result<std::vector<Certificate>> read = pki::read_certificates(authorities);
  for (size_t i = 0; read.is_ok() && i < read->size(); ++i) c->authorities.push_back((*read)[i].id);
}

// ---- certificates in use ----

void read_trusted(const Json& secret, plan::Certificates* c) {
  const Result<std::vector<Certificate>> read = pki::read_certificates(text_at(secret, kAuthorities));
  if (!read.is_ok()) return;
  const Json since =
      Json::parse(kube::string_at(secret, {"metadata", "annotations", kTrustedSince}), nullptr, /*exceptions=*/false);
  for (const Certificate& authority : *read) c->trusted.push_back({authority.id, time_at(since, {authority.id})});
}

void read_current_certificate(const View& view, plan::Certificates* c) {
  const Json& secret = view.secrets.members;
  if (secret.is_null()) return;
  read_trusted(secret, c);
  c->in_use_since_ms = annotated_time(secret, kInUseSince);
  const KeyPair pair = pair_at(secret);
  const Result<std::vector<Certificate>> read = pki::read_certificates(pair.certificate);
  if (!read.is_ok()) return;  // The Secret was modified, so renewal is due immediately.
  c->ends_ms = read->front().ends_ms;
  if (c->generates_ca) {
    const bool right = pki::check(pair, text_at(view.secrets.authority, kCertificate), view.observed.now_ms).is_ok() &&
                       has_names(read->front(), names_of(view));
    c->due_ms = right ? renewal_of(read->front()) : 0;
  } else if (view.parsed.spec.tls.mode == crd::TlsMode::kOff) {
    for (const plan::TrustedCa& t : c->trusted) c->authorities.push_back(t.id);
    c->due_ms = kNever;
  } else {
    const KeyPair given = pair_at(view.secrets.given);
    c->due_ms = pair.certificate == given.certificate && pair.key == given.key ? kNever : 0;
  }
}

std::string endpoints_of(const View& view) {
  return "https://" + host_of(view, plan::client_service_name(view.parsed.meta.name)) + ":" +
         std::to_string(kClientPort);
}

// Clients get a certificate from the same CA as the members, and only after them.
bool client_pair_is_good(const View& view) {
  const plan::Certificates& c = view.observed.certificates;
  const KeyPair pair = pair_at(view.secrets.clients);
  if (!c.generates_ca) {  // An earlier certificate is kept as long as the members accept it.
    return pair.certificate.empty() ||
           pki::check(pair, text_at(view.secrets.members, kAuthorities), view.observed.now_ms).is_ok();
  }
  const Result<std::vector<Certificate>> read = pki::read_certificates(pair.certificate);
  if (!read.is_ok() || view.observed.now_ms >= renewal_of(read->front())) return false;
  if (c.due_ms == 0) return true;
  if (!read->front().has_subject) return false;  // from an earlier release; Java cannot parse it
  return pki::check(pair, text_at(view.secrets.authority, kCertificate), view.observed.now_ms).is_ok();
}

Result<Json> read_secret(kube::Api& api, const kube::Gvr& gvr, const kube::ObjectKey& key) {
  Result<Json> secret = api.get(gvr, key);
  return secret.code() == Code::kNotFound ? Json() : std::move(secret);
}

Result<KeyPair> issue(const View& view, const std::string& common_name, std::vector<std::string> names) {
  const KeyPair authority = pair_at(view.secrets.authority);
  ASSIGN_OR_RETURN(const std::vector<Certificate> read, pki::read_certificates(authority.certificate));
  const int64_t now = view.observed.now_ms;
  const int64_t lifetime = std::min(view.parsed.spec.tls.lifetime_ms, read.front().ends_ms - now);
  return pki::issue(authority, {common_name, std::move(names), lifetime}, now);
}

Json secret_object(const View& view, const std::string& name, const char* type, const Json& live,
                   const std::map<const char*, std::string>& data) {
  Json s = own_object("v1", "Secret", view.cluster, name);
  s["type"] = type;
  for (const auto& [key, text] : data) s["data"][key] = base64(text);
  if (!live.is_null()) s["metadata"]["resourceVersion"] = kube::resource_version_of(live);
  return s;
}

}  // namespace

std::string text_at(const Json& secret, const char* key) {
  return decode_base64(kube::string_at(secret, {"data", key})).value_or("");
}

Status observe_certificates(kube::Api& api, const kube::ObjectKey& key, View* view) {
  const crd::Tls& tls = view->parsed.spec.tls;
  if (tls.mode == crd::TlsMode::kOff && !view->observed.cluster.journal.secrets) return {};
  const auto read = [&](const std::string& name) { return read_secret(api, kube::gvr::kSecrets, {key.ns, name}); };
  Secrets& s = view->secrets;
  Result<Json> first = read(plan::authority_name(key.name));
  if (first.code() == Code::kPermissionDenied) {
    view->observed.certificates.error =
        "the operator is not allowed to read Secrets: apply the RBAC roles from the chart or manifests of this "
        "release; " +
        std::string(first.status().message());
    return {};
  }
  ASSIGN_OR_RETURN(s.authority, std::move(first));
  ASSIGN_OR_RETURN(s.members, read(plan::certificates_name(key.name)));
  ASSIGN_OR_RETURN(s.clients, read(plan::client_secret_name(key.name)));
  plan::Certificates& c = view->observed.certificates;
  // While TLS is being disabled, the spec no longer contains the source of the certificates.
  const bool ends = tls.mode == crd::TlsMode::kOff;
  c.generates_ca = tls.mode == crd::TlsMode::kAuto || (ends && (!s.authority.is_null() || s.members.is_null()));
  c.overlap_ms = tls.overlap_ms;
  for (const Json* secret : {&s.authority, &s.members, &s.clients}) note_orphan(kube::gvr::kSecrets, *secret, view);
  c.ca_secret = owned_object(s.authority);
  c.members = owned_object(s.members);
  c.clients = owned_object(s.clients);
  if (c.generates_ca) {
    read_generated_ca(*view, &c);
  } else if (!ends) {
    ASSIGN_OR_RETURN(s.given, read(given_name(*view)));
    read_given(*view, &c);
  }
  if (tls.mode == crd::TlsMode::kCertManager) {
    ASSIGN_OR_RETURN(const Json live,
                     read_secret(api, gvr::kCertificates, {key.ns, plan::certificates_name(key.name)}));
    note_orphan(gvr::kCertificates, live, view);
    c.request = owned_object(live);
    c.request_outdated = live.is_null() || !as_wanted(live, certificate_request(*view));
  }
  read_current_certificate(*view, &c);
  c.clients_up_to_date = text_at(s.clients, kEndpoints) == endpoints_of(*view) &&
                         text_at(s.clients, kAuthorities) == text_at(s.members, kAuthorities) &&
                         client_pair_is_good(*view);
  return {};
}

std::shared_ptr<const member::Credentials> credentials_of(const View& view) {
  const Json& secret = view.secrets.members;
  if (secret.is_null()) return nullptr;
  const KeyPair pair = pair_at(secret);
  return std::make_shared<const member::Credentials>(
      member::Credentials{text_at(secret, kAuthorities), pair.certificate, pair.key});
}

bool has_root_certificate(const View& view) {
  const Result<std::vector<Certificate>> read = pki::read_certificates(text_at(view.secrets.members, kCertificate));
  return read.is_ok() && read->front().common_name == "root";
}

Result<Json> ca_secret(const View& view, const std::string& request) {
  const crd::Meta& meta = view.parsed.meta;
  constexpr size_t kCommonNameMax = 64;
  const std::string name = ("fairlead " + meta.name + " " + meta.name_space).substr(0, kCommonNameMax);
  ASSIGN_OR_RETURN(const KeyPair pair, pki::make_ca({name, {}, kCaLifetimeMs}, view.observed.now_ms));
  Json s = secret_object(view, plan::authority_name(meta.name), "kubernetes.io/tls", view.secrets.authority,
                         {{kCertificate, pair.certificate}, {kKey, pair.key}});
  if (!request.empty()) s["metadata"]["annotations"][kMadeFor] = request;
  return s;
}

Result<Json> members_secret(const View& view, const plan::ApplyCertificates& action) {
  const Secrets& from = view.secrets;
  const bool own = view.observed.certificates.generates_ca;
  std::map<std::string, std::string> known;  // CA certificates by ID
  for (const std::string& pem : {text_at(from.members, kAuthorities), text_at(from.authority, kCertificate),
                                 text_at(from.given, kAuthorities)}) {
    const Result<std::vector<Certificate>> read = pki::read_certificates(pem);
    for (size_t i = 0; read.is_ok() && i < read->size(); ++i) known[(*read)[i].id] = (*read)[i].pem;
  }
  const std::string now = kube::format_time(view.observed.now_ms);
  std::string trusted;
  Json since = Json::object();
  for (const std::string& id : action.authorities) {
    trusted += known[id];
    const auto& before = view.observed.certificates.trusted;
    const auto it = std::find_if(before.begin(), before.end(), [&](const auto& t) { return t.id == id; });
    if (it != before.end() && it->since_ms != 0) since[id] = kube::format_time(it->since_ms);
    if (it == before.end() && !before.empty()) since[id] = now;
  }
  KeyPair pair = pair_at(from.members);
  if (action.renew && own) {
    ASSIGN_OR_RETURN(pair, issue(view, "root", names_of(view)));  // The operator authenticates as root.
  } else if (action.renew) {
    pair = pair_at(from.given);
  }
  Json s = secret_object(view, plan::certificates_name(view.parsed.meta.name), "kubernetes.io/tls", from.members,
                         {{kAuthorities, trusted}, {kCertificate, pair.certificate}, {kKey, pair.key}});
  // Record since when certificates from the current CA have been in use.
  const std::string shown = kube::string_at(from.members, {"metadata", "annotations", kInUseSince});
  const std::string authority = own ? text_at(from.authority, kCertificate) : text_at(from.given, kAuthorities);
  const bool same = !shown.empty() && pki::check(pair_at(from.members), authority, view.observed.now_ms).is_ok();
  s["metadata"]["annotations"].update(
      {{kTrustedSince, since.dump()}, {kInUseSince, action.renew && !same ? now : shown}});
  return s;
}

Result<Json> clients_secret(const View& view) {
  KeyPair pair = pair_at(view.secrets.clients);
  if (!client_pair_is_good(view)) {
    pair = {};
    if (view.observed.certificates.generates_ca) {
      ASSIGN_OR_RETURN(pair, issue(view, "", {}));  // A common name would be taken as a user name.
    }
  }
  std::map<const char*, std::string> data = {{kEndpoints, endpoints_of(view)},
                                             {kAuthorities, text_at(view.secrets.members, kAuthorities)}};
  if (!pair.certificate.empty()) data.insert({{kCertificate, pair.certificate}, {kKey, pair.key}});
  return secret_object(view, plan::client_secret_name(view.parsed.meta.name), "Opaque", view.secrets.clients, data);
}

Json certificate_request(const View& view) {
  const crd::Tls& tls = view.parsed.spec.tls;
  Json names = Json::array(), addresses = Json::array();
  for (const std::string& name : names_of(view)) (x509::is_ip_address(name) ? addresses : names).push_back(name);
  Json request =
      own_object("cert-manager.io/v1", "Certificate", view.cluster, plan::certificates_name(view.parsed.meta.name));
  request["spec"] = {
      {"secretName", given_name(view)},
      {"commonName", "root"},
      {"dnsNames", std::move(names)},
      {"ipAddresses", std::move(addresses)},
      {"duration", format_duration(tls.lifetime_ms * 1'000'000)},  // in the form that cert-manager stores
      {"usages", {"digital signature", "server auth", "client auth"}},
      {"privateKey", {{"algorithm", "ECDSA"}, {"size", 256}, {"rotationPolicy", "Always"}}},
      {"issuerRef", {{"name", tls.issuer.name}, {"kind", tls.issuer.kind}, {"group", tls.issuer.group}}}};
  return request;
}

}  // namespace fairlead::ops
