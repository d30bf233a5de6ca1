// Connects each GrpcCall on an I/O thread to the ServerCall that its handler sees on the event loop. Internal to
// server/net.
//
// The I/O thread assigns a slot to the call. The event loop sends exactly one last task for it, even if it was canceled.
// Until then the GrpcCall and its request headers are kept, so the event loop reads them in place. Tasks keep their
// order, so a late task for an ended call finds its slot empty, and never reused.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "server/net/call.h"
#include "server/net/router.h"

namespace fairlead::net {

class CallRelay;
class GrpcCall;
class Reactor;
struct Link;

constexpr size_t kCacheLineBytes = 64;  // separates the fields that different threads write

// The relay's part of a GrpcCall. Only the I/O thread writes it.
struct RelayState {
  CallRelay* relay = nullptr;  // null: the call has no slot
  Link* link = nullptr;
  Router::Route* route = nullptr;
  io::Nanos deadline = 0;
  uint32_t slot = 0;
  std::optional<size_t> drain_mark;         // The event loop waits for the send queue to shrink to this size.
  uint64_t received_bytes = 0;              // of all response messages so far
  std::atomic<uint64_t> written_bytes = 0;  // the part that has left the send queue
};

class CallRelay {
 public:
  explicit CallRelay(Reactor& reactor) : reactor_(reactor) {}

  // --- I/O thread
  void on_start(GrpcCall& call, Link& link, Router::Route& route);
  // The request of a unary call, or a message of a stream. The event loop decompresses it, because a small amount of
  // input could otherwise fill the mailbox.
  void on_message(GrpcCall& call, const Bytes& message, bool compressed);
  void on_half_close(GrpcCall& call);
  void on_sent(GrpcCall& call);
  void on_end(GrpcCall& call, const Status& status, bool canceled);
  void on_refused(Router::Route& route, Code code);  // counts a call that ended before on_start()
  void release_all();

  // --- event loop
  void cancel_all(const Status& reason);
  void end_turn();  // destroys the handlers of ended calls

 private:
  class Call;

  template <typename Action>
  void notify(const GrpcCall& call, Action action, std::span<const Bytes> parts = {});
  void receive_response(GrpcCall& call, std::span<const Bytes> parts);
  CallRef release(GrpcCall& call);

  Reactor& reactor_;

  // --- I/O thread
  alignas(kCacheLineBytes) std::vector<CallRef> grpc_calls_;  // by slot
  std::vector<uint32_t> free_slots_;

  // --- event loop
  alignas(kCacheLineBytes) std::vector<CallRef> calls_;  // by slot
  std::vector<CallRef> ended_;
};

}  // namespace fairlead::net
