// Long polls and streams of /v2/keys?wait=true. An event is encoded once for all of them.
//
// Events are not buffered for a stream whose client is slow: it catches up from the tree's history. If that has been
// cleared meanwhile, the response ends, and the client's next waitIndex gets error 401.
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

constexpr size_t kStreamQueueBytesMax = 1 << 20;  // and one event

class Watchers final : public node::V2Listener {
 public:
  Watchers(io::Loop& loop, node::Node& node);
  ~Watchers() override;
  Watchers(const Watchers&) = delete;
  Watchers& operator=(const Watchers&) = delete;

  // The head of the response has been sent. The request's waitIndex has not been cleared.
  void add(const KeyRequest& request, Reply reply);

  void on_change(const v2::Change& change) override;
  void on_tree_replaced(uint64_t index_before) override;

 private:
  struct Watcher {
    uint64_t id = 0;
    Reply reply;
    uint64_t next_index = 0;  // it wants no event before
    bool recursive = false;
    bool stream = false;
    bool lagging = false;
  };
  using Map = std::multimap<std::string, Watcher, std::less<>>;

  void notify(std::string_view path, bool only_recursive, const v2::Event& event, Bytes& line);
  // False if the watcher has ended.
  bool deliver(Map::iterator at, uint64_t index, const Bytes& line);
  Bytes line_from_history(const v2::Event& event);
  void catch_up(Map::iterator at);
  void lag(Map::iterator at);
  void poll_lagging();
  void end(Map::iterator at);
  void erase(Map::iterator at);

  io::Loop& loop_;
  node::Node& node_;
  Map by_path_;
  std::map<uint64_t, Map::iterator> lagging_;  // by id
  std::map<uint64_t, Bytes> large_lines_;      // by index, of events in the history: their watchers share one copy
  uint64_t next_id_ = 1;
  bool poll_scheduled_ = false;
  Lifetime lifetime_;
};

}  // namespace fairlead::api_v2
