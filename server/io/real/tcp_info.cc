#include "server/io/real/tcp_info.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

namespace fairlead::io {
namespace {

// The C library's tcp_info lacks these fields of the kernel's structure, whose layout never changes.
constexpr size_t kNotSentBytesOffset = 144, kSendWindowOffset = 228;

}  // namespace

std::optional<AckState> read_ack_state(int fd) {
  std::array<char, kSendWindowOffset + sizeof(uint32_t)> bytes{};
  socklen_t size = bytes.size();
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, bytes.data(), &size) != 0 || size < bytes.size()) return std::nullopt;
  tcp_info info{};
  uint32_t not_sent = 0, window = 0;
  std::memcpy(&info, bytes.data(), std::min(sizeof(info), bytes.size()));
  std::memcpy(&not_sent, bytes.data() + kNotSentBytesOffset, sizeof(not_sent));
  std::memcpy(&window, bytes.data() + kSendWindowOffset, sizeof(window));
  // Data can also remain unsent although the window is open, because this host's firewall or routes drop it.
  return AckState{.has_unacknowledged_data = info.tcpi_unacked > 0 || not_sent > 0,
                  .window_closed = window == 0 || (info.tcpi_unacked == 0 && not_sent > window),
                  .silence = std::min(info.tcpi_last_ack_recv, info.tcpi_last_data_recv) * kMillisecond,
                  .round_trip = info.tcpi_rtt * kMicrosecond};
}

}  // namespace fairlead::io
