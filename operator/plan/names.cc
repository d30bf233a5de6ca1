#include <algorithm>
#include <cstdio>

#include "base/crc32c.h"
#include "operator/plan/plan.h"

namespace fairlead::plan {
namespace {

std::string text_of(const Bootstrap& b) {
  std::string text = b.mode == BootstrapMode::kDiscovery ? "Discovery"
                     : b.mode == BootstrapMode::kDnsSrv  ? "DNSSRV"
                                                         : "JoinExisting";
  for (const std::string& endpoint : b.endpoints) text += '\0' + endpoint;
  return text + '\0' + b.token + '\0' + b.domain + '\0' + b.service_name;
}

}  // namespace

std::string short_hash(const std::string& text) {
  char hex[9];
  std::snprintf(hex, sizeof hex, "%08x", crc32c(text));
  return hex;
}

int quorum(int voters) { return voters / 2 + 1; }

std::string volume_name(const std::string& member) { return "data-" + member; }
std::string peer_service_name(const std::string& cluster) { return cluster + "-peer"; }
std::string client_service_name(const std::string& cluster) { return cluster + "-client"; }
std::string budget_name(const std::string& cluster) { return cluster; }

std::string host_name(const std::string& name_space, const std::string& cluster, const std::string& member) {
  return member + "." + peer_service_name(cluster) + "." + name_space + ".svc";
}
std::string registry_name(const std::string& cluster) { return cluster + "-discovery"; }
std::string authority_name(const std::string& cluster) { return cluster + "-authority"; }
std::string certificates_name(const std::string& cluster) { return cluster + "-members"; }
std::string client_secret_name(const std::string& cluster) { return cluster + "-client"; }
std::string issued_name(const std::string& cluster) { return cluster + "-issued"; }
std::string peer_url(const std::string& name_space, const std::string& cluster, const std::string& member,
                     const std::string& cluster_domain, bool tls) {
  const std::string end = cluster_domain.empty() ? "" : "." + cluster_domain;
  return (tls ? "https://" : "http://") + host_name(name_space, cluster, member) + end + ":2380";
}

std::string child_name(const std::string& parent, const std::string& role, const std::string& identity) {
  constexpr size_t kLabelMax = 63;
  const std::string end = "-" + role + "-" + short_hash(identity);
  return parent.substr(0, std::min(parent.find('.'), kLabelMax - end.size())) + end;
}
std::string safety_backup_name(const std::string& cluster, const Restore& restore) {
  return child_name(cluster, "safety", restore.member.volume_uid);
}
std::string final_backup_name(const Cluster& cluster) { return child_name(cluster.name, "final", cluster.uid); }

std::string restored_backup_name(const std::string& cluster, const LastRestore& restore) {
  return child_name(cluster, "restored", restore.uid);
}

std::string registry_token(const Journal& journal) {
  const std::string& given = journal.target.bootstrap.token;
  return given.empty() ? journal.token + "." + journal.members.front().name : given;
}

std::string template_id(const Target& target) {
  // The zero byte keeps "a" + "b" apart from "ab" + "".
  std::string text = target.image + '\0' + target.resources + '\0' + (target.fix_permissions ? '1' : '0');
  // Newer parts only where they are set: pods of earlier operators keep their name.
  if (!target.auto_compaction.empty()) text += '\0' + target.auto_compaction;
  if (!target.scheduling.empty()) text += '\0' + target.scheduling;
  if (!target.pods.empty()) text += '\0' + target.pods;
  if (!target.audit.empty()) text += '\0' + ("audit" + target.audit);
  if (target.has_limits) text += '\0' + std::string("limits");
  if (target.grown) text += '\0' + std::to_string(target.quota_bytes);
  if (target.bootstrap.mode != BootstrapMode::kStatic) text += '\0' + text_of(target.bootstrap);
  if (target.peers != Transport::kPlain || target.clients != Transport::kPlain) {
    text += '\0' + std::to_string(static_cast<int>(target.peers)) + std::to_string(static_cast<int>(target.clients));
  }
  return short_hash(text);
}

Target target_of(const Journal& journal, const std::string& member) {
  Target target = journal.target;
  for (const JournalMember& m : journal.members) {
    if (m.name == member && m.left_behind && m.placed_by) target.scheduling = *m.placed_by;
  }
  return target;
}

std::string_view name_of(const Change& change) {
  return std::visit([](const auto& c) { return c.kName; }, change);
}
const std::string& object_of(const Change& change) {
  return std::visit([](const auto& c) -> const std::string& { return c.name; }, change);
}
std::string describe(const Change& change) { return std::string(name_of(change)) + " " + object_of(change); }

std::string_view truth_name(Truth truth) {
  switch (truth) {
    case Truth::kFalse:
      return "False";
    case Truth::kTrue:
      return "True";
    case Truth::kUnknown:
      return "Unknown";
  }
  return "?";
}

}  // namespace fairlead::plan
