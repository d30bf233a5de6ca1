#include "server/main/discovery_service_settings.h"

namespace fairlead::server {

void set_discovery_service(const Options&, server_member::Settings&) {}

}  // namespace fairlead::server
