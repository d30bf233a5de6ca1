// A network wrapper that lets a test intercept each Raft message before the member reads it. The test may deliver,
// delay, duplicate, modify or drop the message. Other frames pass unchanged.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/raft/types.h"

namespace fairlead::peer {

class MessageTap final : public io::Net {
 public:
  // Delivers a message on the newest connection from its sender. If there is no such connection, the message is lost.
  using Deliver = std::function<void(raft::Message)>;
  using Filter = std::function<void(raft::Message, const Deliver&)>;

  // Taps the connections of `peer_port`.
  MessageTap(const io::World& world, int peer_port, Filter filter)
      : world_(world), suffix_(":" + std::to_string(peer_port)), filter_(std::move(filter)) {}

  Result<std::unique_ptr<io::Listener>> listen(const std::string& address,
                                               std::function<void(std::unique_ptr<io::Stream>)> on_accept) override;
  std::unique_ptr<io::Stream> connect(const std::string& address) override;

 private:
  class Tapped;
  void deliver(const raft::Message& message);

  io::World world_;     // the I/O interfaces, including the wrapped network
  std::string suffix_;  // ":PORT" of the tapped addresses
  Filter filter_;
  std::map<MemberId, Tapped*> newest_;  // the connection of each sender's last message
  Lifetime lifetime_;                   // disables pending callbacks on destruction
  const Deliver deliver_ = lifetime_.guard([this](const raft::Message& message) { deliver(message); });
};

}  // namespace fairlead::peer
