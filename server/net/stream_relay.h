// Streams for the event loop whose TLS and socket work runs on an I/O thread. Connections between members use them.
//
// A stream connects and completes its TLS handshake on the event loop, and moves afterwards. Errors and the end of the
// input arrive unchanged, after the data before them. Destroying a stream discards what its socket cannot take at once.
//
// Bounds: about kRelayWindowBytes in each direction. Threads: the event loop; the thread must outlive the streams.
#pragma once

#include <memory>

#include "server/io/io.h"
#include "server/io/thread.h"

namespace fairlead::net {

constexpr size_t kRelayWindowBytes = 2 << 20;

// For a stream that is already connected.
std::unique_ptr<io::Stream> relay_stream(io::Loop& loop, io::Thread& thread, std::unique_ptr<io::Stream> stream);

// Returns a network that relays the outgoing connections of `below`.
std::unique_ptr<io::Net> relay_connections(io::Loop& loop, io::Thread& thread, io::Net& below);

}  // namespace fairlead::net
