#include "server/process/discovery_service_settings.h"

#include <algorithm>

namespace fairlead::server {
namespace {

constexpr size_t kPublicRequestBytesMax = 16 << 10;
constexpr uint32_t kPublicStreamsMax = 128;  // of a connection

// Strangers reach this port, and the protocols' requests are small.
void limit_public_port(net::ServerOptions& server) {
  server.message_bytes_max = server.http_body_bytes_max = server.http_header_bytes_max = kPublicRequestBytesMax;
  server.concurrent_streams_max = std::min(server.concurrent_streams_max, kPublicStreamsMax);
}

}  // namespace

void set_discovery_service(const Options& options, server_member::Settings& settings) {
  if (!options.fairlead_discovery_service) return;
  settings.discovery_service =
      discovery_service::Options{.dedicated = options.discovery_command,
                                 .url = options.fairlead_discovery_service_url,
                                 .token_ttl = options.fairlead_discovery_token_ttl_ms * io::kMillisecond,
                                 .tokens_max = static_cast<size_t>(options.fairlead_discovery_tokens_max),
                                 .size_max = static_cast<size_t>(options.fairlead_discovery_size_max)};
  if (options.discovery_command) limit_public_port(settings.client_server);
}

}  // namespace fairlead::server
