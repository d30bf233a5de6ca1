#include "base/dns/srv.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

#include <array>

namespace fairlead::dns {

Result<std::vector<SrvRecord>> look_up_srv(const std::string& name) {
  struct __res_state state{};
  if (res_ninit(&state) != 0) return unavailable("cannot initialize the DNS resolver");
  std::string answer(NS_MAXMSG, '\0');
  const int size =
      res_nsearch(&state, name.c_str(), ns_c_in, ns_t_srv, reinterpret_cast<unsigned char*>(answer.data()), NS_MAXMSG);
  const int error = state.res_h_errno;
  res_nclose(&state);
  if (size >= 0) return parse_srv_answer(std::string_view(answer).substr(0, static_cast<size_t>(size)));
  if (error == HOST_NOT_FOUND || error == NO_DATA) return not_found("lookup " + name + ": no such host");
  return unavailable("lookup " + name + ": " + hstrerror(error));
}

// ns_initparse() would also reject a message for defects after the answer section, which Go's resolver ignores.
Result<std::vector<SrvRecord>> parse_srv_answer(std::string_view message) {
  constexpr int kQuestionCountOffset = 4, kAnswerCountOffset = 6, kTargetOffset = 6;
  auto malformed = [] { return data_loss("malformed DNS SRV response"); };
  auto u16 = [](const unsigned char* bytes) { return static_cast<uint16_t>(ns_get16(bytes)); };
  if (message.size() < NS_HFIXEDSZ) return malformed();
  const auto* begin = reinterpret_cast<const unsigned char*>(message.data());
  const unsigned char* end = begin + message.size();
  const unsigned char* next = begin + NS_HFIXEDSZ;
  const int question_bytes = ns_skiprr(next, end, ns_s_qd, u16(begin + kQuestionCountOffset));
  if (question_bytes < 0) return malformed();
  next += question_bytes;

  std::vector<SrvRecord> records;
  for (int left = u16(begin + kAnswerCountOffset); left > 0; --left) {
    const int record_bytes = ns_skiprr(next, end, ns_s_an, 1);
    if (record_bytes < 0) return malformed();
    const unsigned char* type = next + dn_skipname(next, end);
    const unsigned char* data = type + NS_RRFIXEDSZ;
    next += record_bytes;
    if (u16(type) != ns_t_srv) continue;  // for example a CNAME
    const ptrdiff_t target_bytes = next - data - kTargetOffset;
    std::array<char, NS_MAXDNAME> target{};
    if (target_bytes <= 0 || dn_expand(begin, end, data + kTargetOffset, target.data(), NS_MAXDNAME) != target_bytes ||
        target[0] == '\0')
      return malformed();
    records.push_back({.target = target.data(), .port = u16(data + 4), .priority = u16(data), .weight = u16(data + 2)});
    if (records.size() > kSrvRecordsMax)
      return data_loss("DNS SRV response has more than " + std::to_string(kSrvRecordsMax) + " records");
  }
  return records;
}

}  // namespace fairlead::dns
