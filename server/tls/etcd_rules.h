// Finds the certificates that etcd rejects although OpenSSL accepts them. Released versions of Fairlead have accepted
// them too, so they only cause a warning.
#pragma once

#include <span>
#include <string>
#include <vector>

struct x509_st;

namespace fairlead::tls {

struct EtcdRejection {
  std::string subject;
  std::string reason;
};

// The chain starts with the leaf, and may lack its root.
std::vector<EtcdRejection> find_etcd_rejections(std::span<x509_st* const> chain);

}  // namespace fairlead::tls
