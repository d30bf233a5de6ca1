#include "operator/kubectl/console_proxy.h"

#include <sys/random.h>

#include <atomic>
#include <boost/asio/ip/tcp.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#include <thread>

#include "base/text.h"

// This uses Boost.Beast because the plugin is linked statically, and Debian has cpp-httplib only as a shared library.
namespace fairlead::kubectl {
namespace {

namespace web = boost::beast::http;
using boost::asio::ip::tcp;

constexpr int kConnectionsMax = 64;
constexpr size_t kBodyBytesMax = 64 << 20;

struct Proxy {
  ConsoleUpstream upstream;
  std::string prefix;
  boost::asio::io_context context;
  tcp::acceptor acceptor{context};
  std::atomic<int> connections = 0;
};

web::response<web::string_body> relay(const Proxy& proxy, http::Client& client,
                                      const web::request<web::string_body>& in) {
  const std::string target(in.target()), url = proxy.upstream.url();
  if (!target.starts_with(proxy.prefix + "/ui/") || target.find("..") != std::string::npos)
    return {web::status::not_found, in.version(), "Open the URL that 'kubectl fairlead ui' printed.\n"};
  if (in.method() != web::verb::get && in.method() != web::verb::post)
    return {web::status::method_not_allowed, in.version()};
  if (url.empty()) return {web::status::bad_gateway, in.version(), "The port forward is reconnecting.\n"};
  http::Request request{.method = std::string(in.method_string()),
                        .url = url + target.substr(proxy.prefix.size()),
                        .body = in.body(),
                        .deadline = http::Clock::now() + std::chrono::seconds(20),
                        .response_bytes_max = kBodyBytesMax,
                        .at_most_once = target.ends_with("/Txn")};
  for (const char* name : {"accept-encoding", "authorization", "content-type", "sec-fetch-site", "x-fairlead-console"})
    request.headers[name] = std::string(in[name]);
  http::Response response = client.send(request);
  if (!response.ok()) {
    proxy.upstream.on_failure(url, response.error_text);
    return {web::status::bad_gateway, in.version(), "The member did not respond; see the plugin's output.\n"};
  }
  if (response.status == 404 && target.ends_with("/ui/"))
    response.body = "This member has no console: it is turned off, or the member runs an older release.\n";
  web::response<web::string_body> out(static_cast<web::status>(response.status), in.version(),
                                      std::move(response.body));
  for (const auto& [name, value] : response.headers)
    if (name != "connection" && name != "transfer-encoding") out.set(name, value);
  return out;
}

void serve_connection(const std::shared_ptr<Proxy>& proxy, tcp::socket socket) {
  http::Client client(proxy->upstream.tls);
  boost::beast::flat_buffer buffer;
  for (boost::system::error_code error; !error;) {
    web::request_parser<web::string_body> parser;
    parser.body_limit(kBodyBytesMax);
    web::read(socket, buffer, parser, error);
    if (error) break;
    auto response = relay(*proxy, client, parser.get());
    response.prepare_payload();
    web::write(socket, response, error);
    if (!parser.keep_alive()) break;
  }
  --proxy->connections;
}

[[noreturn]] void accept_connections(const std::shared_ptr<Proxy>& proxy) {
  while (true) {
    boost::system::error_code error;
    tcp::socket socket = proxy->acceptor.accept(error);
    if (error) std::this_thread::sleep_for(std::chrono::milliseconds(100));
    if (error || proxy->connections >= kConnectionsMax) continue;
    ++proxy->connections;
    std::thread(serve_connection, proxy, std::move(socket)).detach();
  }
}

}  // namespace

Result<std::string> start_console_proxy(uint16_t port, ConsoleUpstream upstream) {
  std::string secret(16, '\0');
  if (getentropy(secret.data(), secret.size()) != 0) return io_error("getentropy", errno);
  const auto proxy = std::make_shared<Proxy>();
  proxy->upstream = std::move(upstream);
  proxy->prefix = "/" + encode_hex(secret);
  try {
    proxy->acceptor = tcp::acceptor(proxy->context, {boost::asio::ip::address_v4::loopback(), port});
    port = proxy->acceptor.local_endpoint().port();
  } catch (const boost::system::system_error& error) {
    return unavailable("cannot listen on port " + std::to_string(port) + ": " + error.code().message() +
                       "; choose another --port");
  }
  std::thread(accept_connections, proxy).detach();
  return "http://127.0.0.1:" + std::to_string(port) + proxy->prefix + "/ui/";
}

}  // namespace fairlead::kubectl
