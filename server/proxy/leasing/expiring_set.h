// A set of strings that each expire at a given time. A string is not added if the set would exceed `bytes_max`.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "server/io/io.h"

namespace fairlead::proxy {

class ExpiringSet {
 public:
  explicit ExpiringSet(size_t bytes_max) : bytes_max_(bytes_max) {}

  void add(const std::string& name, io::Nanos until) {
    if (auto at = until_.find(name); at != until_.end()) {
      at->second = std::max(at->second, until);
    } else if (has_space(name)) {
      until_.emplace(name, until);
      bytes_ += cost(name);
    }
  }
  bool contains(std::string_view name, io::Nanos now) const {
    auto at = until_.find(name);
    return at != until_.end() && now < at->second;
  }
  bool has_space(std::string_view name) const { return bytes_ + cost(name) <= bytes_max_; }
  // Frees expired strings. It scans the entire set.
  void expire(io::Nanos now) {
    std::erase_if(until_, [&](const auto& member) {
      if (now < member.second) return false;
      bytes_ -= cost(member.first);
      return true;
    });
  }
  void clear() {
    until_.clear();
    bytes_ = 0;
  }

 private:
  static size_t cost(std::string_view name) { return name.size() + 96; }  // including the map node

  const size_t bytes_max_;
  size_t bytes_ = 0;
  std::map<std::string, io::Nanos, std::less<>> until_;
};

}  // namespace fairlead::proxy
