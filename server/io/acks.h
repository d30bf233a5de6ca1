// What the kernel knows about the other host of a TCP connection. A live host acknowledges segments even while the
// process that should read them is paused.
#pragma once

#include <optional>

#include "server/io/io.h"

namespace fairlead::io {

struct AckState {
  bool has_unacknowledged_data = false;
  bool window_closed = false;  // The other host has no room for that data, so it need not acknowledge it.
  Nanos silence = 0;           // since the last segment from the other host
  Nanos round_trip = 0;
};

// Implemented by TCP streams, and by the streams that wrap them.
class AckSource {
 public:
  virtual ~AckSource() = default;
  // Any thread may call this once the stream is connected.
  virtual std::optional<AckState> ack_state() const = 0;
};

inline std::optional<AckState> ack_state(const Stream& stream) {
  const auto* source = dynamic_cast<const AckSource*>(&stream);
  return source != nullptr ? source->ack_state() : std::nullopt;
}

}  // namespace fairlead::io
