#include "server/node/peer_calls.h"

#include <string>
#include <vector>

#include "base/codec.h"
#include "base/planted.h"

namespace fairlead::node {
namespace {

constexpr bool is_reply(uint8_t kind) { return kind % 2 == 0; }

std::string frame_head(uint8_t kind, uint64_t id) {
  std::string out;
  put_fixed(out, kind);
  put_fixed(out, id);
  return out;
}

}  // namespace

void PeerCalls::call(MemberId to, CallKind kind, std::string_view payload, io::Nanos timeout, ReplyDone done) {
  const uint64_t id = next_id_++;
  if (replica_.stopping || to.value == 0 || waiting_.size() >= kPeerCallsMax ||
      !replica_.transport->send_app(to, frame_head(kind, id).append(payload))) {
    Status reason = replica_.stopping ? err_stopped() : to.value == 0 ? err_no_leader() : err_connection_lost();
    return replica_.post([done = std::move(done), reason] { done(reason, {}); });
  }
  waiting_.emplace(id, Waiting{to, std::move(done), replica_.now() + timeout});
}

void PeerCalls::call_leader(CallKind kind, std::string_view payload, ReplyDone done) {
  call(replica_.raft->leader(), kind, payload, replica_.config.request_timeout(), std::move(done));
}

void PeerCalls::notify(MemberId to, CallKind kind, std::string_view payload) {
  replica_.transport->send_app(to, frame_head(kind, 0).append(payload));
}

void PeerCalls::reply(const PeerCall& call, const Status& status, std::string_view payload) {
  std::string frame = frame_head(static_cast<uint8_t>(call.kind + 1), call.id);
  put_fixed(frame, static_cast<uint8_t>(status.code()));
  put_lengthed(frame, status.message());
  frame += payload;
  if (frame.size() > peer::kHeadBytesMax)
    return reply(call, {Code::kResourceExhausted, "etcdserver: the response is too large to send between members"}, {});
  replica_.transport->send_app(call.from, frame);
}

void PeerCalls::on_frame(MemberId from, std::string_view frame) {
  Reader in(frame);
  auto kind = in.fixed<uint8_t>();
  auto id = in.fixed<uint64_t>();
  if (!in.ok()) return;
  if (auto handler = handlers_.find(kind); handler != handlers_.end())
    return handler->second({from, kind, id}, in.rest());
  if (!is_reply(kind)) return;  // a call type from a newer release
  auto code = static_cast<Code>(in.fixed<uint8_t>());
  std::string message(in.lengthed());
  auto it = PLANTED(kPeerRepliesMixedUp) ? waiting_.begin() : waiting_.find(id);
  if (!in.ok() || it == waiting_.end()) return;
  ReplyDone done = std::move(it->second.done);
  waiting_.erase(it);
  done(Status(code, std::move(message)), in.rest());
}

void PeerCalls::on_disconnected(MemberId peer) {
  fail_if([peer](const Waiting& waiting) { return waiting.to == peer; }, err_connection_lost());
}

void PeerCalls::on_leader_changed(MemberId leader) {
  fail_if([leader](const Waiting& waiting) { return waiting.to != leader; }, err_leader_changed());
}

void PeerCalls::tick() {
  fail_if([now = replica_.now()](const Waiting& waiting) { return waiting.deadline <= now; }, err_timeout());
}

// The callbacks may make new calls.
void PeerCalls::fail_if(const std::function<bool(const Waiting&)>& which, const Status& reason) {
  std::vector<ReplyDone> lost;
  std::erase_if(waiting_, [&](auto& entry) {
    if (!which(entry.second)) return false;
    lost.push_back(std::move(entry.second.done));
    return true;
  });
  for (ReplyDone& done : lost) done(reason, {});
}

}  // namespace fairlead::node
