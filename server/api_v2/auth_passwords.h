// A v2 client sends its password with every request. This remembers which ones bcrypt has verified.
//
// An entry is a SHA-256 digest under the stored hash, so a new password makes it worthless. Requests with the same
// credentials share one run of bcrypt.
// Bounds: kVerifiedPasswordsMax, the oldest goes first; those of identity::Passwords. Threads: the loop.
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
  using Done = std::function<void(const Result<bool>& fits)>;

  VerifiedPasswords(const io::World& world, int bcrypt_cost, size_t entries_max = kVerifiedPasswordsMax)
      : passwords_(world, bcrypt_cost), entries_max_(entries_max) {}

  identity::Passwords& bcrypt() { return passwords_; }
  bool remembers(const std::string& user, const std::string& hash, const std::string& password) const;
  // By bcrypt. The hash of an unknown user is empty. `done` may run inside the call.
  void verify(const std::string& user, const std::string& hash, const std::string& password, Done done);

 private:
  using Digest = std::array<unsigned char, 32>;
  static Digest digest_of(const std::string& user, const std::string& hash, const std::string& password);
  void remember(const std::string& hash, const Digest& digest);

  identity::Passwords passwords_;  // its callbacks end with it
  size_t entries_max_;
  std::map<std::string, Digest> verified_;  // by hash
  std::deque<std::string> order_;           // of verified_, oldest first
  std::map<Digest, std::vector<Done>> verifying_;
};

}  // namespace fairlead::api_v2
