// Tracks the waits (v2 long polls and v3 watches) of clients on each discovery token. Options limits their number
// (waits_max, waits_per_token_max) and duration (wait_time_max). Runs on the event loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/discovery_service/options.h"
#include "server/discovery_service/rejection.h"

namespace fairlead::discovery_service {

class Waits {
 public:
  using Id = uint64_t;
  // A callback may remove any wait.
  struct Callbacks {
    std::function<void(const v2::Event& event)> on_event;  // for changes under the token's directory
    // Runs after the wait was removed because of a deleted token, a timeout or missed events. The client must retry.
    std::function<void()> on_end;
  };

  Waits(io::Loop& loop, const Options& options) : loop_(loop), options_(options) {}
  ~Waits();
  Waits(const Waits&) = delete;
  Waits& operator=(const Waits&) = delete;

  std::optional<Rejection> check_capacity(std::string_view token) const;
  Id add(std::string_view token, Callbacks callbacks);  // Call check_capacity() first.
  void remove(Id id);                                   // Ignores an unknown ID.
  size_t size() const { return waits_.size(); }

  void notify(std::string_view token, const v2::Event& event);
  void end_for_token(std::string_view token);
  void end_all();

 private:
  using Index = std::multimap<std::string, Id, std::less<>>;
  struct Wait {
    Callbacks callbacks;
    Index::iterator in_index;  // its entry in by_token_
    io::TimerId timer = 0;
  };

  std::vector<Id> ids_of(std::string_view token) const;
  void end(Id id);

  io::Loop& loop_;
  const Options& options_;
  std::map<Id, Wait> waits_;
  Index by_token_;
  Id next_id_ = 1;
};

}  // namespace fairlead::discovery_service
