#include "server/discovery/token_url.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/discovery/http_call.h"
#include "server/net/grpc_wire.h"

namespace fairlead::discovery {
namespace {

using Json = nlohmann::json;

// errorCode of the v2 API.
constexpr uint64_t kKeyNotFound = 100, kNodeExists = 105, kWatcherCleared = 400, kIndexCleared = 401;
constexpr size_t kExcerptBytes = 200;

struct Node {
  std::string name;  // the last part of its key
  std::string value;
  bool dir = false;
  uint64_t created = 0, modified = 0;
};

// A body of the v2 API: an error, or a node with its children.
struct V2Response {
  uint64_t error = 0;
  Node node;
  std::vector<Node> children;
};

std::string string_at(const Json& object, const char* name) {
  auto it = object.find(name);
  return it != object.end() && it->is_string() ? it->get<std::string>() : std::string();
}

uint64_t number_at(const Json& object, const char* name) {
  auto it = object.find(name);
  return it != object.end() && it->is_number_unsigned() ? it->get<uint64_t>() : 0;
}

Node node_of(const Json& object) {
  const std::string key = string_at(object, "key");
  auto dir = object.find("dir");
  return {key.substr(key.rfind('/') + 1), string_at(object, "value"),
          dir != object.end() && dir->is_boolean() && dir->get<bool>(), number_at(object, "createdIndex"),
          number_at(object, "modifiedIndex")};
}

std::optional<V2Response> parse_response(const net::HttpResponse& response) {
  const Json body = Json::parse(response.body.view(), nullptr, false);
  V2Response parsed;
  parsed.error = number_at(body, "errorCode");
  if (parsed.error != 0) return parsed;
  auto node = body.find("node");
  if (response.status / 100 != 2 || node == body.end() || !node->is_object()) return std::nullopt;
  parsed.node = node_of(*node);
  if (auto nodes = node->find("nodes"); nodes != node->end() && nodes->is_array())
    for (const Json& child : *nodes) parsed.children.push_back(node_of(child));
  return parsed;
}

class V2Registry final : public Registry {
 public:
  V2Registry(const io::World& world, Url url, std::string query, std::string credentials, HttpRoute route,
             io::Nanos timeout)
      : world_(world),
        url_(std::move(url)),
        query_(std::move(query)),
        credentials_(std::move(credentials)),
        route_(std::move(route)),
        timeout_(timeout) {}

  void read(Listed done) override {
    send("GET", "?quorum=true", "", timeout_, [this, done](const Result<net::HttpResponse>& response) {
      Result<V2Response> parsed = check_response(response, {kKeyNotFound});
      if (!parsed.is_ok()) return done(parsed.status());
      if (parsed->error == 0 && !parsed->node.dir)
        return done(bad_endpoint("the URL refers to a key, but a token must be a directory"));
      read_size(listing_of(*parsed, *response), done);
    });
  }

  void create(const Entry& entry, Done done) override {
    send("PUT", "/" + entry.id + "?prevExist=false", "value=" + percent_encode(entry.contents), timeout_,
         [this, done, id = entry.id](const Result<net::HttpResponse>& response) {
           Result<V2Response> parsed = check_response(response, {kNodeExists});
           if (!parsed.is_ok() || parsed->error == 0) return done(parsed.status());
           done({Code::kAlreadyExists, "discovery: found duplicate id: " + token() + "/" + id +
                                           " exists but is not a member registration. Use a new token"});
         });
  }

  void wait(uint64_t index, Done done) override {
    send("GET", "?recursive=true&wait=true&waitIndex=" + std::to_string(index + 1), "", 0,
         [this, done](const Result<net::HttpResponse>& response) {
           // A server may end a long poll without an event.
           if (response.is_ok() && response->status == 200) return done({});
           done(check_response(response, {kIndexCleared, kWatcherCleared, kKeyNotFound}).status());
         });
  }

  void close() override { call_.reset(); }

  std::string token() const override { return url_.text(); }
  std::string command_to_set_size() const override { return "curl -X PUT " + token() + "/_config/size -d value=3"; }
  std::string command_to_remove(const std::string& id) const override { return "curl -X DELETE " + token() + "/" + id; }

 private:
  void send(const char* method, const std::string& suffix, std::string form, io::Nanos timeout, HttpCall::Done done) {
    HttpRequest request{method, url_, std::move(form), credentials_, timeout};
    request.url.path += suffix + (query_.empty() ? "" : "&" + query_);
    call_ = std::make_unique<HttpCall>(world_, route_, std::move(request), std::move(done));
  }

  void read_size(const Listing& members, const Listed& done) {
    send("GET", "/_config/size?quorum=true", "", timeout_,
         [this, members, done](const Result<net::HttpResponse>& response) {
           Result<V2Response> parsed = check_response(response, {kKeyNotFound});
           if (!parsed.is_ok()) return done(parsed.status());
           Listing listing = members;
           if (parsed->error == 0) listing.size = parsed->node.value;
           listing.size_written = parsed->node.modified;
           done(std::move(listing));
         });
  }

  static Listing listing_of(const V2Response& parsed, const net::HttpResponse& response) {
    Listing listing;
    const std::string index = net::header_of(response, "x-etcd-index");
    std::from_chars(index.data(), index.data() + index.size(), listing.index);
    listing.index = std::max(listing.index, parsed.node.modified);  // in case a proxy dropped the header
    for (const Node& child : parsed.children) {
      listing.index = std::max(listing.index, child.modified);
      if (!child.dir && !child.name.starts_with('_'))
        listing.entries.push_back({child.name, child.value, child.created});
    }
    return listing;
  }

  // Returns the parsed node or one of the `expected` v2 errors. Any other response becomes a Status.
  Result<V2Response> check_response(const Result<net::HttpResponse>& response,
                                    std::initializer_list<uint64_t> expected) const {
    if (!response.is_ok()) return response.status();
    std::optional<V2Response> parsed = parse_response(*response);
    if (parsed && (parsed->error == 0 || std::find(expected.begin(), expected.end(), parsed->error) != expected.end()))
      return *std::move(parsed);
    const int status = response->status;
    const std::string summary =
        "status " + std::to_string(status) + " " + json_string(trimmed(response->body.view().substr(0, kExcerptBytes)));
    if (status >= 500 || status == 408 || status == 429) return unavailable("the service returned " + summary);
    if (status == 401 || status == 403)
      return failed_precondition("discovery: the service at " + token() + " rejected this server with " + summary +
                                 ". If it requires authentication, set --discovery-user and --discovery-password");
    return bad_endpoint("it returned " + summary);
  }

  Status bad_endpoint(const std::string& why) const {
    return failed_precondition("discovery: bad discovery endpoint " + token() + ": " + why +
                               ". --discovery must be a URL created by a discovery service, or "
                               "http://HOST:PORT/v2/keys/PATH of a cluster that serves the v2 API");
  }

  io::World world_;
  Url url_;  // without the query and the trailing slash
  std::string query_, credentials_;
  HttpRoute route_;
  io::Nanos timeout_;
  std::unique_ptr<HttpCall> call_;
};

// The error does not repeat the text: it may hold a password.
Result<Url> parse_http_url(const std::string& text, const std::string& what, const char* example) {
  Result<Url> url = parse_url(text);
  if (url.is_ok() && (url->scheme == "http" || url->scheme == "https") && !url->host.empty()) return url;
  return failed_precondition("discovery: invalid URL: " + what + " must be an http or https URL, such as " + example);
}

}  // namespace

Result<std::unique_ptr<Registry>> registry_of_url(const io::World& world, const UrlRequest& request) {
  ASSIGN_OR_RETURN(Url url, parse_http_url(request.url, "--discovery", "https://discovery.example.com/TOKEN"));
  const std::string target = url.path.substr(0, url.path.find('#'));
  const size_t mark = target.find('?');
  url.path.clear();
  for (const std::string& part : split(target.substr(0, mark), '/'))
    if (!part.empty()) url.path += "/" + part;
  if (url.path.empty() || url.path == "/new")
    return failed_precondition(
        "discovery: invalid URL: --discovery contains no token. Give all members the same URL that "
        "`curl '" +
        url.scheme + "://" + url.host_port() + "/new?size=3'` prints");

  std::string credentials = net::percent_decode(url.user);
  if (!credentials.empty() && credentials.find(':') == std::string::npos) credentials += ":" + request.password;
  if (!request.user.empty()) credentials = request.user + ":" + request.password;

  HttpRoute route{std::nullopt, request.tls};
  if (!request.proxy.empty()) {
    const bool has_scheme = request.proxy.find("://") != std::string::npos;
    ASSIGN_OR_RETURN(route.proxy, parse_http_url((has_scheme ? "" : "http://") + request.proxy, "--discovery-proxy",
                                                 "http://proxy.example.com:3128"));
    world.log->info("running proxy with discovery", {{"proxy-url", route.proxy->text()}});
  }
  return std::unique_ptr<Registry>(
      std::make_unique<V2Registry>(world, std::move(url), mark == std::string::npos ? "" : target.substr(mark + 1),
                                   std::move(credentials), std::move(route), request.timeout));
}

}  // namespace fairlead::discovery
