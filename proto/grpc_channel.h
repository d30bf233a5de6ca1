// Configures gRPC C++ to resolve and connect to servers as Go clients do.
#pragma once

#include <arpa/inet.h>
#include <grpcpp/grpcpp.h>

#include <cstdlib>
#include <string>

#include "base/x509_issuer.h"

namespace fairlead::proto {

// Initializes gRPC with the system's DNS resolver. Call this before any other use of gRPC. The default resolver,
// c-ares, waits for a DNS server even if /etc/hosts has the name. The resolver can only be selected by an environment
// variable, which is unset afterwards so that child processes do not inherit it.
inline void start_grpc() {
  [[maybe_unused]] static const bool started = [] {
    constexpr const char* kVariable = "GRPC_DNS_RESOLVER";
    const bool given = getenv(kVariable) != nullptr;
    if (!given) setenv(kVariable, "native", 0);
    grpc_init();
    if (!given) unsetenv(kVariable);
    choose_issuers_by_signature();
    return true;
  }();
}

// Selects round_robin for DNS names, which dials all addresses at once. gRPC's default policy waits 20 s for an
// unresponsive address before it tries the next.
inline grpc::ChannelArguments channel_arguments(const std::string& host) {
  start_grpc();
  grpc::ChannelArguments arguments;
  in_addr ignored{};
  const bool is_address = host.find(':') != std::string::npos || inet_pton(AF_INET, host.c_str(), &ignored) == 1;
  if (!host.empty() && host != "localhost" && !is_address) arguments.SetLoadBalancingPolicyName("round_robin");
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // ignore proxy variables when connecting to members
  return arguments;
}

}  // namespace fairlead::proto
