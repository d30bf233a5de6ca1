#include "server/api_v2/auth_passwords.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <utility>

#include "base/codec.h"

namespace fairlead::api_v2 {

// The bcrypt hash includes a salt, so the digest is salted too.
VerifiedPasswords::Digest VerifiedPasswords::digest_of(const std::string& user, const std::string& hash,
                                                       const std::string& password) {
  std::string text;
  put_lengthed(text, user);
  put_lengthed(text, hash);
  text += password;
  Digest digest{};
  const int made = EVP_Digest(text.data(), text.size(), digest.data(), nullptr, EVP_sha256(), nullptr);
  CHECK(made == 1, "OpenSSL must support SHA-256");
  OPENSSL_cleanse(text.data(), text.size());
  return digest;
}

bool VerifiedPasswords::is_cached(const std::string& user, const std::string& hash, const std::string& password) const {
  const Digest digest = digest_of(user, hash, password);
  const auto known = verified_.find(hash);
  return known != verified_.end() && CRYPTO_memcmp(known->second.data(), digest.data(), digest.size()) == 0;
}

void VerifiedPasswords::verify(const std::string& user, const std::string& hash, const std::string& password,
                               Done done) {
  const Digest digest = digest_of(user, hash, password);
  std::vector<Done>& waiting = verifying_[digest];
  waiting.push_back(std::move(done));
  if (waiting.size() > 1) return;
  passwords_.check(hash, password, [this, hash, digest](const Result<bool>& matches) {
    if (matches.is_ok() && *matches) add_to_cache(hash, digest);
    const auto waited = verifying_.extract(digest);
    for (const Done& each : waited.mapped()) each(matches);
  });
}

void VerifiedPasswords::add_to_cache(const std::string& hash, const Digest& digest) {
  if (!verified_.insert_or_assign(hash, digest).second) return;
  order_.push_back(hash);
  if (order_.size() <= entries_max_) return;
  verified_.erase(order_.front());
  order_.pop_front();
}

}  // namespace fairlead::api_v2
