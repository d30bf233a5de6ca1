// One accepted connection: reads, finds out which protocol it speaks, writes once per turn, closes
// politely. The protocol itself is a Session. Inside of net.
//
// States: sniffing -> session -> lingering -> dead. A dead connection is deleted at the end of the
// turn.
#pragma once

#include <memory>
#include <string>

#include "server/io/io.h"
#include "server/net/out_queue.h"
#include "server/net/server_core.h"

namespace fairlead::net {

class Connection final : public io::StreamHandler {
 public:
  Connection(Core& core, std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name);
  ~Connection() override;

  void on_readable() override;
  void on_writable() override;

  void mark_dirty() { core_.mark_dirty(*this); }
  void flush();
  void after_flush();
  void sweep(io::Nanos now);
  io::Nanos quiet_until() const;  // as Session's
  void drain();
  void drain_session();
  // During a drain: whether a request is open, or its client may not have read the whole response yet.
  bool busy() const { return !dead() && (busy_at_drain_ || (state_ == State::kSession && session_->busy())); }
  void abort(const Status& reason);  // close now, without last words
  // Another protocol from here on. The session that was is destroyed at the end of the turn: it may be the caller.
  void replace_session(std::unique_ptr<Session> next);
  bool dead() const { return state_ == State::kDead; }

  // On an I/O thread: continues a connection from which the event loop has read `first`.
  void start_on_reactor(std::shared_ptr<Link> link, std::string_view first);
  Link* link() const { return link_.get(); }  // null on the event loop

  Router& router() const { return router_; }
  const std::string& peer_address() const { return peer_address_; }
  std::string local_address() const { return stream_ ? stream_->local_address() : std::string(); }
  bool secure() const { return secure_; }  // TLS
  bool has_certificate() const;
  const std::string& peer_common_name() const { return peer_common_name_; }
  void pause_reading(bool paused) { stream_->pause_reading(paused); }
  io::Nanos last_read() const { return last_read_; }

  // Its part of ServerStats::unread_bytes, which the session keeps up to date.
  void set_unread_bytes(size_t bytes) {
    core_.stats.unread_bytes += bytes - unread_bytes_;
    unread_bytes_ = bytes;
    if (bytes == 0) pace_ = {};
  }
  size_t unread_bytes() const { return unread_bytes_; }
  size_t unsent_bytes() const { return out_.size(); }  // taken from the session, not yet by the socket
  size_t buffer_bytes() const { return buffer_bytes_; }  // its part of ServerStats::buffer_bytes
  void shed();                                           // aborts, and frees the buffers at once
  bool reads_slowly() const { return pace_.was_slow && pace_.slow(); }

  bool dirty = false;       // in core's list
  size_t index = SIZE_MAX;  // in the server's list

 private:
  enum class State : uint8_t { kSniffing, kSession, kLingering, kDead };
  struct Pace {  // of the client's reading, in one kSlowReaderWindow
    io::Nanos since = 0;
    size_t unread_bytes = 0;  // at its start; 0: not begun
    size_t sent_bytes = 0;
    bool was_slow = false;  // in the window before
    bool slow() const { return sent_bytes * size_t{kSlowReaderTime / kSlowReaderWindow} < unread_bytes; }
  };
  void measure_pace(io::Nanos now);
  void count_buffers();
  void sniff();
  void move_to_reactor();
  void feed(std::string_view bytes);
  void end_of_input();
  void close_after_flush(bool dropped);
  void linger();

  Core& core_;
  Router& router_;
  std::shared_ptr<Link> link_;
  std::unique_ptr<io::Stream> stream_;
  std::unique_ptr<Session> session_;
  std::unique_ptr<Session> replaced_;
  std::string first_;  // while sniffing
  std::string peer_address_;
  bool secure_;
  std::string peer_common_name_;
  OutQueue out_;
  size_t unread_bytes_ = 0;
  size_t buffer_bytes_ = 0;
  Pace pace_;
  State state_ = State::kSniffing;
  bool blocked_ = false;  // the socket is full
  bool closing_ = false;  // linger once out_ is empty
  bool dropped_ = false;
  bool busy_at_drain_ = false;
  bool sends_small_calls_ = false;  // in the last read
  bool moved_ = false;  // to a reactor; it still counts as open
  io::Nanos opened_;
  io::Nanos last_read_;
  io::Nanos last_write_;  // progress, or nothing to write
  io::Nanos linger_until_ = 0;
};

}  // namespace fairlead::net
