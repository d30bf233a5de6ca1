// Reads a cluster's TLS Secrets into the View (all that one reconciliation has read) and builds their new contents.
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

std::string text_at(const kube::Json& secret, const char* key);  // Returns a decoded value of a Secret's data.

// Fills view->secrets and view->observed.certificates. Does nothing if the cluster neither uses nor requests TLS.
Status observe_certificates(kube::Api& api, const kube::ObjectKey& key, View* view);

// Returns the credentials with which the operator connects to members, or null if there are no certificates.
std::shared_ptr<const member::Credentials> credentials_of(const View& view);

bool has_root_certificate(const View& view);  // True if the member certificate has the common name root.

// These build the objects to write. `request` is the FairleadOperation that requested a CA rotation, if any.
Result<kube::Json> ca_secret(const View& view, const std::string& request);
Result<kube::Json> members_secret(const View& view, const plan::ApplyCertificates& action);
Result<kube::Json> clients_secret(const View& view);
kube::Json certificate_request(const View& view);  // a cert-manager Certificate

}  // namespace fairlead::ops
