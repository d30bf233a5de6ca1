// A minimal model of etcd's v2 key tree, against which simulations check replies. It shares no code with server/state.
//
// It supports only what the simulated clients use: alphanumeric names, no hidden nodes and no writes to the root.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

inline bool is_below(const std::string& path, const std::string& directory) {
  return path.starts_with(directory + "/");
}

class Model {
 public:
  // Returns the response that the request would get now, if its Raft log entry had the timestamp `stamp`.
  Reply preview(const Request& request, int64_t stamp) const;
  std::optional<Change> expiry(const std::string& path, int64_t stamp) const;  // nullopt unless the node has expired
  std::vector<std::string> commit(const Change& change);                       // returns the removed paths

  uint64_t index() const { return index_; }
  const std::map<std::string, Node>& nodes() const { return nodes_; }

 private:
  const Node* find(const std::string& path) const;
  Reply missing(const std::string& path) const;  // the error for a path that does not exist
  Reply list(const Request& request) const;
  Reply create(const char* action, const Request& request, Node node) const;
  Reply update(const Request& request, int64_t expiration) const;
  Reply remove(const Request& request) const;
  Change removal(const char* action, const Node& old) const;

  std::map<std::string, Node> nodes_;
  uint64_t index_ = kEmptyIndex;
};

}  // namespace fairlead::sim::v2
