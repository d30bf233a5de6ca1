#include "server/tls/etcd_rules.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>

#include "base/text.h"
#include "base/x509/x509.h"

namespace fairlead::tls {
namespace {

std::string subject_text(const X509* certificate) {
  std::array<char, 256> text{};
  return X509_NAME_oneline(X509_get_subject_name(certificate), text.data(), text.size()) ? text.data() : "";
}

// Each of these returns the reason for a rejection, or "".
std::string check_key_type(const X509* certificate) {
  constexpr int kRsaBitsMin = 1024;
  constexpr std::array<std::string_view, 4> kCurves = {"secp224r1", "prime256v1", "secp384r1", "secp521r1"};
  const EVP_PKEY* key = X509_get0_pubkey(certificate);
  if (key == nullptr || EVP_PKEY_is_a(key, "ED25519")) return "";
  if (EVP_PKEY_is_a(key, "RSA"))
    return EVP_PKEY_get_bits(key) < kRsaBitsMin ? "its RSA key has fewer than 1,024 bits" : "";
  if (!EVP_PKEY_is_a(key, "EC")) return "its key is not an RSA, ECDSA or Ed25519 key";
  std::array<char, 64> curve{};
  EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr);
  return std::ranges::count(kCurves, std::string_view(curve.data())) > 0
             ? ""
             : "its curve is not P-224, P-256, P-384 or P-521";
}

// OpenSSL does not count an intermediate CA that has the name of its issuer.
std::string check_path_length(X509* ca, size_t intermediates_below) {
  const auto limit = X509_get_pathlen(ca);
  if (limit < 0 || intermediates_below <= static_cast<size_t>(limit)) return "";
  return "it allows " + std::to_string(limit) + " intermediate CAs below it, but the chain has " +
         std::to_string(intermediates_below);
}

std::string check_wildcards(X509* leaf, const X509* ca) {
  const std::unique_ptr<NAME_CONSTRAINTS, decltype(&NAME_CONSTRAINTS_free)> constraints(
      static_cast<NAME_CONSTRAINTS*>(X509_get_ext_d2i(ca, NID_name_constraints, nullptr, nullptr)),
      NAME_CONSTRAINTS_free);
  for (int i = 0; constraints && i < sk_GENERAL_SUBTREE_num(constraints->excludedSubtrees); ++i) {
    const GENERAL_NAME* base = sk_GENERAL_SUBTREE_value(constraints->excludedSubtrees, i)->base;
    if (base->type != GEN_DNS) continue;
    const std::string excluded(reinterpret_cast<const char*>(ASN1_STRING_get0_data(base->d.dNSName)),
                               static_cast<size_t>(ASN1_STRING_length(base->d.dNSName)));
    const size_t dot = excluded.find('.');
    if (dot == 0 || dot == std::string::npos) continue;
    const std::string wildcard = "*" + lower_case(excluded.substr(dot));
    if (std::ranges::any_of(x509::alternative_names(leaf),
                            [&](const auto& name) { return lower_case(name) == wildcard; }))
      return "its wildcard covers " + excluded + ", which its CA excludes";
  }
  return "";
}

}  // namespace

std::vector<EtcdRejection> find_etcd_rejections(std::span<x509_st* const> chain) {
  std::vector<EtcdRejection> found;
  const auto add = [&](const X509* certificate, std::string reason) {
    if (!reason.empty()) found.push_back({subject_text(certificate), std::move(reason)});
  };
  ERR_set_mark();
  for (size_t depth = 0; depth < chain.size(); ++depth) {
    add(chain[depth], check_key_type(chain[depth]));
    if (depth == 0) continue;
    add(chain[depth], check_path_length(chain[depth], depth - 1));
    add(chain[0], check_wildcards(chain[0], chain[depth]));
  }
  ERR_pop_to_mark();
  return found;
}

}  // namespace fairlead::tls
