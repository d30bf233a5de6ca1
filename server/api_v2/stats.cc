#include "server/api_v2/stats.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <utility>

#include "base/text.h"
#include "base/time.h"
#include "server/api_v2/json.h"

namespace fairlead::api_v2 {
namespace {

constexpr io::Nanos kSampleInterval = peer::kPingInterval / 2;  // so that each ping is sampled separately

// The order matches etcd's output.
constexpr std::array<std::pair<std::string_view, v2::Action>, 7> kCounters{{
    {"gets", v2::Action::kGet},
    {"sets", v2::Action::kSet},
    {"delete", v2::Action::kDelete},
    {"update", v2::Action::kUpdate},
    {"create", v2::Action::kCreate},
    {"compareAndSwap", v2::Action::kCompareAndSwap},
    {"compareAndDelete", v2::Action::kCompareAndDelete},
}};

std::string number(double value) {
  std::array<char, 32> digits{};
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr};
}

}  // namespace

Stats::Stats(const io::World& world, node::Node& node)
    : loop_(*world.loop),
      node_(node),
      start_time_(node::v2_time(loop_)),
      leader_start_time_(start_time_),
      leader_since_(loop_.now()),
      last_index_(node.raft().last_index()),
      total_{loop_.now(), {}, {}},
      newer_(total_),
      older_(total_),
      hook_(loop_.add_turn_hook([this] { sample_raft(); })) {}

Stats::~Stats() { loop_.remove_turn_hook(hook_); }

void Stats::serve(const net::HttpRequest& request, Reply reply) {
  const bool self = request.path == "/v2/stats/self", leader = request.path == "/v2/stats/leader";
  if (!self && !leader && request.path != "/v2/stats/store") return reply->send(net::page_not_found());
  if (!allow_method(request, *reply, {"GET"})) return;
  if (leader && !node_.is_leader()) return reply->send(message_error(403, "not current leader"));
  sample_raft();
  sample_transport();
  reply->send(net::HttpResponse::json(200, self ? self_json() : leader ? leader_json() : store_json()));
}

// ---- measuring

// Runs in every event loop iteration.
void Stats::sample_raft() {
  const raft::Raft& raft = node_.raft();
  const io::Nanos now = loop_.now();
  if (raft.leader() != leader_) {
    leader_ = raft.leader();
    leader_start_time_ = node::v2_time(loop_);
    leader_since_ = now;
  }
  const Index last = raft.last_index();
  if (last > last_index_ && node_.members().size() > 1)
    (raft.is_leader() ? total_.sent : total_.received).entries += last - last_index_;
  last_index_ = last;
  if (now - newer_.at < kSampleInterval || !node_.published()) return;  // a node that never starts has no transport
  sample_transport();
  older_ = std::exchange(newer_, total_);
}

void Stats::sample_transport() {
  const std::map<MemberId, peer::PeerStats> peers = node_.transport().stats();
  std::erase_if(latencies_, [&](const auto& known) { return !peers.contains(known.first); });
  total_.at = loop_.now();
  total_.sent.bytes = total_.received.bytes = 0;
  for (const auto& [id, peer] : peers) {
    total_.sent.bytes += peer.sent_bytes;
    total_.received.bytes += peer.received_bytes;
    latencies_[id].advance(peer);
  }
}

// Adds the pings since the last sample, using their mean.
void Stats::Latency::advance(const peer::PeerStats& peer) {
  const auto& pings = peer.round_trip_seconds;
  if (pings.count < count) *this = {};  // the transport has reset this peer's counters
  if (pings.count == count) return;
  const auto added = static_cast<double>(pings.count - count);
  const double new_sum = pings.sum * 1000;
  current = std::max(0.0, new_sum - sum) / added;
  minimum = count == 0 ? current : std::min(minimum, current);
  maximum = std::max(maximum, current);
  sum_of_squares += added * current * current;
  sum = new_sum;
  count = pings.count;
}

// ---- endpoints

std::string Stats::self_json() const {
  std::string out = R"({"name":)" + json_string(node_.config().name, JsonEscapes::kHtml);
  out += R"(,"id":")" + hex(node_.member_id().value);
  out += node_.is_leader() ? R"(","state":"StateLeader)" : R"(","state":"StateFollower)";
  out += R"(","startTime":")" + format_time(start_time_);
  out += R"(","leaderInfo":{"leader":")" + (leader_ ? hex(leader_.value) : "");
  out += R"(","uptime":")" + format_duration(loop_.now() - leader_since_);
  out += R"(","startTime":")" + format_time(leader_start_time_) + "\"}";
  out += flow_json("recv", total_.received, older_.received);
  return out + flow_json("send", total_.sent, older_.sent) + "}";
}

// As in etcd, there are no rates while nothing is appended.
std::string Stats::flow_json(std::string_view direction, const Flow& now, const Flow& before) const {
  const std::string field = ",\"" + std::string(direction);
  std::string out = field + "AppendRequestCnt\":" + std::to_string(now.entries);
  if (now.entries == before.entries || total_.at == older_.at) return out;
  const double seconds = static_cast<double>(total_.at - older_.at) / io::kSecond;
  out += field + "PkgRate\":" + number(static_cast<double>(now.entries - before.entries) / seconds);
  if (now.bytes > before.bytes)  // the total drops when a peer is removed
    out += field + "BandwidthRate\":" + number(static_cast<double>(now.bytes - before.bytes) / seconds);
  return out;
}

std::string Stats::Latency::json() const {
  const auto pings = static_cast<double>(std::max<uint64_t>(count, 1));
  const double average = sum / pings;
  const double deviation = std::sqrt(std::max(0.0, sum_of_squares / pings - average * average));
  return R"({"current":)" + number(current) + R"(,"average":)" + number(average) + R"(,"standardDeviation":)" +
         number(deviation) + R"(,"minimum":)" + number(minimum) + R"(,"maximum":)" + number(maximum) + "}";
}

std::string Stats::leader_json() const {
  std::string followers;
  for (const auto& [id, peer] : node_.transport().stats()) {
    if (!node_.members().contains(id)) continue;
    const Latency& latency = latencies_.at(id);
    followers += (followers.empty() ? "\"" : ",\"") + hex(id.value) + R"(":{"latency":)" + latency.json();
    followers += R"(,"counts":{"fail":)" + std::to_string(peer.send_failures);
    followers += R"(,"success":)" + std::to_string(latency.count) + "}}";
  }
  return R"({"leader":")" + hex(node_.member_id().value) + R"(","followers":{)" + followers + "}}";
}

std::string Stats::store_json() const {
  const node::V2Stats& stats = node_.v2().stats();
  std::string out = "{";
  for (const auto& [name, action] : kCounters) {
    const auto [failed, succeeded] = stats.actions.at(static_cast<size_t>(action));
    out.append("\"").append(name).append("Success\":").append(std::to_string(succeeded));
    out.append(",\"").append(name).append("Fail\":").append(std::to_string(failed)).append(",");
  }
  const uint64_t expired = stats.actions.at(static_cast<size_t>(v2::Action::kExpire)).back();
  return out + R"("expireCount":)" + std::to_string(expired) + R"(,"watchers":)" + std::to_string(stats.watchers) + "}";
}

}  // namespace fairlead::api_v2
