// Disables callbacks when their owner is destroyed. Declare it as a member of the owner. Not thread-safe.
//
//   loop->post(lifetime_.guard([this] { step(); }));
#pragma once

#include <memory>
#include <utility>

namespace fairlead {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;
  ~Lifetime() { *alive_ = false; }

  template <typename Callback>
  auto guard(Callback callback) const {
    return [alive = alive_, callback = std::move(callback)](auto&&... arguments) {
      if (*alive) callback(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  // Disables all callbacks guarded so far. Callbacks guarded later still run.
  void cancel_callbacks() { *std::exchange(alive_, std::make_shared<bool>(true)) = false; }

 private:
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fairlead
