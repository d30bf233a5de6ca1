#include "server/main/discovery_service_options.h"

namespace fairlead::server {

Status complete_discovery_service_options(Options& options) {
  if (options.discovery_command || options.fairlead_discovery_service)
    return failed_precondition("the discovery service is not here yet");
  return {};
}

}  // namespace fairlead::server
