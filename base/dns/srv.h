// Looks up DNS SRV records (RFC 2782) with the system's resolver.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::dns {

constexpr size_t kSrvRecordsMax = 1024;  // per response

struct SrvRecord {
  std::string target;  // without the trailing dot
  uint16_t port = 0;
  uint16_t priority = 0;  // Lower values are preferred.
  uint16_t weight = 0;    // relative to the records with the same priority
  bool operator==(const SrvRecord&) const = default;
};

// Blocks, and returns the records in the order of the response. Like Go, it uses the search list of resolv.conf(5).
// Fails with kNotFound if there is no such record, and with kUnavailable if no name server responds.
Result<std::vector<SrvRecord>> look_up_srv(const std::string& name);

// Extracts the SRV records from an untrusted DNS message (RFC 1035). Fails with kDataLoss if it is malformed.
Result<std::vector<SrvRecord>> parse_srv_answer(std::string_view message);

}  // namespace fairlead::dns
