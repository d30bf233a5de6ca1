#include "server/proxy/leasing/leasing.h"

#include <utility>

#include "proto/serialize.h"

namespace fairlead::proxy {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

namespace {

bool is_linearizable_get(const RangeRequest& r) {
  return !r.serializable() && !r.key().empty() && r.range_end().empty() && r.revision() == 0 &&
         RangeRequest::SortOrder_IsValid(r.sort_order()) && RangeRequest::SortTarget_IsValid(r.sort_target());
}

bool has_filter(const RangeRequest& r) {
  return r.min_mod_revision() != 0 || r.max_mod_revision() != 0 || r.min_create_revision() != 0 ||
         r.max_create_revision() != 0;
}

bool passes_filters(const RangeRequest& r, const mvccpb::KeyValue& kv) {
  auto within = [](int64_t revision, int64_t min, int64_t max) {
    return revision >= min && (max == 0 || revision <= max);
  };
  return within(kv.mod_revision(), r.min_mod_revision(), r.max_mod_revision()) &&
         within(kv.create_revision(), r.min_create_revision(), r.max_create_revision());
}

RangeResponse response_to(const RangeRequest& request, const RangeResponse& complete) {
  RangeResponse out;
  *out.mutable_header() = complete.header();
  out.set_count(complete.count());
  if (complete.kvs().empty() || request.count_only() || !passes_filters(request, complete.kvs(0))) return out;
  mvccpb::KeyValue& kv = *out.add_kvs();
  kv = complete.kvs(0);
  kv.set_key(request.key());
  if (request.keys_only()) kv.clear_value();
  return out;
}

std::string reader_of(const net::Metadata& metadata) {
  std::string out;
  for (const auto& [name, value] : metadata) out += name + '\0' + value + '\0';
  return out;
}

}  // namespace

Leasing::Leasing(const io::World& world, Upstream& upstream, const std::string& name_space, const std::string& prefix,
                 LeasingLimits limits)
    : world_(world),
      upstream_(upstream),
      protocol_(name_space, prefix),
      sessions_max_(limits.sessions),
      keys_(limits.keys, [this](const std::string& key, int64_t lease,
                                int64_t revision) { session_of(lease)->release(key, revision); }),
      writes_(world_, upstream_, protocol_, keys_, limits.writes) {
  tick();
}

// ---- reads

std::optional<RangeResponse> Leasing::read(const net::ServerCall& call, const RangeRequest& request,
                                           std::optional<Miss>* miss) {
  if (!is_linearizable_get(request) || protocol_.is_owner_key(request.key())) return std::nullopt;
  net::Metadata metadata = credentials(call);
  std::string reader = reader_of(metadata);
  // The loop's cached time is unsafe here, because the process may have been suspended during this iteration.
  OwnedKeys::Hit hit = keys_.find(request.key(), reader, world_.loop->now_precise());
  if (!hit.value) {
    ++misses_;
    *miss = Miss{keys_.begin_read(request.key(), std::move(reader), world_.loop->now()), std::move(metadata),
                 !request.keys_only() && !request.count_only() && !has_filter(request), revision_};
    return std::nullopt;
  }
  ++hits_;
  session_of(hit.lease)->used();
  RangeResponse response = response_to(request, *hit.value);
  // The key has not changed since it was read. With that old revision, a watch that follows could find it compacted.
  seen_revision(response.header().revision());
  response.mutable_header()->set_revision(revision_);
  return response;
}

void Leasing::on_read(const Miss& miss, const Bytes& bytes) {
  const std::string& key = miss.read.key;
  RangeResponse response;
  if (!proto::parse(bytes, response).is_ok()) return;
  if (response.header().revision() < miss.revision) {
    world_.log->warn("the cluster revision decreased, probably after a restore; releasing all keys in the read cache");
    revision_ = response.header().revision();
    return release_all(nullptr);
  }
  keys_.end_read(miss.read, miss.complete && keys_.lacks_value(key) ? &response : nullptr);
  if ((!response.kvs().empty() && response.kvs(0).lease() != 0) || writes_.waits_for(key)) return;
  if (LeasingSession* session = session_for(miss)) session->acquire(key);
}

// ---- sessions

LeasingSession* Leasing::session_for(const Miss& miss) {
  const std::string& reader = miss.read.reader;
  if (auto at = sessions_.find(reader); at != sessions_.end()) return at->second.get();
  io::Nanos now = world_.loop->now();
  if (stopped_ || !waiters_.empty() || paused_readers_.contains(reader, now)) return nullptr;
  // Each run of a command-line client has a token of its own.
  if (!reader.empty() && !known_readers_.contains(reader, now)) {
    known_readers_.add(reader, now + kRepeatReadWindow);
    return nullptr;
  }
  if (sessions_.size() >= sessions_max_ || !paused_readers_.has_space(reader)) {
    ++sessions_declined_;
    return nullptr;
  }
  LeasingSession::Callbacks callbacks{
      .on_revision = [this](int64_t revision) { seen_revision(revision); },
      .on_released = [this](const std::string& owner_key) { writes_.on_released(owner_key); },
      .on_end = [this, reader](const Status& cause) { end_session(reader, cause); }};
  auto& session = sessions_[reader];
  session =
      std::make_unique<LeasingSession>(world_, upstream_, protocol_, keys_, miss.credentials, std::move(callbacks));
  return session.get();
}

LeasingSession* Leasing::session_of(int64_t lease) {
  for (auto& [reader, session] : sessions_)
    if (session->lease() == lease) return session.get();
  CHECK(false, "a key in the leasing cache belongs to an unknown session");
  return nullptr;
}

void Leasing::end_session(const std::string& reader, const Status& cause) {
  auto node = sessions_.extract(reader);
  int64_t lease = node.mapped()->lease();
  net::Metadata metadata = node.mapped()->credentials();
  if (!cause.is_ok())
    world_.log->warn("the lease session of the proxy's read cache has ended; reads of its keys now go to the cluster",
                     {{"error", cause.message()}});
  bool refused = is_rejection(cause) || cause.code() == Code::kResourceExhausted;
  paused_readers_.add(node.key(), world_.loop->now() + (refused ? kRefusedSessionPause : kSessionPause));
  node.mapped().reset();
  ++sessions_ended_;
  if (lease == 0) return;
  ++revoking_;
  revoke(lease, metadata, 1);
}

// If this fails, writers wait until the lease has expired.
void Leasing::revoke(int64_t lease, const net::Metadata& metadata, int attempt) {
  etcdserverpb::LeaseRevokeRequest request;
  request.set_id(lease);
  UpstreamCall call{"/etcdserverpb.Lease/LeaseRevoke", proto::serialize(request), metadata,
                    world_.loop->now() + kSessionRevokeTimeout, true};
  upstream_.unary(std::move(call),
                  lifetime_.guard([this, lease, metadata, attempt](const Status& status, const Bytes&) {
                    if (!status.is_ok() && !is_rejection(status) && attempt < kSessionRevokeAttemptsMax) {
                      world_.loop->add_timer(
                          world_.loop->now() + kSessionRevokePause,
                          lifetime_.guard([this, lease, metadata, attempt] { revoke(lease, metadata, attempt + 1); }));
                      return;
                    }
                    --revoking_;
                    while (revoking_ == 0 && !waiters_.empty()) run_waiter(waiters_.begin()->first);
                  }));
}

void Leasing::release_all(std::function<void()> done) {
  while (!sessions_.empty()) end_session(std::string(sessions_.begin()->first), {});
  keys_.forget_permits();
  if (!done) return;
  waiters_[++last_waiter_] = std::move(done);
  world_.loop->add_timer(world_.loop->now() + (revoking_ > 0 ? kSessionRevokeTimeout : 0),
                         lifetime_.guard([this, id = last_waiter_] { run_waiter(id); }));
}

void Leasing::run_waiter(uint64_t id) {
  if (auto node = waiters_.extract(id); !node.empty()) world_.loop->post(lifetime_.guard(std::move(node.mapped())));
}

void Leasing::stop(std::function<void()> done) {
  stopped_ = true;
  release_all(std::move(done));
}

void Leasing::tick() {
  io::Nanos now = world_.loop->now();
  keys_.expire(now);
  known_readers_.expire(now);
  paused_readers_.expire(now);
  for (auto at = sessions_.begin(); at != sessions_.end();) (at++)->second->tick();  // it may end
  world_.loop->add_timer(now + io::kSecond, lifetime_.guard([this] { tick(); }));
}

void Leasing::add_metrics(MetricsText& out) const {
  auto add = [&out](const char* name, const char* type, const char* help, uint64_t value) {
    out.add(name, type, help, static_cast<double>(value));
  };
  const OwnedKeys::Stats& keys = keys_.stats();
  add("fairlead_proxy_leasing_hits_total", "counter", "Linearizable reads served from the leasing cache.", hits_);
  add("fairlead_proxy_leasing_misses_total", "counter", "Linearizable single-key reads forwarded to the cluster.",
      misses_);
  add("fairlead_proxy_leasing_keys", "gauge", "Keys that the proxy owns in its leasing cache.", keys_.size());
  add("fairlead_proxy_leasing_bytes", "gauge", "Size of the keys and values in the leasing cache.", keys_.bytes());
  add("fairlead_proxy_leasing_acquired_total", "counter", "Keys acquired for the leasing cache.", keys.acquired);
  add("fairlead_proxy_leasing_revoked_total", "counter", "Cached keys released at the request of a writer.",
      keys.revoked);
  add("fairlead_proxy_leasing_evicted_total", "counter", "Keys evicted because the leasing cache was full.",
      keys.evicted);
  add("fairlead_proxy_leasing_declined_total", "counter",
      "Keys, read permissions and sessions not cached because a limit was reached.",
      keys.declined + sessions_declined_);
  add("fairlead_proxy_leasing_sessions", "gauge", "Open leasing sessions, each with a lease in the cluster.",
      sessions_.size());
  add("fairlead_proxy_leasing_sessions_ended_total", "counter", "Leasing sessions that have ended.", sessions_ended_);
  add("fairlead_proxy_leasing_revocations_total", "counter", "Requests sent to other leasing proxies to release a key.",
      writes_.stats().revocations);
  add("fairlead_proxy_leasing_writes_waiting", "gauge", "Writes waiting for another leasing proxy to release a key.",
      writes_.waiting());
  add("fairlead_proxy_leasing_writes_refused_total", "counter",
      "Writes rejected while waiting for a cached key's release (timeout or full queue).", writes_.stats().refused);
}

}  // namespace fairlead::proxy
