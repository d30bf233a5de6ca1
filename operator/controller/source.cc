#include "operator/controller/source.h"

#include <algorithm>

#include "operator/controller/certificates.h"
#include "operator/controller/objects.h"
#include "operator/pki/pki.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {

namespace {

// A CA bundle is valid as long as its last CA is.
plan::SourceCertificate first_to_expire(const member::Credentials& credentials, const std::string& secret) {
  plan::SourceCertificate first;
  const auto consider = [&](const pki::Certificate& c, const char* what) {
    if (first.ends_ms != 0 && first.ends_ms <= c.ends_ms) return;
    first = {what + (" in Secret " + secret), kube::format_time(c.ends_ms), c.begins_ms, c.ends_ms};
  };
  if (const auto chain = pki::read_certificates(credentials.certificate); chain.is_ok())
    consider(chain->front(), "the client certificate");
  if (const auto bundle = pki::read_certificates(credentials.authorities); bundle.is_ok())
    consider(*std::ranges::max_element(*bundle, {}, &pki::Certificate::ends_ms), "the CA certificate");
  return first;
}

}  // namespace

std::string client_service_url(const std::string& ns, const std::string& cluster, bool tls) {
  return (tls ? "https://" : "http://") + plan::client_service_name(cluster) + "." + ns +
         ".svc:" + std::to_string(kClientPort);
}

std::vector<std::string> source_endpoints(const crd::Cluster& cluster) {
  if (!cluster.spec.replication) return {};
  const crd::ReplicationSource& source = cluster.spec.replication->source;
  if (source.name.empty()) return source.endpoints;
  const std::string& ns = source.name_space.empty() ? cluster.meta.name_space : source.name_space;
  return {client_service_url(ns, source.name, !source.tls_secret.empty())};
}

Status observe_source_secrets(kube::Api& api, View* view) {
  view->source = {source_endpoints(view->parsed), nullptr};
  if (view->source.endpoints.empty()) return {};
  const crd::ReplicationSource spec = view->parsed.spec.replication.value_or(crd::ReplicationSpec()).source;
  plan::SourceState& source = view->observed.source;
  for (const std::string& name : {spec.password_secret, spec.tls_secret}) {
    if (name.empty()) continue;
    ASSIGN_OR_RETURN(const auto secret, get_optional(api, kube::gvr::kSecrets, {view->parsed.meta.name_space, name}));
    if (!secret) source.missing_secret = name;
    if (secret && name == spec.password_secret) {
      view->source.user = spec.username;
      view->source.password = text_at(*secret, "password");
    }
    if (name != spec.tls_secret) continue;
    if (!secret) {
      source.error = "Secret " + name + " does not exist";
      view->source.endpoints.clear();
      return {};
    }
    view->source.credentials = std::make_shared<const member::Credentials>(
        member::Credentials{text_at(*secret, "ca.crt"), text_at(*secret, "tls.crt"), text_at(*secret, "tls.key")});
    source.certificate = first_to_expire(*view->source.credentials, name);
  }
  return {};
}

void ask_source(member::Client& members, View* view) {
  if (view->source.endpoints.empty() || view->observed.cluster.terminating) return;
  plan::SourceState& source = view->observed.source;
  plan::SourceState answer = members.ask_source(view->source);
  answer.missing_secret = std::move(source.missing_secret);
  answer.certificate = std::move(source.certificate);
  if (const plan::SourceCertificate& c = answer.certificate;
      !answer.answered && c.ends_ms != 0 && view->observed.now_ms >= c.ends_ms)
    answer.error = c.description + " expired at " + c.ends;
  else if (answer.error.find("Ssl handshake failed") != std::string::npos ||
           answer.error.find("SSL") != std::string::npos)
    answer.error += "; if the source was created again, copy its client certificate again";
  source = std::move(answer);
}

}  // namespace fairlead::ops
