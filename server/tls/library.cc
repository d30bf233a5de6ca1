#include "server/tls/library.h"

#include <openssl/core_dispatch.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/provider.h>

#include <array>
#include <string_view>

#include "base/check.h"

namespace fairlead::tls {
namespace {

constexpr std::array<std::string_view, 6> kCertificateKeyTypes = {"EC", "RSA", "RSA-PSS", "ED25519", "ED448", "DSA"};

// Both are written once, while handshake_library() initializes its result.
OSSL_PROVIDER* default_provider = nullptr;
OSSL_ALGORITHM key_decoders[kCertificateKeyTypes.size() + 1];  // Ends with an empty entry.

bool find_key_decoders() {
  int no_cache = 0;
  const OSSL_ALGORITHM* all = OSSL_PROVIDER_query_operation(default_provider, OSSL_OP_DECODER, &no_cache);
  for (size_t i = 0; i < kCertificateKeyTypes.size(); ++i) {
    for (const OSSL_ALGORITHM* decoder = all; decoder->algorithm_names; ++decoder) {
      if (decoder->algorithm_names == kCertificateKeyTypes[i] &&
          std::string_view(decoder->property_definition).ends_with("input=der,structure=SubjectPublicKeyInfo"))
        key_decoders[i] = *decoder;
    }
    if (!key_decoders[i].algorithm_names) return false;
  }
  return true;
}

const OSSL_ALGORITHM* query_operation(void*, int operation, int* no_cache) {
  const OSSL_ALGORITHM* all = OSSL_PROVIDER_query_operation(default_provider, operation, no_cache);
  return operation == OSSL_OP_DECODER ? key_decoders : all;
}

int get_capabilities(void*, const char* capability, OSSL_CALLBACK* callback, void* argument) {
  return OSSL_PROVIDER_get_capabilities(default_provider, capability, callback, argument);
}

int init_provider(const OSSL_CORE_HANDLE*, const OSSL_DISPATCH*, const OSSL_DISPATCH** functions, void** context) {
  static const OSSL_DISPATCH kFunctions[] = {
      {OSSL_FUNC_PROVIDER_QUERY_OPERATION, reinterpret_cast<void (*)()>(query_operation)},
      {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, reinterpret_cast<void (*)()>(get_capabilities)},
      {0, nullptr}};
  *functions = kFunctions;
  *context = OSSL_PROVIDER_get0_provider_ctx(default_provider);
  return 1;
}

bool uses_only_default_provider() {
  bool other = EVP_default_properties_is_fips_enabled(nullptr) == 1;
  const auto visit = [](OSSL_PROVIDER* provider, void* found) {
    if (std::string_view(OSSL_PROVIDER_get0_name(provider)) != "default") *static_cast<bool*>(found) = true;
    return 1;
  };
  return OSSL_PROVIDER_do_all(nullptr, visit, &other) == 1 && !other;
}

OSSL_LIB_CTX* create_library() {
  if (OPENSSL_version_major() > 3 || OPENSSL_version_minor() >= 2 || !uses_only_default_provider()) return nullptr;
  default_provider = OSSL_PROVIDER_load(nullptr, "default");
  if (!default_provider || !find_key_decoders()) return nullptr;
  OSSL_LIB_CTX* library = OSSL_LIB_CTX_new();
  CHECK(library && OSSL_PROVIDER_add_builtin(library, "fairlead", init_provider) == 1 &&
            OSSL_PROVIDER_load(library, "fairlead"),
        "out of memory");
  return library;
}

}  // namespace

OSSL_LIB_CTX* handshake_library() {
  static OSSL_LIB_CTX* const library = create_library();
  return library;
}

}  // namespace fairlead::tls
