// The feature level: which kinds of log entries, records and messages every member of the cluster can read.
//
// Releases mix while a cluster is upgraded. What a newer release writes must not reach an older one, so it is written
// only from the level on that brought it. The leader raises the level, by an entry in the log, once every member is
// connected and its program knows the next one. Until then each member may go back to the older release; from then on
// an older program refuses the data directory (the manifest's format tells it) and its peers refuse it.
//
// Replicated: the level is part of every manifest. A program also says in its hello which level it knows; peers of
// release 0aa57c2 say 0. Pure. Threads: the loop.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "base/codec.h"
#include "base/ids.h"

namespace fairlead::state {

constexpr uint32_t kLevelFirst = 0;     // release 0aa57c2
constexpr uint32_t kLevelIdentity = 1;  // terms name their leader; what a peer may ask for: app_call.h
constexpr uint32_t kLevelNewest = kLevelIdentity;

class FeatureLevel {
 public:
  explicit FeatureLevel(uint32_t own = kLevelNewest) : own_(own) {}

  uint32_t own() const { return own_; }            // what this program knows
  uint32_t in_force() const { return in_force_; }  // as applied here
  // An entry that raises it is in the own log, or it is in force: who knows less may not come in any more.
  uint32_t required() const { return std::max(in_force_, logged_); }

  void load(uint32_t level) { in_force_ = level; }  // of a manifest
  void logged(uint32_t level) { logged_ = std::max(logged_, level); }
  // A repeated or late entry lowers nothing.
  void apply(uint32_t level) { in_force_ = std::max(in_force_, level); }

  void peer_knows(MemberId peer, uint32_t level) { peers_[peer] = level; }
  void forget(MemberId peer) { peers_.erase(peer); }
  // 0 also for a peer that was never heard.
  uint32_t of_peer(MemberId peer) const {
    auto it = peers_.find(peer);
    return it == peers_.end() ? kLevelFirst : it->second;
  }

  // What the leader proposes next, if anything. Members: all, learners too. connected(id): there is a connection now,
  // so that what the peer said is of the program that runs.
  template <typename Members, typename Connected>
  std::optional<uint32_t> next(const Members& members, MemberId self, Connected connected) const {
    if (in_force_ >= own_) return std::nullopt;  // one that is logged may be lost with its leader
    uint32_t all = own_;
    for (const auto& [id, member] : members)
      if (id != self) all = std::min(all, connected(id) ? of_peer(id) : kLevelFirst);
    if (all <= in_force_) return std::nullopt;
    return all;
  }

 private:
  uint32_t own_;
  uint32_t in_force_ = 0;
  uint32_t logged_ = 0;
  std::map<MemberId, uint32_t> peers_;  // members alone: as many as there are
};

// Payload of kEntryFeatureLevel.
inline std::string encode_feature_level(uint32_t level) {
  std::string out;
  put_fixed(out, level);
  return out;
}
inline std::optional<uint32_t> decode_feature_level(std::string_view in) {
  Reader reader(in);
  auto level = reader.fixed<uint32_t>();
  if (!reader.ok() || !reader.at_end()) return std::nullopt;
  return level;
}

}  // namespace fairlead::state
