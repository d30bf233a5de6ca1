#include <openssl/evp.h>

#include <algorithm>

#include "base/check.h"
#include "base/text.h"
#include "operator/member/member.h"

namespace fairlead::member {

std::string members_hash(std::vector<ListedMember> members) {
  std::sort(members.begin(), members.end(), [](const auto& a, const auto& b) { return a.id < b.id; });
  std::string text;
  for (const ListedMember& m : members) text += hex(m.id.value) + (m.learner ? " learner\n" : " voter\n");
  constexpr size_t kBytes = 8;
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  CHECK(EVP_Digest(text.data(), text.size(), digest, &size, EVP_sha1(), nullptr) == 1 && size >= kBytes);
  return encode_hex(std::string(digest, digest + kBytes));
}

}  // namespace fairlead::member
