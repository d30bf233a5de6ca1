// Serves the long polls and streams of /v2/keys?wait=true. Each event is encoded once for all watchers.
//
// A slow client's events are not buffered, but read later from the v2 event history. If the history no longer has them,
// the response ends, and the client's next request gets v2 error 401 (event index cleared).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/api_v2/key_request.h"
#include "server/api_v2/response.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

constexpr size_t kStreamQueueBytesMax = 1 << 20;  // may be exceeded by one event

class Watchers final : public node::V2Listener {
 public:
  Watchers(io::Loop& loop, node::Node& node);
  ~Watchers() override;
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

  // The response headers must have been sent, and the request's waitIndex must still be in the history.
  void add(const KeyRequest& request, Reply reply);
  void end_all();

  void on_change(const v2::Change& change) override;
  void on_tree_replaced(uint64_t index_before) override;

 private:
  struct Watcher {
    uint64_t id = 0;
    Reply reply;
    uint64_t next_index = 0;  // earlier events are skipped
    bool recursive = false;
    bool stream = false;
    bool lagging = false;  // The client is slow, and gets its events from the history.
  };
  using Map = std::multimap<std::string, Watcher, std::less<>>;

  // Sends the event to the watchers of `path`. `line` caches the event's JSON between calls.
  void notify(std::string_view path, bool only_recursive, const v2::Event& event, Bytes& line);
  // Returns false if the watcher was closed.
  bool deliver(Map::iterator at, uint64_t index, const Bytes& line);
  Bytes line_from_history(const v2::Event& event);
  void catch_up(Map::iterator at);
  void mark_lagging(Map::iterator at);
  void poll_lagging();
  void end(Map::iterator at);  // ends the response, then erases the watcher
  void erase(Map::iterator at);

  io::Loop& loop_;
  node::Node& node_;
  Map by_path_;
  std::map<uint64_t, Map::iterator> lagging_;  // by id
  std::map<uint64_t, Bytes> large_lines_;      // large encoded history events by index, shared by watchers
  uint64_t next_id_ = 1;
  bool poll_scheduled_ = false;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api_v2
