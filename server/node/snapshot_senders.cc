#include "server/node/snapshot_senders.h"

#include <algorithm>
#include <deque>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>

#include "base/codec.h"
#include "base/lifetime.h"
#include "base/planted.h"
#include "base/text.h"
#include "server/node/snapshot_protocol.h"
#include "server/peer/wire_text.h"

namespace fairlead::node {

class SnapshotSenders::Sender final : public peer::ChannelHandler {
 public:
  Sender(SnapshotSenders& owner, MemberId to) : owner_(owner), replica_(owner.replica_), to_(to) {}
  ~Sender() override;
  void start();
  bool over() const { return over_; }
  Index applied() const { return info_.applied; }  // the snapshot's index

 private:
  peer::Hello own_hello(peer::Channel&) override;
  peer::Verdict judge(peer::Channel&, const peer::Hello& remote) override;
  void on_established(peer::Channel&) override;
  void on_frame(peer::Channel&, uint8_t type, std::string_view head, const Bytes& body) override;
  void on_refused(peer::Channel&, const peer::Verdict&) override {}
  void on_closed(peer::Channel&, const Status& reason) override;
  void send_pieces();
  void read_piece();
  void finish(bool sent, const std::string& reason, Index there = {});
  void watch_idle();
  bool outdated() const;

  SnapshotSenders& owner_;
  Replica& replica_;
  const MemberId to_;
  storage::SnapshotInfo info_;
  std::deque<std::pair<size_t, uint64_t>> wanted_;  // file, offset; the first is being read if reading_
  bool reading_ = false;
  std::unique_ptr<peer::Channel> channel_;
  Lifetime lifetime_;
  io::TimerId idle_timer_ = 0;
  io::Nanos began_ = 0;
  bool over_ = false;
};

// A finished sender may outlive the node, and must not access it.
SnapshotSenders::Sender::~Sender() {
  if (over_) return;
  replica_.world.loop->cancel_timer(idle_timer_);
  close_later(*replica_.world.loop, std::move(channel_));
}

void SnapshotSenders::Sender::start() {
  info_ = replica_.store->snapshot();
  began_ = replica_.now();
  ++replica_.stats.snapshots_to[to_].in_flight;
  channel_ = replica_.transport->dial_snapshot(to_, this);
  // The outcome must not be reported in the iteration that requested the snapshot.
  if (!channel_) {
    replica_.post(lifetime_.guard([this] { finish(false, "the peer has no known address"); }));
    return;
  }
  replica_.logger().info("sending a snapshot", {{"to", hex(to_.value)},
                                                {"to-name", replica_.name_of(to_)},
                                                {"applied-index", info_.applied.value},
                                                {"bytes", info_.bytes},
                                                {"files", info_.files.size()}});
  channel_->start();
  watch_idle();
}

void SnapshotSenders::Sender::watch_idle() {
  replica_.world.loop->cancel_timer(idle_timer_);
  idle_timer_ = replica_.after(kSnapshotIdleTimeout, [this] {
    idle_timer_ = 0;
    finish(false, "the snapshot transfer made no progress for 30 seconds");
  });
}

peer::Hello SnapshotSenders::Sender::own_hello(peer::Channel&) {
  return replica_.transport->hello(to_, peer::ChannelKind::kSnapshot);
}

peer::Verdict SnapshotSenders::Sender::judge(peer::Channel&, const peer::Hello& remote) {
  if (remote.from != to_) return {peer::Refusal::kNotMe, "another member answers at this address: check the peer URLs"};
  return replica_.transport->judge(remote);
}

void SnapshotSenders::Sender::on_established(peer::Channel&) {
  std::string head = snapshot_head(info_.applied.value, info_.applied_term.value);
  put_fixed(head, replica_.raft->term().value);
  channel_->send(kOffer, head, Bytes::copy(info_.manifest));
  channel_->flush();
}

void SnapshotSenders::Sender::on_frame(peer::Channel&, uint8_t type, std::string_view head, const Bytes&) {
  if (over_) return;
  watch_idle();
  Reader in(head);
  if (type == kWant) {
    auto file = in.fixed<uint64_t>();
    auto offset = in.fixed<uint64_t>();
    if (!in.ok() || file >= info_.files.size() || offset >= info_.files[file].size_bytes)
      return finish(false, "the receiver requested an invalid file or offset");
    if (wanted_.size() >= 4 * kPiecesInFlight) return finish(false, "the receiver requested too many chunks at once");
    if (outdated()) return finish(false, "the log was compacted during the transfer; resuming with a newer snapshot");
    owner_.catching_up_[to_] = {info_.applied, replica_.now()};
    wanted_.emplace_back(file, offset);
    send_pieces();
  } else if (type == kDone) {
    owner_.catching_up_[to_] = {info_.applied, replica_.now()};
    finish(true, "");
  } else if (type == kNo) {
    const std::string reason = peer::from_wire_text(std::string(in.lengthed()));
    Index there(in.fixed<uint64_t>());
    finish(false, reason, in.ok() ? there : Index());
  }
}

// Returns whether the member would need a second snapshot after this one. It can reuse the files that it has received
// only before it installs them. A member that requested the snapshot to repair its files has its own log.
bool SnapshotSenders::Sender::outdated() const {
  if (replica_.log->first_index() <= info_.applied + 1) return false;
  const std::optional<raft::MemberProgress> progress = owner_.progress_of(to_);
  return progress && progress->state == raft::ProgressState::kSnapshot;
}

// Reads one piece at a time, so that responses are sent in request order.
void SnapshotSenders::Sender::send_pieces() {
  if (reading_ || wanted_.empty()) return;
  reading_ = true;
  auto [file, offset] = wanted_.front();
  const io::Nanos wait = owner_.throttle(std::min<uint64_t>(kPieceBytes, info_.files[file].size_bytes - offset));
  if (wait == 0) return read_piece();
  replica_.after(wait, lifetime_.guard([this] { read_piece(); }));
}

void SnapshotSenders::Sender::read_piece() {
  if (over_) return;
  auto [file, offset] = wanted_.front();
  replica_.store->read_file(info_, file, offset, kPieceBytes,
                            lifetime_.guard([this, file = file, offset = offset](Result<Bytes> piece) {
                              if (over_) return;
                              if (!piece.is_ok()) return finish(false, piece.status().to_string());
                              reading_ = false;
                              wanted_.pop_front();
                              channel_->send(kPiece, snapshot_head(file, offset), std::move(*piece));
                              channel_->flush();
                              send_pieces();
                            }));
}

void SnapshotSenders::Sender::on_closed(peer::Channel&, const Status& reason) { finish(false, reason.to_string()); }

// A receiver that does not need the snapshot reports its commit index, which is treated like a completed install. The
// leader may lack the progress of a member that crashed just after an install.
void SnapshotSenders::Sender::finish(bool sent, const std::string& reason, Index there) {
  if (over_) return;
  over_ = true;
  replica_.world.loop->cancel_timer(idle_timer_);
  idle_timer_ = 0;
  close_later(*replica_.world.loop, std::move(channel_));
  SnapshotStats& stats = replica_.stats.snapshots_to[to_];
  --stats.in_flight;
  ++(sent ? stats.succeeded : stats.failed);
  if (sent) stats.seconds.observe(static_cast<double>(replica_.now() - began_) / 1e9);
  if (sent) {
    ++replica_.stats.snapshots_sent;
    replica_.logger().info(
        "a snapshot was installed by a peer",
        {{"peer", hex(to_.value)}, {"peer-name", replica_.name_of(to_)}, {"applied-index", info_.applied.value}});
    replica_.raft->snapshot_sent(to_, info_.applied);
  } else {
    replica_.logger().warn("failed to send a snapshot",
                           {{"to", hex(to_.value)}, {"to-name", replica_.name_of(to_)}, {"error", reason}});
    if (there >= info_.applied && there)
      replica_.raft->snapshot_sent(to_, there);
    else if (!PLANTED(kSendFailureUntold))
      replica_.raft->snapshot_failed(to_);
  }
  info_ = {};  // releases the pin
}

void SnapshotSenders::send(MemberId to) {
  // A checkpoint from before the last membership change is unusable: the receiver would dial removed members and reject
  // current ones. A newer checkpoint will exist when the snapshot is retried.
  const Index applied = replica_.store->state().applied;
  const bool outdated =
      applied < replica_.raft->config_index() && replica_.raft->config_index() <= replica_.state().applied();
  if (applied.value == 0 || outdated) {
    checkpointer_.request();
    replica_.post([this, to] { replica_.raft->snapshot_failed(to); });
    return;
  }
  std::shared_ptr<Sender>& sender = senders_[to];
  if (sender && !sender->over()) return;
  if (sender) replica_.post([old = sender] {});  // it may be inside one of its callbacks
  sender = std::make_shared<Sender>(*this, to);
  sender->start();
}

io::Nanos SnapshotSenders::throttle(uint64_t bytes) {
  constexpr io::Nanos kBurst = 10 * io::kMillisecond;  // makes up for timers that fire late
  const io::Nanos now = replica_.now();
  rate_used_until_ = std::max(rate_used_until_, now - kBurst) +
                     static_cast<io::Nanos>(bytes * io::kSecond / replica_.config.snapshot_bytes_per_second);
  const io::Nanos wait = std::max<io::Nanos>(0, rate_used_until_ - now);
  replica_.stats.snapshot_throttled_ns += wait;
  return wait;
}

std::optional<raft::MemberProgress> SnapshotSenders::progress_of(MemberId member) const {
  for (const raft::MemberProgress& progress : replica_.raft->progress())
    if (progress.id == member) return progress;
  return std::nullopt;
}

bool SnapshotSenders::update(MemberId member, CatchUp& catch_up) const {
  const std::optional<raft::MemberProgress> progress = progress_of(member);
  if (!progress || !replica_.transport->connected(member)) return false;
  if (progress->match > catch_up.reached) catch_up = {progress->match, replica_.now()};
  return progress->match < replica_.store->state().applied && replica_.log->first_index() <= catch_up.reached + 1 &&
         replica_.now() - catch_up.progress_at < kCatchUpIdleTimeout;
}

std::optional<Index> SnapshotSenders::oldest_needed(uint64_t log_bytes_max) {
  for (auto it = catching_up_.begin(); it != catching_up_.end();)
    it = update(it->first, it->second) ? std::next(it) : catching_up_.erase(it);
  if (replica_.log->bytes_total() > log_bytes_max) return std::nullopt;
  std::optional<Index> oldest;
  for (const auto& [member, catch_up] : catching_up_)
    if (!oldest || catch_up.reached < *oldest) oldest = catch_up.reached;
  for (const auto& [to, sender] : senders_)
    if (!sender->over() && replica_.transport->connected(to) && (!oldest || sender->applied() < *oldest))
      oldest = sender->applied();
  return oldest;
}

}  // namespace fairlead::node
