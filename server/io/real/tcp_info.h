// Reads a socket's acknowledgement state from Linux.
#pragma once

#include <optional>

#include "server/io/acks.h"

namespace fairlead::io {

// Returns nothing for a Unix socket, or if the kernel does not report the send window, as Linux does since 5.4.
std::optional<AckState> read_ack_state(int fd);

}  // namespace fairlead::io
