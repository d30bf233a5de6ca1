// The interface for consumers of a byte stream. Compression, encryption and checksums are chained sinks, so a snapshot
// of any size needs only a few buffers. Not thread-safe.
#pragma once

#include <string_view>

#include "base/status.h"

namespace fairlead::backup {

class Sink {
 public:
  Sink() = default;
  virtual ~Sink() = default;
  Sink(const Sink&) = delete;
  Sink& operator=(const Sink&) = delete;

  virtual Status write(std::string_view bytes) = 0;
  // Ends the stream and finishes the next sink. Call it once, and only if all writes succeeded.
  virtual Status finish() = 0;
};

// Discards its input.
class NullSink : public Sink {
 public:
  Status write(std::string_view /*bytes*/) override { return {}; }
  Status finish() override { return {}; }
};

}  // namespace fairlead::backup
