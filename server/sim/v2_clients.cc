#include "server/sim/v2_clients.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

namespace fairlead::sim::v2 {
namespace {

using io::kMillisecond;

constexpr size_t kClients = 4;
constexpr uint64_t kBurstChanges = kEventsKept + 20;
constexpr Nanos kBurstTimeout = 200 * kMillisecond;  // a partitioned member must not delay a burst
constexpr Nanos kProbeTimeout = 10 * io::kSecond;

// No name is a prefix of another, because etcd's history matching would treat them as related.
constexpr std::array<const char*, 6> kFiles = {"/k0", "/k1", "/a/k0", "/a/k1", "/b/k0", "/a/s/k0"};
constexpr std::array<const char*, 3> kDirectories = {"/a", "/b", "/a/s"};
constexpr const char* kBurstFile = "/k2";  // never becomes a directory

// After error 300 the outcome is unknown, except with these causes.
bool is_refusal(const std::string& cause) {
  return cause.starts_with(kLevelRefusal) || cause == state::err_no_space().message();
}

}  // namespace

std::string random_file(io::sim::Prng& prng) { return kFiles.at(prng.below(kFiles.size())); }
std::string random_directory(io::sim::Prng& prng) { return kDirectories.at(prng.below(kDirectories.size())); }

Clients::Clients(const Context& context, io::sim::Prng prng)
    : context_(context),
      prng_(prng),
      think_time_(prng_.between(100, 300) * kMillisecond),
      timeout_(prng_.between(1000, 6000) * kMillisecond),
      prober_(context.net) {
  for (size_t i = 0; i < kClients; ++i) clients_.emplace_back(context_.net).member = i % kMembers;
}

void Clients::start() {
  running_ = true;
  for (Client& client : clients_) schedule_next(client, false);
}

void Clients::burst() { burst_until_ = context_.evidence->last_index() + kBurstChanges; }

bool Clients::idle() const {
  return !running_ && !bursting() && std::ranges::all_of(clients_, [](const Client& c) { return c.op == nullptr; });
}

void Clients::schedule_next(Client& client, bool at_once) {
  const Nanos pause = at_once ? 0 : prng_.delay(think_time_);
  context_.cluster->world().scheduler().after(pause, nullptr, "v2.next", [this, &client] {
    if (!running_ && !bursting()) return;
    if (prng_.chance(0.02)) client.member = prng_.below(kMembers);
    const Nanos timeout = bursting() ? kBurstTimeout : timeout_;
    // Some requests time out just as the response is due, so their outcome is unknown without any fault.
    const Nanos limit = prng_.chance(0.03) ? prng_.delay(kMillisecond) : timeout;
    send_request(client, choose(), limit);
  });
}

Request Clients::choose() {
  Request request;
  if (bursting()) {
    request.method = "PUT";
    request.path = prng_.chance(0.8) ? kBurstFile : random_file(prng_);
    request.value = new_value();
    return request;
  }
  // Now and then a file is treated as a directory, and the reverse.
  const bool directory = prng_.chance(0.25);
  request.path = directory != prng_.chance(0.04) ? random_directory(prng_) : random_file(prng_);
  if (prng_.chance(0.3)) {
    if (prng_.chance(0.2)) request.path.clear();
    request.recursive = prng_.chance(0.5);
    request.quorum = prng_.chance(0.7);
    return request;
  }
  request.method = "PUT";
  if (prng_.chance(0.3)) request.ttl = prng_.between(1, kTtlMax);
  directory ? choose_directory_write(request) : choose_file_write(request);
  if (request.method == "DELETE") request.ttl = 0;
  if (request.refresh) request.ttl = prng_.between(1, kTtlMax);
  return request;
}

void Clients::choose_file_write(Request& request) {
  const uint64_t dice = prng_.below(100);
  if (dice < 75) request.value = new_value();
  if (dice < 35) return;
  if (dice < 50) {
    request.prev_exist = prng_.chance(0.4);
  } else if (dice < 75) {
    add_condition(request);
  } else if (dice < 85) {
    request.refresh = true;
    if (prng_.chance(0.5)) request.prev_exist = true;
    if (prng_.chance(0.3)) add_condition(request);
  } else {
    request.method = "DELETE";
    if (prng_.chance(0.6)) add_condition(request);
  }
}

void Clients::choose_directory_write(Request& request) {
  const uint64_t dice = prng_.below(100);
  request.dir = dice >= 30;
  if (dice < 30) {
    request.method = "POST";
    request.value = new_value();
  } else if (dice < 50) {
    if (prng_.chance(0.5)) request.prev_exist = false;
  } else if (dice < 75) {
    request.prev_exist = true;
    request.refresh = prng_.chance(0.5);
  } else {
    request.method = "DELETE";
    request.recursive = prng_.chance(0.6);
  }
}

// Adds a condition on the value, the index or both, usually with the last values seen.
void Clients::add_condition(Request& request) {
  const Node& seen = last_seen_[request.path];
  const uint64_t dice = prng_.below(5);
  if (dice < 3) request.prev_value = seen.value.empty() || prng_.chance(0.15) ? "v0" : seen.value;
  if (dice > 1) request.prev_index = seen.modified == 0 || prng_.chance(0.15) ? seen.modified + 1 : seen.modified;
}

std::string Clients::new_value() { return "v" + std::to_string(context_.evidence->ops.size() + 1); }

Op& Clients::probe(size_t member, Request request) {
  prober_.member = member;
  prober_.connection.close();  // the member may have died without closing it
  return send_request(prober_, std::move(request), kProbeTimeout);
}

Op& Clients::send_request(Client& client, Request request, Nanos timeout) {
  Op& op = context_.evidence->ops.emplace_back();
  op.id = context_.evidence->ops.size();
  op.member = client.member;
  op.request = std::move(request);
  op.invoked = context_.cluster->now();
  const node::Node* node = context_.cluster->node(op.member);
  op.member_had_level = node != nullptr && node->state().feature_level() >= state::kLevelV2;
  client.op = &op;
  client.connection.send_request(Cluster::client_address(op.member), op.request,
                                 [this, &client](Response& response, bool finished) {
                                   if (response.complete) record_response(*client.op, response);
                                   if (finished) finish(client);
                                 });
  context_.cluster->world().scheduler().after(timeout, nullptr, "v2.timeout", [this, &client, &op] {
    if (client.op != &op) return;
    client.connection.close();
    finish(client);
  });
  return op;
}

void Clients::record_response(Op& op, const Response& response) const {
  std::optional<Reply> reply = parse_reply(response.body);
  if (!reply) {
    op.reply.cause =
        "status " + std::to_string(response.status) + " " + response.body.substr(0, response.body.find('\n'));
    const bool older_program = response.status == 404 && op.invoked < context_.evidence->level_proposed;
    if (older_program) op.outcome = Op::Outcome::kRefused;
    if (!older_program) context_.fail("invalid v2 API response: " + describe(op));
    return;
  }
  op.reply = *std::move(reply);
  op.index = response.index;
  if (op.reply.error != kInternal) op.outcome = Op::Outcome::kExecuted;
  if (op.reply.error == kInternal && is_refusal(op.reply.cause)) op.outcome = Op::Outcome::kRefused;
}

void Clients::finish(Client& client) {
  Op& op = *std::exchange(client.op, nullptr);
  op.returned = context_.cluster->now();
  if (!client.connection.request_sent()) op.outcome = Op::Outcome::kRefused;
  if (context_.trace) std::fprintf(stderr, "%.6f %s\n", static_cast<double>(op.returned) / 1e9, describe(op).c_str());
  Counters& counters = *context_.counters;
  if (op.outcome == Op::Outcome::kExecuted) ++counters.v2_answered;
  if (op.outcome == Op::Outcome::kUnknown && op.request.writes()) ++counters.v2_unknown;
  if (op.reply.error == kCompareFailed) ++counters.v2_compares_failed;
  if (op.reply.cause.starts_with(kLevelRefusal)) ++counters.v2_below_level;
  if (op.reply.change) last_seen_[op.reply.change->node.path] = op.reply.change->node;
  for (const Node& node : op.reply.listing) last_seen_[node.path] = node;
  if (&client == &prober_) return;
  if (op.outcome != Op::Outcome::kExecuted) client.member = prng_.below(kMembers);
  schedule_next(client, bursting() && op.outcome == Op::Outcome::kExecuted);
}

}  // namespace fairlead::sim::v2
