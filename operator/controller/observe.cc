#include "operator/controller/observe.h"

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "base/text.h"
#include "operator/controller/agents.h"
#include "operator/controller/certificates.h"
#include "operator/controller/convert.h"
#include "operator/controller/nodes.h"
#include "operator/controller/objects.h"
#include "operator/controller/pod_check.h"
#include "operator/controller/requests.h"
#include "operator/controller/restores.h"
#include "operator/controller/results.h"
#include "operator/controller/source.h"
#include "operator/controller/volumes.h"
#include "operator/plan/discovery_url.h"
#include "operator/plan/pairs/pair.h"
#include "operator/plan/plan.h"
#include "operator/plan/view.h"

namespace fairlead::ops {
namespace {

using kube::Json;
using kube::ObjectKey;

// All objects with the cluster's label, and those with one of `names` whatever labels they carry:
// somebody else's object in our place must be seen.
Result<std::vector<Json>> list_and_get(kube::Api& api, const kube::Gvr& gvr, const ObjectKey& cluster,
                                       const std::vector<std::string>& names) {
  kube::ListOptions options;
  options.ns = cluster.ns;
  options.label_selector = cluster_selector(cluster.name);
  Result<kube::ObjectList> answer = api.list(gvr, options);
  if (PLANTED(kOperatorOutageIsAbsence) && !answer.is_ok()) return std::vector<Json>();
  ASSIGN_OR_RETURN(kube::ObjectList listed, std::move(answer));
  std::set<std::string> seen;
  for (const Json& item : listed.items) seen.insert(kube::name_of(item));
  for (const std::string& name : names) {
    if (seen.count(name) != 0) continue;
    Result<Json> one = api.get(gvr, {cluster.ns, name});
    if (one.is_ok()) {
      listed.items.push_back(*one);
    } else if (one.code() != Code::kNotFound) {
      return one.status();
    }
  }
  return std::move(listed.items);
}

std::string owner_of(const Json& object) { return kube::string_at(kube::controller_of(object), {"uid"}); }

std::optional<plan::Service> service_of(const std::optional<Json>& live, const Json& wanted) {
  if (!live) return std::nullopt;
  return plan::Service{kube::uid_of(*live),         kube::resource_version_of(*live), owner_of(*live),
                       kube::is_terminating(*live), as_wanted(*live, wanted),         cluster_uid_of(*live)};
}

std::optional<plan::Budget> budget_of(const std::optional<Json>& live, const Json& cluster) {
  if (!live) return std::nullopt;
  plan::Budget b;
  b.uid = kube::uid_of(*live);
  b.resource_version = kube::resource_version_of(*live);
  b.owner_uid = owner_of(*live);
  b.terminating = kube::is_terminating(*live);
  // A percentage reads as 0 and is set right.
  b.min_available = static_cast<int>(kube::int_at(*live, {"spec", "minAvailable"}));
  b.as_wanted = as_wanted(*live, budget_object(cluster, b.min_available)) &&
                kube::at(*live, {"spec", "maxUnavailable"}).is_null();
  return b;
}

Status observe_small_objects(kube::Api& api, const ObjectKey& key, View* view) {
  plan::Observed& o = view->observed;
  ASSIGN_OR_RETURN(const auto peer,
                   get_optional(api, kube::gvr::kServices, {key.ns, plan::peer_service_name(key.name)}));
  ASSIGN_OR_RETURN(const auto client,
                   get_optional(api, kube::gvr::kServices, {key.ns, plan::client_service_name(key.name)}));
  ASSIGN_OR_RETURN(const auto budget,
                   get_optional(api, kube::gvr::kPodDisruptionBudgets, {key.ns, plan::budget_name(key.name)}));
  o.peer_service = service_of(peer, peer_service_object(view->cluster, view->parsed.status.journal.target));
  o.client_service = service_of(client, client_service_object(view->cluster, view->parsed.spec.client_service));
  o.budget = budget_of(budget, view->cluster);
  view->budget_has_max_unavailable = budget && !kube::at(*budget, {"spec", "maxUnavailable"}).is_null();
  if (budget) note_orphan(kube::gvr::kPodDisruptionBudgets, *budget, view);
  if (client) {
    note_orphan(kube::gvr::kServices, *client, view);
    for (const Json& address : kube::at(*client, {"spec", "clusterIPs"})) {
      if (address.is_string()) view->service_names.push_back(address.get<std::string>());
    }
    for (const Json& ingress : kube::at(*client, {"status", "loadBalancer", "ingress"})) {
      for (const char* field : {"hostname", "ip"}) {
        if (std::string name = kube::string_at(ingress, {field}); !name.empty()) {
          view->service_names.push_back(std::move(name));
        }
      }
    }
  }
  if (peer) {
    note_orphan(kube::gvr::kServices, *peer, view);
    const std::string ids = kube::string_at(*peer, {"metadata", "annotations", kAnnotationRestoreIds});
    for (const std::string& id : split(ids, ',')) o.earlier.restore_ids.push_back(id);
    const Json& families = kube::at(*peer, {"spec", "ipFamilies"});  // the first one is that of the pods' podIP
    view->ipv6 = families.is_array() && !families.empty() && families[0] == "IPv6";
  }
  return {};
}

// Where the initial members of mode Discovery meet, and what it knows of them.
Status observe_registry(kube::Api& api, member::Client& members, const ObjectKey& key, View* view) {
  plan::Observed& o = view->observed;
  const plan::Journal& journal = o.cluster.journal;
  if (journal.target.bootstrap.mode != plan::BootstrapMode::kDiscovery) return {};
  ASSIGN_OR_RETURN(const auto live, get_optional(api, gvr::kClusters, {key.ns, plan::registry_name(key.name)}));
  if (live) {
    const Json wanted = registry_object(view->cluster, plan::registry_name(key.name), view->parsed);
    o.registry_cluster = plan::RegistryCluster{kube::uid_of(*live),
                                               kube::resource_version_of(*live),
                                               owner_of(*live),
                                               kube::is_terminating(*live),
                                               is_condition_true(*live, "Ready"),
                                               holds(kube::at(*live, {"spec"}), kube::at(wanted, {"spec"}))};
  }
  const std::optional<plan::RegistryCluster>& own = o.registry_cluster;
  const bool served = !journal.target.bootstrap.endpoints.empty() ||
                      (own && own->owner_uid == o.cluster.uid && own->ready && !own->terminating);
  if (journal.cluster_id || !served || journal.members.empty() || !journal.founding_uid.empty()) return {};
  const std::string token = plan::registry_token(journal);
  std::vector<std::string> names;
  for (const plan::JournalMember& m : journal.members) names.push_back(m.name);
  const Result<int> size = plan::is_discovery_url(token)
                               ? members.discovery_url_size(token, names)
                               : members.registry_size(registry_endpoints(key, view->parsed.status.journal), token);
  o.registry = {size.is_ok(), size.is_ok() ? "" : std::string(size.status().message()), size.is_ok() ? *size : 0};
  o.registry.denied = size.code() == Code::kPermissionDenied;
  o.registry.full = size.code() == Code::kFailedPrecondition;
  return {};
}

// Whether authentication is as the spec wants it; asked only of clusters that have something to do with it.
Status observe_auth(kube::Api& api, member::Client& members, const ObjectKey& key, View* view) {
  plan::Observed& o = view->observed;
  const std::string& name = view->parsed.spec.root_secret;
  o.auth.wanted = !name.empty();
  const plan::Journal& journal = o.cluster.journal;
  const bool leaves_tls =
      o.cluster.spec.clients == plan::Transport::kPlain && journal.target.clients != plan::Transport::kPlain;
  if (!o.auth.wanted && journal.credential.empty() && !leaves_tls) return {};
  if (o.auth.wanted) {
    ASSIGN_OR_RETURN(const auto secret, get_optional(api, kube::gvr::kSecrets, {key.ns, name}));
    if (secret) {
      view->root_password = decode_base64(kube::string_at(*secret, {"data", "password"})).value_or("");
      o.auth.credential = kube::resource_version_of(*secret);
    }
    if (view->root_password.empty()) {
      o.auth.error = secret ? "Secret " + name + " has no password" : "Secret " + name + " not found";
      return {};
    }
    if (!view->secrets.members.is_null() && !has_root_certificate(*view)) {
      o.auth.error =
          "the member certificate must have the common name root, which the operator needs to change membership";
      return {};
    }
  }
  // Logging in costs the members time: only when it is not known yet.
  const bool known = o.auth.credential == o.cluster.journal.credential || o.replication.role == plan::Role::kStandby;
  for (const member::Target& target : view->targets) {
    const plan::JournalMember* m = plan::find_journal_member(o.cluster.journal, target.name);
    if (m == nullptr || !plan::serves(o, *m)) continue;
    const Result<member::AuthState> state = members.auth_state(target, known ? "" : view->root_password);
    if (!state.is_ok()) continue;
    o.auth.answered = true;
    o.auth.enabled = state->enabled;
    o.auth.accepted = state->accepted;
    break;
  }
  return {};
}

// As Status lists alarms.
bool is_corrupt(const member::Answer& answer) {
  const std::string own = "memberID:" + std::to_string(answer.member_id.value) + " ";
  return std::any_of(answer.errors.begin(), answer.errors.end(), [&](const std::string& error) {
    return error.find(own) != std::string::npos && error.find("alarm:CORRUPT") != std::string::npos;
  });
}

// Of the cluster before a lost quorum was recovered: what it says is about another cluster.
bool is_of_old_cluster(const plan::Journal& journal, const std::string& name) {
  return std::any_of(journal.former.begin(), journal.former.end(),
                     [&](const plan::FormerMember& f) { return (f.keep_volume || f.scratch) && f.name == name; });
}

// An operator from before TLS was here, and left out of the record what it does not know. What runs has it.
void complete_journal(const std::vector<Json>& pods, View* view) {
  plan::Journal& journal = view->observed.cluster.journal;
  if (!journal.recorded || journal.secrets) return;
  for (const Json& pod : pods) {
    const Protocols found = protocols_of(pod);
    if (found.peers == plan::Transport::kPlain || plan::find_journal_member(journal, kube::name_of(pod)) == nullptr)
      continue;
    plan::Journal& parsed = view->parsed.status.journal;
    parsed.secrets = true;
    parsed.target.peers = found.peers;
    parsed.target.clients = found.clients;
    journal = parsed;
    return;
  }
}

// Only pods of members that the cluster owns are asked; anybody may label a pod.
void choose_targets(const std::vector<Json>& pods, View* view) {
  const plan::Observed& o = view->observed;
  const std::shared_ptr<const member::Credentials> credentials = credentials_of(*view);
  const auto may_ask = [&](const Json& member) {
    const bool is_orphan =
        o.cluster.journal.recorded ? view->orphans.contains(kube::uid_of(member)) : owner_of(member).empty();
    return is_orphan || owner_of(member) == o.cluster.uid;
  };
  for (const Json& pod : pods) {
    const plan::Pod p = pod_to_plan(pod);
    const auto owned = view->members.find(p.name);
    if (owned == view->members.end() || kube::uid_of(owned->second) != p.owner_uid || !may_ask(owned->second) ||
        p.phase != plan::PodPhase::kRunning || is_of_old_cluster(o.cluster.journal, p.name)) {
      continue;
    }
    const std::string ip = kube::string_at(pod, {"status", "podIP"});
    if (ip.empty()) continue;
    const std::string host = ip.find(':') == std::string::npos ? ip : "[" + ip + "]";
    view->targets.push_back({p.name, host + ":" + std::to_string(kClientPort), p.uid,
                             protocols_of(pod).clients == plan::Transport::kPlain ? nullptr : credentials,
                             plan::host_name(o.cluster.name_space, o.cluster.name, p.name)});
  }
}

// The members of a cluster that is taken over, where the spec says that they serve clients.
void choose_running_members(View* view) {
  const plan::Journal& journal = view->observed.cluster.journal;
  const plan::Bootstrap& bootstrap = (journal.recorded ? journal.target : view->observed.cluster.spec).bootstrap;
  if (bootstrap.mode != plan::BootstrapMode::kJoinExisting || (journal.recorded && !plan::runs_outside(journal)))
    return;
  for (const std::string& url : bootstrap.endpoints) {
    const size_t scheme = url.find("://");
    view->targets.push_back({url, scheme == std::string::npos ? url : url.substr(scheme + 3), url, nullptr, ""});
  }
}

// They are known by their URLs until they say who they are.
void name_running_members(const member::Round& round, View* view) {
  for (const member::Answer& a : round.answers) {
    for (const plan::JournalMember& m : view->observed.cluster.journal.members) {
      if (!m.outside || !a.answered || a.member_id != m.id) continue;
      for (member::Target& target : view->targets) {
        if (target.name == a.name) target.name = m.name;
      }
    }
  }
}

// Whoever answers where a member was that has left: the address may belong to another cluster now.
bool is_stranger(const View& view, const std::string& name) {
  return view.observed.cluster.journal.recorded &&
         std::any_of(view.targets.begin(), view.targets.end(),
                     [&](const member::Target& t) { return t.key == name && t.name == t.key; });
}

// Deleted with --cascade=orphan, and the garbage collector was faster: it has taken the owners away.
bool was_orphaned(const View& view) {
  return view.parsed.meta.terminating && std::any_of(view.members.begin(), view.members.end(), [&](const auto& m) {
           const auto labels = kube::labels_of(m.second);
           const auto uid = labels.find(kLabelClusterUid);
           return uid != labels.end() && uid->second == founding_uid(view.parsed) &&
                  kube::controller_of(m.second).is_null();
         });
}

}  // namespace

Result<std::optional<Json>> get_optional(kube::Api& api, const kube::Gvr& gvr, const ObjectKey& key) {
  Result<Json> object = api.get(gvr, key);
  if (object.is_ok()) return std::optional<Json>(std::move(object).value());
  if (object.code() == Code::kNotFound) return std::optional<Json>();
  return object.status();
}

void note_orphan(const kube::Gvr& gvr, const Json& object, View* view) {
  const std::string& founder = view->observed.cluster.journal.founding_uid;
  if (founder.empty() || cluster_uid_of(object) != founder || !owner_of(object).empty() || kube::is_terminating(object))
    return;
  view->observed.orphans.push_back({kube::name_of(object), kube::uid_of(object), kube::resource_version_of(object)});
  view->orphans.emplace(kube::uid_of(object), std::pair(gvr, object));
}

void ask_members(member::Client& members, View* view) {
  plan::Observed& o = view->observed;
  o.endpoints.clear();
  o.member_list = {};
  const member::Round round = members.ask(o.cluster.uid, view->targets, o.now_ms);
  name_running_members(round, view);
  o.replication = round.replication;
  ask_archiver(members, view);
  for (size_t i = 0; i < round.answers.size(); ++i) {
    const member::Answer& a = round.answers[i];
    if (a.answered && is_stranger(*view, a.name)) continue;
    plan::Endpoint& e = o.endpoints.emplace_back();
    e = {view->targets[i].name, a.answered, a.unknown_since_ms, a.error,   a.cluster_id, a.member_id,
         a.leader_id,           a.term,     a.applied,          a.learner, false,        a.version,
         a.db_size_bytes,       a.revision};
    e.corrupt = is_corrupt(a);
    for (const std::string& error : a.errors) e.no_space |= error.find("alarm:NOSPACE") != std::string::npos;
    e.space_used_percent = a.space_used_percent;
    e.history_percent = a.history_percent;
    e.fairlead_version = a.fairlead_version;
  }
  o.member_list.asked = round.list.asked;
  o.member_list.answered = round.list.answered && !is_stranger(*view, round.list.answered_by);
  o.member_list.error = round.list.error;
  const bool writes = round.write.answered && !is_stranger(*view, round.write.answered_by);
  o.write_probe = {round.write.asked, writes, round.write.error, writes ? round.write.fence : 0};
  for (const member::ListedMember& m : round.list.members) {
    if (!o.member_list.answered) break;
    o.member_list.members.push_back({m.id, m.name, m.peer_urls, m.learner});
  }
}

Status observe(kube::Api& api, member::Client& members, const ObjectKey& key, ObserveOptions options, View* view) {
  plan::Observed& o = view->observed;
  o.now_ms = options.now_ms;
  o.random_suffixes = std::move(options.random_suffixes);
  o.refusals = std::move(options.refusals);
  ASSIGN_OR_RETURN(view->cluster, api.get(gvr::kClusters, key));
  ASSIGN_OR_RETURN(view->parsed, crd::parse_cluster(view->cluster));
  o.cluster = to_plan(view->parsed, options.defaults);
  o.cluster.ignores_earlier_data =
      kube::string_at(view->cluster, {"metadata", "annotations", "fairlead.io/ignore-earlier-data"}) == "true";
  o.cluster.confirmation = kube::string_at(view->cluster, {"metadata", "annotations", "fairlead.io/confirm-primary"});
  o.cluster.deleted_ms = time_at(view->cluster, {"metadata", "deletionTimestamp"});
  view->parsed.status.operator_lease = options.defaults.lease;
  view->defaults = std::move(options.defaults);

  std::vector<std::string> names, volume_names;
  for (const plan::JournalMember& m : o.cluster.journal.members) {
    if (m.outside) continue;
    names.push_back(m.name);
    volume_names.push_back(plan::volume_name(m.name));
  }
  if (const std::optional<plan::Restore>& restore = o.cluster.journal.restore) {
    names.push_back(restore->member.name);
    volume_names.push_back(plan::volume_name(restore->member.name));
  }
  ASSIGN_OR_RETURN(std::vector<Json> records, list_and_get(api, gvr::kMembers, key, names));
  for (Json& m : records) {
    ASSIGN_OR_RETURN(const crd::Meta meta, crd::parse_meta(m));
    o.members.push_back(member_to_plan(meta, m));
    note_orphan(gvr::kMembers, m, view);
    view->members.emplace(meta.name, std::move(m));
  }
  o.cluster.orphaned |= was_orphaned(*view);
  ASSIGN_OR_RETURN(const std::vector<Json> volumes,
                   list_and_get(api, kube::gvr::kPersistentVolumeClaims, key, volume_names));
  for (const Json& v : volumes) o.volumes.push_back(volume_to_plan(v));
  ASSIGN_OR_RETURN(const std::vector<Json> pods, list_and_get(api, kube::gvr::kPods, key, names));
  for (const Json& p : pods) o.pods.push_back(pod_to_plan(p, o.now_ms));
  complete_journal(pods, view);
  if (view->parsed.spec.target.image.empty()) o.cluster.spec.image = plan::implied_image(o, view->defaults.image);
  RETURN_IF_ERROR(observe_persistent_volumes(api, volumes, view));
  RETURN_IF_ERROR(observe_earlier_data(api, key, view));
  RETURN_IF_ERROR(observe_nodes(api, view));
  RETURN_IF_ERROR(check_pods(api, pods, view));
  RETURN_IF_ERROR(observe_small_objects(api, key, view));
  RETURN_IF_ERROR(observe_certificates(api, key, view));
  RETURN_IF_ERROR(observe_requests(api, key, view));
  RETURN_IF_ERROR(observe_restores(api, key, view));
  RETURN_IF_ERROR(observe_source_secrets(api, view));
  ask_source(members, view);
  ASSIGN_OR_RETURN(o.env_secrets, read_env_secrets(api, key.ns, crd::json_of(view->parsed.spec.target.pods)));
  RETURN_IF_ERROR(observe_agents(api, key, view));
  RETURN_IF_ERROR(observe_registry(api, members, key, view));
  choose_targets(pods, view);
  choose_running_members(view);
  ask_members(members, view);
  // A switchover between the two answers looks like a conflict, which a third answer rules out.
  if (plan::has_two_primaries(o) || plan::has_diverged(o)) ask_source(members, view);
  return observe_auth(api, members, key, view);
}

}  // namespace fairlead::ops
