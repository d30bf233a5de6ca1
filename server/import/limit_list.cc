#include "server/import/limit_list.h"

#include "base/codec.h"
#include "server/mvcc/history_limits.h"

namespace fairlead::import {
namespace {
constexpr const char* kKey = "keep_versions";
}

void add_limit_list(const LimitList& limits, bolt::EtcdState& state) {
  if (limits.empty()) return;
  std::string& out = state.fairlead[kKey];
  for (const auto& [key, limit] : limits) {
    put_lengthed(out, key);
    put_varint(out, limit.keep);
    put_varint(out, static_cast<uint64_t>(limit.create));
  }
}

Result<LimitList> read_limit_list(const bolt::EtcdState& state) {
  LimitList limits;
  const auto found = state.fairlead.find(kKey);
  if (found == state.fairlead.end()) return limits;
  for (Reader in(found->second); !in.at_end();) {
    const std::string_view key = in.lengthed();
    const uint64_t keep = in.varint(), create = in.varint();
    if (!in.ok() || keep == 0 || keep > mvcc::kKeepVersionsMax || limits.size() == mvcc::kLimitedKeysMax)
      return data_loss("database bucket fairlead contains a malformed keep_versions list (per-key history limits)");
    limits.emplace(key, ListedLimit{static_cast<uint16_t>(keep), static_cast<int64_t>(create)});
  }
  return limits;
}

}  // namespace fairlead::import
