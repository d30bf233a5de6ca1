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
  follow_pods();
  connect();
  exchange();
  for (Container* c : running()) c->process->publish();
  for (Container* c : running()) continue_replacement(*c->process);
  for (int i = 0; i < kHeartbeatsPerTick; ++i) pass_time();
  for (Container* c : running()) c->process->send_snapshots();
  exchange();
  write();
  count_lost_writes();
  report_changes();
}

// ---- containers

void RaftMembers::follow_pods() {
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
    if (same && kube::is_terminating(*pod->second) && container.process != nullptr && !container.trouble.paused) {
      container.process->hand_over();
      exchange();
    }
    end_process(container);
    it = containers_.erase(it);
  }
  for (const auto& [key, pod] : pods) {
    if (is_running(*pod)) follow_pod(*pod);
  }
}

void RaftMembers::follow_pod(const Json& pod) {
  const ObjectKey key = kube::key_of(pod);
  const auto it = containers_.find(key);
  if (it != containers_.end()) {
    Container& container = *it->second;
    tls_->fetch_certificates(pod, container);
    const int64_t restarts = restarts_of(pod);
    if (restarts > container.restarts) {  // The container was killed externally.
      end_process(container);
      container.restarts = restarts;
      start(container, pod);
    } else if (container.process == nullptr && container.retry_ms <= server_.time_ms()) {
      const bool ended = !container.waits;
      container.restarts += ended ? 1 : 0;
      start(container, pod);
      container.changed |= ended;
    }
    return;
  }
  const Result<MemberSettings> settings = read_settings(pod);
  if (settings.is_ok() && settings->initial_cluster.empty() && !settings->discovers()) return;  // not a Fairlead server
  const ObjectPtr claim = server_.find(kube::gvr::kPersistentVolumeClaims, {key.ns, "data-" + key.name});
  if (claim == nullptr) return;
  auto container = std::make_unique<Container>();
  container->pod = key;
  container->pod_uid = kube::uid_of(pod);
  container->claim_uid = kube::uid_of(*claim);
  container->restarts = restarts_of(pod);
  if (const auto trouble = troubles_.find(key); trouble != troubles_.end()) container->trouble = trouble->second;
  start(*container, pod);
  containers_[key] = std::move(container);
}

void RaftMembers::start(Container& container, const Json& pod) {
  container.started_ms = server_.time_ms();
  Result<MemberSettings> settings = read_settings(pod);
  if (!settings.is_ok()) return fail(container, settings.status().to_string());
  if (at(at(pod, {"spec", "containers"})[0], {"image"}) == "fairlead:crashes")
    return fail(container, "exec format error");
  if (container.trouble.damaged) return fail(container, R"({"exitReason": "DataDamaged", "msg": "a damaged segment"})");
  container.settings = *std::move(settings);
  container.waits = !tls_->fetch_certificates(pod, container);
  if (container.waits) return;
  Result<std::shared_ptr<MemberData>> data = open_volume(container);
  container.waits = container.settings.discovers() && data.code() == Code::kUnavailable;
  if (container.waits) return;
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
  fresh.store = StoreId(++stores_);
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
  if (container.settings.discovers()) {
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
          peer->trouble.isolated || container.trouble.isolated ||
          !tls_->handshake(container.certificates.get(), peer->settings.peers, *peer, url.starts_with("https:"));
      if (!cut && std::find(own.begin(), own.end(), url) != own.end()) {
        return join_cluster(container.settings, peer->process->data());
      }
    }
  }
  return unavailable(
      "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs");
}

void RaftMembers::fail(Container& container, const std::string& why) {
  end_process(container);
  const int64_t now = server_.time_ms();
  if (now - container.started_ms >= kBackOffForgottenMs) container.back_off_ms = kBackOffMs;
  container.retry_ms = now + container.back_off_ms;
  container.back_off_ms = std::min(2 * container.back_off_ms, kBackOffMsMax);
  container.termination_message = why;
  container.changed = true;
}

void RaftMembers::end_process(Container& container) {
  if (container.process == nullptr) return;
  for (const auto& [key, other] : containers_) {
    if (other->process != nullptr) other->process->unlink(container.process->id());
  }
  container.process.reset();
}

// Reports container exits in the pod status, as the kubelet does.
void RaftMembers::report_changes() {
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
    if (container->process != nullptr && !container->trouble.paused) out.push_back(container.get());
  }
  return out;
}

void RaftMembers::connect() {
  using HandshakeResult = MemberProcess::HandshakeResult;
  const auto refused = [this](Container& by, Container& peer) {
    const HandshakeResult response = by.process->judge(peer.process->data());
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
      const bool cut = a.trouble.isolated || b.trouble.isolated || a.trouble.paused || b.trouble.paused;
      // Both sides perform the handshake. A permanently rejected member exits before the next message.
      const bool accepted = !cut && tls_->finds(a, b) && tls_->finds(b, a) && !refused(a, b) && !refused(b, a);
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

void RaftMembers::exchange() {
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

void RaftMembers::pass_time() {
  for (Container* c : running()) c->process->tick();
  exchange();
}

// ---- clients

// One write to each cluster. What is not acknowledged is written again.
void RaftMembers::write() {
  std::map<std::string, MemberProcess*> leaders;
  for (Container* c : running()) {
    MemberProcess* process = c->process.get();
    if (!process->leads_for_certain() || !process->has_quorum()) continue;
    MemberProcess*& leader = leaders[process->data().token];
    if (leader == nullptr || leader->raft().term() < process->raft().term()) leader = process;
  }
  std::map<std::string, std::optional<MemberProcess::Place>> written;
  for (const auto& [token, leader] : leaders) {
    written[token] = leader->propose_write(clients_[token].acknowledged + 1);
  }
  exchange();
  for (const auto& [token, place] : written) {
    if (place && leaders[token]->has_applied(*place)) acknowledge(clients_[token]);
  }
}

// Checks where a client could read: on voters that have a quorum and have caught up with their leader.
void RaftMembers::count_lost_writes() {
  for (Container* c : running()) {
    MemberProcess& process = *c->process;
    const MemberProcess* leader = process.leader();
    if (leader == nullptr || !leader->leads_for_certain() || !leader->has_quorum()) continue;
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

void RaftMembers::set_trouble(const ObjectKey& pod, Trouble trouble) {
  troubles_[pod] = trouble;
  if (const auto it = containers_.find(pod); it != containers_.end()) it->second->trouble = trouble;
  connect();
}

Status RaftMembers::restart_container(const ObjectKey& pod) {
  const auto it = containers_.find(pod);
  if (it == containers_.end()) return not_found("no running container in pod " + pod.to_string());
  end_process(*it->second);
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
  if (it == containers_.end() || it->second->process == nullptr || it->second->trouble.paused) return false;
  MemberProcess& process = *it->second->process;
  return process.raft().config().is_voter(process.id()) && process.leader() != nullptr && process.has_quorum();
}

MemberProcess* RaftMembers::find_process(const member::Target& target, Status* why_not) {
  for (const auto& [key, container] : containers_) {
    const std::vector<std::string>& urls = container->settings.client_urls;
    const bool at_its_url = std::find(urls.begin(), urls.end(), target.key) != urls.end();  // for external members
    if (container->pod_uid != target.key && !at_its_url) continue;
    const member::Credentials* credentials = target.credentials.get();
    if (!tls_->handshake(credentials, container->settings.clients, *container, credentials != nullptr)) {
      *why_not = unavailable("the TLS handshake failed");
      return nullptr;
    }
    if (container->trouble.unreachable || container->trouble.paused) {
      *why_not = Status(Code::kDeadlineExceeded, "no answer");
      return nullptr;
    }
    if (container->process != nullptr && !is_authorized(*container->process, credentials)) {
      *why_not = invalid_argument("etcdserver: user name is empty");
      return nullptr;
    }
    if (container->process != nullptr) return container->process.get();
  }
  *why_not = unavailable("connection refused");
  return nullptr;
}

bool RaftMembers::is_leader(const ObjectKey& pod) const {
  const auto it = containers_.find(pod);
  return it != containers_.end() && it->second->process != nullptr && it->second->process->raft().is_leader();
}

// With authentication enabled, the caller needs a certificate with the common name root.
bool RaftMembers::is_authorized(const MemberProcess& asked, const member::Credentials* credentials) {
  if (clients_[asked.data().token].root_password.empty()) return true;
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

std::optional<RaftMembers::Contents> RaftMembers::take_snapshot(const ObjectKey& pod, bool by_tls) const {
  const auto it = containers_.find(pod);
  if (it == containers_.end() || it->second->process == nullptr || it->second->trouble.paused) return std::nullopt;
  const Schemes& speaks = it->second->settings.clients;
  return (by_tls ? speaks.https : speaks.http) ? read_volume(it->second->claim_uid) : std::nullopt;
}

Status RaftMembers::fill_volume(const std::string& claim_uid, const Json& arguments, const Contents& contents,
                                bool bumped) {
  if (volumes_.contains(claim_uid)) return {};  // --skip-existing
  Json pod;
  pod["spec"]["containers"][0]["args"] = arguments;
  ASSIGN_OR_RETURN(const MemberSettings settings, read_settings(pod));
  ASSIGN_OR_RETURN(MemberData data, form_cluster(settings));
  data.state.writes = contents.writes;
  data.store = StoreId(++stores_);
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
  revision_fell_ |= clients.bumped && revision <= revision_max_;
  revision_max_ = std::max(revision_max_, revision);
}

}  // namespace fairlead::apisim
