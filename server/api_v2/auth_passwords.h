// Caches successful bcrypt verifications, because a v2 client sends its password with every request.
//
// The cache maps a user's stored bcrypt hash to a SHA-256 digest of the verified credentials. A password change
// replaces the hash, so the old entry no longer matches. Concurrent requests with equal credentials share a bcrypt run.
// The oldest entry is evicted at kVerifiedPasswordsMax. Runs on the event loop.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "server/identity/passwords.h"

namespace fairlead::api_v2 {

constexpr size_t kVerifiedPasswordsMax = 10'000;

class VerifiedPasswords {
 public:
  using Done = std::function<void(const Result<bool>& matches)>;

  VerifiedPasswords(const io::World& world, int bcrypt_cost, size_t entries_max = kVerifiedPasswordsMax)
      : passwords_(world, bcrypt_cost), entries_max_(entries_max) {}

  identity::Passwords& bcrypt() { return passwords_; }
  bool is_cached(const std::string& user, const std::string& hash, const std::string& password) const;
  // Verifies the password with bcrypt. Pass an empty hash for an unknown user. `done` may run synchronously.
  void verify(const std::string& user, const std::string& hash, const std::string& password, Done done);

 private:
  using Digest = std::array<unsigned char, 32>;
  static Digest digest_of(const std::string& user, const std::string& hash, const std::string& password);
  void add_to_cache(const std::string& hash, const Digest& digest);

  identity::Passwords passwords_;  // cancels its callbacks when destroyed
  size_t entries_max_;
  std::map<std::string, Digest> verified_;  // by hash
  std::deque<std::string> order_;           // keys of verified_, oldest first
  std::map<Digest, std::vector<Done>> verifying_;
};

}  // namespace fairlead::api_v2
