// Any bytes as a name server's answer to a question for SRV records.
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "base/dns/srv.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace fairlead::dns;
  auto records = parse_srv_answer({reinterpret_cast<const char*>(data), size});
  if (!records.is_ok()) return 0;
  CHECK(records->size() <= kSrvRecordsMax, "the parser returned more SRV records than the limit");
  for (const SrvRecord& r : *records) CHECK(r.target.size() <= 1024, "an SRV target exceeds the maximum name length");
  return 0;
}
