// The Secrets of a cluster with TLS: what they say to the planner, and what is written into them. Their names come from
// operator/plan.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "operator/controller/observe.h"
#include "operator/kube/api.h"
#include "operator/member/member.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

// Reads them into view->secrets and view->observed.certificates; nothing for a cluster that has none and wants none.
Status observe_certificates(kube::Api& api, const kube::ObjectKey& key, View* view);

// With what the operator connects to members; null: there are no certificates.
std::shared_ptr<const member::Credentials> credentials_of(const View& view);

bool is_root(const View& view);  // as a user: by the common name of the certificate

// What an action writes. `request`: the FairleadOperation that asks for another authority, or empty.
Result<kube::Json> authority_secret(const View& view, const std::string& request);
Result<kube::Json> members_secret(const View& view, const plan::ApplyCertificates& action);
Result<kube::Json> clients_secret(const View& view);
kube::Json certificate_request(const View& view);  // of cert-manager

}  // namespace fairlead::ops
