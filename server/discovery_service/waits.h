// The long polls and watches of one member, by token.
//
// Bounds: waits_max, waits_per_token_max and wait_time_max of the Options. Threads: the loop.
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
    std::function<void(const v2::Event& event)> on_event;  // below the token's directory
    // The wait has been removed: its token is gone, its time is up, or events were missed. The client must ask again.
    std::function<void()> on_end;
  };

  Waits(io::Loop& loop, const Options& options) : loop_(loop), options_(options) {}
  ~Waits();
  Waits(const Waits&) = delete;
  Waits& operator=(const Waits&) = delete;

  std::optional<Refusal> check_room(std::string_view token) const;
  Id add(std::string_view token, Callbacks callbacks);  // after check_room()
  void remove(Id id);                                   // an unknown one: no effect
  size_t size() const { return waits_.size(); }

  void notify(std::string_view token, const v2::Event& event);
  void end_those_of(std::string_view token);
  void end_all();

 private:
  using Index = std::multimap<std::string, Id, std::less<>>;
  struct Wait {
    Callbacks callbacks;
    Index::iterator in_index;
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
