// Downloads the files of a Raft snapshot from a peer in pieces (snapshot_protocol.h) and passes them to
// SnapshotInstall. The sender begins with an offer, which lists the files.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/lifetime.h"
#include "server/node/repair.h"
#include "server/node/replica.h"
#include "server/node/snapshot_install.h"
#include "server/node/snapshot_protocol.h"
#include "server/node/space_monitor.h"

namespace fairlead::node {

class SnapshotReceiver final : public peer::ChannelHandler {
 public:
  SnapshotReceiver(Replica& replica, SnapshotInstall& install, const SpaceMonitor& space, Repair& repair)
      : replica_(replica), install_(install), space_(space), repair_(repair) {}
  ~SnapshotReceiver() override { close(); }

  // A new connection replaces the previous one.
  void take(std::unique_ptr<peer::Channel> channel);
  // Acknowledges the snapshot to the sender, once the installed state and the log are durable.
  void installed();
  bool installing() const { return installing_; }
  bool receiving() const { return installing_ || (channel_ && files_); }
  void close();

 private:
  peer::Hello own_hello(peer::Channel&) override;
  peer::Verdict judge(peer::Channel&, const peer::Hello&) override { return {}; }  // accepts every handshake
  void on_established(peer::Channel&) override {}
  void on_frame(peer::Channel&, uint8_t type, std::string_view head, const Bytes& body) override;
  void on_refused(peer::Channel&, const peer::Verdict&) override {}
  void on_closed(peer::Channel&, const Status& reason) override;
  void on_offer(std::string_view head, const Bytes& manifest);
  void on_piece(std::string_view head, const Bytes& piece);
  void restart_requests();  // restarts the requests at the first missing piece
  void request_pieces();
  void write_next();
  bool is_useful(Index applied) const;  // whether the snapshot is ahead of the log or repairs damaged files
  void install();
  void refuse(const std::string& reason, Index commit_index = {});
  void finish_transfer(bool succeeded);

  Replica& replica_;  // this member's Raft node, storage and state machine
  SnapshotInstall& install_;
  const SpaceMonitor& space_;
  Repair& repair_;
  std::unique_ptr<peer::Channel> channel_;
  std::unique_ptr<storage::Receiver> files_;
  std::string manifest_;   // the offered list of files; an identical offer resumes the transfer
  Index applied_;          // the snapshot's applied index
  int damaged_files_ = 0;  // number of files that arrived corrupted since the offer
  io::Nanos began_ = -1;   // start of the current transfer, across reconnects; -1 if idle
  MemberId sender_;
  bool writing_ = false;
  bool installing_ = false;
  struct PieceRequest {
    size_t file = 0;
    uint64_t offset = 0;
  };
  PieceRequest next_request_;                     // the next piece to request
  std::deque<PieceRequest> requested_;            // outstanding requests, in order
  std::deque<std::pair<size_t, Bytes>> arrived_;  // file and piece, in the order to write them
  Lifetime transfer_;                             // guards the transfer's callbacks; canceled by close()
};

}  // namespace fairlead::node
