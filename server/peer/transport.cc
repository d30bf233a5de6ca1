#include "server/peer/transport.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "base/codec.h"
#include "base/failpoint.h"
#include "base/planted.h"
#include "base/text.h"

namespace fairlead::peer {

// One other member: its addresses and, at most, one message connection.
struct Transport::Peer final : ChannelHandler {
  Peer(Transport& t, MemberId i) : transport(t), id(i) {}

  Transport& transport;
  MemberId id;
  bool remote = false;
  bool timed_out = false;  // the channel is being closed because the peer is silent
  bool suspected = false;  // Its host seems to be lost, although the channel is open.
  std::optional<io::Nanos> outage_since;  // Its host has acknowledged nothing on this channel since then.
  std::vector<std::string> addresses;
  size_t next_address = 0;
  size_t next_snapshot_address = 0;  // retries take turns
  std::unique_ptr<Channel> channel;
  io::TimerId redial_timer = 0;
  Backoff<io::Nanos> redial{kRedialMin, kRedialMax};
  io::Nanos alone_since = 0;  // no channel since then
  std::string told_error;     // in the log, since the last connection
  io::Nanos told_at = 0;
  io::Nanos dialed_at = 0;
  io::Nanos alive_at = 0;     // when the last answered ping was sent
  io::Nanos awake_since = 0;  // the end of this process's last pause
  PeerStats stats;            // of ended channels; the live one's bytes are added when asked

  Hello own_hello(Channel&) override { return transport.callbacks_.hello(id, ChannelKind::kMessages); }
  Verdict judge(Channel&, const Hello& theirs) override {
    if (theirs.from != id) return {Refusal::kNotMe, "another member answers at this address: check the peer URLs"};
    return transport.callbacks_.judge(theirs);
  }
  void on_established(Channel&) override {
    redial.reset();
    suspected = false;
    if (!PLANTED(kRestartRaisesThreshold)) outage_since.reset();
    stats.connected_at = transport.world_.loop->now();
    stats.last_error.clear();
    told_error.clear();
    transport.world_.log->info("established a connection to a peer", {{"remote-peer-id", hex(id.value)},
                                                                      {"remote-peer-name", transport.name_of(id)},
                                                                      {"address", channel->peer_address()}});
    transport.callbacks_.on_connected(id, true);
  }
  void on_partial_body(Channel&) override {
    transport.on_heard(*this);
    if (transport.callbacks_.on_partial_message) transport.callbacks_.on_partial_message(id);
  }
  void on_frame(Channel& c, uint8_t type, std::string_view head, const Bytes& body) override {
    transport.on_heard(*this);
    if (type == kFramePong) {
      if (head.size() == 8) {
        io::Nanos sent = load_fixed<int64_t>(head.data());
        alive_at = sent;
        stats.round_trip_seconds.observe(static_cast<double>(transport.world_.loop->now() - sent) / 1e9);
      }
      return;
    }
    if (type == kFrameApp) return transport.callbacks_.on_app(id, head);
    if (type != kFrameMessage) return;  // a later version's: the handshake allows what both know only
    Result<raft::Message> message = decode_message(head, body);
    if (!message.is_ok() || message->from != id || message->to != transport.self_) {
      ++stats.receive_failures;
      return c.close(invalid_argument("a message from a peer is malformed or not for this member"));
    }
    if (FAILPOINT_FIRED(raftDropHeartbeat)) return;  // every message, as etcd's of this name does
    transport.callbacks_.on_message(std::move(*message));
  }
  void on_refused(Channel&, const peer::Verdict& reply) override {
    // This process was paused before it read the reply, so the other process may be gone by now.
    if (reply.refusal == Refusal::kOldStart && transport.world_.loop->now() - dialed_at >= kHandshakeTimeout) return;
    transport.callbacks_.on_refused(id, reply);
  }
  void on_closed(Channel& c, const Status& why) override {
    if (&c != channel.get()) return;
    bool was_connected = c.established();
    stats.disconnects += was_connected;
    stats.sent_bytes += c.sent_bytes();
    stats.received_bytes += c.received_bytes();
    stats.last_error = why.message();
    io::Nanos now = transport.world_.loop->now();
    // A reason is told once, not at each redial: a refused certificate, say.
    bool news = stats.last_error != told_error && (told_error.empty() || now - told_at >= kSilenceMax);
    if (news) {
      told_error = stats.last_error;
      told_at = now;
    }
    transport.world_.log->log(
        was_connected || news ? io::LogLevel::kWarn : io::LogLevel::kDebug,
        was_connected ? "lost the connection to a peer" : "cannot connect to a peer",
        {{"remote-peer-id", hex(id.value)}, {"remote-peer-name", transport.name_of(id)}, {"error", why.message()}});
    const bool silent = was_connected ? std::exchange(timed_out, false) : now - dialed_at >= kHandshakeTimeout;
    transport.bury(std::move(channel));
    alone_since = transport.world_.loop->now();
    if (was_connected) transport.callbacks_.on_connected(id, false);
    if (!silent && transport.callbacks_.on_failed) transport.callbacks_.on_failed(id);
    remote ? transport.remove_peer(id) : transport.redial_later(*this);
  }
};

// An accepted connection during its handshake.
struct Transport::Pending final : ChannelHandler {
  explicit Pending(Transport& t) : transport(t) {}
  Transport& transport;
  std::unique_ptr<Channel> channel;
  bool remote = false;  // when its hello was checked

  Hello own_hello(Channel& c) override { return transport.callbacks_.hello(c.theirs().from, c.theirs().kind); }
  Verdict judge(Channel&, const Hello& theirs) override {
    if (theirs.to != transport.self_)
      return {Refusal::kNotMe,
              "this address belongs to another member: check the peer URLs, and --initial-cluster-token (cluster ID "
              "mismatch)"};
    auto known = transport.peers_.find(theirs.from);
    remote = known == transport.peers_.end() || known->second->remote;
    return transport.callbacks_.judge(theirs);
  }
  void on_established(Channel& c) override {
    MemberId from = c.theirs().from;
    std::unique_ptr<Channel> mine = std::move(channel);
    if (c.theirs().kind == ChannelKind::kMessages)
      transport.adopt(std::move(mine), from, remote);
    else
      transport.callbacks_.on_snapshot_channel(std::move(mine));
    transport.bury_pending(this);
  }
  void on_frame(Channel&, uint8_t, std::string_view, const Bytes&) override {}
  void on_refused(Channel& c, const Verdict& verdict) override {
    transport.callbacks_.on_refused(c.theirs().from, verdict);
  }
  void on_closed(Channel&, const Status& why) override {
    transport.world_.log->debug("an incoming peer connection was closed during the handshake",
                                {{"error", why.message()}});
    if (channel) transport.bury(std::move(channel));
    transport.bury_pending(this);
  }
};

Transport::Transport(io::World& world, MemberId self, TransportCallbacks callbacks)
    : world_(world), self_(self), callbacks_(std::move(callbacks)) {}

Transport::~Transport() {
  *alive_ = false;
  world_.loop->cancel_timer(ping_timer_);
  world_.loop->cancel_timer(host_check_timer_);
  for (auto& [id, peer] : peers_) world_.loop->cancel_timer(peer->redial_timer);
}

void Transport::set_peer(MemberId id, std::vector<std::string> addresses) {
  CHECK(id != self_);
  if (auto it = peers_.find(id); it != peers_.end() && it->second->remote) remove_peer(id);
  std::unique_ptr<Peer>& peer = peers_[id];
  if (peer && peer->addresses == addresses) return;
  bool fresh = !peer;
  if (fresh) peer = std::make_unique<Peer>(*this, id);
  peer->addresses = std::move(addresses);
  peer->next_address = 0;
  peer->alone_since = world_.loop->now();
  if (ping_timer_ == 0) ping();
  if (fresh && self_ < id) dial(*peer);
}

void Transport::remove_peer(MemberId id) {
  auto it = peers_.find(id);
  if (it == peers_.end()) return;
  world_.loop->cancel_timer(it->second->redial_timer);
  // The peer outlives this call: it may be the one that is calling.
  std::shared_ptr<Peer> gone(it->second.release());
  peers_.erase(it);
  if (gone->channel) {
    bool was_connected = gone->channel->established();
    bury(std::move(gone->channel));
    if (was_connected) callbacks_.on_connected(id, false);
  }
  world_.loop->post([gone] {});
}

void Transport::accept(std::unique_ptr<io::Stream> stream, std::string first) {
  auto pending = std::make_unique<Pending>(*this);
  pending->channel = std::make_unique<Channel>(*world_.loop, std::move(stream), false, std::move(first), pending.get());
  Pending* raw = pending.get();
  pending_.emplace(raw, std::move(pending));
  raw->channel->start();
}

void Transport::dial(Peer& peer) {
  if (peer.channel || peer.addresses.empty()) return;
  const std::string& address = peer.addresses[peer.next_address++ % peer.addresses.size()];
  peer.channel = std::make_unique<Channel>(*world_.loop, world_.net->connect(address), true, std::string(), &peer);
  peer.dialed_at = world_.loop->now();
  peer.channel->start();
}

void Transport::redial_later(Peer& peer) {
  if (!(self_ < peer.id)) return;
  const io::Nanos pause = peer.redial.next_with_jitter(world_.random->next());
  world_.loop->cancel_timer(peer.redial_timer);
  peer.redial_timer = world_.loop->add_timer(world_.loop->now() + pause, [this, id = peer.id] {
    auto it = peers_.find(id);
    if (it == peers_.end()) return;
    it->second->redial_timer = 0;
    dial(*it->second);
  });
}

void Transport::adopt(std::unique_ptr<Channel> channel, MemberId from, bool remote) {
  auto it = peers_.find(from);
  if (it == peers_.end() && remote && from != self_ &&
      std::ranges::count_if(peers_, [](const auto& p) { return p.second->remote; }) < ptrdiff_t{kRemotesMax}) {
    it = peers_.emplace(from, std::make_unique<Peer>(*this, from)).first;
    it->second->remote = true;
    if (ping_timer_ == 0) ping();
  }
  // It may have been added or removed since its hello was checked.
  if (it == peers_.end() || it->second->remote != remote) return bury(std::move(channel));
  Peer& peer = *it->second;
  if (peer.channel) {
    bool was_connected = peer.channel->established();
    peer.stats.disconnects += was_connected;
    peer.stats.sent_bytes += peer.channel->sent_bytes();
    peer.stats.received_bytes += peer.channel->received_bytes();
    bury(std::move(peer.channel));
    if (was_connected) callbacks_.on_connected(from, false);
  }
  peer.channel = std::move(channel);
  peer.channel->set_handler(&peer);
  peer.on_established(*peer.channel);
}

bool Transport::send(const raft::Message& message) {
  auto it = peers_.find(message.to);
  if (it == peers_.end()) return false;
  Peer& peer = *it->second;
  if (!peer.channel || !peer.channel->established()) {
    ++peer.stats.send_failures;
    return false;
  }
  const MessageParts encoded = encoder_.encode_parts(message);
  if (!peer.channel->send_parts(kFrameMessage, encoded.head, encoded.body, encoded.body_crc)) {
    ++peer.stats.send_failures;
    return false;
  }
  return true;
}

bool Transport::send_app(MemberId to, std::string_view head) {
  auto it = peers_.find(to);
  if (it == peers_.end() || !it->second->channel || !it->second->channel->established()) return false;
  return it->second->channel->send(kFrameApp, head);
}

void Transport::flush() {
  for (auto& [id, peer] : peers_)
    if (peer->channel && peer->channel->queued_bytes() > 0) peer->channel->flush();
}

bool Transport::connected(MemberId id) const {
  auto it = peers_.find(id);
  return it != peers_.end() && it->second->channel && it->second->channel->established();
}

std::optional<io::Nanos> Transport::connected_since(MemberId id) const {
  if (!connected(id)) return std::nullopt;
  return peers_.at(id)->stats.connected_at;
}

bool Transport::responsive(MemberId id) const {
  return connected(id) && world_.loop->now() - peers_.at(id)->alive_at < kRecentPing;
}

std::vector<MemberId> Transport::peers() const {
  std::vector<MemberId> out;
  for (const auto& [id, peer] : peers_) out.push_back(id);
  return out;
}

std::map<MemberId, PeerStats> Transport::stats() const {
  std::map<MemberId, PeerStats> out;
  for (const auto& [id, peer] : peers_) {
    PeerStats s = peer->stats;
    if (peer->channel) {
      s.connected = peer->channel->established();
      s.sent_bytes += peer->channel->sent_bytes();
      s.received_bytes += peer->channel->received_bytes();
    }
    out.emplace(id, s);
  }
  return out;
}

std::unique_ptr<Channel> Transport::dial_snapshot(MemberId to, ChannelHandler* handler) {
  auto it = peers_.find(to);
  if (it == peers_.end() || it->second->addresses.empty()) return nullptr;
  Peer& peer = *it->second;
  const std::string& address = peer.addresses[peer.next_snapshot_address++ % peer.addresses.size()];
  return std::make_unique<Channel>(*world_.loop, world_.net->connect(address), true, std::string(), handler);
}

// The timer runs only while there are peers, because wakeups are most of an idle member's CPU time.
void Transport::ping() {
  ping_timer_ = 0;
  if (peers_.empty()) return;
  std::string now;
  put_fixed(now, static_cast<int64_t>(world_.loop->now()));
  std::vector<Channel*> silent;
  for (auto& [id, peer] : peers_) {
    bool forgotten = id < self_ && world_.loop->now() - peer->alone_since >= kAcceptPatience;
    if (!peer->channel && forgotten) dial(*peer);
    if (!peer->channel || !peer->channel->established()) continue;
    if (world_.loop->now() - std::max(peer->channel->heard_at(), peer->awake_since) > kSilenceMax) {
      peer->timed_out = true;
      silent.push_back(peer->channel.get());
    } else {
      peer->channel->send(kFramePing, now);
    }
  }
  // TCP would wait for minutes on a cut network, and then go on with what is long out of date.
  for (Channel* channel : silent) channel->close(unavailable("timed out waiting for data from the peer"));
  flush();
  io::Nanos due = world_.loop->now() + kPingInterval;
  ping_timer_ = world_.loop->add_timer(due, [this, due] {
    // What came while this process stood still may not be read yet, and who stood still with it has said nothing.
    bool paused = world_.loop->now() - due > kPingInterval;
    for (auto& [id, peer] : peers_)
      if (paused) peer->awake_since = world_.loop->now();
    ping();
  });
}

void Transport::monitor(MemberId id, io::Nanos heartbeat_interval, io::Nanos election_timeout) {
  if (std::exchange(monitored_, id) == id) return;
  if (!threshold_) threshold_.emplace(election_timeout);
  host_monitor_.emplace(heartbeat_interval);
  schedule_host_check(world_.loop->now() + host_monitor_->first_check_after());
}

// The check is postponed only when it is near, so that it costs neither a wakeup nor a timer for each message.
void Transport::on_heard(Peer& peer) {
  if (peer.outage_since) end_outage(peer);
  if (peer.id != monitored_ || !host_monitor_) return;
  const io::Nanos now = world_.loop->now(), delay = host_monitor_->first_check_after();
  if (host_check_at_ < now + delay / 2) schedule_host_check(now + delay);
}

// The data came on the same connection, so the process is the same.
void Transport::end_outage(Peer& peer) {
  const io::Nanos now = world_.loop->now(), length = now - *std::exchange(peer.outage_since, std::nullopt);
  const io::Nanos before = threshold_->value(now);
  threshold_->on_outage_ended(now, length);
  if (threshold_->value(now) > before)
    world_.log->warn("the link to the leader was down briefly; an early election now needs a longer outage",
                     {{"remote-peer-id", hex(peer.id.value)},
                      {"remote-peer-name", name_of(peer.id)},
                      {"outage-ms", length / io::kMillisecond},
                      {"threshold-ms", threshold_->value(now) / io::kMillisecond}});
  if (std::exchange(peer.suspected, false)) callbacks_.on_suspected(peer.id, false);
}

void Transport::schedule_host_check(io::Nanos at) {
  world_.loop->cancel_timer(host_check_timer_);
  host_check_at_ = at;
  host_check_timer_ = world_.loop->add_timer(at, [this] { check_host(); });
}

// If this schedules no further check, the peer's next frame does.
void Transport::check_host() {
  host_check_at_ = 0;
  if (!host_monitor_ || !connected(monitored_)) return;
  Peer& peer = *peers_.at(monitored_);
  const io::Nanos now = world_.loop->now(), due = peer.channel->heard_at() + host_monitor_->first_check_after();
  if (now < due) return schedule_host_check(due);
  const std::optional<io::AckState> state = peer.channel->ack_state();
  if (!state || peer.suspected) return;
  const bool is_lost = host_monitor_->check(now, *state);
  if (is_lost && !peer.outage_since) peer.outage_since = now - state->silence;
  if (!is_lost || !threshold_->is_reached(now, state->silence)) {
    peer.channel->send(kFramePing, {});
    peer.channel->flush();
    return schedule_host_check(now + host_monitor_->check_interval());
  }
  peer.suspected = true;
  ++peer.stats.suspicions;
  world_.log->warn("the leader's machine does not acknowledge any data",
                   {{"remote-peer-id", hex(peer.id.value)},
                    {"remote-peer-name", name_of(peer.id)},
                    {"silent-ms", state->silence / io::kMillisecond}});
  callbacks_.on_suspected(peer.id, true);
}

// A channel may not die inside its own callback.
void Transport::bury(std::unique_ptr<Channel> channel) {
  channel->abandon();
  std::shared_ptr<Channel> dead(channel.release());
  world_.loop->post([dead] {});
}

void Transport::bury_pending(Pending* pending) {
  world_.loop->post([this, pending, alive = alive_] {
    if (*alive) pending_.erase(pending);
  });
}

}  // namespace fairlead::peer
