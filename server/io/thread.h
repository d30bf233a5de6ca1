// An I/O thread: a second loop that serves connections for the event loop. The simulator has none.
//
// The two loops share no state that needs a lock. They send each other tasks through a mailbox for each direction.
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <utility>

#include "base/bytes.h"
#include "server/io/io.h"

namespace fairlead::io {

// Tasks leave as one batch at the end of the sender's iteration, with at most one wake-up. They run in order. A mailbox
// has no limit of its own: each sender has flow control.
class Mailbox {
 public:
  using Task = std::function<void(std::span<Bytes> parts)>;  // Up to two captured pointers need no allocation.
  struct Stats {
    uint64_t queued_tasks = 0;  // sent in earlier iterations, and not yet taken by the receiver
    uint64_t wakeups = 0;
  };

  virtual ~Mailbox() = default;
  void send(Task task, std::span<const Bytes> parts = {}) { push(std::move(task), parts); }  // sending thread only
  virtual Stats stats() const = 0;                                                           // any thread

 private:
  virtual void push(Task&& task, std::span<const Bytes> parts) = 0;
};

class Thread {
 public:
  virtual ~Thread() = default;

  // --- on the event loop
  virtual Mailbox& to_thread() = 0;
  // Runs `task` on the thread after all tasks sent so far, and blocks until it is done. For rare events only.
  virtual void run_and_wait(const std::function<void()>& task) = 0;
  virtual double cpu_seconds() const = 0;

  // --- on the thread
  virtual Mailbox& to_event_loop() = 0;
  virtual Loop& loop() = 0;
  virtual Workers& workers() = 0;
};

// Implemented by streams that can move to another loop.
class Movable {
 public:
  virtual ~Movable() = default;
  // Removes the handler and leaves the current loop. Returns false and changes nothing unless the stream is open.
  virtual bool detach() = 0;
  virtual void attach(Loop& loop) = 0;  // on the thread of `loop`
};

inline bool detach(Stream& stream) {
  auto* movable = dynamic_cast<Movable*>(&stream);
  return movable != nullptr && movable->detach();
}
inline void attach(Stream& detached, Loop& loop) { dynamic_cast<Movable&>(detached).attach(loop); }

// Implemented by streams whose writev() has to copy the data, because another thread writes it.
class SharedWriter {
 public:
  virtual ~SharedWriter() = default;
  virtual IoResult write_shared(std::span<const Bytes> parts) = 0;  // like Stream::writev(), without the copy
};

}  // namespace fairlead::io
