#include "server/bootstrap/bootstrap.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/discovery/token.h"
#include "server/discovery/token_url.h"
#include "server/state/membership.h"
#include "server/storage/manifest.h"
#include "server/storage/store.h"

namespace fairlead::server {
namespace {

bool has_token(const Options& o) { return !o.discovery.empty() || !o.discovery_endpoints.empty(); }

Status check_founded_cluster(const node::Config& config, const std::string& url, const std::string& cluster_id) {
  ASSIGN_OR_RETURN(const state::MemberMap members,
                   state::bootstrap_members(config.initial_cluster, config.initial_cluster_token));
  std::vector<MemberId> ids;
  for (const auto& [id, member] : members) ids.push_back(id);
  if (hex(state::bootstrap_cluster_id(ids).value) == cluster_id) return {};
  return failed_precondition(
      "discovery: " + url + " bootstrapped the cluster " + cluster_id +
      " before the token's cluster size was changed. Add this server with `member add`, or use a new token");
}

}  // namespace

Bootstrap::Bootstrap(const io::World& world, io::Workers& lookups, const Options& options, JoinQuestion::TlsOf tls)
    : world_(world),
      options_(options),
      asker_{discovery::system_resolver(), &lookups},
      tls_of_members_(std::move(tls)) {}

void Bootstrap::run(node::Config config, Done done) {
  config_ = std::move(config);
  done_ = std::move(done);
  Result<std::vector<std::string>> advertised =
      split_urls("initial-advertise-peer-urls", options_.initial_advertise_peer_urls);
  if (!advertised.is_ok()) return finish(advertised.status());
  advertised_ = *advertised;
  std::sort(advertised_.begin(), advertised_.end());
  Result<std::optional<storage::Identity>> known = storage::Store::peek(world_, config_.data_dir);
  if (!known.is_ok()) return finish(known.status());
  if (*known) {
    if (has_token(options_) || !options_.discovery_srv.empty())
      world_.log->warn("discovery is ignored since cluster already initialized; valid logs are found",
                       {{"data-dir", config_.data_dir}});
    return config_.force_new_cluster ? ask_majority() : finish({});
  }
  if (has_token(options_)) return find_by_token();
  if (!options_.discovery_srv.empty()) return find_by_names();
  verify(config_.initial_cluster_new);
}

void Bootstrap::find_members(Found found) {
  if (has_token(options_)) return meet(std::nullopt, std::move(found));
  if (options_.discovery_srv.empty()) return found(parse_initial_cluster(options_.initial_cluster));
  discovery::SrvRequest request{options_.discovery_srv,
                                options_.discovery_srv_name,
                                "",
                                {},
                                static_cast<size_t>(options_.fairlead_discovery_srv_size)};
  request.member = false;
  discovery::find_srv_peers(world_, asker_, std::move(request), std::move(found));
}

void Bootstrap::find_by_names() {
  discovery::SrvRequest request{options_.discovery_srv, options_.discovery_srv_name, options_.name, advertised_,
                                static_cast<size_t>(options_.fairlead_discovery_srv_size)};
  discovery::find_srv_peers(world_, asker_, std::move(request), [this](Result<discovery::PeerMap> found) {
    if (!found.is_ok()) return finish(found.status());
    config_.initial_cluster = std::move(*found);
    verify(config_.initial_cluster_new);
  });
}

void Bootstrap::find_by_token() {
  if (!config_.initial_cluster_new)
    return finish(failed_precondition("discovery URL should not be set when joining existing initial cluster"));
  // The token of discovery, or its whole URL, is the cluster's token too, as with etcd: it goes into all ids.
  const std::string& token = options_.discovery.empty() ? options_.discovery_token : options_.discovery;
  config_.initial_cluster_token = token;
  auto id_of = [token](const std::vector<std::string>& urls) { return state::bootstrap_member_id(urls, token); };
  meet(discovery::Candidate{options_.name, advertised_, id_of, config_.data_dir},
       [this](Result<discovery::PeerMap> found) {
         full_ = discovery::is_cluster_full(found.status());
         if (found.is_ok()) config_.initial_cluster = std::move(*found);
         const std::string& founder = rendezvous_ ? rendezvous_->possible_founder() : options_.name;
         if (!found.is_ok() || founder.empty() || founder == options_.name) return finish(found.status());
         ask_founder(config_.initial_cluster.at(founder), 0);
       });
}

// The first server of a token is in every cluster that the token can found. So there is only one if all agree with it.
void Bootstrap::ask_founder(const std::vector<std::string>& urls, size_t attempt) {
  constexpr size_t kAttemptsPerLogLine = 10;
  const std::string url = urls[attempt % urls.size()];
  auto answered = [this, urls, url, attempt](const Result<net::HttpResponse>& page) {
    for (const auto& [name, value] : page.is_ok() ? page->headers : net::HttpHeaders())
      if (name == "x-etcd-cluster-id") return finish(check_founded_cluster(config_, url, value));
    if (attempt % kAttemptsPerLogLine == 0)
      world_.log->warn(
          "the discovery token's cluster size was changed; waiting for the cluster ID from the first registered member",
          {{"peer-url", url}, {"error", page.status().message()}});
    world_.loop->add_timer(world_.loop->now() + io::kSecond,
                           lifetime_.guard([this, urls, attempt] { ask_founder(urls, attempt + 1); }));
  };
  auto asked = request_members(world_, tls_of_members_, url, 5 * io::kSecond, answered);
  if (!asked.is_ok()) return finish(asked.status());
  founder_request_ = *std::move(asked);
}

void Bootstrap::meet(std::optional<discovery::Candidate> candidate, Found found) {
  rendezvous_.reset();  // it dials through tls_net_
  Result<std::unique_ptr<discovery::Registry>> registry = open_registry();
  if (!registry.is_ok()) return found(registry.status());
  rendezvous_ =
      std::make_unique<discovery::Rendezvous>(world_, *std::move(registry), std::move(candidate), std::move(found));
}

Result<std::unique_ptr<discovery::Registry>> Bootstrap::open_registry() {
  // The service has files of its own: it is another cluster.
  tls::Config config;
  config.cert_file = options_.discovery_cert;
  config.key_file = options_.discovery_key;
  config.trusted_ca_file = options_.discovery_cacert;
  config.self_signed = options_.discovery_insecure_skip_tls_verify;  // then nothing is verified
  ASSIGN_OR_RETURN(std::shared_ptr<tls::Context> context, tls::Context::create(world_, std::move(config)));
  tls::DialOptions dial{std::move(context), std::make_shared<tls::Gate>(world_.workers)};

  discovery::TokenRequest request;
  request.dial_timeout = options_.discovery_dial_timeout_ms * io::kMillisecond;
  request.request_timeout = options_.discovery_request_timeout_ms * io::kMillisecond;
  request.user = options_.discovery_user;
  request.password = options_.discovery_password;
  if (size_t colon = request.user.find(':'); request.password.empty() && colon != std::string::npos) {
    request.password = request.user.substr(colon + 1);
    request.user.resize(colon);
  }
  if (!options_.discovery.empty())
    return discovery::registry_of_url(world_, {options_.discovery, options_.discovery_proxy, request.user,
                                               request.password, request.dial_timeout + request.request_timeout, dial});

  request.token = options_.discovery_token;
  request.endpoints = split_items(options_.discovery_endpoints);
  if (request.endpoints.empty()) return failed_precondition("--discovery-endpoints must not contain empty endpoints");
  request.keepalive_time = options_.discovery_keepalive_time_ms * io::kMillisecond;
  request.keepalive_timeout = options_.discovery_keepalive_timeout_ms * io::kMillisecond;
  request.secure_by_default = !options_.discovery_insecure_transport;
  tls_net_ = std::make_unique<tls::Net>(*world_.loop, *world_.net, [dial] { return dial; });
  io::World world = world_;
  world.net = tls_net_.get();
  return discovery::registry_of_token(world, std::move(request));
}

void Bootstrap::verify(bool advertised_too) {
  discovery::VerifyRequest request{config_.initial_cluster, options_.name, advertised_, advertised_too};
  discovery::verify_peers(world_, asker_, std::move(request), [this](Status status) {
    if (status.is_ok() && !config_.initial_cluster_new) return ask_cluster();
    finish(std::move(status));
  });
}

void Bootstrap::ask_cluster() {
  question_ = std::make_unique<JoinQuestion>(world_, tls_of_members_, asker_,
                                             JoinRequest{config_.initial_cluster, config_.name, config_.learners_max},
                                             [this](Result<node::Config::Join> join) {
                                               if (join.is_ok()) config_.join = *std::move(join);
                                               finish(join.status());
                                             });
}

// By the members as of the last checkpoint.
void Bootstrap::ask_majority() {
  Result<storage::Manifest> manifest = storage::read_manifest(world_, config_.data_dir);
  if (!manifest.is_ok()) return finish(manifest.status());
  Result<state::ClusterConfig> cluster = state::decode_cluster_config(manifest->shared.config);
  if (!cluster.is_ok()) return finish(cluster.status());
  if (options_.given.contains("initial-advertise-peer-urls")) config_.peer_urls = advertised_;
  const storage::LocalManifest& own = manifest->local;
  quorum_probe_ = std::make_unique<QuorumProbe>(world_, tls_of_members_, own.cluster, own.member, cluster->members,
                                                [this](Status status) { finish(std::move(status)); });
}

void Bootstrap::finish(Status status) {
  Done done = std::exchange(done_, nullptr);
  if (status.is_ok()) return done(std::move(config_));
  done(std::move(status));
}

}  // namespace fairlead::server
