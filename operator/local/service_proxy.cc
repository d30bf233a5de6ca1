#include "operator/local/service_proxy.h"

#include <array>
#include <future>
#include <thread>
#include <utility>

#include <boost/asio/connect.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/write.hpp>

namespace fairlead::local {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using Error = boost::system::error_code;
using Ticket = std::shared_ptr<int>;  // each connection holds a copy, which counts them

tcp::endpoint endpoint_of(const Address& address, Error& error) {
  return {asio::ip::make_address_v4(address.ip, error), address.port};
}

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(tcp::socket client, Ticket ticket)
      : client_(std::move(client)), pod_(client_.get_executor()), ticket_(std::move(ticket)) {}

  // Connects to the first endpoint that accepts, because a process may have just exited.
  void connect(const std::vector<tcp::endpoint>& endpoints) {
    asio::async_connect(pod_, endpoints, [this, self = shared_from_this()](Error error, const tcp::endpoint&) {
      if (error) return;
      (void)client_.set_option(tcp::no_delay(true), error);
      (void)pod_.set_option(tcp::no_delay(true), error);
      read(requests_);
      read(responses_);
    });
  }

 private:
  struct Direction {
    tcp::socket &from, &to;
    std::array<char, 16 << 10> buffer{};
  };

  void read(Direction& way) {
    way.from.async_read_some(asio::buffer(way.buffer), [&way, self = shared_from_this()](Error error, size_t size) {
      if (!error) return self->write(way, size);
      if (error != asio::error::eof) return self->close();
      (void)way.to.shutdown(tcp::socket::shutdown_send, error);  // The other direction stays open.
    });
  }

  void write(Direction& way, size_t size) {
    asio::async_write(way.to, asio::buffer(way.buffer, size), [&way, self = shared_from_this()](Error error, size_t) {
      if (error) return self->close();
      self->read(way);
    });
  }

  void close() {
    Error ignored;
    (void)client_.close(ignored);
    (void)pod_.close(ignored);
  }

  tcp::socket client_, pod_;
  Direction requests_{client_, pod_}, responses_{pod_, client_};
  Ticket ticket_;
};

struct Listener {
  explicit Listener(asio::io_context& context) : acceptor(context) {}
  tcp::acceptor acceptor;
  std::vector<tcp::endpoint> endpoints;
  size_t turn = 0;
  bool accepting = false;
};

Status listen_at(const Address& address, tcp::acceptor& acceptor) {
  Error error, ignored;
  const tcp::endpoint endpoint = endpoint_of(address, error);
  if (!error) (void)acceptor.open(tcp::v4(), error);
  if (!error) (void)acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) (void)acceptor.bind(endpoint, error);
  if (!error) (void)acceptor.listen(tcp::acceptor::max_listen_connections, error);
  if (!error) return {};
  (void)acceptor.close(ignored);
  return unavailable("cannot listen on " + address.ip + ":" + std::to_string(address.port) + ": " + error.message());
}

}  // namespace

struct ServiceProxy::Impl {
  asio::io_context context;
  asio::executor_work_guard<asio::io_context::executor_type> work{context.get_executor()};
  std::map<Address, std::shared_ptr<Listener>> listeners;
  Ticket ticket = std::make_shared<int>();
  std::jthread thread{[this] { context.run(); }};

  void accept(const std::shared_ptr<Listener>& listener) {
    listener->accepting = true;
    listener->acceptor.async_accept([this, listener](Error error, tcp::socket client) {
      listener->accepting = false;
      if (error) return;  // closed, or out of descriptors; the next set_routes() resumes accepting
      std::vector<tcp::endpoint> order = listener->endpoints;
      if (!order.empty() && ticket.use_count() <= kProxiedConnectionsMax) {
        std::swap(order.front(), order[listener->turn++ % order.size()]);
        std::make_shared<Connection>(std::move(client), ticket)->connect(order);
      }
      accept(listener);
    });
  }

  Status set_route(const Address& address, const std::vector<Address>& endpoints) {
    std::shared_ptr<Listener>& listener = listeners[address];
    if (!listener) listener = std::make_shared<Listener>(context);
    listener->endpoints.clear();
    for (const Address& one : endpoints) {
      Error error;
      if (const tcp::endpoint endpoint = endpoint_of(one, error); !error) listener->endpoints.push_back(endpoint);
    }
    if (!listener->acceptor.is_open()) RETURN_IF_ERROR(listen_at(address, listener->acceptor));
    if (!listener->accepting) accept(listener);
    return {};
  }

  Status set_routes(const Routes& routes) {
    for (const auto& [address, listener] : listeners) {
      if (Error ignored; !routes.contains(address)) (void)listener->acceptor.close(ignored);
    }
    std::erase_if(listeners, [&](const auto& entry) { return !routes.contains(entry.first); });
    Status result;
    for (const auto& [address, endpoints] : routes) {
      if (Status status = set_route(address, endpoints); !status.is_ok()) result = std::move(status);
    }
    return result;
  }
};

ServiceProxy::ServiceProxy() : impl_(std::make_unique<Impl>()) {}
ServiceProxy::~ServiceProxy() { impl_->context.stop(); }

Status ServiceProxy::set_routes(const Routes& routes) {
  const auto result = std::make_shared<std::promise<Status>>();
  std::future<Status> done = result->get_future();
  asio::post(impl_->context, [this, &routes, result] { result->set_value(impl_->set_routes(routes)); });
  return done.get();
}

}  // namespace fairlead::local
