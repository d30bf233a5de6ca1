#include "server/discovery/token.h"

#include <algorithm>
#include <utility>

#include "base/lifetime.h"
#include "base/text.h"
#include "base/url.h"
#include "proto/rpc.pb.h"
#include "proto/serialize.h"
#include "server/net/client.h"

namespace fairlead::discovery {
namespace {

constexpr const char* kRegistry = "/_etcd/registry/";
constexpr const char* kRange = "/etcdserverpb.KV/Range";
constexpr io::Nanos kPingIntervalMin = 10 * io::kSecond;  // servers end connections that ping more often
constexpr size_t kReplyBytesMax = 4 << 20;

// Final where asking again cannot help: for missing rights, and for what a discovery service of ours refuses.
Status classified(const Status& status) {
  if (status.is_ok()) return status;
  const std::string text(status.message());
  if (status.code() == Code::kPermissionDenied || text == "etcdserver: user name is empty")
    return failed_precondition("discovery: the service rejected this server: " + text +
                               ". Check --discovery-user, --discovery-password and the user's permissions");
  const bool may_pass = status.code() == Code::kUnavailable || status.code() == Code::kResourceExhausted;
  return !may_pass && text.starts_with("discovery service: ") ? failed_precondition(text) : unavailable(text);
}

class V3Registry final : public Registry, private net::ClientCallHandler {
 public:
  V3Registry(const io::World& world, TokenRequest request) : world_(world), request_(std::move(request)) {}
  ~V3Registry() override { close(); }

  void read(Listed done) override {
    begin([this, done](const Status& status) { status.is_ok() ? read_members(done) : done(status); });
  }

  void create(const Entry& entry, Done done) override {
    etcdserverpb::PutRequest message;
    message.set_key(prefix() + entry.id);
    message.set_value(entry.contents);
    message.set_prev_kv(true);  // tells that another server with the same peer URLs was faster
    begin([this, done, bytes = proto::serialize(message)](const Status& status) {
      if (!status.is_ok()) return done(status);
      call<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", bytes, [done](const Status& put, const auto& reply) {
        done(put.is_ok() && reply.has_prev_kv() ? Status(Code::kAlreadyExists, "discovery: member already registered")
                                                : classified(put));
      });
    });
  }

  void wait(uint64_t index, Done done) override {
    begin([this, index, done](const Status& status) {
      if (!status.is_ok()) return done(status);
      etcdserverpb::WatchRequest message;
      auto* create = message.mutable_create_request();
      create->set_key(prefix());
      create->set_range_end(prefix_end(prefix()));
      create->set_start_revision(static_cast<int64_t>(index) + 1);
      net::CallOptions options;
      options.metadata = &metadata_;
      changed_ = done;
      watch_ = &client_->open("/etcdserverpb.Watch/Watch", this, options);
      watch_->send_message(proto::serialize(message));
    });
  }

  void close() override {
    abandon();
    client_.reset();
  }

  size_t endpoints() const override { return request_.endpoints.size(); }
  bool overwrites() const override { return true; }
  std::string token() const override { return request_.token; }
  std::string command_to_set_size() const override { return "etcdctl put " + size_key() + " 3"; }
  std::string command_to_remove(const std::string& id) const override { return "etcdctl del " + prefix() + id; }

 private:
  std::string prefix() const { return kRegistry + request_.token + "/members/"; }
  std::string size_key() const { return kRegistry + request_.token + "/_config/size"; }

  // ---- the connection

  void abandon() {
    lifetime_.cancel_callbacks();
    if (watch_) std::exchange(watch_, nullptr)->cancel();
  }

  // Never inside a callback of the client: it may be replaced here.
  void begin(const Done& then) {
    abandon();
    connect();
    if (!request_.user.empty() && metadata_.empty()) return authenticate(then);
    then({});
  }

  void connect() {
    if (client_ && !client_->broken()) return;
    client_.reset();
    metadata_.clear();
    std::string endpoint = request_.endpoints[next_endpoint_++ % request_.endpoints.size()];
    bool secure = request_.secure_by_default;
    if (Result<Url> url = parse_url(endpoint); url.is_ok()) {
      if (!url->scheme.empty()) secure = url->secure();
      endpoint = url->address();
    }
    std::unique_ptr<io::Stream> stream = world_.net->connect((secure ? "tls:" : "") + endpoint);
    net::ClientOptions options;
    options.authority = endpoint;
    options.message_bytes_max = kReplyBytesMax;
    options.ping_interval = std::max(request_.keepalive_time, kPingIntervalMin);
    options.ping_timeout = request_.keepalive_timeout;
    client_ = std::make_unique<net::Client>(*world_.loop, std::move(stream), options);
  }

  template <typename Reply>
  void call(const char* path, const Bytes& message, std::function<void(const Status&, const Reply&)> then) {
    net::CallOptions options;
    options.timeout = request_.request_timeout + request_.dial_timeout;
    options.metadata = &metadata_;
    auto answer = [this, then](const Status& status, Bytes bytes) {
      Reply reply;
      Status outcome = status;
      if (outcome.is_ok() && !proto::parse(bytes, reply).is_ok()) outcome = internal_error("malformed response");
      // Out of the client's own work first.
      world_.loop->post(lifetime_.guard([then, outcome, reply = std::move(reply)] { then(outcome, reply); }));
    };
    client_->unary(path, message, lifetime_.guard(answer), options);
  }

  void authenticate(const Done& then) {
    etcdserverpb::AuthenticateRequest message;
    message.set_name(request_.user);
    message.set_password(request_.password);
    call<etcdserverpb::AuthenticateResponse>(
        "/etcdserverpb.Auth/Authenticate", proto::serialize(message),
        [this, then](const Status& status, const auto& reply) {
          if (status.message() == "etcdserver: authentication is not enabled") return then({});  // as etcd's client
          if (status.code() == Code::kInvalidArgument)
            return then(failed_precondition(std::string(status.message()) +
                                            ": check --discovery-user and --discovery-password"));
          if (status.is_ok()) metadata_ = {{"token", reply.token()}};
          then(classified(status));
        });
  }

  // ---- the listing

  void read_members(const Listed& done) {
    etcdserverpb::RangeRequest message;
    message.set_key(prefix());
    message.set_range_end(prefix_end(prefix()));
    call<etcdserverpb::RangeResponse>(kRange, proto::serialize(message),
                                      [this, done](const Status& status, const auto& reply) {
                                        if (!status.is_ok()) return done(classified(status));
                                        read_size(listing_of(reply), done);
                                      });
  }

  Listing listing_of(const etcdserverpb::RangeResponse& reply) const {
    Listing listing;
    listing.index = static_cast<uint64_t>(reply.header().revision());
    for (const auto& kv : reply.kvs()) {
      if (kv.key().starts_with(prefix()) && kv.value().find('=') != std::string::npos)
        listing.entries.push_back(
            {kv.key().substr(prefix().size()), kv.value(), static_cast<uint64_t>(kv.create_revision())});
      else
        world_.log->warn("invalid peer info returned from discovery service",
                         {{"memberKey", kv.key()}, {"memberInfo", kv.value()}});
    }
    return listing;
  }

  void read_size(const Listing& members, const Listed& done) {
    etcdserverpb::RangeRequest message;
    message.set_key(size_key());
    call<etcdserverpb::RangeResponse>(kRange, proto::serialize(message),
                                      [members, done](const Status& status, const auto& reply) {
                                        if (!status.is_ok()) return done(classified(status));
                                        Listing listing = members;
                                        if (reply.kvs_size() > 0) listing.size = reply.kvs(0).value();
                                        if (reply.kvs_size() > 0) listing.size_written = reply.kvs(0).mod_revision();
                                        done(std::move(listing));
                                      });
  }

  // ---- the watch

  void on_message(net::ClientCall& stream, Bytes bytes) override {
    etcdserverpb::WatchResponse reply;
    bool good = proto::parse(bytes, reply).is_ok() && !reply.canceled();
    if (good && reply.events_size() == 0) return;
    stream.cancel();
    end_wait(good ? Status() : unavailable("the watch was cancelled: " + reply.cancel_reason()));
  }

  void on_end(net::ClientCall&, const Status& status) override {
    end_wait(status.is_ok() ? unavailable("the watch stream was closed") : classified(status));
  }

  void end_wait(const Status& status) {
    watch_ = nullptr;
    world_.loop->post(lifetime_.guard([done = changed_, status] { done(status); }));
  }

  io::World world_;
  TokenRequest request_;
  std::unique_ptr<net::Client> client_;
  net::Metadata metadata_;
  net::ClientCall* watch_ = nullptr;
  Done changed_;
  size_t next_endpoint_ = 0;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<Registry> registry_of_token(const io::World& world, TokenRequest request) {
  return std::make_unique<V3Registry>(world, std::move(request));
}

}  // namespace fairlead::discovery
