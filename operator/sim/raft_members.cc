#include "operator/sim/raft_members.h"

#include <algorithm>

#include "base/text.h"
#include "operator/pki/pki.h"
#include "operator/sim/raft_members_container.h"
#include "operator/sim/raft_members_tls.h"

namespace fairlead::apisim {
namespace {

using kube::at;
using kube::string_at;

constexpr int kHeartbeatsPerTick = 3;
constexpr int kTurnsMax = 100'000;  // limit on iterations until all members are idle

int64_t restarts_of(const Json& pod) {
  const Json& statuses = at(pod, {"status", "containerStatuses"});
  return statuses.is_array() && !statuses.empty() ? kube::int_at(statuses[0], {"restartCount"}) : 0;
}

bool is_running(const Json& pod) {
  return string_at(pod, {"status", "phase"}) == "Running" && !kube::is_terminating(pod);
}

Json unready(Json conditions) {
  for (Json& c : conditions) {
    const std::string type = string_at(c, {"type"});
    if (type == "Ready" || type == "ContainersReady") c["status"] = "False";
  }
  return conditions;
}

}  // namespace

RaftMembers::RaftMembers(Server& server) : server_(server), tls_(std::make_unique<Tls>(server)) {}
RaftMembers::~RaftMembers() = default;

void RaftMembers::tick() {
  sync_pods();
  connect_peers();
  deliver_messages();
  for (Container* c : running()) c->process->publish();
  for (Container* c : running()) continue_replacement(*c->process);
  for (int i = 0; i < kHeartbeatsPerTick; ++i) advance_time();
  for (Container* c : running()) c->process->send_snapshots();
  deliver_messages();
  if (!clients_paused_) send_client_writes();
  count_lost_writes();
  update_pod_statuses();
}

// ---- containers

void RaftMembers::sync_pods() {
  const uint64_t version = server_.resource_version();
  const bool retry = std::any_of(containers_.begin(), containers_.end(), [this](const auto& c) {
    // Certificates change on their own.
    return c.second->certificates != nullptr ||
           (c.second->process == nullptr && c.second->retry_ms <= server_.time_ms());
  });
  if (version == seen_version_ && !retry) return;
  seen_version_ = version;
  std::map<ObjectKey, ObjectPtr> pods;
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods)) pods[kube::key_of(*pod)] = pod;
  for (auto it = containers_.begin(); it != containers_.end();) {
    Container& container = *it->second;
    const auto pod = pods.find(it->first);
    const bool same = pod != pods.end() && kube::uid_of(*pod->second) == container.pod_uid;
    if (same && is_running(*pod->second)) {
      ++it;
      continue;
    }
    if (same && kube::is_terminating(*pod->second) && container.process != nullptr && !container.faults.paused) {
      container.process->step_down();
      deliver_messages();
    }
    stop_process(container);
    it = containers_.erase(it);
  }
  for (const auto& [key, pod] : pods) {
    if (is_running(*pod)) sync_pod(*pod);
  }
}

void RaftMembers::sync_pod(const Json& pod) {
  const ObjectKey key = kube::key_of(pod);
  const auto it = containers_.find(key);
  if (it != containers_.end()) {
    Container& container = *it->second;
    tls_->fetch_certificates(pod, container);
    const int64_t restarts = restarts_of(pod);
    if (restarts > container.restarts) {  // The container was killed externally.
      stop_process(container);
      container.restarts = restarts;
      start(container, pod);
    } else if (container.process == nullptr && container.retry_ms <= server_.time_ms()) {
      const bool ended = !container.awaits_discovery;
      container.restarts += ended ? 1 : 0;
      start(container, pod);
      container.changed |= ended;
    }
    return;
  }
  const Result<MemberSettings> settings = read_settings(pod);
  if (settings.is_ok() && settings->initial_cluster.empty() && !settings->uses_discovery())
    return;  // not a Fairlead server
  const ObjectPtr claim = server_.find(kube::gvr::kPersistentVolumeClaims, {key.ns, "data-" + key.name});
  if (claim == nullptr) return;
  auto container = std::make_unique<Container>();
  container->pod = key;
  container->pod_uid = kube::uid_of(pod);
  container->claim_uid = kube::uid_of(*claim);
  container->restarts = restarts_of(pod);
  if (const auto faults = faults_.find(key); faults != faults_.end()) container->faults = faults->second;
  start(*container, pod);
  containers_[key] = std::move(container);
}

void RaftMembers::start(Container& container, const Json& pod) {
  container.started_ms = server_.time_ms();
  Result<MemberSettings> settings = read_settings(pod);
  if (!settings.is_ok()) return fail(container, settings.status().to_string());
  if (at(at(pod, {"spec", "containers"})[0], {"image"}) == "fairlead:crashes")
    return fail(container, "exec format error");
  if (container.faults.damaged) return fail(container, R"({"exitReason": "DataDamaged", "msg": "a damaged segment"})");
  container.settings = *std::move(settings);
  container.awaits_discovery = !tls_->fetch_certificates(pod, container);
  if (container.awaits_discovery) return;
  Result<std::shared_ptr<MemberData>> data = open_volume(container);
  container.awaits_discovery = container.settings.uses_discovery() && data.code() == Code::kUnavailable;
  if (container.awaits_discovery) return;
  if (!data.is_ok()) return fail(container, std::string(data.status().message()));
  container.process =
      std::make_unique<MemberProcess>(*std::move(data), container.settings.name, container.settings.client_urls);
}

Result<std::shared_ptr<MemberData>> RaftMembers::open_volume(const Container& container) {
  const auto known = volumes_.find(container.claim_uid);
  if (known != volumes_.end()) {
    const MemberData& data = *known->second;
    if (!std::binary_search(data.state.removed.begin(), data.state.removed.end(), data.id)) return known->second;
    return failed_precondition("the data directory belongs to member " + hex(data.id.value) +
                               ", which is not part of its own cluster any more: it was removed; start with an empty "
                               "directory as a new member");
  }
  ASSIGN_OR_RETURN(MemberData fresh, first_start(container));
  fresh.store = StoreId(++last_store_id_);
  if (!had_data_.insert(fresh.id).second) ++restarts_without_data_;
  return volumes_[container.claim_uid] = std::make_shared<MemberData>(std::move(fresh));
}

// The init container reads another member's volume, which must not be in use.
Result<MemberData> RaftMembers::restore(const Container& container) {
  const std::string& name = container.settings.survivor_claim;
  const ObjectPtr claim = server_.find(kube::gvr::kPersistentVolumeClaims, {container.pod.ns, name});
  const auto found = claim == nullptr ? volumes_.end() : volumes_.find(kube::uid_of(*claim));
  if (found == volumes_.end()) return not_found("there is no data on " + name);
  for (const auto& [key, other] : containers_) {
    if (other->process != nullptr && other->claim_uid == found->first) return unavailable(name + " is in use");
  }
  const std::string& token = container.settings.token;
  clients_[token].acknowledged = clients_[found->second->token].acknowledged;  // Acknowledged writes still count.
  return restore_cluster(container.settings, *found->second);
}

Result<MemberData> RaftMembers::first_start(const Container& container) {
  if (!container.settings.survivor_claim.empty()) return restore(container);
  if (container.settings.uses_discovery()) {
    ASSIGN_OR_RETURN(const MemberSettings found, discover(container));
    return form_cluster(found);
  }
  if (container.settings.is_new) return form_cluster(container.settings);
  std::vector<std::string> urls;
  for (const auto& [name, peer_urls] : container.settings.initial_cluster) {
    if (name != container.settings.name) urls.insert(urls.end(), peer_urls.begin(), peer_urls.end());
  }
  std::sort(urls.begin(), urls.end());
  for (const std::string& url : urls) {
    for (const Container* peer : running()) {
      const auto self = peer->process->state().members.find(peer->process->id());
      if (self == peer->process->state().members.end()) continue;
      const std::vector<std::string>& own = self->second.peer_urls;
      const bool cut =
          peer->faults.isolated || container.faults.isolated ||
          !tls_->handshake(container.certificates.get(), peer->settings.peers, *peer, url.starts_with("https:"));
      if (!cut && std::find(own.begin(), own.end(), url) != own.end()) {
        return join_cluster(container.settings, peer->process->data());
      }
    }
  }
  return unavailable(
      "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs");
}

void RaftMembers::fail(Container& container, const std::string& message) {
  stop_process(container);
  const int64_t now = server_.time_ms();
  if (now - container.started_ms >= kBackOffResetMs) container.back_off_ms = kBackOffMs;
  container.retry_ms = now + container.back_off_ms;
  container.back_off_ms = std::min(2 * container.back_off_ms, kBackOffMsMax);
  container.termination_message = message;
  container.changed = true;
}

void RaftMembers::stop_process(Container& container) {
  if (container.process == nullptr) return;
  for (const auto& [key, other] : containers_) {
    if (other->process != nullptr) other->process->unlink(container.process->id());
  }
  container.process.reset();
}

// Reports container exits in the pod status, as the kubelet does.
void RaftMembers::update_pod_statuses() {
  for (const auto& [key, container] : containers_) {
    if (!std::exchange(container->changed, false)) continue;
    const ObjectPtr pod = server_.find(kube::gvr::kPods, key);
    if (pod == nullptr) continue;
    const bool runs = container->process != nullptr;
    Json status = at(*pod, {"status", "containerStatuses"});
    if (!status.is_array() || status.empty()) status = Json::array({Json::object()});
    Json& own = status[0];
    own["ready"] = false;
    own["restartCount"] = container->restarts;
    own["state"] = runs ? Json{{"running", Json::object()}} : Json{{"waiting", {{"reason", "CrashLoopBackOff"}}}};
    own["lastState"] = {
        {"terminated", {{"exitCode", 1}, {"reason", "Error"}, {"message", container->termination_message + "\n"}}}};
    Request request;
    request.verb = kube::Verb::kMergePatch;
    request.gvr = kube::gvr::kPods;
    request.key = key;
    request.subresource = "status";
    request.body = {
        {"status", {{"containerStatuses", status}, {"conditions", unready(at(*pod, {"status", "conditions"}))}}}};
    CHECK(server_.call(request, "kubelet").is_ok(), "failed to update the pod status");
  }
}

// ---- connections and time

std::vector<RaftMembers::Container*> RaftMembers::running() const {
  std::vector<Container*> out;
  for (const auto& [key, container] : containers_) {
    if (container->process != nullptr && !container->faults.paused) out.push_back(container.get());
  }
  return out;
}

void RaftMembers::connect_peers() {
  using HandshakeResult = MemberProcess::HandshakeResult;
  const auto refused = [this](Container& by, Container& peer) {
    const HandshakeResult response = by.process->check_handshake(peer.process->data());
    const std::string front = "refused by peer " + hex(by.process->id().value) + ": ";
    if (response == HandshakeResult::kRemoved) {
      fail(peer, front +
                     "the member has been permanently removed from the cluster: its data directory cannot be used "
                     "again");
    } else if (response == HandshakeResult::kDataLost) {
      fail(peer, front + "member " + hex(peer.process->id().value) +
                     " has already been bootstrapped: it was known with another data directory, so it lost what it "
                     "acknowledged; remove it and add it again as a new member");
    }
    return response != HandshakeResult::kAccepted;
  };
  for (Container* c : running()) {
    const std::vector<MemberId>& removed = c->process->state().removed;
    if (std::binary_search(removed.begin(), removed.end(), c->process->id())) {
      fail(*c, "this member was removed from the cluster: it stops, and its data cannot be used again");
    }
  }
  std::vector<std::pair<Container*, Container*>> met, apart;
  std::vector<Container*> all;
  for (const auto& [key, container] : containers_) {
    if (container->process != nullptr) all.push_back(container.get());
  }
  for (size_t i = 0; i < all.size(); ++i) {
    for (size_t j = i + 1; j < all.size(); ++j) {
      Container &a = *all[i], &b = *all[j];
      if (a.process == nullptr || b.process == nullptr) continue;
      const bool cut = a.faults.isolated || b.faults.isolated || a.faults.paused || b.faults.paused;
      // Both sides perform the handshake. A permanently rejected member exits before the next message.
      const bool accepted =
          !cut && tls_->can_reach_peer(a, b) && tls_->can_reach_peer(b, a) && !refused(a, b) && !refused(b, a);
      (accepted ? met : apart).emplace_back(&a, &b);
    }
  }
  for (const auto& [a, b] : apart) {
    if (a->process == nullptr || b->process == nullptr) continue;
    a->process->unlink(b->process->id());
    b->process->unlink(a->process->id());
  }
  for (const auto& [a, b] : met) {
    if (a->process == nullptr || b->process == nullptr) continue;
    a->process->link(*b->process, server_.time_ms());
    b->process->link(*a->process, server_.time_ms());
  }
}

void RaftMembers::deliver_messages() {
  const std::vector<Container*> all = running();
  int turns = 0;
  for (bool any = true; any;) {
    any = false;
    for (Container* c : all) {
      while (c->process->turn()) {
        any = true;
        CHECK(++turns < kTurnsMax, "the simulated members did not become idle");
      }
    }
  }
}

void RaftMembers::advance_time() {
  for (Container* c : running()) c->process->tick();
  deliver_messages();
}

// ---- clients

// One write to each cluster. What is not acknowledged is written again.
void RaftMembers::send_client_writes() {
  std::map<std::string, MemberProcess*> leaders;
  for (Container* c : running()) {
    MemberProcess* process = c->process.get();
    if (!process->is_established_leader() || !process->has_quorum()) continue;
    MemberProcess*& leader = leaders[process->data().token];
    if (leader == nullptr || leader->raft().term() < process->raft().term()) leader = process;
  }
  std::map<std::string, std::optional<MemberProcess::LogPosition>> written;
  for (const auto& [token, leader] : leaders) {
    written[token] = leader->propose_write(clients_[token].acknowledged + 1);
  }
  deliver_messages();
  for (const auto& [token, position] : written) {
    if (position && leaders[token]->has_applied(*position)) acknowledge(clients_[token]);
  }
}

// Checks where a client could read: on voters that have a quorum and have caught up with their leader.
void RaftMembers::count_lost_writes() {
  for (Container* c : running()) {
    MemberProcess& process = *c->process;
    const MemberProcess* leader = process.leader();
    if (leader == nullptr || !leader->is_established_leader() || !leader->has_quorum()) continue;
    if (process.state().applied < leader->state().applied || !process.raft().config().is_voter(process.id())) continue;
    const ClusterState& state = process.state();
    Clients& clients = clients_[process.data().token];
    const uint64_t behind = clients.acknowledged - std::min(clients.acknowledged, state.writes);
    clients.lost = std::max(clients.lost, behind + state.writes_missing);
  }
}

bool RaftMembers::auth_enabled() const {
  const std::vector<Container*> all = running();
  return std::any_of(all.begin(), all.end(), [this](const Container* c) {
    const auto clients = clients_.find(c->process->data().token);
    return clients != clients_.end() && !clients->second.root_password.empty();
  });
}

uint64_t RaftMembers::committed_writes() const {
  uint64_t sum = 0;
  for (const auto& [token, clients] : clients_) sum += clients.acknowledged;
  return sum;
}

uint64_t RaftMembers::lost_writes() const {
  uint64_t sum = 0;
  for (const auto& [token, clients] : clients_) sum += clients.lost;
  return sum;
}

// ---- fault injection

void RaftMembers::set_faults(const ObjectKey& pod, MemberFaults faults) {
  faults_[pod] = faults;
  if (const auto it = containers_.find(pod); it != containers_.end()) it->second->faults = faults;
  connect_peers();
}

Status RaftMembers::restart_container(const ObjectKey& pod) {
  const auto it = containers_.find(pod);
  if (it == containers_.end()) return not_found("no running container in pod " + pod.to_string());
  stop_process(*it->second);
  it->second->retry_ms = server_.time_ms();
  it->second->termination_message = "killed";
  return {};
}

void RaftMembers::empty_volume(const std::string& claim_uid) { volumes_.erase(claim_uid); }

void RaftMembers::set_change_faults(std::vector<Fault> script, std::function<void()> crash) {
  const auto find = [script = std::move(script)](uint64_t index) -> std::optional<Fault> {
    for (const Fault& fault : script) {
      if (is_write_fault(fault.kind) && fault.index == index) return fault;
    }
    return std::nullopt;
  };
  choose_change_faults(find, std::move(crash));
}

void RaftMembers::choose_change_faults(ChooseFault choose, std::function<void()> crash) {
  choose_fault_ = std::move(choose);
  crash_ = std::move(crash);
  changes_ = faults_hit_ = 0;
}

bool RaftMembers::is_ready(const Json& pod) const {
  const auto it = containers_.find(kube::key_of(pod));
  if (it == containers_.end() || it->second->process == nullptr || it->second->faults.paused) return false;
  MemberProcess& process = *it->second->process;
  return process.raft().config().is_voter(process.id()) && process.leader() != nullptr && process.has_quorum();
}

MemberProcess* RaftMembers::find_process(const member::Target& target, Status* error) {
  for (const auto& [key, container] : containers_) {
    const std::vector<std::string>& urls = container->settings.client_urls;
    const bool at_its_url = std::find(urls.begin(), urls.end(), target.key) != urls.end();  // for external members
    if (container->pod_uid != target.key && !at_its_url) continue;
    const member::Credentials* credentials = target.credentials.get();
    if (!tls_->handshake(credentials, container->settings.clients, *container, credentials != nullptr)) {
      *error = unavailable("the TLS handshake failed");
      return nullptr;
    }
    if (container->faults.unreachable || container->faults.paused) {
      *error = Status(Code::kDeadlineExceeded, "no answer");
      return nullptr;
    }
    if (container->process != nullptr && !is_authorized(*container->process, credentials)) {
      *error = invalid_argument("etcdserver: user name is empty");
      return nullptr;
    }
    if (container->process != nullptr) return container->process.get();
  }
  *error = unavailable("connection refused");
  return nullptr;
}

bool RaftMembers::is_leader(const ObjectKey& pod) const {
  const auto it = containers_.find(pod);
  return it != containers_.end() && it->second->process != nullptr && it->second->process->raft().is_leader();
}

// With authentication enabled, the caller needs a certificate with the common name root.
bool RaftMembers::is_authorized(const MemberProcess& receiver, const member::Credentials* credentials) {
  if (clients_[receiver.data().token].root_password.empty()) return true;
  return credentials != nullptr && pki::read_certificates(credentials->certificate)->front().common_name == "root";
}

std::optional<RaftMembers::Contents> RaftMembers::read_volume(const std::string& claim_uid) const {
  const auto volume = volumes_.find(claim_uid);
  if (volume == volumes_.end()) return std::nullopt;
  const auto known = clients_.find(volume->second->token);
  const Clients clients = known == clients_.end() ? Clients() : known->second;
  const uint64_t writes = volume->second->state_with_log().writes;
  return Contents{writes, clients.revision_base + static_cast<int64_t>(writes), clients.root_password, clients.origin};
}

std::optional<RaftMembers::Contents> RaftMembers::take_snapshot(const ObjectKey& pod, bool use_tls) const {
  const auto it = containers_.find(pod);
  if (it == containers_.end() || it->second->process == nullptr || it->second->faults.paused) return std::nullopt;
  const Schemes& schemes = it->second->settings.clients;
  return (use_tls ? schemes.https : schemes.http) ? read_volume(it->second->claim_uid) : std::nullopt;
}

Status RaftMembers::fill_volume(const std::string& claim_uid, const Json& arguments, const Contents& contents,
                                bool bumped) {
  if (volumes_.contains(claim_uid)) return {};  // --skip-existing
  Json pod;
  pod["spec"]["containers"][0]["args"] = arguments;
  ASSIGN_OR_RETURN(const MemberSettings settings, read_settings(pod));
  ASSIGN_OR_RETURN(MemberData data, form_cluster(settings));
  data.state.writes = contents.writes;
  data.store = StoreId(++last_store_id_);
  if (!had_data_.insert(data.id).second) ++restarts_without_data_;
  volumes_[claim_uid] = std::make_shared<MemberData>(std::move(data));
  Clients& clients = clients_[settings.token];
  clients.acknowledged = contents.writes;
  clients.root_password = contents.root_password;
  clients.revision_base = contents.revision - static_cast<int64_t>(contents.writes);
  clients.origin = contents.origin;
  clients.bumped = bumped;
  return {};
}

void RaftMembers::acknowledge(Clients& clients) {
  const int64_t revision = clients.revision_base + static_cast<int64_t>(++clients.acknowledged);
  revision_decreased_ |= clients.bumped && revision <= revision_max_;
  revision_max_ = std::max(revision_max_, revision);
}

}  // namespace fairlead::apisim
