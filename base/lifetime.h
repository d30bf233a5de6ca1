// Makes callbacks do nothing once their owner is destroyed. A member of the owner; for one thread.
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

  // The callbacks guarded so far do nothing any more. Later ones run.
  void cancel_callbacks() { *std::exchange(alive_, std::make_shared<bool>(true)) = false; }

 private:
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fairlead
