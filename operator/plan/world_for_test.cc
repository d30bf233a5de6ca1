#include "operator/plan/world_for_test.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "operator/plan/judge.h"
#include "operator/plan/notation.h"
#include "operator/plan/plan.h"

namespace fairlead::plan {
namespace {

constexpr int kStepsWithFaults = 120;
constexpr int kStepsWithoutFaults = 500;
constexpr char kNoSuchImage[] = "typo";
constexpr char kNoImage[] = "ImagePullBackOff";
constexpr char kNoNode[] = "Unschedulable: volume node affinity conflict";
constexpr int64_t kSizeMax = 40;
constexpr TimeMs kGraceMs = 30'000;
constexpr TimeMs kOverlapMs = 20'000;
constexpr TimeMs kLifetimeMs = 300'000;  // lifetime of certificates and CAs

template <typename T>
T* find(std::vector<T>& all, const std::string& name) {
  const auto it = std::find_if(all.begin(), all.end(), [&](const T& one) { return one.name == name; });
  return it == all.end() ? nullptr : &*it;
}
template <typename T>
void erase(std::vector<T>& all, const std::string& name) {
  std::erase_if(all, [&](const T& one) { return one.name == name; });
}

}  // namespace

World::World(uint64_t seed, int replicas) : random_(seed), seed_(seed) {
  o_ = empty_observed();
  EXPECT_TRUE(apply_line("cluster demo nofinalizer replicas=" + std::to_string(replicas), &o_).is_ok());
  if (chance(20)) o_.cluster.reclaim = Reclaim::kRetain;
  if (chance(10)) o_.cluster.spec.image = kNoSuchImage;
  o_.certificates.generates_ca = chance(80);
  o_.certificates.request_outdated = !o_.certificates.generates_ca;
  o_.certificates.overlap_ms = kOverlapMs;
  if (chance(30)) o_.cluster.spec.peers = o_.cluster.spec.clients = Transport::kTls;
  Bootstrap& bootstrap = o_.cluster.spec.bootstrap;
  if (chance(20)) bootstrap.mode = BootstrapMode::kDiscovery;
  volumes_grow_ = chance(80);
  o_.cluster.spec.storage_size_bytes = 3;
  o_.cluster.quota_for_size = 1;
  if (chance(50) && bootstrap.mode == BootstrapMode::kDiscovery) bootstrap.endpoints = {"http://registry:2379"};
}

void World::run() {
  for (int i = 0; i < kStepsWithFaults && cluster_exists_; ++i) {
    if (chance(25)) inject_event();
    if (chance(60)) kubelet_step();
    const bool lose_write = chance(10);
    operator_step(chance(20), lose_write);
    if (chance(10)) save_stale_state();
  }
  settle();
  for (int i = 0; i < kStepsWithoutFaults && cluster_exists_; ++i) {
    kubelet_step();
    operator_step(false, false);
  }
  check_converged();
}

void World::save_stale_state() { stale_state_ = o_; }

// ---- member behavior ----

void World::kubelet_step() {
  o_.now_ms += 2000;
  for (size_t i = 0; i < o_.pods.size();) {
    if (o_.pods[i].terminating) {
      o_.pods.erase(o_.pods.begin() + static_cast<long>(i));
      continue;
    }
    if (o_.pods[i].phase == PodPhase::kPending) start(o_.pods[i]);
    ++i;
  }
  for (Volume& v : o_.volumes) {
    v.phase = VolumePhase::kBound;
    if (faults_disabled_ || chance(40)) v.capacity_bytes = v.requested_bytes;
  }
  std::erase_if(o_.volumes, [&](const Volume& v) {
    const bool gone = v.terminating && find(o_.pods, v.name.substr(5)) == nullptr;
    if (gone) destroyed_.insert(v.uid);
    return gone;
  });
  std::erase_if(o_.members, [](const Member& m) { return m.terminating && !m.has_finalizer; });
  if (o_.registry_cluster && o_.registry_cluster->terminating) {
    o_.registry_cluster.reset();
  } else if (o_.registry_cluster && chance(30)) {
    o_.registry_cluster->ready = true;
  }
  if (o_.cluster.terminating && !o_.cluster.has_finalizer) cluster_exists_ = false;
  probe();
}

// A member that has written data must never restart empty, because it would lose its votes.
void World::start(Pod& p) {
  if (p.problem == kNoImage) return;
  const Volume* v = find(o_.volumes, volume_name(p.name));
  if (v == nullptr) return;
  p.problem = try_schedule(p, *v) ? "" : kNoNode;
  if (!p.problem.empty()) return;
  // The first start takes the member list from the flags. A new bootstrap discards a list that never had a quorum.
  const bool wanted = find(o_.cluster.journal.members, p.name) != nullptr;
  const bool nobody_ran = std::none_of(list_.begin(), list_.end(), [](const MemberEntry& l) { return l.started; });
  const bool is_void =
      !formed_ && wanted && p.state == StartState::kNew && (nobody_ran || find(list_, p.name) == nullptr);
  if (list_.empty() || is_void) {
    list_.clear();
    for (const JournalMember& m : o_.cluster.journal.members) {
      const bool tls = o_.cluster.journal.target.peers == Transport::kTls;
      list_.push_back({MemberId(static_cast<uint64_t>(++counter_)), m.name, false, false, tls});
    }
  }
  MemberEntry* l = find(list_, p.name);
  if (data_owner_.count(v->uid) == 0) {
    if (p.state == StartState::kNew) {
      EXPECT_EQ(has_written_.count(p.name), 0u) << p.name << " started empty, seed " << seed_;
    }
    // As the server does: "existing" on an empty volume is for a learner that the cluster waits for.
    if (l == nullptr || l->started) {
      p.data_lost = p.volume_empty = true;
      p.cause = "ContainerCrashed";
      p.problem = "CrashLoopBackOff: lost its data";
      return;
    }
    data_owner_[v->uid] = p.name;
    has_written_.insert(p.name);
  }
  if (l == nullptr) return;  // A removed member fails to start.
  l->started = true;
  p.phase = PodPhase::kRunning;
  p.ready = true;
  p.resource_version = next_resource_version();
}

// A volume is made where its first pod runs, and stays there.
bool World::try_schedule(const Pod& pod, const Volume& volume) {
  const std::string& wanted = required_zone_[pod.uid];
  const std::string& zone = zone_.try_emplace(volume.uid, wanted.empty() ? "east" : wanted).first->second;
  return wanted.empty() || wanted == zone;
}

const Pod* World::running_pod(const MemberEntry& l) const {
  const auto it = std::find_if(o_.pods.begin(), o_.pods.end(),
                               [&](const Pod& p) { return p.name == l.name && p.phase == PodPhase::kRunning; });
  return it == o_.pods.end() ? nullptr : &*it;
}

// Each member must reach the other at its peer URL. HTTPS requires certificates on both.
bool World::connected(const MemberEntry& a, const MemberEntry& b) const {
  const Pod *first = running_pod(a), *second = running_pod(b);
  if (first == nullptr || second == nullptr) return false;
  const Transport from = peer_transport_.at(first->uid), to = peer_transport_.at(second->uid);
  const auto finds = [](Transport who, Transport whom, bool tls) {
    return tls ? who != Transport::kPlain && whom != Transport::kPlain : whom != Transport::kTls;
  };
  return &a == &b || (finds(from, to, b.tls) && finds(to, from, a.tls));
}

bool World::has_running_quorum() const {
  const auto voters = std::count_if(list_.begin(), list_.end(), [](const MemberEntry& l) { return !l.learner; });
  return std::any_of(list_.begin(), list_.end(), [&](const MemberEntry& a) {
    const auto met =
        std::count_if(list_.begin(), list_.end(), [&](const MemberEntry& b) { return !b.learner && connected(a, b); });
    return !a.learner && met >= voters / 2 + 1;
  });
}

void World::probe() {
  o_.endpoints.clear();
  o_.member_list = MemberList{};
  o_.write_probe = WriteProbe{};
  const Journal& journal = o_.cluster.journal;
  o_.registry = {!journal.target.bootstrap.endpoints.empty() || (o_.registry_cluster && o_.registry_cluster->ready),
                 "refused", 0};
  if (!journal.members.empty()) o_.registry.size = registered_[registry_token(journal)];
  const bool led = has_running_quorum();
  formed_ |= led;
  MemberEntry* leader = find(list_, leader_);
  if (leader == nullptr || leader->learner || running_pod(*leader) == nullptr) {
    leader = nullptr;
    for (MemberEntry& l : list_) {
      if (!l.learner && running_pod(l) != nullptr) leader = &l;
    }
    leader_ = leader == nullptr ? "" : leader->name;
  }
  for (const Pod& p : o_.pods) {
    const MemberEntry* l = find(list_, p.name);
    if (p.phase != PodPhase::kRunning || l == nullptr) continue;
    Endpoint& e = o_.endpoints.emplace_back();
    e.name = p.name;
    if (!faults_disabled_ && chance(10)) {
      e.unknown_since_ms = o_.now_ms;
      e.error = "refused";
      continue;
    }
    e.answered = true;
    e.cluster_id = ClusterId(p.name == foreign_member_ ? 8 : 7);
    e.member_id = l->id;
    e.leader_id = led ? leader->id : MemberId();
    e.applied = Index(100);
    e.learner = l->learner;
    o_.member_list.asked = o_.write_probe.asked = true;
  }
  if (!led || !o_.member_list.asked) return;
  o_.member_list.answered = o_.write_probe.answered = true;
  o_.write_probe.fence = last_operation_;
  o_.auth.answered = true;
  for (const MemberEntry& l : list_) {
    o_.member_list.members.push_back(
        {l.id, l.started ? l.name : "", {peer_url("ns", "demo", l.name, "", l.tls)}, l.learner});
  }
}

// ---- faults ----

void World::inject_event() {
  switch (random_index(22)) {
    case 0:
    case 1:
    case 2:
      if (!o_.pods.empty()) o_.pods.erase(o_.pods.begin() + static_cast<long>(random_index(o_.pods.size())));
      return;
    case 3:
    case 4:
      if (!o_.pods.empty()) {
        Pod& p = o_.pods[random_index(o_.pods.size())];
        p.phase = PodPhase::kFailed;
        p.ready = false;
        p.resource_version = next_resource_version();
      }
      return;
    case 5:
    case 6:
      if (!o_.pods.empty()) terminate(o_.pods[random_index(o_.pods.size())]);
      return;
    case 7:
      if (!o_.volumes.empty() && chance(15)) lose_volume(o_.volumes[random_index(o_.volumes.size())].name);
      return;
    case 8:
      if (chance(30)) {
        o_.cluster.spec.storage_size_bytes = static_cast<int64_t>(3 + random_index(kSizeMax));
        o_.cluster.quota_for_size = o_.cluster.spec.storage_size_bytes / 3;
      }
      if (chance(20)) o_.cluster.spec.storage_class = chance(50) ? "fast" : "slow";
      if (chance(20)) o_.cluster.spec.scheduling = chance(50) ? "east" : "west";
      if (chance(20)) o_.cluster.paused = !o_.cluster.paused;
      o_.cluster.resource_version = next_resource_version();
      if (o_.peer_service && chance(50)) o_.peer_service->as_wanted = false;
      if (o_.budget && chance(50)) o_.budget->min_available = 1;
      return;
    case 9:
      o_.client_service.reset();
      return;
    case 10:
      if (!o_.members.empty() && chance(20)) o_.members[random_index(o_.members.size())].terminating = true;
      return;
    case 11:
      if (chance(10)) deleted = o_.cluster.terminating = true;
      return;
    case 14:
    case 15:
      if (!o_.cluster.journal.members.empty() && o_.requests.size() < 3) {
        const std::string name = unique_id("o");
        const RequestKind kind = chance(50)   ? RequestKind::kMoveLeader
                                 : chance(80) ? RequestKind::kReplaceMember
                                              : RequestKind::kRotateCertificates;
        const std::string& member = o_.cluster.journal.members[random_index(o_.cluster.journal.members.size())].name;
        o_.requests.push_back({name, name, next_resource_version(), kind, member, false, o_.now_ms, 0, 60'000});
      }
      return;
    case 12:
    case 13:
      o_.cluster.spec.replicas = static_cast<int>(random_index(kMembersMax + 1));
      o_.cluster.resource_version = next_resource_version();
      ++o_.cluster.generation;
      return;
    case 16:  // another image, or the first one that exists
      o_.cluster.spec.image = chance(30) ? kNoSuchImage : unique_id("v");
      o_.cluster.resource_version = next_resource_version();
      return;
    case 17:  // a node on which a new member does not come up
      for (Pod& p : o_.pods) {
        const std::optional<Operation>& op = o_.cluster.journal.operation;
        const bool joins = op && op->kind == OperationKind::kAddMember && op->member == p.name;
        if (joins && has_written_.count(p.name) == 0 && p.phase == PodPhase::kPending) p.problem = kNoImage;
      }
      return;
    case 18:  // an object with a different owner
      if (o_.client_service)
        o_.client_service = Service{unique_id("s"), next_resource_version(), "somebody", false, false};
      return;
    case 20:
      o_.cluster.spec.peers = chance(60) ? Transport::kTls : Transport::kPlain;
      o_.cluster.spec.clients =
          o_.cluster.spec.peers == Transport::kTls && chance(30) ? Transport::kBoth : o_.cluster.spec.peers;
      o_.auth.wanted = o_.cluster.spec.peers == Transport::kTls && chance(50);
      o_.auth.credential = next_resource_version();
      o_.auth.accepted = false;
      o_.cluster.resource_version = next_resource_version();
      return;
    case 21:  // a user requests new certificates
      o_.certificates.ca_rotation_ms = o_.now_ms;
      return;
    case 19:  // a disk of another cluster
      if (o_.cluster.journal.cluster_id && !o_.pods.empty())
        foreign_member_ = o_.pods[random_index(o_.pods.size())].name;
      return;
  }
}

void World::terminate(Pod& p) const {
  p.terminating = true;
  p.gone_by_ms = o_.now_ms + kGraceMs;
}

// Applies the final spec and stops injecting faults.
void World::settle() {
  faults_disabled_ = true;
  foreign_member_.clear();
  if (o_.client_service && o_.client_service->owner_uid != o_.cluster.uid) o_.client_service.reset();
  if (o_.cluster.spec.image == kNoSuchImage) o_.cluster.spec.image = "v1";
  if (o_.cluster.spec.replicas == 0) o_.cluster.spec.replicas = 3;
  o_.cluster.paused = false;
  o_.cluster.resource_version = next_resource_version();
}

// Deletes a claim with its data, and sometimes recreates it with the same name and labels. It is not recreated while a
// pod waits for it: pods refer to claims by name, so only the server can detect that case.
void World::lose_volume(std::string name) {
  Volume copy = *find(o_.volumes, name);
  erase(o_.volumes, name);
  destroyed_.insert(copy.uid);
  if (Pod* p = find(o_.pods, name.substr(5)); p != nullptr) terminate(*p);  // its storage is gone
  if (!chance(40) || find(o_.pods, name.substr(5)) != nullptr) return;
  copy.uid = unique_id("v");
  copy.terminating = false;
  o_.volumes.push_back(copy);
}

// Returns true if too many voters have lost their data to elect a leader.
bool World::quorum_lost() {
  int voters = 0, alive = 0;
  // Before a quorum ever ran: a member whose volume is gone may have voted, and is never started on another one.
  for (const JournalMember& m : o_.cluster.journal.members) {
    if (formed_) break;
    ++voters;
    alive += !m.bound() || std::any_of(o_.volumes.begin(), o_.volumes.end(),
                                       [&](const Volume& v) { return v.uid == m.volume_uid && !v.terminating; });
  }
  if (!formed_) return alive < voters / 2 + 1;
  for (const MemberEntry& l : list_) {
    if (l.learner) continue;
    ++voters;
    const bool has_data = std::any_of(o_.volumes.begin(), o_.volumes.end(), [&](const Volume& v) {
      const auto held = data_owner_.find(v.uid);
      return held != data_owner_.end() && held->second == l.name && v.name == volume_name(l.name) && !v.terminating;
    });
    // The operator must assume that even a member that never ran may have voted.
    const JournalMember* m = find(o_.cluster.journal.members, l.name);
    const bool intact = m == nullptr || !m->bound() ||
                        std::any_of(o_.volumes.begin(), o_.volumes.end(),
                                    [&](const Volume& v) { return v.uid == m->volume_uid && !v.terminating; });
    const bool can_start = has_data || (!l.started && intact);
    alive += can_start ? 1 : 0;
  }
  return alive < voters / 2 + 1;
}

// ---- the operator ----

void World::operator_step(bool stale, bool lose_write) {
  Observed seen = o_;
  if (stale && stale_state_.cluster.uid == o_.cluster.uid) {  // each kind may lag on its own
    if (chance(50)) {                                         // Secrets are read after the cluster.
      seen.cluster = stale_state_.cluster;
      if (chance(50)) seen.certificates = stale_state_.certificates;
    }
    if (chance(50)) seen.members = stale_state_.members;
    if (chance(50)) seen.volumes = stale_state_.volumes;
    if (chance(50)) seen.pods = stale_state_.pods;
  }
  for (std::string& suffix : seen.random_suffixes) suffix = unique_id("n");
  const Journal& journal = seen.cluster.journal;  // These values are not in the spec.
  seen.cluster.spec.grown = journal.recorded && journal.target.grown;
  seen.cluster.spec.quota_bytes = journal.recorded ? journal.target.quota_bytes : seen.cluster.quota_for_size;
  const Decision d = plan(seen);
  for (const std::string& fault : judge(seen, d))
    ADD_FAILURE() << fault << ", seed " << seed_ << "\n" << to_text(d, o_.now_ms);
  last_decision_ = d;
  for (const RequestReport& said : d.report.requests) {
    Request* q = find(o_.requests, said.name);
    if (q != nullptr && !lose_write && said.progress != Progress::kWaiting) q->finished_ms = o_.now_ms;
  }
  if (!d.action) return;
  seen_actions.insert(std::string(name_of(d.action->change)));
  if (!lose_write) execute(seen, *d.action);
}

bool World::is_cluster_unchanged(const Observed& seen) const {
  return seen.cluster.resource_version == o_.cluster.resource_version &&
         seen.cluster.terminating == o_.cluster.terminating;
}

// Like the real executor, this writes only if the precondition still holds.
void World::execute(const Observed& seen, const Action& action) {
  const bool cluster_unchanged = is_cluster_unchanged(seen);
  std::visit([&](const auto& change) { write(change, cluster_unchanged); }, action.change);
}

void World::write(const WriteJournal& w, bool cluster_unchanged) {
  if (!cluster_unchanged) return;
  for (const ObjectRef& ref : w.pods) {
    const Pod* pod = find(o_.pods, ref.name);
    if (pod == nullptr || pod->resource_version != ref.resource_version) return;
  }
  if (o_.cluster.journal.cluster_id && w.journal.members.size() < o_.cluster.journal.members.size()) ++replaced;
  o_.cluster.journal = w.journal;
  o_.cluster.resource_version = next_resource_version();
}
void World::write(const AddFinalizer&, bool cluster_unchanged) {
  if (!cluster_unchanged || o_.cluster.terminating) return;
  o_.cluster.has_finalizer = true;
  o_.cluster.resource_version = next_resource_version();
}
void World::write(const ApplyPeerService&, bool) {
  o_.peer_service = Service{unique_id("s"), next_resource_version(), o_.cluster.uid, false, true};
}
void World::write(const ApplyClientService&, bool) {
  o_.client_service = Service{unique_id("s"), next_resource_version(), o_.cluster.uid, false, true};
}
void World::write(const ApplyBudget& w, bool) {
  o_.budget = Budget{unique_id("b"), next_resource_version(), o_.cluster.uid, false, w.min_available, true};
}
void World::write(const CreateMember& w, bool cluster_unchanged) {
  if (!cluster_unchanged || find(o_.members, w.name) != nullptr) return;
  o_.members.push_back({w.name, unique_id("m"), next_resource_version(), o_.cluster.uid, false, true});
}
void World::write(const CreateVolume& w, bool cluster_unchanged) {
  if (!cluster_unchanged || find(o_.volumes, w.name) != nullptr) return;
  o_.volumes.push_back({w.name, unique_id("v"), next_resource_version(), w.member_uid, o_.cluster.uid, false,
                        VolumePhase::kPending, o_.cluster.journal.target.storage_size_bytes,
                        o_.cluster.journal.target.storage_size_bytes, 0, o_.cluster.journal.target.storage_class});
}

void World::write(const GrowVolume& w, bool) {
  if (!volumes_grow_) {
    o_.refusals = {{describe(w), "the storageclass must support resize"}};
    return;
  }
  if (Volume* v = find(o_.volumes, w.name); v != nullptr && v->uid == w.uid)
    v->asked_bytes = v->requested_bytes = w.size_bytes;
}

void World::write(const LabelVolume& w, bool cluster_unchanged) {
  if (Volume* v = find(o_.volumes, w.name); cluster_unchanged && v != nullptr && v->uid == w.uid) v->labels = w.labels;
}

void World::write(const CreatePod& w, bool cluster_unchanged) {
  const Volume* v = find(o_.volumes, volume_name(w.name));
  const Member* m = find(o_.members, w.name);
  if (!cluster_unchanged || find(o_.pods, w.name) != nullptr || v == nullptr || v->uid != w.volume_uid ||
      v->terminating || m == nullptr || m->uid != w.member_uid) {
    return;
  }
  Pod p;
  p.name = w.name;
  p.uid = unique_id("p");
  p.resource_version = next_resource_version();
  p.owner_uid = w.member_uid;
  const Target target = next_pod_target(o_.cluster.journal, w.name);
  p.template_id = template_id(target);
  required_zone_[p.uid] = target.scheduling;
  p.created_ms = o_.now_ms;
  p.state = w.state;
  p.voter = w.voter;
  peer_transport_[p.uid] = o_.cluster.journal.target.peers;
  if (peer_transport_[p.uid] != Transport::kPlain) p.certificates = o_.certificates.members.resource_version;
  if (target.image == kNoSuchImage) p.problem = kNoImage;
  o_.pods.push_back(p);
}

void World::write(const MarkPod& w, bool) {
  Pod* p = find(o_.pods, w.name);
  if (p == nullptr || p->uid != w.uid) return;
  p->state = w.state;
  p->voter = w.voter;
  p->certificates = w.certificates;
  p->resource_version = next_resource_version();
}
void World::write(const DeletePod& w, bool) {
  Pod* p = find(o_.pods, w.name);
  if (p == nullptr || p->uid != w.uid || (w.as_seen && p->resource_version != w.resource_version)) return;
  terminate(*p);
}

// A missing object is created only if the cluster is unchanged.
void World::write(const CreateCA& w, bool cluster_unchanged) {
  Certificates& c = o_.certificates;
  if ((w.uid.empty() && !cluster_unchanged) || c.ca_secret.uid != w.uid ||
      c.ca_secret.resource_version != w.resource_version)
    return;
  c.ca_secret = {unique_id("x"), next_resource_version(), o_.cluster.uid, false};
  c.authorities = {unique_id("authority")};
  c.ca_rotation_ms = o_.now_ms + 10 * kLifetimeMs;
  c.requested_by = w.request;
  c.due_ms = 0;
}
void World::write(const RequestCertificate& w, bool cluster_unchanged) {
  Certificates& c = o_.certificates;
  if ((w.uid.empty() && !cluster_unchanged) || c.request.uid != w.uid) return;
  c.request = {unique_id("x"), next_resource_version(), o_.cluster.uid, false};
  c.request_outdated = false;
  c.authorities = {unique_id("issuer")};
  c.due_ms = 0;
}
void World::write(const ApplyCertificates& w, bool cluster_unchanged) {
  Certificates& c = o_.certificates;
  if ((w.uid.empty() && !cluster_unchanged) || c.members.uid != w.uid ||
      c.members.resource_version != w.resource_version)
    return;
  std::vector<TrustedCa> trusted;
  for (const std::string& id : w.authorities) {
    const auto known = std::find_if(c.trusted.begin(), c.trusted.end(), [&](const auto& t) { return t.id == id; });
    trusted.push_back({id, known != c.trusted.end() ? known->since_ms : w.uid.empty() ? 0 : o_.now_ms});
  }
  c.trusted = std::move(trusted);
  c.members = {unique_id("x"), next_resource_version(), o_.cluster.uid, false};
  c.clients_up_to_date = false;
  if (!w.renew) return;
  c.in_use_since_ms = o_.now_ms;
  c.due_ms = o_.now_ms + kLifetimeMs;
  c.ends_ms = c.due_ms + kLifetimeMs;
}
void World::write(const ApplyClientCertificates& w, bool cluster_unchanged) {
  if (w.uid.empty() && !cluster_unchanged) return;
  o_.certificates.clients = {unique_id("x"), next_resource_version(), o_.cluster.uid, false};
  o_.certificates.clients_up_to_date = true;
}
void World::write(const DeleteSecret& w, bool) {
  Certificates& c = o_.certificates;
  for (OwnedObject* secret : {&c.ca_secret, &c.members, &c.clients}) {
    if (secret->uid == w.uid) *secret = {};
  }
  if (c.ca_secret.uid.empty()) c.authorities.clear();
  if (c.members.uid.empty()) c.trusted.clear();
  if (c.clients.uid.empty()) c.clients_up_to_date = false;
}

void World::write(const CreateRegistry&, bool cluster_unchanged) {
  if (cluster_unchanged && !o_.registry_cluster)
    o_.registry_cluster = RegistryCluster{unique_id("r"), next_resource_version(), o_.cluster.uid};
}
void World::write(const PrepareRegistry& w, bool) {
  if (int& size = registered_[w.token]; size == 0) size = w.size;
}
void World::write(const DeleteRegistry& w, bool) {
  if (o_.registry_cluster && o_.registry_cluster->uid == w.uid) o_.registry_cluster->terminating = true;
}

// A real cluster checks the member list and the fence. Here, `same` means that nothing changed since the read.
void World::write(const AddLearner& w, bool cluster_unchanged) {
  if (!cluster_unchanged || !has_running_quorum() || find(list_, w.name) != nullptr) return;  // peer URLs are unique
  const bool tls = o_.cluster.journal.target.peers == Transport::kTls;
  list_.push_back({MemberId(static_cast<uint64_t>(++counter_)), w.name, true, false, tls});
  last_operation_ = o_.cluster.journal.operations;
}
void World::write(const PromoteLearner& w, bool cluster_unchanged) {
  if (!cluster_unchanged || !has_running_quorum()) return;
  if (MemberEntry* l = find(list_, w.name); l != nullptr && l->id == w.id) l->learner = false;
  // In every other world the cluster is faster than the operator.
  if (w.replaces && seed_ % 2 == 0) {
    const std::vector<MemberEntry> before = list_;
    std::erase_if(list_, [&](const MemberEntry& l) { return l.id == w.replaces && l.name != leader_; });
    if (!has_running_quorum()) list_ = before;
  }
  last_operation_ = o_.cluster.journal.operations;
}
void World::write(const RemoveMember& w, bool cluster_unchanged) {
  if (!cluster_unchanged || !has_running_quorum()) return;
  std::erase_if(list_, [&](const MemberEntry& l) { return l.id == w.id; });
  last_operation_ = o_.cluster.journal.operations;
}
void World::write(const UpdateMember& w, bool cluster_unchanged) {
  if (!cluster_unchanged || !has_running_quorum()) return;
  if (MemberEntry* l = find(list_, w.name); l != nullptr && l->id == w.id) l->tls = w.tls;
  last_operation_ = o_.cluster.journal.operations;
  probe();  // the list is read before each decision
}
void World::write(const MoveLeader& w, bool) { leader_ = w.name; }
void World::write(const EnableAuth&, bool cluster_unchanged) {
  if (cluster_unchanged) o_.auth.enabled = o_.auth.accepted = true;
}
void World::write(const DisableAuth&, bool cluster_unchanged) {
  if (cluster_unchanged) o_.auth.enabled = false;
}

void World::write(const DeleteRequest& w, bool) {
  std::erase_if(o_.requests, [&](const Request& q) { return q.uid == w.uid; });
}
void World::write(const DeleteMember& w, bool) {
  if (Member* m = find(o_.members, w.name); m != nullptr && m->uid == w.uid) m->terminating = true;
}
void World::write(const DeleteVolume& w, bool) {
  Volume* v = find(o_.volumes, w.name);
  if (v == nullptr || v->uid != w.uid || find(o_.pods, w.name.substr(5)) != nullptr) return;
  EXPECT_EQ(o_.cluster.reclaim, Reclaim::kDelete);
  v->terminating = true;
}
void World::write(const ReleaseMember& w, bool) {
  Member* m = find(o_.members, w.name);
  if (m == nullptr || m->uid != w.uid || find(o_.pods, w.name) != nullptr) return;
  const bool kept = w.keep_volume;
  for (const Volume& volume : o_.volumes) {
    if (!kept && volume.member_uid == w.uid) return;
  }
  m->has_finalizer = false;
}
void World::write(const DeleteBudget&, bool) { o_.budget.reset(); }
void World::write(const DeleteClientService&, bool) { o_.client_service.reset(); }
void World::write(const DeletePeerService&, bool) { o_.peer_service.reset(); }
void World::write(const ReleaseCluster&, bool cluster_unchanged) {
  if (cluster_unchanged && o_.members.empty()) o_.cluster.has_finalizer = false;
}

// ---- at rest ----

void World::check_converged() {
  if (deleted) {
    EXPECT_FALSE(cluster_exists_) << "not deleted: " << last_decision_.why << ", seed " << seed_;
    EXPECT_TRUE(o_.members.empty() && o_.pods.empty()) << "left behind, seed " << seed_;
    if (o_.cluster.reclaim == Reclaim::kDelete) {
      EXPECT_TRUE(o_.volumes.empty()) << "volumes left, seed " << seed_;
    }
    return;
  }
  const Condition& ready = last_decision_.report.conditions[0];
  if (quorum_lost()) {
    EXPECT_NE(ready.status, Truth::kTrue) << "quorum loss is not reported, seed " << seed_;
    return;
  }
  const size_t wanted = static_cast<size_t>(o_.cluster.spec.replicas);
  EXPECT_EQ(ready.status, Truth::kTrue) << "not ready: " << ready.message << "; " << last_decision_.why << ", seed "
                                        << seed_ << "\n"
                                        << to_text(last_decision_, o_.now_ms);
  for (const Request& q : o_.requests) EXPECT_NE(q.finished_ms, 0) << "operation " << q.name << ", seed " << seed_;
  EXPECT_EQ(o_.pods.size(), wanted) << "seed " << seed_;
  EXPECT_EQ(list_.size(), wanted) << "seed " << seed_;
  EXPECT_EQ(o_.members.size(), wanted) << "seed " << seed_;
  for (const Pod& p : o_.pods) {
    EXPECT_EQ(p.template_id, template_id(target_of(o_.cluster.journal, p.name)))
        << p.name << " has an outdated spec, seed " << seed_;
  }
  EXPECT_EQ(o_.cluster.journal.target.image, o_.cluster.spec.image) << "seed " << seed_;
  EXPECT_EQ(o_.cluster.journal.target.peers, o_.cluster.spec.peers) << "seed " << seed_;
  EXPECT_EQ(o_.cluster.journal.target.clients, o_.cluster.spec.clients) << "seed " << seed_;
  EXPECT_EQ(o_.certificates.members.uid.empty(), o_.cluster.spec.peers == Transport::kPlain)
      << "seed " << seed_ << (o_.cluster.journal.secrets ? " secrets\n" : " no secrets\n")
      << to_text(last_decision_, o_.now_ms);
  const Target &spec = o_.cluster.spec, &target = o_.cluster.journal.target;
  EXPECT_EQ(target.storage_size_bytes, spec.storage_size_bytes) << "seed " << seed_;
  EXPECT_EQ(target.storage_class, spec.storage_class) << "seed " << seed_;
  EXPECT_EQ(target.scheduling, spec.scheduling) << "seed " << seed_;
  for (const JournalMember& m : o_.cluster.journal.members) {
    const Volume* v = find(o_.volumes, volume_name(m.name));
    ASSERT_NE(v, nullptr) << "seed " << seed_;
    EXPECT_GE(v->requested_bytes, spec.storage_size_bytes) << m.name << ", seed " << seed_;
    EXPECT_GE(v->requested_bytes, 3 * target.quota_bytes) << m.name << ": quota too large, seed " << seed_;
    EXPECT_TRUE(spec.storage_class.empty() || v->storage_class == spec.storage_class) << m.name << ", seed " << seed_;
    EXPECT_TRUE(spec.scheduling.empty() || zone_[v->uid] == spec.scheduling) << m.name << ", seed " << seed_;
  }
  if (o_.cluster.reclaim == Reclaim::kDelete) {
    EXPECT_EQ(o_.volumes.size(), wanted) << "seed " << seed_;
  }
}

}  // namespace fairlead::plan
