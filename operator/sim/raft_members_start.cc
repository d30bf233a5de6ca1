#include "operator/sim/raft_members_start.h"

#include <algorithm>
#include <cctype>

#include "base/text.h"

namespace fairlead::apisim {
namespace {

using kube::at;
using kube::Json;
using kube::string_at;

constexpr size_t kDefaultLearnersMax = 1;  // the server's default

std::string variable_name(const std::string& flag) {
  std::string out = "ETCD_" + flag;
  for (char& c : out) c = c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return out;
}

// Resolves a downward API path to a metadata string.
Result<std::string> field_of(const Json& pod, const std::string& path) {
  if (path == "metadata.name") return kube::name_of(pod);
  if (path == "metadata.namespace") return kube::namespace_of(pod);
  for (const std::string map : {"annotations", "labels"}) {
    const std::string front = "metadata." + map + "['";
    if (!path.starts_with(front) || !path.ends_with("']")) continue;
    return string_at(pod, {"metadata", map, path.substr(front.size(), path.size() - front.size() - 2)});
  }
  return invalid_argument("fieldPath " + path + " is not simulated");
}

Result<std::string> setting(const Json& pod, const std::string& flag) {
  const Json& containers = at(pod, {"spec", "containers"});
  if (!containers.is_array() || containers.empty()) return std::string();
  const std::string front = "--" + flag + "=";
  for (const Json& argument : at(containers[0], {"args"})) {
    if (!argument.is_string()) continue;
    if (const auto text = argument.get<std::string>(); text.starts_with(front)) return text.substr(front.size());
  }
  const std::string variable = variable_name(flag);
  for (const Json& one : at(containers[0], {"env"})) {
    if (string_at(one, {"name"}) != variable) continue;
    const std::string path = string_at(one, {"valueFrom", "fieldRef", "fieldPath"});
    return path.empty() ? string_at(one, {"value"}) : field_of(pod, path);
  }
  return std::string();
}

std::vector<std::string> urls_of(const std::string& list) {
  std::vector<std::string> out;
  if (!list.empty()) out = state::tidy_peer_urls(split(list, ','));
  return out;
}

// "a=http://a:2380,b=http://b:2380"; a name with several URLs comes several times.
Result<std::map<std::string, std::vector<std::string>>> initial_cluster_of(const std::string& text) {
  std::map<std::string, std::vector<std::string>> out;
  if (text.empty()) return out;
  for (const std::string& one : split(text, ',')) {
    const size_t sign = one.find('=');
    if (sign == std::string::npos) return invalid_argument("--initial-cluster: \"" + one + "\" is not name=URL");
    out[one.substr(0, sign)].push_back(one.substr(sign + 1));
  }
  for (auto& [name, urls] : out) {
    urls = state::tidy_peer_urls(std::move(urls));
    RETURN_IF_ERROR(state::check_peer_urls(urls));
  }
  return out;
}

Status check_own_name(const MemberSettings& settings) {
  if (settings.initial_cluster.contains(settings.name)) return {};
  return invalid_argument("couldn't find local name \"" + settings.name +
                          "\" in the initial cluster configuration: --name must be one of the names in "
                          "--initial-cluster");
}

}  // namespace

Result<MemberSettings> read_settings(const Json& pod) {
  MemberSettings out;
  ASSIGN_OR_RETURN(out.name, setting(pod, "name"));
  ASSIGN_OR_RETURN(const std::string peer_urls, setting(pod, "initial-advertise-peer-urls"));
  ASSIGN_OR_RETURN(const std::string client_urls, setting(pod, "advertise-client-urls"));
  ASSIGN_OR_RETURN(const std::string cluster, setting(pod, "initial-cluster"));
  ASSIGN_OR_RETURN(out.token, setting(pod, "initial-cluster-token"));
  ASSIGN_OR_RETURN(const std::string state, setting(pod, "initial-cluster-state"));
  ASSIGN_OR_RETURN(out.discovery_srv, setting(pod, "discovery-srv"));
  ASSIGN_OR_RETURN(out.discovery_token, setting(pod, "discovery-token"));
  ASSIGN_OR_RETURN(const std::string url, setting(pod, "discovery"));
  ASSIGN_OR_RETURN(const std::string fallback, setting(pod, "discovery-fallback"));
  if (!url.empty()) {
    if (fallback != "exit") return invalid_argument("a member that may fall back to a proxy is not simulated");
    out.discovery_token = url;
  }
  ASSIGN_OR_RETURN(const std::string size, setting(pod, "fairlead-discovery-srv-size"));
  const auto srv_size = parse_integer<size_t>(size.empty() ? "0" : size);
  if (!srv_size) return invalid_argument("invalid value \"" + size + "\" for --fairlead-discovery-srv-size");
  out.discovery_srv_size = *srv_size;
  for (const auto& [flag, schemes] :
       {std::pair{"listen-peer-urls", &out.peers}, {"listen-client-urls", &out.clients}}) {
    ASSIGN_OR_RETURN(const std::string urls, setting(pod, flag));
    if (!urls.empty()) {
      *schemes = {urls.find("http://") != std::string::npos, urls.find("https://") != std::string::npos};
    }
  }
  out.peer_urls = urls_of(peer_urls);
  out.client_urls = urls_of(client_urls);
  ASSIGN_OR_RETURN(out.initial_cluster, initial_cluster_of(cluster));
  if (!state.empty() && state != "new" && state != "existing") {
    return invalid_argument("invalid value \"" + state + "\" for --initial-cluster-state: new or existing");
  }
  for (const Json& volume : at(pod, {"spec", "volumes"})) {
    if (string_at(volume, {"name"}) == "survivor") {
      out.survivor_claim = string_at(volume, {"persistentVolumeClaim", "claimName"});
    }
  }
  out.is_new = state != "existing";  // An empty or unset variable means "new".
  return out;
}

Result<MemberData> form_cluster(const MemberSettings& settings) {
  RETURN_IF_ERROR(check_own_name(settings));
  const std::vector<std::string>& own = settings.initial_cluster.at(settings.name);
  if (own != settings.peer_urls) {
    return invalid_argument("--initial-cluster has other peer URLs for \"" + settings.name +
                            "\" than --initial-advertise-peer-urls");
  }
  MemberData out;
  ASSIGN_OR_RETURN(out.state.members, state::bootstrap_members(settings.initial_cluster, settings.token));
  std::vector<MemberId> ids;
  for (const auto& [id, member] : out.state.members) ids.push_back(id);
  out.id = state::bootstrap_member_id(own, settings.token);
  out.cluster = state::bootstrap_cluster_id(ids);
  out.token = settings.token;
  return out;
}

Result<MemberData> restore_cluster(const MemberSettings& settings, const MemberData& survivor) {
  ASSIGN_OR_RETURN(MemberData out, form_cluster(settings));
  const ClusterState state = survivor.state_with_log();
  out.state.writes = state.writes;
  out.state.writes_missing = state.writes_missing;
  return out;
}

Result<MemberData> join_cluster(const MemberSettings& settings, const MemberData& running) {
  RETURN_IF_ERROR(check_own_name(settings));
  const state::MemberMap members = running.pending_members();
  const std::string front = "error validating peerURLs: ";
  if (settings.initial_cluster.size() != members.size()) {
    return failed_precondition(front + "member count is unequal: --initial-cluster must list all existing members " +
                               "and the new one");
  }
  MemberData out;
  size_t learners = 0;
  for (const auto& [id, member] : members) {
    learners += member.is_learner;
    const auto same = std::find_if(settings.initial_cluster.begin(), settings.initial_cluster.end(),
                                   [&, &m = member](const auto& named) { return named.second == m.peer_urls; });
    if (same == settings.initial_cluster.end()) {
      return failed_precondition(front + "PeerURLs: no match found for existing member (" + hex(id.value) + ")");
    }
    if (same->first == settings.name) out.id = id;
  }
  if (learners > kDefaultLearnersMax) return failed_precondition("membership: too many learner members in cluster");
  if (!out.id) return failed_precondition(front + "two names of --initial-cluster have the same peer URLs");
  const state::Member& self = members.at(out.id);
  if (!self.name.empty() || !self.client_urls.empty()) {
    return failed_precondition(
        "the data directory is empty and --initial-cluster-state is existing: a member that lost its data must not "
        "come back under its old identity; remove it and add a new one, or restore the directory");
  }
  out.cluster = running.cluster;
  out.token = running.token;
  out.joining = true;
  out.state.members = members;
  return out;
}

}  // namespace fairlead::apisim
