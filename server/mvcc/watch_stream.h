// The state of a watch stream and its watchers. Only WatchHub, which matches events to watchers, uses it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "server/mvcc/watch.h"
#include "server/mvcc/watch_fanout.h"

namespace fairlead::mvcc::watch_internal {

enum class State : uint8_t {
  kLive,      // synced: receives events as entries are applied
  kRunnable,  // unsynced and able to make progress
  kParked,    // unsynced and blocked by its stream's flow control
  kReading,   // unsynced and waiting for a disk read
};

struct Stream;
struct Watcher {
  Stream* stream = nullptr;
  int64_t id = 0;
  uint64_t sequence = 0;  // creation order across all streams
  std::string key, end;
  bool one_key = false, open = false;  // `open` means that the range has no upper bound
  bool prev_kv = false, no_put = false, no_delete = false, progress_notify = false, fragment = false;
  int64_t start = 0;            // events before this revision are skipped
  int64_t requested_start = 0;  // the start revision in the request
  State state = State::kLive;
  size_t at = 0;      // WatchMatcher finds watchers by key and keeps them in lists. This is the index in the list.
  Position cursor;    // the next revision and sub-revision to send, if unsynced or `group` is set
  uint64_t read = 0;  // the ID of the disk read in state kReading
  // Set if many synced watchers share this key range. Their events are then queued and sent in limited batches.
  WatchFanOut<Watcher>::Group* group = nullptr;
  bool started_behind = false;   // It has not caught up since it was created in the past.
  bool spared = false;           // It may read compacted revisions (WatchHub::enable_retention).
  bool sent_since_tick = false;  // if set, the next periodic progress notification is skipped
  // These fields are scratch state while WatchHub processes one Raft entry or one batch of queued or past events.
  bool listed = false, blocked = false;  // listed: in WatchHub's list of affected watchers; blocked: needs a disk read
  int64_t partial_main = 0;              // the revision of the events in `partial`
  std::vector<Bytes> partial;            // events of a revision that may have more events to come
  std::vector<Bytes> complete;           // events ready to be sent, in one message
  size_t partial_bytes = 0, complete_bytes = 0;
  size_t partial_memory = 0;  // memory used by `partial`; a shared event is charged to its first watcher only

  bool contains(std::string_view k) const { return one_key ? k == key : k >= key && (open || k < end); }
  bool overlaps(std::string_view first, std::string_view last) const {  // inclusive bounds
    return key <= last && (key >= first || contains(first));
  }
  std::string_view range_end() const { return open ? std::string_view("\0", 1) : end; }
  bool filters(bool tombstone) const { return tombstone ? no_delete : no_put; }  // true drops the event
};

struct Stream {
  StreamId id = 0;
  bool ready = true;   // flow control allows sending
  bool dirty = false;  // `out` has pending messages
  bool progress_wanted = false;
  int64_t next_id = 0;
  std::map<int64_t, std::unique_ptr<Watcher>> watchers;
  size_t not_live = 0;      // number of unsynced watchers
  int64_t ready_until = 0;  // while not ready, the last revision at which the stream was ready
  // A full stream still accepts some queued events (see Watcher::group). This counts their bytes, except for the latest
  // revision sent to each watcher.
  size_t excess_bytes = 0;
  int64_t admitted_revision = 0;  // the last revision whose only event was queued directly
  WatchBatch out;
  size_t pending_events = 0;     // in the messages of `out`, which may share an element of `out.events`
  size_t expected_messages = 0;  // the initial capacity of `out`, estimated from the previous batch
};

}  // namespace fairlead::mvcc::watch_internal
