#include "server/bootstrap/join.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/state/membership.h"

namespace fairlead::server {
namespace {

std::vector<std::string> sorted(std::vector<std::string> urls) {
  std::sort(urls.begin(), urls.end());
  return urls;
}

std::string describe(const state::MemberMap& members) {
  std::string out;
  for (const auto& [id, member] : members) {
    for (const std::string& url : member.peer_urls) out += (out.empty() ? "" : ", ") + url;
  }
  return "{" + out + "}";
}

// Does each URL of one list meet one of the other, by text or by an address of its host?
bool same_urls(const std::vector<std::string>& listed, const std::vector<std::string>& known,
               discovery::Resolver* resolver, std::string& unresolved) {
  if (sorted(listed) == sorted(known)) return true;
  if (!resolver || listed.size() != known.size()) return false;
  auto addresses = [&](const std::string& url) {
    std::set<std::string> out;
    Result<Url> parts = parse_url(url);
    if (!parts.is_ok() || parts->port.empty()) return out;
    Result<std::vector<std::string>> found = resolver->addresses(parts->host, parts->port);
    if (!found.is_ok()) unresolved = found.status().message();
    for (const std::string& one : found.is_ok() ? *found : std::vector<std::string>())
      out.insert(parts->scheme + "://" + one);
    return out;
  };
  std::vector<std::set<std::string>> left;
  for (const std::string& url : known) left.push_back(addresses(url));
  for (const std::string& url : listed) {
    std::set<std::string> own = addresses(url);
    auto meets = [&](const std::set<std::string>& other) {
      return std::any_of(own.begin(), own.end(), [&](const std::string& address) { return other.contains(address); });
    };
    auto match = std::find_if(left.begin(), left.end(), meets);
    if (match == left.end()) return false;
    left.erase(match);
  }
  return true;
}

}  // namespace

Result<node::Config::Join> read_members_page(std::string_view body, std::string_view cluster_id_hex) {
  node::Config::Join out;
  const std::optional<uint64_t> cluster_id = fairlead::parse_integer<uint64_t>(cluster_id_hex, 16);
  if (!cluster_id) return invalid_argument("the response has no valid cluster ID");
  out.cluster.value = *cluster_id;
  nlohmann::json list = nlohmann::json::parse(body, nullptr, false);
  if (!list.is_array()) return invalid_argument("the response is not a valid member list");
  for (const nlohmann::json& one : list) {
    auto id = one.is_object() ? one.find("id") : one.end();
    auto urls = one.is_object() ? one.find("peerURLs") : one.end();
    if (!one.is_object() || id == one.end() || urls == one.end() || !id->is_number_unsigned() || !urls->is_array())
      return invalid_argument("the response is not a valid member list");
    state::Member m;
    m.id = MemberId(id->get<uint64_t>());
    for (const nlohmann::json& url : *urls)
      if (url.is_string()) m.peer_urls.push_back(url.get<std::string>());
    auto strings = [&](const char* key, std::vector<std::string>& into) {
      auto it = one.find(key);
      if (it == one.end() || !it->is_array()) return;
      for (const nlohmann::json& s : *it)
        if (s.is_string()) into.push_back(s.get<std::string>());
    };
    strings("clientURLs", m.client_urls);
    if (auto it = one.find("name"); it != one.end() && it->is_string()) m.name = it->get<std::string>();
    if (auto it = one.find("isLearner"); it != one.end() && it->is_boolean()) m.is_learner = it->get<bool>();
    out.members.emplace(m.id, m);
  }
  if (out.members.empty()) return unavailable("failed to get raft cluster member(s) from the given URLs");
  return out;
}

Status find_self(const JoinRequest& request, node::Config::Join& join, discovery::Resolver* resolver) {
  const auto& [initial_cluster, name, learners_max] = request;
  join.member = MemberId();
  std::string unresolved;
  auto bad = [&](const std::string& why) {
    return Status(unresolved.empty() ? Code::kFailedPrecondition : Code::kUnavailable,
                  "error validating peerURLs " + describe(join.members) + ": " + why +
                      (unresolved.empty() ? "" : " (" + unresolved + ")"));
  };
  if (!initial_cluster.contains(name))
    return invalid_argument("couldn't find local name \"" + name +
                            "\" in the initial cluster configuration: --name must be one of the names in "
                            "--initial-cluster");
  if (initial_cluster.size() != join.members.size())
    return bad("member count is unequal: --initial-cluster must list all current members, including the new one");
  size_t learners = 0;
  for (const auto& [id, member] : join.members) {
    learners += member.is_learner;
    auto same = std::find_if(initial_cluster.begin(), initial_cluster.end(), [&, &m = member](const auto& named) {
      return same_urls(named.second, m.peer_urls, resolver, unresolved);
    });
    if (same == initial_cluster.end()) {
      std::string urls;
      for (const std::string& url : member.peer_urls) urls += (urls.empty() ? "" : " ") + url;
      return bad("PeerURLs: no match found for existing member (" + hex(id.value) + ", [" + urls + "])");
    }
    if (same->first == name) join.member = id;
  }
  if (learners > learners_max) return failed_precondition("membership: too many learner members in cluster");
  if (join.member.value == 0) return bad("two members in --initial-cluster have the same peer URLs");
  return {};
}

Result<std::unique_ptr<net::HttpExchange>> request_members(const io::World& world, const JoinQuestion::TlsOf& tls_of,
                                                           const std::string& url, io::Nanos timeout,
                                                           net::HttpExchange::Done done) {
  const std::string address = state::addresses_of({url})[0];
  tls::DialOptions dial;
  if (address.starts_with(tls::kTlsAddressPrefix)) {
    ASSIGN_OR_RETURN(dial, tls_of());
  }
  return std::make_unique<net::HttpExchange>(*world.loop, tls::connect_http1(*world.loop, *world.net, address, dial),
                                             net::http_get(tls::authority_of(address), "/members"), timeout,
                                             std::move(done));
}

JoinQuestion::JoinQuestion(const io::World& world, TlsOf tls, discovery::Asker names, JoinRequest request, Done done)
    : world_(world),
      tls_(std::move(tls)),
      names_(std::move(names)),
      request_(std::make_shared<JoinRequest>(std::move(request))),
      done_(std::move(done)) {
  for (const auto& [name, peer_urls] : request_->initial_cluster)
    if (name != request_->name) urls_.insert(urls_.end(), peer_urls.begin(), peer_urls.end());
  std::sort(urls_.rbegin(), urls_.rend());
  world_.loop->post([this, alive = alive_] {
    if (*alive) ask_next();
  });
}

JoinQuestion::~JoinQuestion() {
  *alive_ = false;
  world_.loop->cancel_timer(timer_);
}

void JoinQuestion::ask_next() {
  if (urls_.empty())
    return done_(unavailable(
        "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs" +
        (reasons_.empty() ? std::string(": --initial-cluster lists no other member") : " (" + reasons_ + ")")));
  std::string url = std::move(urls_.back());
  urls_.pop_back();
  auto page = request_members(world_, tls_, url, kAskTimeout,
                              [this, url](Result<net::HttpResponse> answer) { answered(url, std::move(answer)); });
  if (!page.is_ok()) return failed(url, page.status().message());
  page_ = *std::move(page);
}

void JoinQuestion::answered(const std::string& url, Result<net::HttpResponse> answer) {
  page_.reset();
  if (!answer.is_ok()) return failed(url, answer.status().message());
  if (answer->status != 200) return failed(url, "status " + std::to_string(answer->status));
  const std::string cluster = net::header_of(*answer, "x-etcd-cluster-id");
  Result<node::Config::Join> join = read_members_page(answer->body.view(), cluster);
  if (!join.is_ok()) return failed(url, join.status().message());
  names_end_ = world_.loop->now() + kAskNamesWaitMax;
  compare(*std::move(join));
}

void JoinQuestion::failed(const std::string& url, std::string_view why) {
  reasons_ += (reasons_.empty() ? "" : "; ") + url + ": " + std::string(why);
  ask_next();
}

// By texts, then by addresses, as long as a name might still resolve.
void JoinQuestion::compare(node::Config::Join join) {
  if (Status by_text = find_self(*request_, join); by_text.is_ok()) return done_(std::move(join));
  struct Job {
    node::Config::Join join;
    Status status;
  };
  auto job = std::make_shared<Job>(Job{std::move(join), {}});
  names_.workers->run([job, request = request_,
                       resolver = names_.resolver] { job->status = find_self(*request, job->join, resolver.get()); },
                      [this, alive = alive_, job] {
                        if (!*alive) return;
                        if (job->status.is_ok()) return done_(std::move(job->join));
                        if (job->status.code() != Code::kUnavailable || world_.loop->now() >= names_end_)
                          return done_(job->status);
                        world_.log->warn("waiting for the host names of peer URLs to resolve",
                                         {{"error", job->status.message()}});
                        timer_ = world_.loop->add_timer(world_.loop->now() + kAskNamesInterval, [this, job] {
                          timer_ = 0;
                          compare(std::move(job->join));
                        });
                      });
}

}  // namespace fairlead::server
