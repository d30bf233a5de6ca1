#include "server/sim/site.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;

ClusterConfig site_config(io::sim::Prng& prng) {
  ClusterConfig c;
  c.heartbeat = prng.between(50, 100) * kMillisecond;
  c.election = c.heartbeat * prng.between(5, 10);
  c.checkpoint_tail_bytes = size_t{4 << 10} << prng.below(4);
  c.checkpoint_log_bytes = 32 << 10;
  c.log_first_segment_bytes = c.log_segment_bytes = 64 << 10;
  c.log_keep_bytes = 0;
  c.value_cache_bytes = size_t{1 << 10} << prng.below(10);
  c.tombstone_bytes_max = prng.below(200);
  c.cleaner.dead_bytes_min = 256;
  c.cleaner.look_interval = prng.between(200, 2000) * kMillisecond;
  if (prng.chance(0.3)) c.corrupt_check_interval = 3 * kSecond;
  if (prng.chance(0.5)) c.lease_checkpoint_interval = kSecond;
  return c;
}

bool at_rest(const node::Node* node) {
  return node != nullptr && !node->keyspace().applying() && !node->keyspace().unloaded();
}

}  // namespace

Site::Site(uint64_t seed, bool trace, Counters* counters, std::function<void(const std::string&)> fail)
    : prng_(seed ^ 0x517E),
      fail_(std::move(fail)),
      cluster_(seed, site_config(prng_), counters),
      nemesis_(&cluster_, counters, false),
      disks_(&cluster_, counters, false),
      changes_members_(prng_.chance(0.3)),
      guests_(&cluster_, counters, changes_members_),
      host_(cluster_.world().add_host("10.0.9.1")),
      world_(cluster_.world().start_process(host_)),
      distance_(prng_.chance(0.3) ? 100 * kMillisecond : 0) {
  cluster_.trace = nemesis_.trace = disks_.trace = guests_.trace = trace;
  guests_.on_wrong = fail_;
  if (trace) cluster_.world().set_log(io::LogLevel::kInfo, true);
  cluster_.adjust = [bytes = size_t{512} << prng_.below(6)](size_t, node::Config& config) {
    config.request_bytes_max = bytes;
  };
  cluster_.on_gave_up = [this](const Cluster::GaveUp& g) {
    if (Guests::is_guest(g.member)) return guests_.gave_up(g);
    if (g.why.message().find("Input/output error") == std::string_view::npos && !disks_.explains(g.member, g.why))
      fail_(Cluster::name(g.member) + " exited with a fatal error: " + g.why.to_string());
  };
  cluster_.on_ending = [this](size_t, const node::Node& node) { observe(node); };
  cluster_.on_ended = [this](size_t member, io::sim::End) {
    Guests::is_guest(member) ? guests_.ended(member) : nemesis_.member_ended(member);
  };
  for (size_t m = 0; m < kMembers; ++m) cluster_.start(m);
}

Site::~Site() {
  clients_ = {};
  cluster_.world().end_process(host_, io::sim::End::kKill);
}

void Site::start_faults() {
  faulty_ = true;
  if (prng_.chance(0.6)) nemesis_.start();
  if (prng_.chance(0.2) && !changes_members_) disks_.start();
  guests_.start();
}

void Site::stop_faults() {
  faulty_ = false;
  unreachable_until_ = 0;
  nemesis_.calm();
  disks_.calm();
  guests_.calm();
}

Site::Response Site::call(size_t member, const std::string& method, const std::string& request) {
  const auto pending = [] { return std::make_shared<Response::element_type>(); };
  const auto send = [&](io::Nanos delay, const Response& to) {
    cluster_.world().scheduler().after(distance_ + delay, nullptr, "site.request", [=, this] {
      cluster_.world().post(host_, [=, this] { deliver(member, method, request, to); });
    });
  };
  Response response = pending();
  if (cluster_.now() < unreachable_until_) return response;
  double rate = method.ends_with("ChangeRole") ? 0.08 : 0.002;
  if (!faulty_) rate = 0;
  const io::Nanos delay = prng_.chance(rate) ? prng_.between(0, 4 * kSecond) : 0;
  send(delay, prng_.chance(rate / 2) ? pending() : response);
  if (prng_.chance(5 * rate)) send(prng_.between(0, kSecond), pending());
  return response;
}

void Site::deliver(size_t member, const std::string& method, const std::string& request, const Response& response) {
  std::shared_ptr<net::Client>& client = clients_[member];
  if (!client || client->broken()) {
    net::ClientOptions options;
    options.ping_interval = 10 * kSecond;
    options.ping_timeout = 2 * kSecond;
    options.ping_without_calls = false;
    client = std::make_shared<net::Client>(*world_.loop, world_.net->connect(Cluster::client_address(member)), options);
  }
  const net::Metadata metadata = {{"token", token}};
  client->unary(method, Bytes::copy(request),
                [response](const Status& status, const Bytes& reply) {
                  *response = status.is_ok() ? Result<std::string>(reply.to_string()) : Result<std::string>(status);
                },
                {.metadata = token.empty() ? nullptr : &metadata});
}

void Site::observe() {
  for (size_t m = 0; m < kMembers; ++m)
    if (const node::Node* node = cluster_.node(m)) observe(*node);
}

void Site::observe(const node::Node& node) {
  if (node.applied() <= observed_) return;
  for (size_t m = 0; m < kMembers; ++m)
    if (cluster_.node(m) != nullptr && cluster_.node(m)->applied() > node.applied()) return;
  observed_ = node.applied();
  replication_ = node.state().replication();
  if (at_rest(&node)) observer(node);
}

void Site::compare_members() {
  for (size_t m = 0; m < kMembers; ++m) {
    const node::Node *a = cluster_.node(m), *b = cluster_.node((m + 1) % kMembers);
    if (at_rest(a) && at_rest(b) && a->applied() == b->applied() && a->state().hash() != b->state().hash())
      fail_("two members differ at applied index " + std::to_string(a->applied().value));
    if (a != nullptr && a->state().alarms().any(state::AlarmType::kCorrupt)) fail_("a CORRUPT alarm is active");
  }
}

}  // namespace fairlead::sim
