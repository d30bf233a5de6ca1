#include "server/tls/self_cert.h"

namespace fairlead::tls {

Result<x509::KeyPair> make_self_cert(const std::vector<std::string>& hosts, int64_t years, int64_t now_seconds) {
  constexpr int64_t kYearSeconds = int64_t{365} * 24 * 3600;
  return x509::issue({.organization = "etcd",
                      .names = hosts,
                      .not_before = now_seconds,
                      .not_after = now_seconds + years * kYearSeconds,
                      .basic_constraints = "critical,CA:TRUE",
                      .key_usage = "critical,digitalSignature,keyEncipherment,cRLSign",
                      .extended_key_usage = "serverAuth"});
}

}  // namespace fairlead::tls
