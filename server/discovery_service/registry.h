// Creates tokens for etcd's cluster discovery and registers members under them, in the v2 store (the "tree"). It
// enforces the rules and limits of the v2 and v3 discovery protocols.
//
// A member checks the limits against the applied writes and its own pending proposals. Concurrent writes through other
// members can therefore exceed a limit.
//
// Runs on the event loop. A callback runs once, possibly inside the call, and never after the Registry is destroyed.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/discovery_service/options.h"
#include "server/discovery_service/rejection.h"
#include "server/discovery_service/token.h"
#include "server/discovery_service/tracker.h"
#include "server/discovery_service/waits.h"
#include "server/node/node.h"

namespace fairlead::discovery_service {

enum class Protocol : uint8_t { kV2, kV3 };
constexpr std::string_view name_of(Protocol protocol) { return protocol == Protocol::kV2 ? "v2" : "v3"; }

struct Entry {  // one member's registration under a token
  std::string token;
  std::string member_id;
  std::string value;  // "NAME=URL,NAME=URL"
  Protocol protocol = Protocol::kV2;
  node::CallActive active = {};  // of the request that adds or removes it

  std::string path() const { return path_of(token, "/" + member_id); }
};

class Registry {
 public:
  using Rejected = std::function<void(const Rejection& rejection)>;
  using Written = std::function<void(const v2::Event& event)>;
  using Created = std::function<void(const std::string& token)>;

  struct Stats {
    uint64_t tokens_created = 0;
    std::array<uint64_t, 2> registrations{};  // by Protocol
  };

  Registry(const io::World& world, node::Node& node, const Options& options);
  void start() { tracker_.start(); }  // Call it after the node starts and before the servers are created.

  // `ready` runs once tree() includes every write that any member acknowledged before this call.
  void catch_up(std::function<void()> ready, Rejected rejected);
  bool is_fenced() const;  // Returns whether this member's v2 tree may be corrupt.

  // Call catch_up() first.
  void create_token(size_t size, const std::string& client, const Created& made, const Rejected& rejected);
  void add_entry(const Entry& entry, const Written& written, const Rejected& rejected);
  void remove_entry(const Entry& entry, const Written& written, const Rejected& rejected);

  const v2::Tree& tree() const { return node_.state().v2(); }
  size_t tokens() const { return tracker_.tokens(); }
  const Options& options() const { return options_; }
  const Stats& stats() const { return stats_; }
  Waits& waits() { return waits_; }
  Rejections& rejections() { return rejections_; }  // counts rejected requests

 private:
  using Applied = std::function<void(const v2::Outcome& outcome)>;

  std::string random_token();
  bool at_client_limit(const std::string& client, size_t free);  // `free` is the number of tokens still available.
  std::optional<Rejection> check_write(const Entry& entry, const std::optional<Token>& token) const;
  std::optional<Rejection> check_writes_limit() const;
  void write(const v2::Command& command, const std::string& token, Applied applied, node::CallActive active = {});

  io::Random& random_;
  node::Node& node_;
  const Options& options_;
  Waits waits_;                                      // the open long polls and watches
  Tracker tracker_;                                  // follows the v2 tree to know which tokens exist
  std::multiset<std::string, std::less<>> writing_;  // the token of each pending write; "" for a new token
  struct Owner {
    std::string client;
    bool pending = true;  // The token is being created.
  };
  std::map<std::string, Owner> owners_;  // by token; covers only tokens created since this member started
  Rejections rejections_;
  Stats stats_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::discovery_service
