#include "server/node/snapshot_receiver.h"

#include <algorithm>

#include "base/codec.h"
#include "base/planted.h"
#include "server/peer/wire_text.h"

namespace fairlead::node {

void SnapshotReceiver::close() {
  transfer_.cancel_callbacks();
  close_later(*replica_.world.loop, std::move(channel_));
  files_.reset();
}

peer::Hello SnapshotReceiver::own_hello(peer::Channel& c) {
  return replica_.transport->hello(c.theirs().from, peer::ChannelKind::kSnapshot);
}

void SnapshotReceiver::take(std::unique_ptr<peer::Channel> channel) {
  close_later(*replica_.world.loop, std::move(channel_));
  channel_ = std::move(channel);
  channel_->set_handler(this);
}

void SnapshotReceiver::on_closed(peer::Channel& c, const Status&) {
  if (&c != channel_.get()) return;
  close_later(*replica_.world.loop, std::move(channel_));
  requested_.clear();
  arrived_.clear();
}

void SnapshotReceiver::refuse(const std::string& reason, Index commit_index) {
  replica_.logger().warn("rejected or aborted an incoming snapshot", {{"reason", reason}});
  if (std::exchange(began_, -1) >= 0) finish_transfer(false);
  if (!channel_) return;
  std::string head;
  put_lengthed(head, peer::to_wire_text(reason));
  put_fixed(head, commit_index.value);
  channel_->send(kNo, head);
  channel_->flush();
}

void SnapshotReceiver::on_frame(peer::Channel& c, uint8_t type, std::string_view head, const Bytes& body) {
  if (&c != channel_.get()) return;
  if (type == kOffer) on_offer(head, body);
  if (type == kPiece) on_piece(head, body);
}

void SnapshotReceiver::on_offer(std::string_view head, const Bytes& manifest) {
  Reader in(head);
  Index applied(in.fixed<uint64_t>());
  if (!in.ok()) return refuse("malformed snapshot offer");
  if (installing_ || writing_ || replica_.stopping) return refuse("busy with another snapshot");
  if (!replica_.raft->wants_snapshot(applied) && !repair_.awaits_snapshot()) {
    return refuse("not needed: this member has that state already", replica_.raft->commit());
  }
  if (!files_ || manifest_ != manifest.view()) {
    Result<std::unique_ptr<storage::Receiver>> files = replica_.store->receive(manifest.view(), std::move(files_));
    if (!files.is_ok()) return refuse(files.status().to_string());
    files_ = std::move(*files);
    manifest_ = manifest.to_string();
  }
  uint64_t needed = 0;
  for (size_t i = 0; i < files_->file_count(); ++i) needed += files_->file_size(i) - files_->received(i);
  if (Status space = space_.check_free_space(needed); !space.is_ok()) return refuse(space.to_string());
  applied_ = applied;
  damaged_files_ = 0;
  if (began_ < 0) {
    began_ = replica_.now();
    sender_ = channel_->theirs().from;
    replica_.stats.snapshots_from[sender_].in_flight = 1;
  }
  restart_requests();
}

void SnapshotReceiver::finish_transfer(bool succeeded) {
  SnapshotStats& stats = replica_.stats.snapshots_from[sender_];
  stats.in_flight = 0;
  ++(succeeded ? stats.succeeded : stats.failed);
}

void SnapshotReceiver::restart_requests() {
  requested_.clear();
  arrived_.clear();
  next_request_ = {0, files_->file_count() == 0 ? 0 : files_->received(0)};
  if (files_->complete()) return install();
  request_pieces();
}

void SnapshotReceiver::request_pieces() {
  if (!channel_) return;
  while (requested_.size() + arrived_.size() + writing_ < kPiecesInFlight &&
         next_request_.file < files_->file_count()) {
    uint64_t left = files_->file_size(next_request_.file) - next_request_.offset;
    if (left == 0) {
      ++next_request_.file;
      next_request_.offset = next_request_.file < files_->file_count() ? files_->received(next_request_.file) : 0;
      continue;
    }
    requested_.push_back(next_request_);
    channel_->send(kWant, snapshot_head(next_request_.file, next_request_.offset));
    next_request_.offset += std::min<uint64_t>(left, kPieceBytes);
  }
  channel_->flush();
}

// Pieces requested before a file failed verification may still arrive. Only the next expected piece is accepted.
void SnapshotReceiver::on_piece(std::string_view head, const Bytes& piece) {
  Reader in(head);
  auto file = in.fixed<uint64_t>();
  auto offset = in.fixed<uint64_t>();
  if (!in.ok() || !files_ || requested_.empty() || file != requested_.front().file ||
      offset != requested_.front().offset)
    return;
  if (piece.size() != std::min<uint64_t>(files_->file_size(file) - offset, kPieceBytes))
    return refuse("snapshot chunk has an unexpected length");
  requested_.pop_front();
  arrived_.emplace_back(file, piece);
  write_next();
}

void SnapshotReceiver::write_next() {
  if (writing_ || arrived_.empty()) return;
  auto [file, piece] = std::move(arrived_.front());
  arrived_.pop_front();
  writing_ = true;
  files_->write(file, std::move(piece), transfer_.guard([this](Status status) {
    writing_ = false;
    if (status.code() == Code::kDataLoss) {
      if (++damaged_files_ >= kDamagedFilesMax)
        return refuse("repeatedly received damaged files; check the sender's disk: " + status.to_string());
      return restart_requests();  // download the damaged file again
    }
    if (!status.is_ok()) {
      files_.reset();
      return refuse(status.to_string());
    }
    if (files_->complete()) return install();
    request_pieces();
    write_next();
  }));
}

// A snapshot is useful if it is ahead of this member's log, or if it can replace damaged segments.
bool SnapshotReceiver::is_useful(Index applied) const {
  return !replica_.stopping && (replica_.raft->wants_snapshot(applied) || repair_.accepts(applied));
}

void SnapshotReceiver::install() {
  if (!is_useful(applied_)) {
    if (repair_.awaits_snapshot() && !installing_) {
      refuse("the receiver applied newer entries during the transfer", replica_.raft->commit());
      return repair_.on_snapshot_outdated();  // the next offer can reuse most of these files
    }
    files_.reset();
    if (std::exchange(installing_, false)) {  // it waited for a checkpoint; nothing was switched yet
      install_.set_paused(false);
      replica_.schedule_iteration();
    }
    return refuse("not needed any more", replica_.stopping ? Index() : replica_.raft->commit());
  }
  installing_ = true;
  install_.set_paused(true);
  if (install_.store_busy()) {
    replica_.after(10 * io::kMillisecond, transfer_.guard([this] { install(); }));
    return;
  }
  install_.run(std::move(files_), [this](const Status& status) {
    if (!status.is_ok()) {
      installing_ = false;
      return refuse(status.to_string());
    }
    repair_.installed();
    manifest_.clear();
  });
}

void SnapshotReceiver::installed() {
  if (!PLANTED(kReceiverStaysBusy)) installing_ = false;
  if (io::Nanos began = std::exchange(began_, -1); began >= 0) {
    finish_transfer(true);
    replica_.stats.snapshots_from[sender_].seconds.observe(static_cast<double>(replica_.now() - began) / 1e9);
  }
  if (!channel_) return;
  channel_->send(kDone, snapshot_head(applied_.value, 0));
  channel_->flush();
}

}  // namespace fairlead::node
