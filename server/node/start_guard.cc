#include "server/node/start_guard.h"

#include <algorithm>

#include "base/planted.h"
#include "base/text.h"
#include "server/io/files.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kWriteRetry = 1 * io::kSecond;

// Returns whether the message makes its sender count toward a quorum.
bool counts(const raft::Message& m) {
  return m.is<raft::AppendReply>() || m.is<raft::VoteReply>() || m.is<raft::HeartbeatReply>();
}

// Strips the quorum effect from a stale member's message. Returns false if the message must be dropped.
bool weaken(raft::Message& m) {
  if (auto* reply = std::get_if<raft::VoteReply>(&m.body)) return !reply->granted;
  if (m.is<raft::Vote>()) return false;
  if (auto* reply = std::get_if<raft::AppendReply>(&m.body)) {
    reply->lost = true;
    reply->read_id = ReadId();
  }
  if (auto* reply = std::get_if<raft::HeartbeatReply>(&m.body)) reply->read_id = ReadId();
  return true;
}

std::string name(const peer::Start& start) { return std::to_string(start.counter) + "/" + hex(start.random); }

}  // namespace

Status StartGuard::write_file(io::Disk& disk, const std::string& dir, const std::string& bytes) {
  return io::replace_file(disk, dir + std::string(peer::kStartsFile), bytes);
}

Result<std::unique_ptr<StartGuard>> StartGuard::open(const io::World& world, const std::string& dir, MemberId self,
                                                     uint64_t start_counter, bool accept_old_data) {
  std::unique_ptr<StartGuard> guard(new StartGuard(world, dir, self));
  RETURN_IF_ERROR(guard->begin(start_counter, accept_old_data));
  return guard;
}

StartGuard::~StartGuard() {
  *alive_ = false;
  world_.loop->cancel_timer(retry_timer_);
}

Status StartGuard::begin(uint64_t start_counter, bool accept_old_data) {
  const std::string path = dir_ + std::string(peer::kStartsFile);
  if (world_.disk->exists(path)) {
    ASSIGN_OR_RETURN(const std::string bytes, peer::read_starts_file(*world_.disk, path));
    Result<peer::StartRecords> records = peer::decode_start_records(bytes);
    // Without the history, the peers mark this member as stale, and it recovers in the usual way.
    if (records.is_ok())
      records_ = *std::move(records);
    else
      world_.log->error("the file that records this member's process starts is damaged; recreating it",
                        {{"path", path}, {"error", records.status().message()}});
  }
  uint64_t last = records_.own.empty() ? 0 : records_.own.back().counter;
  accept_old_data_ = accept_old_data && !records_.accepted_old_data;
  if (accept_old_data && !accept_old_data_)
    world_.log->warn("ignoring --fairlead-accept-old-data because it was also set at the previous start",
                     {{"hint", "start once without the flag, then set it again if it is still needed"}});
  if (accept_old_data_ && stale()) {
    for (const peer::Start& missing : std::exchange(records_.missing_starts, {}))
      peer::add_start(records_.own, missing);
    world_.log->warn("data directory is stale (an older copy); accepted because of --fairlead-accept-old-data");
  }
  records_.accepted_old_data = accept_old_data;
  process_ = world_.random->next() | 1;
  peer::add_start(records_.own, {std::max(start_counter, last + 1), process_});
  if (stale())
    world_.log->warn(
        "data directory is still stale (an older copy); this member is excluded from the quorum until it catches up",
        {{"local-member-id", hex(self_.value)}});
  return write_file(*world_.disk, dir_, encode(records_));
}

std::vector<MemberId> StartGuard::stale_peers() const {
  std::vector<MemberId> out;
  for (const auto& [id, peer] : peers_)
    if (peer.stale && peer.connected) out.push_back(id);
  return out;
}

bool StartGuard::stale(MemberId id) const {
  auto it = peers_.find(id);
  return it != peers_.end() && it->second.stale;
}

bool StartGuard::lacks_local_start(const peer::Starts& remote) const {
  return std::any_of(remote.known.begin(), remote.known.end(), [this](const peer::KnownStart& known) {
    return known.member == self_ && !peer::follows(records_.own, known.start);
  });
}

bool StartGuard::has_recorded(MemberId id, const peer::Start& start) const {
  auto known = records_.peers.find(id);
  auto peer = peers_.find(id);
  return known != records_.peers.end() && known->second == start && peer != peers_.end() &&
         peer->second.recorded_by <= durable_;
}

// Includes what other members have recorded about a stale peer, in case that peer cannot reach them.
peer::Starts StartGuard::advertised_starts() const {
  peer::Starts out;
  out.process = process_;
  out.own = records_.own;
  for (const auto& [id, start] : records_.peers) out.known.push_back({id, start});
  for (const auto& [id, peer] : peers_) {
    if (!peer.stale) continue;
    for (const auto& [other, source] : peers_)
      for (const peer::KnownStart& known : source.known)
        if (known.member == id && !peer::follows(peer.starts, known.start)) out.known.push_back(known);
  }
  if (out.known.size() > peer::kKnownStartsMax) out.known.resize(peer::kKnownStartsMax);
  return out;
}

bool StartGuard::is_duplicate(MemberId id, const peer::Starts& remote) const {
  auto it = peers_.find(id);
  if (it == peers_.end() || !it->second.connected || it->second.process == 0 || remote.process == 0 ||
      it->second.process == remote.process)
    return false;
  // A stale copy that connected first yields to the original.
  auto recorded = records_.peers.find(id);
  bool original = recorded != records_.peers.end() && peer::follows(remote.own, recorded->second);
  return !it->second.stale || !original;
}

void StartGuard::on_peer_starts(MemberId id, uint64_t counter, peer::Starts remote, bool has_committed) {
  Peer& peer = peers_[id];
  // A process only adds to its starts. A handshake on another connection may arrive after a newer update.
  const bool nothing_new =
      remote.process != 0 && remote.process == peer.process &&
      std::ranges::all_of(remote.own, [&](const peer::Start& start) { return peer::follows(peer.starts, start); });
  peer.process = remote.process;
  if (!nothing_new) peer.starts = remote.own.empty() ? std::vector<peer::Start>{{counter, 0}} : std::move(remote.own);
  peer.known = std::move(remote.known);
  check_local_starts(peer.known, has_committed);
  // The peer's records may show that other members are stale.
  for (auto& [other, state] : peers_)
    if (other == id || state.connected) update_peer(other, state);
  update_all_in_quorum();
}

void StartGuard::check_local_starts(const std::vector<peer::KnownStart>& known, bool has_committed) {
  bool changed = false;
  for (const peer::KnownStart& k : known) {
    if (k.member != self_ || PLANTED(kOldCopyCounts) || peer::follows(records_.own, k.start)) continue;
    if (std::find(records_.missing_starts.begin(), records_.missing_starts.end(), k.start) !=
        records_.missing_starts.end())
      continue;
    bool accept = has_committed || accept_old_data_;
    world_.log->warn(accept ? "accepted a stale data directory: it predates a run of this member that a peer has seen"
                            : "data directory is stale: it was replaced by an older copy; this member is excluded from "
                              "the quorum until it catches up with a leader",
                     {{"local-member-id", hex(self_.value)}, {"known-start", name(k.start)}, {"data-dir", dir_}});
    // Skip every counter that the later start may have used, so that new requests are not treated as duplicates.
    uint64_t above = std::max(k.start.counter, counter()) + 1;
    if (accept)
      peer::add_start(records_.own, k.start);
    else
      records_.missing_starts.push_back(k.start);
    peer::add_start(records_.own, {above, world_.random->next() | 1});
    changed = true;
  }
  if (!changed) return;
  mark_dirty();
  if (hooks_.renewed) hooks_.renewed();
  if (hooks_.changed) hooks_.changed();
}

// Returns whether any member has recorded a start that the peer's history lacks.
bool StartGuard::lacks_known_start(MemberId id, const Peer& peer) const {
  if (PLANTED(kOldCopyCounts)) return false;
  if (auto it = records_.peers.find(id); it != records_.peers.end() && !peer::follows(peer.starts, it->second))
    return true;
  for (const auto& [other, source] : peers_)
    for (const peer::KnownStart& known : source.known)
      if (known.member == id && other != id && !peer::follows(peer.starts, known.start)) return true;
  return false;
}

void StartGuard::update_peer(MemberId id, Peer& peer) {
  bool before = std::exchange(peer.stale, lacks_known_start(id, peer));
  // This also happens briefly during a peer's restart, if other members see the new start first.
  if (peer.stale != before) {
    world_.log->info(peer.stale ? "peer has stale data (an older copy of its directory); excluded from the quorum"
                                : "peer's data is no longer stale; it counts toward the quorum again",
                     {{"remote-peer-id", hex(id.value)}, {"start", name(peer.starts.back())}});
    if (peer.stale && hooks_.changed) hooks_.changed();
  }
  if (peer.stale) return;
  peer::Start& recorded = records_.peers[id];
  if (recorded == peer.starts.back()) return;
  recorded = peer.starts.back();
  mark_dirty();
  peer.recorded_by = changes_;
}

void StartGuard::connected(MemberId id, bool up) {
  Peer& peer = peers_[id];
  peer.connected = up;
  if (!up) peer.held.clear();
  update_all_in_quorum();
}

void StartGuard::forget(MemberId id) {
  peers_.erase(id);
  if (records_.peers.erase(id) > 0) mark_dirty();
}

void StartGuard::caught_up() {
  if (!stale()) return;
  for (const peer::Start& missing : std::exchange(records_.missing_starts, {})) peer::add_start(records_.own, missing);
  world_.log->info("caught up with the leader; this member is included in the quorum again",
                   {{"local-member-id", hex(self_.value)}});
  mark_dirty();
  if (hooks_.changed) hooks_.changed();
}

// ---- messages

bool StartGuard::receive(raft::Message& m) {
  if (all_in_quorum_) return true;
  auto it = peers_.find(m.from);
  if (it == peers_.end()) return true;
  Peer& peer = it->second;
  if (peer.stale) return weaken(m);
  if (peer.recorded_by <= durable_ || !counts(m)) return true;
  peer.held.push_back(std::move(m));
  if (peer.held.size() > kHeldMax) peer.held.pop_front();
  return false;
}

bool StartGuard::send(raft::Message& m) const {
  if (!stale()) return true;
  // A stale leader's messages are dropped, so it loses its quorum and steps down.
  if (m.is<raft::Append>() || m.is<raft::Heartbeat>() || m.is<raft::TimeoutNow>()) return false;
  return weaken(m);
}

// ---- the file

void StartGuard::mark_dirty() {
  ++changes_;
  write();
}

// Only one write runs at a time, and it includes all changes so far.
void StartGuard::write() {
  if (writing_ || retry_timer_ != 0) return;
  writing_ = true;
  auto status = std::make_shared<Status>();
  world_.workers->run(
      [disk = world_.disk, dir = dir_, bytes = encode(records_), status] { *status = write_file(*disk, dir, bytes); },
      [this, status, upto = changes_, alive = alive_] {
        if (*alive) on_written(*status, upto);
      });
}

// A failed write is tried again in a new file. Until then the peers whose starts it holds do not count.
void StartGuard::on_written(const Status& status, uint64_t upto) {
  writing_ = false;
  if (!status.is_ok()) {
    world_.log->error("failed to save the record of process starts, which detects outdated data directories; retrying",
                      {{"data-dir", dir_}, {"error", status.message()}});
    retry_timer_ = world_.loop->add_timer(world_.loop->now() + kWriteRetry, [this] {
      retry_timer_ = 0;
      write();
    });
    return;
  }
  durable_ = upto;
  if (changes_ > durable_) write();
  std::deque<raft::Message> ready;
  for (auto& [id, peer] : peers_) {
    if (peer.recorded_by > durable_) continue;
    for (raft::Message& m : peer.held) ready.push_back(std::move(m));
    peer.held.clear();
  }
  update_all_in_quorum();
  for (raft::Message& m : ready)
    if (hooks_.deliver) hooks_.deliver(std::move(m));
}

void StartGuard::update_all_in_quorum() {
  all_in_quorum_ = std::all_of(peers_.begin(), peers_.end(),
                               [this](const auto& p) { return !p.second.stale && p.second.recorded_by <= durable_; });
}

}  // namespace fairlead::node
