// The recorded history of a simulation of etcd's v2 API: requests, responses, watch events and applied changes.
//
// Paths are relative to /v2/keys, and "" is the root. Nanos values are the simulator's global time, which members
// cannot see. Timestamps and expirations are Unix nanoseconds from a member's wall clock.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/io/io.h"

namespace fairlead::sim::v2 {

using io::Nanos;

constexpr uint64_t kEmptyIndex = 1;  // the index of a v2 key tree that was never changed
constexpr uint64_t kEventsKept = 1000;
constexpr Nanos kNever = INT64_MAX;

// etcd's errorCode.
constexpr int kNotFound = 100, kCompareFailed = 101, kNotFile = 102, kNotDir = 104, kExists = 105, kNotEmpty = 108;
constexpr int kInternal = 300, kCleared = 401;
// v2 writes fail with this error until all members support them, which they do from feature level (format version) 3.
constexpr const char* kLevelRefusal = "v2 writes need feature level 3";

struct Node {
  std::string path;
  std::string value;
  bool dir = false;
  int64_t expiration = 0;  // 0 means no expiration
  uint64_t created = 0;
  uint64_t modified = 0;
  bool operator==(const Node&) const = default;
};

struct Change {
  std::string action;
  Node node;
  std::optional<Node> previous;

  uint64_t index() const { return node.modified; }
  bool removes() const { return action == "delete" || action == "compareAndDelete" || action == "expire"; }
  bool operator==(const Change&) const = default;
};

// The fields are the parameters of /v2/keys. Zero and empty are not sent.
struct Request {
  std::string method = "GET";
  std::string path;
  std::string value;
  std::string prev_value;
  uint64_t prev_index = 0;
  std::optional<bool> prev_exist;
  int64_t ttl = 0;  // seconds
  bool dir = false;
  bool recursive = false;
  bool refresh = false;
  bool quorum = false;
  bool wait = false;
  bool stream = false;
  uint64_t wait_index = 0;

  bool writes() const { return method != "GET"; }
};

// An error, a change or a listing.
struct Reply {
  int error = 0;
  std::string cause;
  std::optional<Change> change;
  std::vector<Node> listing;  // each directory before its children
  bool operator==(const Reply&) const = default;
};

struct Op {
  enum class Outcome {
    kUnknown,   // it may take effect once, now or later, or never
    kExecuted,  // the tree executed it at `index`
    kRefused,   // it never reaches the tree
  };
  uint64_t id = 0;
  size_t member = 0;
  Request request;
  bool member_had_level = false;  // the member supported v2 writes when the request was sent
  bool last_read = false;         // a final read, which must see the last change of the simulation

  Nanos invoked = 0;
  Nanos returned = kNever;
  Outcome outcome = Outcome::kUnknown;
  uint64_t index = 0;
  Reply reply;
};

// One long poll or stream.
struct Watch {
  size_t member = 0;
  Request request;
  uint64_t from = 0;  // its waitIndex, or else the response's X-Etcd-Index plus one
  std::vector<Change> seen;
  uint64_t cleared_at = 0;   // the index reported with kCleared (the requested events are no longer kept)
  bool open_at_end = false;  // it was still open long after the last change
};

// A change as recorded in the members' event history.
struct Applied {
  Change change;
  bool refresh = false;
  int64_t stamp = 0;  // the timestamp that the leader assigned
  Nanos first_seen = 0;
};

struct Evidence {
  std::deque<Op> ops;
  std::deque<Watch> watches;
  std::vector<Applied> applied;  // in the order of their indexes, from kEmptyIndex + 1
  // Maps the timestamp of each v2 log entry to the global time at which the leader's clock first reached it.
  std::multimap<int64_t, Nanos> stamps;
  Nanos level_proposed = kNever;  // when the Raft entry that enables v2 writes first reached a member

  uint64_t last_index() const { return kEmptyIndex + applied.size(); }
};

std::string target_of(const Request& request);  // path and query, as in the request line
std::string describe(const Change& change);
std::string describe(const Reply& reply);
std::string describe(const Op& op);

}  // namespace fairlead::sim::v2
