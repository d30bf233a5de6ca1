// A thread-safe cache of values by string key. It is cleared completely when it is full.
#pragma once

#include <cstddef>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace fairlead::pki {

template <typename Value>
class Memo {
 public:
  explicit Memo(size_t size_max) : size_max_(size_max) {}

  std::optional<Value> find(std::string_view text) const {
    std::lock_guard lock(mutex_);
    const auto it = values_.find(text);
    return it == values_.end() ? std::nullopt : std::optional<Value>(it->second);
  }
  void add(std::string text, Value value) {
    std::lock_guard lock(mutex_);
    if (values_.size() >= size_max_) values_.clear();
    values_.insert_or_assign(std::move(text), std::move(value));
  }

 private:
  const size_t size_max_;
  mutable std::mutex mutex_;
  std::map<std::string, Value, std::less<>> values_;  // guarded by mutex_
};

}  // namespace fairlead::pki
