// RPCs between members, separate from Raft messages. A request consists of a u8 CallKind, a u64 call ID and a payload.
// A reply consists of the request's kind plus one, the call ID, a u8 status code, a status message and a payload.
//
// Bounds: at most kPeerCallsMax outstanding calls, each with a timeout.
#pragma once

#include <functional>
#include <map>
#include <string_view>

#include "server/node/replica.h"

namespace fairlead::node {

constexpr size_t kPeerCallsMax = 100'000;

// These values are part of the wire format.
enum CallKind : uint8_t {
  kCallKeepAlive = 1,
  kCallTimeToLive = 3,
  kCallHashKv = 5,
  kCallMemberChange = 7,
  kCallV2Hash = 9,    // payload: u64 Raft index; reply: u64 hash of the v2 store at that index; needs v2 enabled
  kCallReport = 11,   // reply: a fairleadpb.MemberReport
  kCallAuthors = 13,  // payload: a fairleadpb.AuthorsRequest; reply: a fairleadpb.AuthorsResponse
  kCallAudit = 15,    // payload: a fairleadpb.AuditRequest; reply: a fairleadpb.AuditResponse
  // Notifications have no reply. Their values are even, so older releases ignore them as replies to unknown calls.
  kCallStarts = 32,        // payload: the sender's record of process startups, to detect stale data directories
  kCallOtherHistory = 34,  // the leader tells a member to exit; the payload describes how their Raft logs diverge
  kCallUnfitToLead = 36,   // repeated on each tick while the sender is stopping or applies entries late
};

// An incoming call.
struct PeerCall {
  MemberId from;
  uint8_t kind = 0;
  uint64_t id = 0;
};

class PeerCalls {
 public:
  using Handler = std::function<void(const PeerCall& call, std::string_view payload)>;
  using ReplyDone = std::function<void(const Status& status, std::string_view payload)>;

  explicit PeerCalls(Replica& replica) : replica_(replica) {}

  void set_handler(CallKind kind, Handler handler) { handlers_[kind] = std::move(handler); }
  void reply(const PeerCall& call, const Status& status, std::string_view payload);

  void call(MemberId to, CallKind kind, std::string_view payload, io::Nanos timeout, ReplyDone done);
  void call_leader(CallKind kind, std::string_view payload, ReplyDone done);
  void notify(MemberId to, CallKind kind, std::string_view payload);

  void on_frame(MemberId from, std::string_view frame);
  void on_disconnected(MemberId peer);
  void on_leader_changed(MemberId leader);
  void tick();

 private:
  struct Waiting {
    MemberId to;
    ReplyDone done;
    io::Nanos deadline = 0;
  };
  void fail_if(const std::function<bool(const Waiting&)>& which, const Status& reason);

  Replica& replica_;
  std::map<uint8_t, Handler> handlers_;
  std::map<uint64_t, Waiting> waiting_;  // by call id
  uint64_t next_id_ = replica_.request_id_base() + 1;
};

}  // namespace fairlead::node
