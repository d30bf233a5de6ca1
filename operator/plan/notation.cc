#include "operator/plan/notation.h"

#include <algorithm>
#include <cstdlib>
#include <sstream>

#include "operator/plan/discovery_url.h"
#include "operator/plan/view.h"

namespace fairlead::plan {
namespace {

constexpr TimeMs kNow = 1'000'000'000;

// The words of a line: "key=value" or a bare word. take() removes what it finds, so that what is
// left over is an error.
struct Words {
  std::vector<std::string> words;

  std::string take_first() {
    if (words.empty()) return "";
    std::string first = words.front();
    words.erase(words.begin());
    return first;
  }
  bool take(const std::string& word) {
    const auto it = std::find(words.begin(), words.end(), word);
    if (it == words.end()) return false;
    words.erase(it);
    return true;
  }
  std::string value(const std::string& key, std::string otherwise) {
    for (auto it = words.begin(); it != words.end(); ++it) {
      if (it->rfind(key + "=", 0) != 0) continue;
      otherwise = it->substr(key.size() + 1);
      words.erase(it);
      break;
    }
    return otherwise;
  }
  int64_t number(const std::string& key, int64_t otherwise) {
    return std::atoll(value(key, std::to_string(otherwise)).c_str());
  }
};

// "demo-a" -> "a": what uids are made from by default.
std::string letter(const std::string& name) {
  const size_t dash = name.rfind('-');
  return dash == std::string::npos ? name : name.substr(dash + 1);
}

template <typename T>
T& slot(std::vector<T>& all, const std::string& name) {
  for (T& one : all) {
    if (one.name == name) return one = T{}, one;
  }
  return all.emplace_back();
}
template <typename T>
void drop(std::vector<T>& all, const std::string& name) {
  std::erase_if(all, [&](const T& one) { return one.name == name; });
}

Bootstrap bootstrap_of(const std::string& mode) {
  Bootstrap b;
  if (mode == "discovery" || mode == "embedded") b.mode = BootstrapMode::kDiscovery;
  if (mode == "discovery") b.endpoints = {"http://registry:2379"};
  if (mode == "running") b = {BootstrapMode::kJoinExisting, {"http://old-a:2379"}, "", "", "", ""};
  if (mode == "names") b = {BootstrapMode::kDnsSrv, {}, "", "", "", "cluster.local"};
  return b;
}

Transport transport_of(const std::string& word) {
  return word == "on" ? Transport::kTls : word == "both" ? Transport::kBoth : Transport::kPlain;
}
const char* transport_name(Transport transport) {
  return transport == Transport::kTls ? "on" : transport == Transport::kBoth ? "both" : "off";
}

void cluster_line(Words& w, Observed* o) {
  Cluster& c = o->cluster;
  const Journal journal = c.journal;
  c = Cluster{};
  c.journal = journal;
  c.name_space = "ns";
  c.name = w.take_first();
  c.uid = w.value("uid", "C");
  c.resource_version = "1";
  c.generation = w.number("gen", 1);
  c.terminating = w.take("terminating");
  c.has_finalizer = !w.take("nofinalizer");
  c.orphaned = w.take("orphaned");
  c.reclaim = w.value("reclaim", "Delete") == "Retain" ? Reclaim::kRetain : Reclaim::kDelete;
  c.spec.replicas = static_cast<int>(w.number("replicas", 3));
  c.spec.image = w.value("image", "v1");
  c.spec.storage_size_bytes = w.number("size", 1);
  c.spec.storage_class = w.value("class", "");
  c.spec.resources = w.value("resources", "");
  c.spec.scheduling = w.value("scheduling", "");
  c.spec.fix_permissions = w.take("fix");
  c.paused = w.take("paused");
  c.quota_for_size = c.spec.storage_size_bytes / 3;
  c.spec.bootstrap = bootstrap_of(w.value("bootstrap", ""));
  c.spec.bootstrap.token = w.value("token", "");
  if (is_discovery_url(c.spec.bootstrap.token)) c.spec.bootstrap.endpoints = {c.spec.bootstrap.token};
  c.spec.peers = c.spec.clients = transport_of(w.value("tls", "off"));
}

const char* kind_name(OperationKind kind) {
  return kind == OperationKind::kAddMember ? "add" : kind == OperationKind::kRemoveMember ? "remove" : "recover";
}

// "demo-a:Ma:Va:1" and further flags behind colons.
JournalMember journal_member(const std::string& word) {
  std::istringstream parts(word);
  JournalMember m;
  std::string id, flag;
  std::getline(parts, m.name, ':');
  std::getline(parts, m.member_uid, ':');
  std::getline(parts, m.volume_uid, ':');
  std::getline(parts, id, ':');
  m.id = MemberId(static_cast<uint64_t>(std::atoll(id.c_str())));
  m.started = static_cast<bool>(m.id);
  while (std::getline(parts, flag, ':')) {
    if (flag == "joined") m.joined = true;
    if (flag == "fresh") m.started = false;
    if (flag == "started") m.started = true;
    if (flag == "behind") m.left_behind = true;
    if (flag == "outside") m.outside = m.joined = true;
    if (flag == "updating") m.updating = true;
    if (flag.starts_with("served=")) m.served.emplace().image = flag.substr(7);
    if (flag.starts_with("placed=")) m.placed_by = flag.substr(7);
  }
  return m;
}

void journal_line(Words& w, Observed* o) {
  Journal& journal = o->cluster.journal;
  journal = Journal{};
  if (w.take("none")) return;
  journal.recorded = true;
  journal.token = o->cluster.name + "-" + o->cluster.uid;
  journal.target = o->cluster.spec;
  journal.target.image = w.value("image", o->cluster.spec.image);
  journal.target.replicas = static_cast<int>(w.number("replicas", o->cluster.spec.replicas));
  journal.target.storage_size_bytes = w.number("size", o->cluster.spec.storage_size_bytes);
  journal.target.peers = journal.target.clients = transport_of(w.value("tls", transport_name(o->cluster.spec.peers)));
  journal.target.storage_class = w.value("class", o->cluster.spec.storage_class);
  journal.target.scheduling = w.value("scheduling", o->cluster.spec.scheduling);
  o->cluster.spec.quota_bytes = journal.target.quota_bytes = w.number("quota", 0);
  o->cluster.spec.grown = journal.target.grown = w.take("grown");
  journal.resizes = w.take("resizes");
  journal.credential = w.value("credential", "");
  journal.secrets = w.take("secrets") || journal.target.peers != Transport::kPlain;
  journal.cluster_id = ClusterId(static_cast<uint64_t>(w.number("id", 0)));
  journal.operations = static_cast<uint64_t>(w.number("operations", 0));
  for (const OperationKind kind :
       {OperationKind::kAddMember, OperationKind::kRemoveMember, OperationKind::kRecoverQuorum}) {
    const std::string member = w.value(kind_name(kind), "");
    if (member.empty()) continue;
    journal.operation =
        Operation{kind, member, w.value("reason", "ScaledUp"), 0, w.value("survivor", ""), w.value("replaces", "")};
    if (kind == OperationKind::kAddMember) {
      journal.operation->deadline_ms = o->now_ms + w.number("deadline", 600) * 1000;
    }
  }
  for (std::string former; !(former = w.value("former", "")).empty();) {
    const size_t colon = former.find(':');
    const std::string id = colon == std::string::npos ? "0" : former.substr(colon + 1);
    journal.former.push_back(
        {former.substr(0, colon), MemberId(static_cast<uint64_t>(std::atoll(id.c_str()))), former.ends_with(":kept")});
  }
  while (!w.words.empty()) journal.members.push_back(journal_member(w.take_first()));
}

void member_line(Words& w, Observed* o) {
  const std::string name = w.take_first();
  if (w.take("gone")) return drop(o->members, name);
  Member& m = slot(o->members, name);
  m.name = name;
  m.uid = w.value("uid", "M" + letter(name));
  m.resource_version = "1";
  m.owner_uid = w.value("owner", o->cluster.uid);
  m.terminating = w.take("terminating");
  m.has_finalizer = !w.take("nofinalizer");
}

void volume_line(Words& w, Observed* o) {
  const std::string member = w.take_first();
  if (w.take("gone")) return drop(o->volumes, volume_name(member));
  Volume& v = slot(o->volumes, volume_name(member));
  v.name = volume_name(member);
  v.uid = w.value("uid", "V" + letter(member));
  v.resource_version = "1";
  v.member_uid = w.value("of", "M" + letter(member));
  v.cluster_uid = w.value("in", o->cluster.uid);
  v.terminating = w.take("terminating");
  const Target& target = o->cluster.journal.recorded ? o->cluster.journal.target : o->cluster.spec;
  v.asked_bytes = v.requested_bytes = w.number("size", target.storage_size_bytes);
  v.capacity_bytes = w.number("capacity", v.requested_bytes);
  v.storage_class = w.value("class", target.storage_class);
  const std::string phase = w.value("phase", "Bound");
  v.phase = phase == "Lost" ? VolumePhase::kLost : phase == "Pending" ? VolumePhase::kPending : VolumePhase::kBound;
}

void pod_line(Words& w, Observed* o) {
  const std::string name = w.take_first();
  if (w.take("gone")) return drop(o->pods, name);
  Pod& p = slot(o->pods, name);
  p.name = name;
  p.uid = w.value("uid", "P" + letter(name));
  p.resource_version = "1";
  p.owner_uid = w.value("of", "M" + letter(name));
  p.terminating = w.take("terminating");
  p.phase = w.take("Pending")     ? PodPhase::kPending
            : w.take("Failed")    ? PodPhase::kFailed
            : w.take("Succeeded") ? PodPhase::kSucceeded
                                  : PodPhase::kRunning;
  w.take("Running");
  p.ready = w.take("ready");
  const Journal& journal = o->cluster.journal;
  Target target = journal.recorded ? target_of(journal, name) : o->cluster.spec;
  target.scheduling = w.value("scheduling", target.scheduling);
  target.image = w.value("image", target.image);
  p.template_id = template_id(target);
  p.problem = w.value("problem", "");
  p.cause = w.value("cause", p.problem.starts_with("CrashLoopBackOff") ? "ContainerCrashed" : "");
  p.node = w.value("node", "");
  p.created_ms = o->now_ms - w.number("age", 60) * 1000;
  p.gone_by_ms = p.terminating ? o->now_ms + 30'000 - w.number("overdue", 0) * 1000 : 0;
  p.restarts = static_cast<int>(w.number("restarts", 0));
  p.data_lost = w.take("lost");
  p.voter = !w.take("learner");
  p.state_fixed = w.take("fixed");
  // As the operator made it.
  bool as_new = has_initial_members(journal);
  for (const JournalMember& m : journal.members) as_new &= m.name != name || (!m.started && !m.joined);
  p.state = w.take("new") || as_new ? StartState::kNew : StartState::kExisting;
  if (w.take("existing")) p.state = StartState::kExisting;
  p.certificates = target.peers == Transport::kPlain ? "" : w.value("certificates", "1");
}

Status service_line(Words& w, Observed* o) {
  const std::string which = w.take_first();
  if (which != "peer" && which != "client") return invalid_argument("expected \"service peer\" or \"service client\"");
  std::optional<Service>& service = which == "peer" ? o->peer_service : o->client_service;
  service.reset();
  if (w.take("gone")) return {};
  service.emplace();
  service->uid = which == "peer" ? "Speer" : "Sclient";
  service->resource_version = "1";
  service->owner_uid = w.value("owner", o->cluster.uid);
  service->terminating = w.take("terminating");
  service->as_wanted = !w.take("drift");
  return {};
}

void budget_line(Words& w, Observed* o) {
  o->budget.reset();
  if (w.take("gone")) return;
  o->budget.emplace();
  o->budget->uid = "B";
  o->budget->resource_version = "1";
  o->budget->owner_uid = w.value("owner", o->cluster.uid);
  o->budget->terminating = w.take("terminating");
  o->budget->as_wanted = !w.take("drift");
  o->budget->min_available = static_cast<int>(w.number("min", 2));
}

// Times in days from now.
void certificates_line(Words& w, Observed* o) {
  constexpr TimeMs kDayMs = 86'400'000;
  const auto days = [&](const char* key, int64_t otherwise) { return o->now_ms + w.number(key, otherwise) * kDayMs; };
  Certificates& c = o->certificates = {};
  c.generates_ca = !w.take("given");
  c.overlap_ms = kDayMs;
  c.error = w.value("error", "");
  c.request_outdated = w.take("unrequested");
  const std::string signs = w.value("authority", "A");
  if (signs != "none") c.authorities = {signs};
  const OwnedObject there{"X", "1", w.value("owner", o->cluster.uid), false};
  if (signs != "none" && c.generates_ca) c.ca_secret = there;
  c.ca_rotation_ms = days("renewed", 3000);
  c.requested_by = w.value("for", "");
  if (w.take("none")) return;
  c.members = c.clients = there;
  c.clients_up_to_date = !w.take("drift");
  for (std::string id; !(id = w.value("trusts", "")).empty();) {
    const size_t colon = id.find(':');
    const bool always = colon == std::string::npos;
    c.trusted.push_back({id.substr(0, colon), always ? 0 : o->now_ms - std::atoll(&id[colon + 1]) * 3'600'000});
  }
  if (c.trusted.empty()) c.trusted = {{signs, 0}};
  c.in_use_since_ms = days("shown", -10);
  c.due_ms = w.take("due") ? 0 : days("due", 50);
  c.ends_ms = days("ends", 80);
}

void registry_line(Words& w, Observed* o) {
  if (w.take("refused")) {
    o->registry = {false, "HTTP status 401", 0, true};
    return;
  }
  if (w.take("full")) {
    o->registry = {.error = kOthersRegistered, .full = true};
    return;
  }
  if (!w.take("cluster")) {
    o->registry = {!w.take("failed"), "", static_cast<int>(w.number("size", 0))};
    if (!o->registry.answered) o->registry.error = "deadline";
    return;
  }
  o->registry_cluster.reset();
  if (w.take("gone")) return;
  const std::string owner = w.value("owner", o->cluster.uid);
  o->registry_cluster = RegistryCluster{"R", "1", owner, w.take("terminating"), !w.take("starting"),
                                        !w.take("outdated")};
}

void endpoint_line(Words& w, Observed* o) {
  const std::string name = w.take_first();
  if (w.take("gone")) return drop(o->endpoints, name);
  Endpoint& e = slot(o->endpoints, name);
  e.name = name;
  const int64_t silent = w.number("silent", -1);
  if (silent >= 0) {
    e.unknown_since_ms = o->now_ms - silent * 1000;
    e.error = w.value("error", "refused");
    return;
  }
  e.answered = true;
  e.member_id = MemberId(static_cast<uint64_t>(w.number("id", 0)));
  e.cluster_id = ClusterId(static_cast<uint64_t>(w.number("cluster", 7)));
  e.leader_id = MemberId(static_cast<uint64_t>(w.number("leader", 0)));
  e.term = Term(2);
  e.applied = Index(static_cast<uint64_t>(w.number("applied", 100)));
  e.learner = w.take("learner");
  e.corrupt = w.take("corrupt");
  e.version = w.value("version", "3.7.1");
  e.db_size_bytes = w.number("db", 20480);
}

// Who lists members takes writes, unless a line "writes failed" behind it says otherwise.
void list_line(Words& w, Observed* o) {
  o->member_list = MemberList{};
  o->write_probe = WriteProbe{};
  if (w.take("none")) return;
  o->member_list.asked = o->write_probe.asked = true;
  if (w.take("failed")) {
    o->member_list.error = o->write_probe.error = "deadline";
    return;
  }
  o->write_probe.answered = true;
  o->member_list.answered = true;
  const bool tls = w.take("https") || o->cluster.journal.target.peers == Transport::kTls;
  while (!w.words.empty()) {
    const std::string word = w.take_first();
    const size_t equals = word.find('=');
    ListedMember m;
    m.name = word.substr(0, equals);
    const Target& target = o->cluster.journal.target;
    m.peer_urls = {peer_url(o->cluster.name_space, o->cluster.name, m.name, target.bootstrap.cluster_domain, tls)};
    m.id = MemberId(static_cast<uint64_t>(std::atoll(word.substr(equals + 1).c_str())));
    m.learner = word.back() == '?';
    o->member_list.members.push_back(std::move(m));
  }
}

RequestKind request_kind(const std::string& task) {
  return task == "moveLeader"           ? RequestKind::kMoveLeader
         : task == "replaceMember"      ? RequestKind::kReplaceMember
         : task == "rotateCertificates" ? RequestKind::kRotateCertificates
                                        : RequestKind::kRecoverQuorum;
}

// "operation o1 moveLeader demo-b": a FairleadOperation.
void request_line(Words& w, Observed* o) {
  const std::string name = w.take_first();
  if (w.take("gone")) return drop(o->requests, name);
  Request& q = slot(o->requests, name);
  q.name = name;
  q.uid = "O" + name;
  q.resource_version = "1";
  q.kind = request_kind(w.take_first());
  q.member = w.take_first();
  q.created_ms = o->now_ms - w.number("age", 1) * 1000;
  const int64_t finished = w.number("finished", -1);
  q.finished_ms = finished < 0 ? 0 : o->now_ms - finished * 1000;
  q.kept_ms = w.number("ttl", 86400) * 1000;
}

std::string rules_text(const std::vector<int>& rules) {
  std::string text = "rules";
  for (const int rule : rules) text += " " + std::to_string(rule);
  return text;
}

std::string journal_text(const Journal& journal) {
  std::string text = "journal";
  for (const JournalMember& m : journal.members) {
    text += " " + m.name;
    if (m.bound()) text += ":" + m.member_uid + ":" + m.volume_uid;
    if (m.id) text += ":" + std::to_string(m.id.value);
    if (m.joined) text += ":joined";
    if (m.id && !m.started) text += ":fresh";
    if (m.placed_by) text += ":placed=" + *m.placed_by;
    if (m.served) text += ":served=" + m.served->image;
    if (m.updating) text += ":updating";
    if (m.left_behind) text += ":behind";
    if (m.outside) text += ":outside";
  }
  for (const FormerMember& f : journal.former) {
    text += " former=" + f.name + ":" + std::to_string(f.id.value) + (f.keep_volume ? ":kept" : "");
  }
  text += " image=" + journal.target.image + " replicas=" + std::to_string(journal.target.replicas) +
          " token=" + journal.token;
  if (journal.target.grown || journal.resizes) {
    text += " size=" + std::to_string(journal.target.storage_size_bytes) +
            " quota=" + std::to_string(journal.target.quota_bytes);
  }
  if (journal.resizes) text += " resizes";
  if (!journal.target.storage_class.empty()) text += " class=" + journal.target.storage_class;
  if (!journal.target.scheduling.empty()) text += " scheduling=" + journal.target.scheduling;
  if (journal.target.peers != Transport::kPlain) text += std::string(" tls=") + transport_name(journal.target.peers);
  if (journal.secrets) text += " secrets";
  if (!journal.credential.empty()) text += " credential=" + journal.credential;
  if (journal.cluster_id) text += " id=" + std::to_string(journal.cluster_id.value);
  if (journal.operations != 0) text += " operations=" + std::to_string(journal.operations);
  if (journal.operation) {
    const Operation& op = *journal.operation;
    text += std::string(" ") + kind_name(op.kind) + "=" + op.member + " reason=" + op.reason;
    if (!op.survivor.empty()) text += " survivor=" + op.survivor;
    if (!op.replaces.empty()) text += " replaces=" + op.replaces;
  }
  return text;
}

std::string action_text(const Action& a) {
  std::string text = describe(a.change);
  std::visit(
      [&](const auto& c) {
        if constexpr (std::is_base_of_v<ObjectRef, std::decay_t<decltype(c)>>) {
          if (!c.uid.empty()) text += " uid=" + c.uid;
        }
        if constexpr (requires { c.member_uid; }) text += " uid=" + c.member_uid;
        if constexpr (requires { c.state; }) {
          text += std::string(" state=") + (c.state == StartState::kNew ? "new" : "existing") + (c.voter ? "" : " learner");
        }
        if constexpr (requires { c.volume_uid; }) text += " volume=" + c.volume_uid;
        if constexpr (requires { c.survivor; }) {
          if (!c.survivor.empty()) text += " survivor=" + c.survivor;
        }
        if constexpr (requires { c.size_bytes; }) text += " size=" + std::to_string(c.size_bytes);
        if constexpr (requires { c.token; }) text += " token=" + c.token;
        if constexpr (requires { c.size; }) text += " size=" + std::to_string(c.size);
        if constexpr (requires { c.authorities; }) {
          for (const std::string& id : c.authorities) text += " trusts=" + id;
        }
        if constexpr (requires { c.renew; }) text += c.renew ? " renew" : "";
        if constexpr (requires { c.tls; }) text += c.tls ? " https" : " http";
        if constexpr (requires { c.min_available; }) text += " min=" + std::to_string(c.min_available);
        if constexpr (requires { c.via; }) text += " via=" + c.via;
        if constexpr (requires { c.id; }) text += " id=" + std::to_string(c.id.value);
        if constexpr (requires { c.replaces; }) {
          if (c.replaces) text += " replaces=" + std::to_string(c.replaces.value);
        }
      },
      a.change);
  text += "\n  " + a.reason + ": " + a.text + "\n  " + rules_text(a.rules) + "\n";
  if (const auto* w = std::get_if<WriteJournal>(&a.change)) text += "  " + journal_text(w->journal) + "\n";
  return text;
}

}  // namespace

Observed empty_observed() {
  Observed o;
  o.now_ms = kNow;
  o.random_suffixes = {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"};
  return o;
}

Observed formed_observed(int members) {
  Observed o = empty_observed();
  const std::string names[] = {"demo-a", "demo-b", "demo-c", "demo-d", "demo-e", "demo-f", "demo-g"};
  const auto run = [&o](const std::string& line) {
    CHECK(apply_line(line, &o).is_ok(), "a built-in scenario line failed to parse");
  };
  run("cluster demo replicas=" + std::to_string(members));
  std::string journal = "journal id=7", list = "list";
  for (int i = 0; i < members; ++i) {
    const std::string x = letter(names[i]), id = std::to_string(i + 1);
    journal += " " + names[i] + ":M" + x + ":V" + x + ":" + id;
    list += " " + names[i] + "=" + id;
  }
  run(journal);
  run(list);
  for (int i = 0; i < members; ++i) {
    run("member " + names[i]);
    run("volume " + names[i]);
    run("pod " + names[i] + " Running ready");
    run("endpoint " + names[i] + " leader=1 id=" + std::to_string(i + 1));
  }
  run("service peer");
  run("service client");
  run("budget min=" + std::to_string(members <= 2 ? members - 1 : quorum(members)));
  return o;
}

void label_volumes(Observed* o) {
  for (;;) {
    const std::optional<Action> action = plan(*o).action;
    const auto* label = action ? std::get_if<LabelVolume>(&action->change) : nullptr;
    if (label == nullptr) return;
    for (Volume& v : o->volumes)
      if (v.name == label->name) v.labels = label->labels;
  }
}

Status apply_line(const std::string& line, Observed* o) {
  Words w;
  std::istringstream stream(line);
  for (std::string word; stream >> word;) w.words.push_back(word);
  const std::string verb = w.take_first();
  if (verb == "reset") {
    *o = empty_observed();
  } else if (verb == "formed") {
    *o = formed_observed(std::atoi(w.take_first().c_str()));
  } else if (verb == "cluster") {
    cluster_line(w, o);
  } else if (verb == "journal") {
    journal_line(w, o);
  } else if (verb == "member") {
    member_line(w, o);
  } else if (verb == "volume") {
    volume_line(w, o);
  } else if (verb == "pod") {
    pod_line(w, o);
  } else if (verb == "service") {
    RETURN_IF_ERROR(service_line(w, o));
  } else if (verb == "budget") {
    budget_line(w, o);
  } else if (verb == "endpoint") {
    endpoint_line(w, o);
  } else if (verb == "auth") {
    o->auth = {w.take("wanted"),  w.value("error", ""), w.value("secret", ""),
               !w.take("silent"), w.take("enabled"),    w.take("accepted")};
  } else if (verb == "certificates") {
    certificates_line(w, o);
  } else if (verb == "registry") {
    registry_line(w, o);
  } else if (verb == "list") {
    list_line(w, o);
  } else if (verb == "writes") {  // "writes failed": members are listed, and no write comes through
    o->write_probe.answered = !w.take("failed");
    o->write_probe.error = o->write_probe.answered ? "" : "deadline";
    o->write_probe.fence = static_cast<uint64_t>(w.number("fence", 0));
  } else if (verb == "operation") {
    request_line(w, o);
  } else if (verb == "refused") {  // "refused ApplyBudget demo": none without words
    o->refusals.clear();
    const bool forever = w.take("unsupported");  // by the class of the volumes
    if (w.words.size() != 2) return invalid_argument("expected \"refused ACTION OBJECT\"");
    o->refusals.push_back({w.words[0] + " " + w.words[1],
                           forever ? "the storageclass must support resize" : "the API server refuses it"});
    w.words.clear();
  } else {
    return invalid_argument("unknown word \"" + verb + "\" in: " + line);
  }
  if (!w.words.empty()) return invalid_argument("unknown word \"" + w.words[0] + "\" in: " + line);
  return {};
}

std::string to_text(const Decision& d, TimeMs now_ms) {
  std::string text;
  if (d.action) {
    text += action_text(*d.action);
  } else {
    text += "nothing: " + d.why + "\n";
    if (!d.rules.empty()) text += "  " + rules_text(d.rules) + "\n";
    if (d.wake_at_ms != 0) text += "  wake in " + std::to_string((d.wake_at_ms - now_ms) / 1000) + " s\n";
  }
  const Report& r = d.report;
  text += "status replicas=" + std::to_string(r.replicas) + " ready=" + std::to_string(r.ready_replicas) +
          " voters=" + std::to_string(r.voters) + " leader=" + (r.leader.empty() ? "-" : r.leader) +
          " version=" + (r.version.empty() ? "-" : r.version) + "\n";
  for (const Condition& c : r.conditions) {
    if (c.type == "SpaceAvailable" && c.status != Truth::kFalse) continue;
    if (c.type == "VolumesProtected" || (c.type == "EarlierData" && c.status != Truth::kTrue)) continue;
    text += "  " + c.type + "=" + std::string(truth_name(c.status)) + " " + c.reason;
    if (c.type == "Ready" || c.type == "SpecAccepted") text += ": " + c.message;
    text += "\n";
  }
  for (const MemberReport& m : r.members) text += "  " + m.name + ": " + m.reason + "\n";
  for (const RequestReport& q : r.requests) text += "  operation " + q.name + ": " + q.reason + ": " + q.message + "\n";
  return text;
}

}  // namespace fairlead::plan
