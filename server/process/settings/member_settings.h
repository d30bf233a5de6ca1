// Converts parsed flags into the settings of a member.
#pragma once

#include "base/status.h"
#include "server/config/options.h"
#include "server/member/member.h"
#include "server/process/settings/tls_setup.h"

namespace fairlead::server {

Result<node::Config> node_config(const Options& o);
Result<server_member::Listeners> listeners(const Options& o, TlsSetup& tls);
Result<audit::Options> audit_options(const Options& o);
net::ServerOptions client_options(const Options& o);

// Fills in the settings of the APIs and the discovery service, and sizes caches and buffers from the memory of the
// cgroup or machine. `settings.node` must be set already.
void complete_settings(const Options& options, server_member::Settings& settings);

}  // namespace fairlead::server
