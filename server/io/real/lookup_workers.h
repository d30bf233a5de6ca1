// A thread pool for DNS lookups, and for files outside the data directory: run() calls `work` on a pool thread, then `done` on the event loop. A lookup can block
// for a minute if the DNS servers do not respond, and must not delay storage, other lookups or shutdown. If the pool is
// destroyed during a lookup, that thread exits later and `done` is not called.
//
// `work` must therefore own everything that it uses. Bounds: kLookupThreadsMax threads. All but the first start on
// demand and exit after kLookupThreadIdleSeconds without work.
#pragma once

#include <memory>

#include "server/io/io.h"

namespace fairlead::io {

constexpr size_t kLookupThreadsMax = 32;
constexpr int kLookupThreadIdleSeconds = 10;

class LookupWorkers final : public Workers {
 public:
  explicit LookupWorkers(Loop* loop);
  ~LookupWorkers() override;
  void run(std::function<void()> work, std::function<void()> done) override;

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
};

}  // namespace fairlead::io
