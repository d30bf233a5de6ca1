// Names and SRV records from the system's resolver. Blocking: called on a worker only.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/dns/srv.h"
#include "base/status.h"

namespace fairlead::discovery {

using dns::SrvRecord;

std::string host_port(const std::string& host, uint16_t port);  // "[v6]:port" where it must be

class Resolver {
 public:
  virtual ~Resolver() = default;
  // kNotFound: there is no such name or record; kUnavailable: no answer now.
  virtual Result<std::vector<SrvRecord>> srv(const std::string& name) = 0;
  // Each address of the host as "ADDRESS:PORT"; numbers need no name server.
  virtual Result<std::vector<std::string>> addresses(const std::string& host, const std::string& port) = 0;
};

std::unique_ptr<Resolver> system_resolver();

}  // namespace fairlead::discovery
