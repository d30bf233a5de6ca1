#include "server/proxy/leasing/leasing_session.h"

#include <algorithm>
#include <utility>

#include "proto/serialize.h"

namespace fairlead::proxy {

LeasingSession::LeasingSession(const io::World& world, Upstream& upstream, const LeasingProtocol& protocol,
                               OwnedKeys& keys, net::Metadata credentials, Callbacks callbacks)
    : world_(world),
      upstream_(upstream),
      protocol_(protocol),
      keys_(keys),
      credentials_(std::move(credentials)),
      callbacks_(std::move(callbacks)),
      used_at_(world.loop->now()) {
  grant();
}

LeasingSession::~LeasingSession() { keys_.session_ended(lease_); }

void LeasingSession::call(const char* path, Bytes request, bool repeatable, Upstream::Done done) {
  upstream_.unary({path, std::move(request), credentials_, world_.loop->now() + kSessionCallTimeout, repeatable},
                  lifetime_.guard(std::move(done)));
}

void LeasingSession::end(const Status& cause) {
  auto on_end = callbacks_.on_end;  // it destroys this
  on_end(cause);
}

// ---- the lease

void LeasingSession::grant() {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(kSessionTtlSeconds);
  call("/etcdserverpb.Lease/LeaseGrant", proto::serialize(request), false,
       [this, sent_at = world_.loop->now()](Status status, const Bytes& bytes) {
         etcdserverpb::LeaseGrantResponse response;
         if (status.is_ok()) status = proto::parse(bytes, response);
         if (!status.is_ok()) return end(status);
         lease_ = response.id();
         extend_validity(sent_at, response.ttl());
         upstream_.when_ready(lifetime_.guard([this](const Status& ready, const Upstream::ClientPtr& client) {
           if (!ready.is_ok()) return end(ready);
           open_streams(client);
         }));
       });
}

// The cluster counts the TTL from some moment after the request was sent.
void LeasingSession::extend_validity(io::Nanos sent_at, int64_t ttl_seconds) {
  valid_until_ = sent_at + std::min(ttl_seconds, kSessionTtlSeconds) * io::kSecond * kSessionValidPercent / 100;
  keys_.session_renewed(lease_, valid_until_, credentials_.empty());
}

void LeasingSession::open_streams(const Upstream::ClientPtr& client) {
  net::Metadata metadata = credentials_;
  metadata.emplace_back("hasleader", "true");
  auto on_end = [this](const Status& cause) { end(cause); };
  keep_alive_ = std::make_unique<MemberStream>(
      *world_.loop, client, "/etcdserverpb.Lease/LeaseKeepAlive", metadata,
      [this](const Bytes& bytes) { on_renewed(bytes); }, on_end);
  watch_ = std::make_unique<MemberStream>(
      *world_.loop, client, "/etcdserverpb.Watch/Watch", metadata, [this](const Bytes& bytes) { on_watched(bytes); },
      on_end);
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key(protocol_.begin());
  request.mutable_create_request()->set_range_end(protocol_.end());
  watch_->send(proto::serialize(request));
}

void LeasingSession::tick() {
  if (lease_ == 0) return;
  io::Nanos now = world_.loop->now();
  if (now >= valid_until_) return end(unavailable("the lease on the proxy's cached keys was not renewed in time"));
  if (now >= used_at_ + kSessionIdleMax) return end({});
  if (credentials_.empty()) check_authentication();
  if (!keep_alive_ || renewal_sent_at_) return;
  renewal_sent_at_ = now;
  etcdserverpb::LeaseKeepAliveRequest request;
  request.set_id(lease_);
  keep_alive_->send(proto::serialize(request));
}

void LeasingSession::on_renewed(const Bytes& bytes) {
  etcdserverpb::LeaseKeepAliveResponse response;
  if (!renewal_sent_at_ || !proto::parse(bytes, response).is_ok() || response.ttl() <= 0)
    return end(unavailable("the lease that keeps the proxy's cache valid has expired or was revoked"));
  extend_validity(*std::exchange(renewal_sent_at_, std::nullopt), response.ttl());
  callbacks_.on_revision(response.header().revision());
}

// Older etcd releases renew leases without authentication, and keep watches created before it was enabled.
void LeasingSession::check_authentication() {
  if (std::exchange(checking_auth_, true)) return;
  etcdserverpb::RangeRequest request;
  request.set_key(protocol_.begin());
  request.set_count_only(true);
  call("/etcdserverpb.KV/Range", proto::serialize(request), true, [this](const Status& status, const Bytes&) {
    checking_auth_ = false;
    if (is_rejection(status)) end(status);
  });
}

// ---- keys

void LeasingSession::on_watched(const Bytes& bytes) {
  etcdserverpb::WatchResponse response;
  if (Status s = proto::parse(bytes, response); !s.is_ok()) return end(s);
  if (response.canceled())
    return end({response.created() ? Code::kPermissionDenied : Code::kUnavailable,
                "the proxy's watch on --experimental-leasing-prefix was canceled: " + response.cancel_reason()});
  if (!std::exchange(watching_, true) && !first_key_.empty()) acquire(std::exchange(first_key_, {}));
  for (const mvccpb::Event& event : response.events())
    if (protocol_.is_owner_key(event.kv().key())) on_event(event);
}

void LeasingSession::on_event(const mvccpb::Event& event) {
  const mvccpb::KeyValue& owner = event.kv();
  std::string key = protocol_.key_of(owner.key());
  if (event.type() == mvccpb::Event::DELETE) {
    keys_.lost(key, owner.mod_revision());
    return callbacks_.on_released(owner.key());
  }
  if (owner.version() == 1) return;  // an acquisition
  keys_.lost(key, owner.create_revision());
  keys_.pause(key, world_.loop->now() + kRevokedPause);  // The writer has priority over any owner.
  if (owner.lease() == lease_) release(key, owner.create_revision());
}

void LeasingSession::acquire(const std::string& key) {
  if (!watching_) return void(first_key_ = key);
  if (releasing_.size() >= kReleasesMax || !keys_.begin_acquire(key, lease_, world_.loop->now())) return;
  call(kTxnPath, proto::serialize(protocol_.acquire(key, lease_)), false,
       [this, key](Status status, const Bytes& bytes) {
         etcdserverpb::TxnResponse response;
         if (status.is_ok()) status = proto::parse(bytes, response);
         if (!status.is_ok() && status.code() != Code::kPermissionDenied) return end(status);
         if (!response.succeeded() || response.responses().empty()) return keys_.not_acquired(key, world_.loop->now());
         used();
         etcdserverpb::RangeResponse& value = *response.mutable_responses(0)->mutable_response_range();
         *value.mutable_header() = response.header();
         keys_.acquired(key, response.header().revision(), std::move(value));
       });
}

void LeasingSession::release(const std::string& key, int64_t revision) {
  if (releasing_.insert(revision).second) send_release(key, revision, 1);
}

void LeasingSession::send_release(const std::string& key, int64_t revision, int attempt) {
  call(kTxnPath, proto::serialize(protocol_.release(key, revision)), true,
       [this, key, revision, attempt](const Status& status, const Bytes&) {
         if (status.is_ok()) return void(releasing_.erase(revision));
         if (is_rejection(status) || attempt >= kReleaseAttemptsMax) return end(status);
         send_release(key, revision, attempt + 1);
       });
}

}  // namespace fairlead::proxy
