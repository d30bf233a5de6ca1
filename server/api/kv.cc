#include "server/api/kv.h"

#include "base/codec.h"
#include "base/text.h"
#include "proto/fairlead.pb.h"
#include "proto/serialize.h"
#include "server/mvcc/range.h"
#include "server/mvcc/types.h"
#include "server/state/feature_level.h"

namespace fairlead::api {
namespace {

constexpr io::Nanos kPhysicalPoll = 2 * io::kMillisecond;
constexpr size_t kStreamQueueMax = 1 << 20;  // unread bytes of a range stream before it waits
constexpr size_t kStreamDrainMark = 512 << 10;
constexpr size_t kPiecesFromKeys = 16;

bool may_be_a_list(const Bytes& in) {
  mvcc::RangeRequest request;
  return decode(in.view(), request).is_ok() && !request.range_end.empty() && !request.count_only;
}

size_t value_bytes(const mvcc::KeyValues& kvs) {
  size_t bytes = 0;
  for (const mvcc::KeyValue& kv : kvs.items) bytes += kv.value.size();
  return bytes;
}
size_t value_bytes(const mvcc::RangeResult& result) { return value_bytes(result.kvs); }
size_t value_bytes(const mvcc::PutResult& result) { return value_bytes(result.prev); }
size_t value_bytes(const mvcc::DeleteRangeResult& result) { return value_bytes(result.prev_kvs); }
size_t value_bytes(const mvcc::TxnResult& result) {
  size_t bytes = 0;
  for (const mvcc::OpResult& op : result.results)
    bytes += std::visit([](const auto& one) { return value_bytes(one); }, op.result);
  return bytes;
}

// Responses of a few keys do not wait for the budget, and one iteration may encode thousands of them.
bool can_encode(node::Reads& reads, size_t bytes) {
  constexpr size_t kAlwaysBytes = 4096;
  // The room is for loading and encoding, and the values are loaded already.
  if (bytes <= kAlwaysBytes || bytes / 2 <= reads.response_memory_available().bytes_max) return true;
  reads.count_too_large();
  return false;
}

// The code is none that clients take for a refusal or retry on.
Status err_response_omitted(const mvcc::ApplyResult& result) {
  std::string outcome = "fairlead: the request was applied at revision " + std::to_string(result.revision);
  if (const auto* txn = std::get_if<mvcc::TxnResult>(&result.reply))
    outcome += txn->succeeded ? " (succeeded: true)" : " (succeeded: false)";
  return {Code::kUnknown,
          outcome + ", but its response does not fit into the member's memory; read the keys separately"};
}

// The message stays etcd's, because clients match on it. The prefix is a detail of the status.
void fail_write(const KvService& service, net::ServerCall& call, const Status& status) {
  constexpr size_t kPrefixBytesMax = 512;
  if (status.reason() == node::kReasonPrefixQuota) {
    const std::string prefix = service.node().quotas().exceeded_prefix().substr(0, kPrefixBytesMax);
    call.set_error_metadata("prefix", is_utf8(prefix) ? prefix : percent_encode(prefix, "/"));
  }
  call.finish(status);
}

template <typename Reply>
void reply_to_write(const KvService& service, net::ServerCall& call, const mvcc::ApplyResult& result,
                    Bytes (*encode)(const Header&, const Reply&)) {
  note_revision(call, result);
  const Reply& reply = std::get<Reply>(result.reply);
  if (result.response_omitted) service.node().reads().count_too_large();
  if (result.response_omitted || !can_encode(service.node().reads(), value_bytes(reply)))
    return call.finish(err_response_omitted(result));
  call.reply(encode(service.header(result.revision), reply));
}

// Pieces are freed as the client reads them. One buffer would stay whole while less and less of it counts as unread.
bool goes_in_pieces(const mvcc::RangeResult& result) {
  return result.kvs.items.size() >= kPiecesFromKeys || value_bytes(result) > kPieceBytes;
}

bool goes_in_pieces(const mvcc::TxnResult& read_only) {
  size_t keys = 0, bytes = 0;
  for (const mvcc::OpResult& op : read_only.results) {
    const mvcc::RangeResult& range = std::get<mvcc::RangeResult>(op.result);
    if (keys += range.kvs.items.size(); keys >= kPiecesFromKeys) return true;
    bytes += value_bytes(range);
  }
  return bytes > kPieceBytes;
}

// What a transaction is about, for the hot keys.
std::string_view first_key(const mvcc::TxnRequest& txn) {
  if (!txn.compares.empty()) return txn.compares[0].key;
  if (txn.success.empty()) return {};
  return std::visit(
      [](const auto& op) -> std::string_view {
        if constexpr (requires { op.key; })
          return op.key;
        else
          return {};
      },
      txn.success[0].op);
}

// KV.RangeStream (etcd 3.7): messages with field 1 = a RangeResponse; the last carries header, more and count.
class RangeStreamCall final : public net::CallHandler, public node::RangeSink {
 public:
  RangeStreamCall(KvService& service, net::ServerCall& call) : service_(service), call_(&call) {
    call.set_drain_mark(kStreamDrainMark);
  }
  ~RangeStreamCall() override { close(); }

  void on_message(net::ServerCall& call, Bytes in) override {
    if (have_request_) return call.finish({Code::kInternal, "a server-streaming RPC accepts only one request message"});
    have_request_ = true;
    mvcc::RangeRequest request;
    Status status = decode(in.view(), request);
    if (status.is_ok()) status = mvcc::check(request);
    if (status.is_ok()) status = check_streamable(request);
    if (!status.is_ok()) return call.finish(status);
    // A target without an order: as with etcd each chunk is in that order by itself, so a short answer is as a whole.
    chunk_order_.sort_target = request.sort_target;
    chunk_order_.keys_only = request.keys_only;
    if (request.sort_target != mvcc::SortTarget::kValue) request.sort_target = mvcc::SortTarget::kKey;
    service_.access().with_caller(call.ref(), [this, in, request](const Result<state::Caller>& who) {
      if (!who.is_ok()) return call_->finish(who.status());
      service_.hot_keys().saw_read(request.key);
      id_ = service_.node().reads().open_range(*who, in, request, this, service_.client_of(*call_, *who));
    });
  }
  void on_cancel(net::ServerCall&, const Status&) override { close(); }
  void on_drained(net::ServerCall&) override {
    if (id_ != 0) service_.node().reads().resume_range(id_);
  }

  bool on_chunk(const mvcc::RangeResult& chunk) override {
    send(encode_range_chunk(in_order(chunk)));
    return call_->queued_bytes() <= kStreamQueueMax;
  }
  void on_end(const Status& status, const mvcc::RangeResult* last) override {
    id_ = 0;
    if (!status.is_ok()) return call_->finish(status);
    send(encode_range_pieces(service_.header(last->revision), in_order(*last)));
    call_->finish(Status());
  }

 private:
  const mvcc::RangeResult& in_order(const mvcc::RangeResult& chunk) {
    if (chunk_order_.sort_target == mvcc::SortTarget::kKey) return chunk;
    ordered_ = chunk;
    mvcc::finish_range(chunk_order_, ordered_);
    return ordered_;
  }
  static Status check_streamable(const mvcc::RangeRequest& r) {
    if (r.sort_order != mvcc::SortOrder::kNone &&
        !(r.sort_order == mvcc::SortOrder::kAscend && r.sort_target == mvcc::SortTarget::kKey))
      return {Code::kUnimplemented, "RangeStream does not support custom sort orders"};
    if (r.min_mod_revision || r.max_mod_revision || r.min_create_revision || r.max_create_revision)
      return {Code::kUnimplemented, "RangeStream does not support revision filters"};
    return {};
  }
  void send(Pieces response) {
    size_t size = 0;
    for (const Bytes& piece : response) size += piece.size();
    BytesBuilder head(1 + kVarintMax);
    *head.data() = 1 << 3 | 2;
    char* end = store_varint(head.data() + 1, size);
    auto used = static_cast<size_t>(end - head.data());
    response.insert(response.begin(), std::move(head).finish(used));
    call_->send_message(response);
  }
  void close() {
    if (id_ != 0) service_.node().reads().close_range(std::exchange(id_, 0));
  }

  KvService& service_;
  net::ServerCall* call_;
  mvcc::RangeRequest chunk_order_;
  mvcc::RangeResult ordered_;
  uint64_t id_ = 0;
  bool have_request_ = false;
};

}  // namespace

void KvService::add_routes(net::Router& router) {
  router.add_unary(
      "/etcdserverpb.KV/Range", [this](net::CallRef call, Bytes in) { range(std::move(call), in); }, may_be_a_list);
  router.add_stream("/etcdserverpb.KV/RangeStream", net::MethodKind::kServerStream,
                    [this](net::ServerCall& call) -> std::unique_ptr<net::CallHandler> {
                      return std::make_unique<RangeStreamCall>(*this, call);
                    });
  router.add_unary(
      "/etcdserverpb.KV/Put", [this](net::CallRef call, Bytes in) { put(std::move(call), in); }, net::never_long);
  router.add_unary(
      "/fairleadpb.KV/Put", [this](net::CallRef call, Bytes in) { put_with_version_limit(std::move(call), in); },
      net::never_long);
  router.add_unary("/etcdserverpb.KV/DeleteRange",
                   [this](net::CallRef call, Bytes in) { delete_range(std::move(call), in); });
  // A transaction that reads a lot is seldom, and bounded as well, by twice as much.
  router.add_unary(
      "/etcdserverpb.KV/Txn", [this](net::CallRef call, Bytes in) { txn(std::move(call), in); }, net::never_long);
  router.add_unary(
      "/etcdserverpb.KV/Compact", [this](net::CallRef call, Bytes in) { compact(std::move(call), in); },
      net::never_long);
}

node::ClientId KvService::client_of(const net::ServerCall& call, const state::Caller& caller) {
  const std::string_view user = caller.anonymous() ? call.peer_common_name() : caller.user, peer = call.peer_address();
  if (peer == last_peer_ && user == last_user_) return last_client_;
  last_user_ = user;
  last_peer_ = peer;
  const std::hash<std::string_view> hash;
  return last_client_ = {hash(user), hash(peer.substr(0, peer.rfind(':'))), hash(peer)};
}

void KvService::count_request(const net::ServerCall& call, const state::Caller& who, size_t bytes) {
  node::WriteWindow& window = node_.proposals().window();
  if (window.busy()) window.count_request(client_of(call, who), bytes);
}

template <typename Reply, Bytes (*encode)(const Header&, const Reply&)>
void KvService::write(net::CallRef call, const state::Caller& who, const Bytes& owner, mvcc::Command command) {
  count_request(*call, who, owner.size());
  node::WriteWindow& window = node_.proposals().window();
  if (window.is_open()) return write_now<Reply, encode>(std::move(call), who, owner.size(), command);
  // A plain capture of a const reference is const, and would be copied whenever the closure moves.
  auto resume = [this, call, who = who, owner = owner, command = std::move(command)](const Status& status) {
    if (!status.is_ok()) return call->finish(status);
    if (!call->done()) write_now<Reply, encode>(call, who, owner.size(), command);
  };
  window.wait(client_of(*call, who), owner.view(), call.get(), lifetime_.guard(std::move(resume)));
}

template <typename Reply, Bytes (*encode)(const Header&, const Reply&)>
void KvService::write_now(net::CallRef call, const state::Caller& who, size_t bytes, const mvcc::Command& command) {
  const node::WriteWindow::Ticket ticket = node_.proposals().window().begin_write(bytes);
  node::CallActive active = call_active(call);
  auto done = [this, call = std::move(call), ticket](const Status& status, const mvcc::ApplyResult* result) {
    node_.proposals().window().end_write(ticket);
    if (!status.is_ok()) return fail_write(*this, *call, status);
    reply_to_write(*this, *call, *result, encode);
  };
  node_.propose(who, command, std::move(done), std::move(active));
}

void KvService::range(net::CallRef call, const Bytes& in) {
  mvcc::RangeRequest request;
  if (Status s = decode(in.view(), request); !s.is_ok()) return call->finish(s);
  if (!request.serializable && node_.is_learner()) return call->finish(node::err_not_for_learner());
  if (Status s = mvcc::check(request); !s.is_ok()) return call->finish(s);
  Result<state::Caller> who = caller(call);
  if (!who.is_ok()) return call->finish(who.status());
  hot_keys_.saw_read(request.key);
  count_request(*call, *who, 0);
  if (std::optional<Status> status = node_.reads().range_now(*who, request, point_read_)) {
    if (!status->is_ok()) return call->finish(*status);
    if (!can_encode(node_.reads(), value_bytes(point_read_))) return call->finish(node::err_too_many_requests());
    Bytes reply = encode_range_response(header(point_read_.revision), point_read_);
    point_read_.clear();  // lets go of the values, keeps its room
    return call->reply(reply);
  }
  std::function<bool()> wanted;
  std::shared_ptr<node::EncodedPages> pages;
  if (!request.range_end.empty()) {
    wanted = [call] { return !call->done(); };
    pages = std::make_shared<node::EncodedPages>(node::EncodedPages{encode_range_chunk, {}});
  }
  node_.reads().range_later(
      *who, in, request,
      [this, call, pages](const Status& status, const mvcc::RangeResult* result) {
        if (!status.is_ok()) return call->finish(status);
        if (!can_encode(node_.reads(), value_bytes(*result))) return call->finish(node::err_too_many_requests());
        const Pieces keys = pages ? std::move(pages->pieces) : Pieces();
        if (keys.empty() && !goes_in_pieces(*result))
          return call->reply(encode_range_response(header(result->revision), *result));
        Pieces response = encode_range_pieces(header(result->revision), *result);
        response.insert(response.begin() + 1, keys.begin(), keys.end());  // The first piece is the header.
        call->reply(std::span<const Bytes>(response));
      },
      std::move(wanted), client_of(*call, *who), pages.get());
}

void KvService::put(net::CallRef call, const Bytes& in) {
  mvcc::PutRequest request;
  if (Status s = decode(in.view(), request); !s.is_ok()) return call->finish(s);
  propose_put(std::move(call), in, request);
}

void KvService::put_with_version_limit(net::CallRef call, const Bytes& in) {
  fairleadpb::PutRequest request;
  if (Status s = proto::parse(in, request); !s.is_ok()) return call->finish(s);
  if (request.keep_versions() > mvcc::kKeepVersionsMax)
    return call->finish(
        invalid_argument("fairlead: keep-versions must be at most " + std::to_string(mvcc::kKeepVersionsMax)));
  if (node_.state().feature_level() < state::kLevelKeep)
    return call->finish(failed_precondition("fairlead: keep-versions needs feature level " +
                                            std::to_string(state::kLevelKeep) + ", and the cluster is at " +
                                            std::to_string(node_.state().feature_level()) +
                                            ": upgrade all members; the level rises once all of them are connected"));
  const auto& put = request.put();
  const Bytes owner = Bytes::take(put.key() + put.value());
  propose_put(std::move(call), owner,
              {owner.view().substr(0, put.key().size()), owner.view().substr(put.key().size()), put.lease(),
               put.prev_kv(), put.ignore_value(), put.ignore_lease(), static_cast<uint16_t>(request.keep_versions())});
}

void KvService::propose_put(net::CallRef call, const Bytes& owner, const mvcc::PutRequest& request) {
  if (Status s = mvcc::check(request); !s.is_ok()) return call->finish(s);
  Result<state::Caller> who = caller(call);
  if (!who.is_ok()) return call->finish(who.status());
  hot_keys_.saw_write(request.key);
  write<mvcc::PutResult, encode_put_response>(std::move(call), *who, owner, request);
}

void KvService::delete_range(net::CallRef call, const Bytes& in) {
  mvcc::DeleteRangeRequest request;
  if (Status s = decode(in.view(), request); !s.is_ok()) return call->finish(s);
  if (Status s = mvcc::check(request); !s.is_ok()) return call->finish(s);
  Result<state::Caller> who = caller(call);
  if (!who.is_ok()) return call->finish(who.status());
  hot_keys_.saw_write(request.key);
  write<mvcc::DeleteRangeResult, encode_delete_range_response>(std::move(call), *who, in, request);
}

void KvService::txn(net::CallRef call, const Bytes& in) {
  mvcc::TxnRequest request;
  if (Status s = decode(in.view(), request); !s.is_ok()) return call->finish(s);
  if (Status s = mvcc::check(request, {static_cast<int64_t>(node_.config().txn_ops_max)}); !s.is_ok())
    return call->finish(s);
  Result<state::Caller> who = caller(call);
  if (!who.is_ok()) return call->finish(who.status());
  if (mvcc::is_read_only(request)) {
    hot_keys_.saw_read(first_key(request));
    count_request(*call, *who, 0);
    auto done = [this, call](const Status& status, const mvcc::TxnResult* result) {
      if (!status.is_ok()) return call->finish(status);
      if (!can_encode(node_.reads(), value_bytes(*result))) return call->finish(node::err_too_many_requests());
      if (!goes_in_pieces(*result)) return call->reply(encode_txn_response(header(result->revision), *result));
      call->reply(std::span<const Bytes>(encode_txn_pieces(header(result->revision), *result)));
    };
    return node_.reads().read_txn(*who, in, std::move(request), std::move(done), call_active(call),
                                  client_of(*call, *who));
  }
  hot_keys_.saw_write(first_key(request));
  write<mvcc::TxnResult, encode_txn_response>(std::move(call), *who, in, std::move(request));
}

void KvService::compact(net::CallRef call, const Bytes& in) {
  mvcc::CompactRequest request;
  if (Status s = decode(in.view(), request); !s.is_ok()) return call->finish(s);
  auto done = [this, call, requester = access_.requester(call), physical = request.physical,
               revision = request.revision](const Status& status, const mvcc::ApplyResult* result) {
    if (!status.is_ok()) return call->finish(status);
    world_.log->info("compacted at a client's request", {{"compact-revision", revision},
                                                         {"physical", physical},
                                                         {"by-user", requester.user},
                                                         {"remote-address", requester.address}});
    if (physical) return reply_when_compacted(call);
    call->reply(encode_header_only(header(result->revision)));
  };
  node_.propose(request, std::move(done), call_active(call));
}

// "physical" promises that the revisions are gone, not only unreadable.
void KvService::reply_when_compacted(net::CallRef call) {
  if (call->done()) return;
  if (!node_.keyspace().compaction_pending()) return call->reply(encode_header_only(header()));
  world_.loop->add_timer(world_.loop->now() + kPhysicalPoll,
                         lifetime_.guard([this, call] { reply_when_compacted(call); }));
}

}  // namespace fairlead::api
