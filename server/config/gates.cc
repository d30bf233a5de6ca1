#include "server/config/gates.h"

#include <algorithm>
#include <map>
#include <optional>

#include "base/url.h"
#include "server/config/values.h"

namespace fairlead::server {
namespace {

const std::vector<Gate> kGates = {
    {"CompactHashCheck", true, "ALPHA",
     "the leader compares all members' hashes after compactions; etcd disables it by default", true},
    {"FastLeaseKeepAlive", true, "BETA", "lease keep-alives never wait for Raft entries to be applied", false},
    {"InitialCorruptCheck", false, "ALPHA",
     "at startup, a member compares its hash with those of its peers and does not serve if one differs", true},
    {"LeaseCheckpoint", false, "ALPHA",
     "the leader records remaining TTLs periodically (true) or never (false), instead of after half of a TTL", true},
    {"LeaseCheckpointPersist", false, "ALPHA", "lease checkpoints are always persisted", false},
    {"PriorityRequest", false, "ALPHA", "an overloaded member rejects new requests regardless of their type", false},
    {"SetMemberLocalAddr", false, "ALPHA", "the system chooses the local address of connections to peers", false},
    {"StopGRPCServiceOnDefrag", false, "ALPHA", "Defragment does not block requests", false},
    {"TxnModeWriteWithSharedBuffer", true, "BETA", "Fairlead does not use bbolt, whose buffer this tunes", false},
};

const Gate* find_gate(std::string_view name) {
  auto found = std::find_if(kGates.begin(), kGates.end(), [&](const Gate& g) { return name == g.name; });
  return found == kGates.end() ? nullptr : &*found;
}

Result<std::map<std::string, bool, std::less<>>> parse(std::string_view settings) {
  std::map<std::string, bool, std::less<>> out;
  while (!settings.empty()) {
    size_t comma = std::min(settings.find(','), settings.size());
    std::string_view item = settings.substr(0, comma);
    settings.remove_prefix(std::min(comma + 1, settings.size()));
    if (item.empty()) continue;
    size_t equals = item.find('=');
    std::string name(trimmed(item.substr(0, equals)));
    if (equals == std::string_view::npos) return invalid_argument("missing bool value for " + name);
    std::string_view value = trimmed(item.substr(equals + 1));
    bool on = false;
    if (!parse_bool(value, on)) return invalid_argument("invalid value of " + name + "=" + std::string(value));
    if (!find_gate(name) && name != "AllAlpha" && name != "AllBeta")
      return invalid_argument("unrecognized feature gate: " + name);
    out[name] = on;
  }
  return out;
}

std::optional<bool> setting(const std::map<std::string, bool, std::less<>>& set, const Gate& gate) {
  if (auto own = set.find(gate.name); own != set.end()) return own->second;
  auto all = set.find(std::string_view(gate.stage) == "ALPHA" ? "AllAlpha" : "AllBeta");
  return all != set.end() ? std::optional(all->second) : std::nullopt;
}

bool enabled(const std::map<std::string, bool, std::less<>>& set, const Gate& gate) {
  return setting(set, gate).value_or(gate.on_by_default);
}

}  // namespace

const std::vector<Gate>& all_gates() { return kGates; }

bool gate_enabled(std::string_view settings, std::string_view name) {
  const Gate* gate = find_gate(name);
  auto set = parse(settings);
  return gate && set.is_ok() && enabled(*set, *gate);
}

std::optional<bool> gate_setting(std::string_view settings, std::string_view name) {
  const Gate* gate = find_gate(name);
  const auto set = parse(settings);
  return gate && set.is_ok() ? setting(*set, *gate) : std::nullopt;
}

Status check_gates(std::string_view settings, std::vector<std::string>& warnings) {
  auto set = parse(settings);
  if (!set.is_ok())
    return invalid_argument("invalid value \"" + std::string(settings) +
                            "\" for flag -feature-gates: " + std::string(set.status().message()));
  if (enabled(*set, *find_gate("LeaseCheckpointPersist")) && !enabled(*set, *find_gate("LeaseCheckpoint")))
    return failed_precondition(
        "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint");
  for (const auto& [name, on] : *set) {
    const Gate* gate = find_gate(name);
    if (gate && !gate->has_effect && on != gate->on_by_default)
      warnings.push_back("feature gate " + name + " has no effect in Fairlead: " + gate->effect);
  }
  return {};
}

}  // namespace fairlead::server
