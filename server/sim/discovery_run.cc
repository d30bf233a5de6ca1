#include "server/sim/discovery_run.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/text.h"
#include "server/discovery/http_call.h"
#include "server/discovery/rendezvous.h"
#include "server/discovery/token.h"
#include "server/discovery/token_url.h"
#include "server/io/sim/world.h"
#include "server/member/member.h"

namespace fairlead::sim {
namespace {

using discovery::PeerMap;
using io::kMillisecond;
using io::kSecond;
using io::sim::End;

constexpr size_t kKeepers = 3;  // the members that keep the token
constexpr const char* kDataDir = "/vol/data";
constexpr io::Nanos kFaultsTime = 8 * kSecond;
constexpr io::Nanos kPauseMax = 9 * kSecond;  // longer than a request may take
constexpr io::Nanos kSettleMax = 180 * kSecond;
// The longest back-off, the three requests of a listing with its authentication or of a registration, and a pause.
constexpr io::Nanos kSilenceMax = discovery::kBackoffMax + 21 * kSecond + kPauseMax;
constexpr io::Nanos kCheckInterval = 100 * kMillisecond;

enum class Way : uint8_t { kUrlOfKeys, kTokenOfKeys, kUrlOfService, kTokenOfService, kSrv, kStatic };
constexpr std::array<const char*, 6> kWayNames = {
    "URL in v2 keys", "token in v3 keys", "URL of the service", "token of the service", "SRV", "static"};

// A logger that records when its process last logged.
class ActivityLogger final : public io::Logger {
 public:
  void log(io::LogLevel level, std::string_view message, std::initializer_list<io::Field> fields) override {
    if (level == io::LogLevel::kDebug) return;
    on_line(message);
    inner->log(level, message, fields);
  }
  bool enabled(io::LogLevel level) const override { return level != io::LogLevel::kDebug; }

  io::Logger* inner = nullptr;
  std::function<void(std::string_view message)> on_line;
};

class Names final : public discovery::Resolver {
 public:
  Result<std::vector<discovery::SrvRecord>> srv(const std::string& name) override {
    if (!answers()) return unavailable("lookup " + name + ": no answer");
    if (!name.starts_with("_etcd-server._tcp.")) return not_found("lookup " + name + ": no such host");
    if (!records.empty()) std::rotate(records.begin(), records.begin() + 1, records.end());  // as name servers do
    return records;
  }
  Result<std::vector<std::string>> addresses(const std::string& host, const std::string& port) override {
    if (!answers()) return unavailable("resolve " + host + ": no answer");
    return std::vector{host + ":" + port};
  }

  std::vector<discovery::SrvRecord> records;
  std::function<bool()> answers;
};

class Buggy final : public discovery::Registry {
 public:
  Buggy(std::unique_ptr<Registry> inner, DiscoveryBug bug, std::string own_id)
      : inner_(std::move(inner)), bug_(bug), own_id_(std::move(own_id)) {}

  void read(Listed done) override {
    inner_->read([this, done](Result<discovery::Listing> listing) {
      if (!listing.is_ok() && bug_ == DiscoveryBug::kNoTimeout) return;
      if (listing.is_ok() && bug_ == DiscoveryBug::kOwnEntryFirst)
        for (discovery::Entry& entry : listing->entries) entry.created = entry.id == own_id_ ? 1 : entry.created;
      done(std::move(listing));
    });
  }
  void create(const discovery::Entry& entry, Done done) override { inner_->create(entry, std::move(done)); }
  void wait(uint64_t index, Done done) override { inner_->wait(index, std::move(done)); }
  void close() override { inner_->close(); }
  std::string token() const override { return inner_->token(); }
  std::string command_to_set_size() const override { return {}; }
  std::string command_to_remove(const std::string&) const override { return {}; }

 private:
  std::unique_ptr<Registry> inner_;
  DiscoveryBug bug_;
  std::string own_id_;
};

struct Machine {
  enum class Phase : uint8_t { kDown, kStarting, kServes, kProxy, kEnded };

  std::string name, address;
  bool keeper = false;
  bool listed = false;  // in the static list and the SRV records
  io::sim::HostId host = 0;
  Phase phase = Phase::kDown;
  bool wiped = false;
  io::Nanos spoke_at = 0;
  ActivityLogger logger;
  io::World world;
  std::unique_ptr<discovery::Rendezvous> rendezvous;
  std::unique_ptr<server_member::Member> member;

  std::string peer_url() const { return "http://" + address + ":2380"; }
  std::string client_url() const { return "http://" + address + ":2379"; }
};
using Phase = Machine::Phase;

class Run {
 public:
  Run(uint64_t seed, DiscoveryBug bug, bool trace) : bug_(bug), trace_(trace), sim_(seed) {
    way_ = static_cast<Way>(prng().chance(0.85) ? prng().below(4) : 4 + prng().below(2));
    size_ = std::array<size_t, 5>{1, 3, 3, 3, 5}.at(prng().below(5));
    may_wipe_ = has_token() && prng().chance(0.3);
    token_vanishes_ = has_token() && prng().chance(0.1);
    sim_.net_faults.delay = prng().between(1, 30) * kMillisecond;
    sim_.set_log(trace ? io::LogLevel::kInfo : io::LogLevel::kFatal, trace);
    if (has_token())
      for (size_t i = 0; i < kKeepers; ++i) add_machine("keeper", "10.0.1.", i).keeper = true;
    for (size_t i = 0; i < size_ + 1; ++i) add_machine("server", "10.0.0.", i).listed = i < size_;
    for (const Machine& m : machines_)
      if (m.listed) names_->records.push_back({m.address, 2380});
    names_->answers = [this] { return !faulty_ || prng().chance(0.8); };
    admin_ = sim_.add_host("10.0.2.1");
    admin_world_ = sim_.start_process(admin_);
    sim_.on_process_end = [this](io::sim::HostId host, End) { on_process_end(machines_.at(host)); };
  }

  ~Run() {
    admin_call_.reset();
    for (Machine& m : machines_) sim_.end_process(m.host, End::kKill);
    sim_.on_process_end = nullptr;
  }

  DiscoveryOutcome run() {
    note(kWayNames.at(static_cast<size_t>(way_)));
    if (has_token()) make_token();
    faulty_ = true;
    for (Machine& m : machines_)
      if (!m.keeper) after(prng().chance(0.5) ? 0 : prng().between(0, 5 * kSecond), [this, &m] { start(m); });
    if (token_vanishes_ && !has_service()) after(prng().between(0, 4 * kSecond), [this] { delete_token(); });
    next_fault();
    run_until(kFaultsTime, [] { return false; });
    faulty_ = false;
    sim_.heal_all_links();
    for (Machine& m : machines_) sim_.disk(m.host).crash_at_operation(0, false);
    if (!run_until(kSettleMax, [this] { return all_are_settled(); }) && failure_.empty()) check_those_left();
    return {failure_, counts_, sim_.scheduler().trace_hash()};
  }

 private:
  io::sim::Prng& prng() { return sim_.prng(); }
  bool has_token() const { return way_ != Way::kSrv && way_ != Way::kStatic; }
  bool has_service() const { return way_ == Way::kUrlOfService || way_ == Way::kTokenOfService; }
  bool has_url() const { return way_ == Way::kUrlOfKeys || way_ == Way::kUrlOfService; }

  void after(io::Nanos delay, std::function<void()> action) {
    sim_.scheduler().after(delay, nullptr, "discovery", std::move(action));
  }

  void note(const std::string& what, const std::string& who = "") {
    ++counts_[what];
    if (trace_)
      std::fprintf(stderr, "%.6f -- %s %s\n", static_cast<double>(sim_.now()) / 1e9, what.c_str(), who.c_str());
  }

  void fail(const std::string& what) {
    if (failure_.empty()) failure_ = what;
  }

  bool run_until(io::Nanos limit, const std::function<bool()>& is_over) {
    for (const io::Nanos end = sim_.now() + limit; sim_.now() < end && failure_.empty(); sim_.run_for(kCheckInterval)) {
      if (is_over()) return true;
      for (const Machine& m : machines_)
        if (!m.keeper && m.phase == Phase::kStarting && sim_.now() - m.spoke_at > kSilenceMax)
          fail("a server hangs without logging: " + m.name);
    }
    return false;
  }

  // ---- the token

  void make_token() {
    for (Machine& m : machines_)
      if (m.keeper) start(m);
    const std::string base = machines_.at(prng().below(kKeepers)).client_url(), size = std::to_string(size_);
    token_ = has_url() ? base + "/v2/keys/discovery/t" : "t";
    std::optional<std::string> answer;
    auto keep = [&answer](std::string body) { answer = std::move(body); };
    if (has_service())
      administer("GET", base + "/new?size=" + size, "", keep);
    else if (has_url())
      administer("PUT", token_ + "/_config/size", "value=" + size, keep);
    else
      administer("POST", base + "/v3/kv/put",
                 R"({"key":")" + base64("/_etcd/registry/t/_config/size") + R"(","value":")" + base64(size) + "\"}",
                 keep);
    if (!run_until(kSettleMax, [&answer] { return answer.has_value(); }))
      return fail("failed to create the discovery token");
    if (has_service()) token_ = trimmed(has_url() ? *answer : answer->substr(answer->rfind('/') + 1));
  }

  void delete_token() {
    note("token deleted");
    auto ignore = [](const std::string&) {};
    if (has_url()) return administer("DELETE", token_ + "?recursive=true", "", ignore);
    const std::string prefix = "/_etcd/registry/t/";
    administer("POST", machines_.front().client_url() + "/v3/kv/deleterange",
               R"({"key":")" + base64(prefix) + R"(","range_end":")" + base64(prefix_end(prefix)) + "\"}", ignore);
  }

  // Retries the request until it succeeds.
  void administer(const std::string& method, const std::string& url, const std::string& body,
                  const std::function<void(std::string)>& done) {
    auto answered = [=, this](const Result<net::HttpResponse>& response) {
      if (!failure_.empty()) return;
      if (response.is_ok() && response->status / 100 == 2) return done(std::string(response->body.view()));
      after(500 * kMillisecond, [=, this] { administer(method, url, body, done); });
    };
    sim_.post(admin_, [=, this] {
      admin_call_ = std::make_unique<discovery::HttpCall>(
          admin_world_, discovery::HttpRoute(), discovery::HttpRequest{method, *parse_url(url), body, "", 5 * kSecond},
          answered);
    });
  }

  // ---- a process, as server/main runs it

  Machine& add_machine(const std::string& kind, const std::string& network, size_t number) {
    Machine& m = machines_.emplace_back();
    m.name = kind + std::to_string(number + 1);
    m.address = network + std::to_string(number + 1);
    m.host = sim_.add_host(m.address);
    sim_.disk(m.host).make_durable_dir("/vol");
    m.logger.on_line = [this, &m](std::string_view message) { on_log_line(m, message); };
    return m;
  }

  void start(Machine& m) {
    if (m.phase != Phase::kDown) return;
    m.phase = Phase::kStarting;
    m.spoke_at = sim_.now();
    m.world = sim_.start_process(m.host);
    m.logger.inner = std::exchange(m.world.log, &m.logger);
    if (faulty_ && !m.keeper && prng().chance(0.25)) {
      sim_.set_crash_point_end(prng().chance(0.5) ? End::kKill : End::kPowerCut);
      const bool before = prng().chance(0.5);
      sim_.disk(m.host).crash_at_operation(1 + prng().below(prng().chance(0.5) ? 6 : 40), before);
      note("crash point set", m.name);
    }
    sim_.post(m.host, [this, &m] { bootstrap(m); });
  }

  void bootstrap(Machine& m) {
    Result<std::optional<storage::Identity>> known = storage::Store::peek(m.world, kDataDir);
    if (!known.is_ok()) return give_up(m, known.status());
    if (*known) return start_member(m, PeerMap());
    auto found = [this, &m](Result<PeerMap> members) {
      if (discovery::is_cluster_full(members.status())) return meet(m, std::nullopt, proxy_of(m));
      m.listed || m.keeper || has_token() ? start_member(m, members) : proxy_of(m)(members);
    };
    if (m.keeper || way_ == Way::kStatic) {
      PeerMap members;
      for (const Machine& other : machines_)
        if (m.keeper ? other.keeper : other.listed) members[other.name] = {other.peer_url()};
      return found(members);
    }
    if (way_ == Way::kSrv)
      return discovery::find_srv_peers(m.world, {names_, m.world.workers},
                                       {"example.com", "", m.name, {m.peer_url()}, 0, m.listed}, found);
    auto id_of = [this](const std::vector<std::string>& urls) { return state::bootstrap_member_id(urls, token_); };
    discovery::Candidate candidate{m.name, {m.peer_url()}, id_of, kDataDir};
    if (bug_ == DiscoveryBug::kClaimNotNeeded)
      (void)discovery::Claim(*m.world.disk, kDataDir, candidate.entry().id).make();
    meet(m, candidate, found);
  }

  void meet(Machine& m, std::optional<discovery::Candidate> candidate, discovery::PeersFound found) {
    std::unique_ptr<discovery::Registry> registry;
    if (has_url()) {
      registry = *discovery::registry_of_url(m.world, {.url = token_});
    } else {
      discovery::TokenRequest request{.token = token_};
      for (size_t i = 0; i < kKeepers; ++i)
        request.endpoints.push_back(machines_[(m.host + i) % kKeepers].client_url());
      registry = discovery::registry_of_token(m.world, std::move(request));
    }
    if (bug_ != DiscoveryBug::kNone && candidate)
      registry = std::make_unique<Buggy>(std::move(registry), bug_, candidate->entry().id);
    m.rendezvous =
        std::make_unique<discovery::Rendezvous>(m.world, std::move(registry), std::move(candidate), std::move(found));
  }

  discovery::PeersFound proxy_of(Machine& m) {
    return [this, &m](Result<PeerMap> members) {
      if (!members.is_ok()) return give_up(m, members.status());
      std::set<std::string> urls;
      for (const auto& [name, list] : *members) urls.insert(list.begin(), list.end());
      check_members(m, urls);
      m.phase = Phase::kProxy;
      note("proxy", m.name);
    };
  }

  void start_member(Machine& m, const Result<PeerMap>& members) {
    if (!members.is_ok()) return give_up(m, members.status());
    server_member::Settings settings;
    node::Config& config = settings.node;
    config.name = m.name;
    config.data_dir = kDataDir;
    config.advertise_client_urls = {m.client_url()};
    config.initial_cluster = *members;
    config.initial_cluster_token = m.keeper ? "keepers" : token_;
    config.log_first_segment_bytes = 64 << 10;
    config.log_segment_bytes = 256 << 10;
    config.free_space_floor_bytes = config.ballast_bytes = 0;
    settings.listeners.peer.endpoints.push_back({m.address + ":2380"});
    settings.listeners.client.endpoints.push_back({m.address + ":2379"});
    if (m.keeper && has_service()) {
      settings.discovery_service.emplace();
      if (token_vanishes_) settings.discovery_service->token_ttl = 3 * kSecond;
    }
    server_member::Callbacks callbacks;
    callbacks.on_ready = [this, &m](const Status& status) {
      if (!status.is_ok()) return give_up(m, status);
      m.phase = Phase::kServes;
    };
    callbacks.on_fatal = [this, &m](const Status& why) { give_up(m, why); };
    m.member = std::make_unique<server_member::Member>(m.world, std::move(settings));
    if (Status s = m.member->start(std::move(callbacks)); !s.is_ok()) return give_up(m, s);
    if (!m.keeper) check_start(m, m.member->node());
  }

  void give_up(Machine& m, const Status& why) {
    const std::string text(why.message());
    const bool lost_data = m.wiped && text.starts_with("discovery: found duplicate id");
    const bool lost_token = token_vanishes_ && (text.starts_with("discovery: token not found") ||
                                                text.starts_with("discovery: size key not found") ||
                                                text.find("unknown or has expired") != std::string::npos);
    if (!lost_data && !lost_token) fail(m.name + " exited unexpectedly: " + text);
    note(lost_data ? "refused for lost data" : lost_token ? "ended for a lost token" : "ended", m.name + ": " + text);
    m.phase = Phase::kEnded;
    sim_.end_process(m.host, End::kKill);
  }

  void on_process_end(Machine& m) {
    m.rendezvous.reset();
    m.member.reset();
    if (m.phase == Phase::kEnded) return;
    m.phase = Phase::kDown;
    after(prng().between(0, 1500 * kMillisecond), [this, &m] {
      if (m.phase != Phase::kDown) return;
      if (may_wipe_ && !m.keeper && prng().chance(0.3)) {
        sim_.disk(m.host).wipe();
        sim_.disk(m.host).make_durable_dir("/vol");
        m.wiped = true;
        note("data lost", m.name);
      }
      start(m);
    });
  }

  // ---- faults

  void next_fault() {
    after(prng().between(0, 1200 * kMillisecond), [this] {
      if (!faulty_) return;
      strike(machines_.at(prng().below(machines_.size())));
      next_fault();
    });
  }

  // A bootstrap is over within a few round trips, which faults at random times would seldom hit.
  void on_log_line(Machine& m, std::string_view message) {
    m.spoke_at = sim_.now();
    if (m.keeper) return;
    if (message.starts_with("retry connecting")) note("retry", m.name);
    const bool of_discovery = message.find("discovery") != std::string_view::npos || message.starts_with("register");
    if (faulty_ && of_discovery && prng().chance(0.1))
      after(prng().between(0, 16 * sim_.net_faults.delay), [this, &m] { strike(m); });
  }

  void strike(Machine& m) {
    if (!faulty_ || !sim_.running(m.host)) return;
    switch (prng().below(8)) {
      case 0:
      case 1:
      case 2:
        note("kill", m.name);
        return sim_.end_process(m.host, End::kKill);
      case 3:
        note("power cut", m.name);
        return sim_.end_process(m.host, End::kPowerCut);
      case 4:
        note("pause", m.name);
        return sim_.pause(m.host, prng().between(0, kPauseMax));
      case 5:
        note("partition", m.name);
        return cut_off(m, true, prng().between(0, 10 * kSecond));
      default:
        note("answers lost", m.name);
        return cut_off(m, false, prng().between(0, kSecond));
    }
  }

  // In a one-way partition, requests arrive but responses are lost with their connections.
  void cut_off(Machine& m, bool both_ways, io::Nanos time) {
    for (const Machine& other : machines_) {
      if (&other == &m) continue;
      sim_.set_link(other.host, m.host, false);
      if (both_ways) sim_.set_link(m.host, other.host, false);
      after(time, [this, both_ways, a = m.host, b = other.host] {
        if (!both_ways) sim_.reset_connections(a, b);
        sim_.set_link(a, b, true);
        sim_.set_link(b, a, true);
      });
    }
  }

  // ---- checks

  void check_start(const Machine& m, const node::Node& node) {
    const storage::Identity& identity = node.store().identity();
    if (cluster_.value_or(identity.cluster) != identity.cluster)
      fail("two clusters: " + m.name + " is in " + hex(identity.cluster.value) + ", another server in " +
           hex(cluster_->value));
    cluster_ = identity.cluster;
    std::set<std::string> urls;
    for (const auto& [id, member] : node.members()) urls.insert(member.peer_urls.begin(), member.peer_urls.end());
    check_members(m, urls);
    if (stores_.emplace(identity.member, identity.store).first->second != identity.store)
      fail("a member restarted without its data: " + m.name);
    note("member started", m.name);
  }

  void check_members(const Machine& m, const std::set<std::string>& urls) {
    if (urls.size() != size_ || member_urls_.value_or(urls) != urls)
      fail("two clusters: " + m.name + " has a different member list than another server, or the wrong cluster size");
    member_urls_ = urls;
  }

  size_t servers_in(Phase phase) const {
    return static_cast<size_t>(std::count_if(machines_.begin(), machines_.end(),
                                             [phase](const Machine& m) { return !m.keeper && m.phase == phase; }));
  }

  bool all_are_settled() {
    if (servers_in(Phase::kDown) + servers_in(Phase::kStarting) > 0) return false;
    if (servers_in(Phase::kEnded) == 0 && servers_in(Phase::kServes) != size_)
      fail(std::to_string(servers_in(Phase::kServes)) + " members are serving; expected " + std::to_string(size_));
    if (servers_in(Phase::kEnded) == 0) note("cluster formed");
    return true;
  }

  // A member may still be waiting only if a majority has exited. run_until() has checked that it keeps logging.
  void check_those_left() {
    size_t members = 0;
    for (const Machine& m : machines_) members += !m.keeper && m.member ? 1 : 0;
    for (const Machine& m : machines_)
      if (!m.keeper && m.phase == Phase::kStarting && (!m.member || members > size_ / 2))
        fail(m.name + " neither serves nor exits");
    note("left without a majority");
  }

  DiscoveryBug bug_;
  bool trace_;
  Way way_ = Way::kStatic;
  size_t size_ = 0;
  bool may_wipe_ = false, token_vanishes_ = false;
  bool faulty_ = false;
  std::string token_ = "listed";  // or its URL
  std::shared_ptr<Names> names_ = std::make_shared<Names>();
  std::deque<Machine> machines_;  // by host: the keepers, if any, then the servers
  io::sim::HostId admin_ = 0;
  io::World admin_world_;
  std::unique_ptr<discovery::HttpCall> admin_call_;
  std::optional<ClusterId> cluster_;
  std::optional<std::set<std::string>> member_urls_;
  std::map<MemberId, StoreId> stores_;
  std::string failure_;
  std::map<std::string, uint64_t> counts_;
  io::sim::SimWorld sim_;
};

}  // namespace

DiscoveryOutcome run_discovery_seed(uint64_t seed, DiscoveryBug bug, bool trace) { return Run(seed, bug, trace).run(); }

}  // namespace fairlead::sim
