// An HTTP and SOCKS5 proxy for tests. It forwards every connection to one local port.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/check.h"

namespace fairlead::kube {

class TestProxy {
 public:
  // `basic_auth` is the base64 of "user:password". If it is set, HTTP requests must send it in Proxy-Authorization.
  explicit TestProxy(int target_port, std::string basic_auth = "")
      : target_port_(target_port), basic_auth_(std::move(basic_auth)) {
    sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
    CHECK(::bind(listener_, reinterpret_cast<sockaddr*>(&address), size) == 0 && ::listen(listener_, 16) == 0);
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    port_ = ntohs(address.sin_port);
    acceptor_ = std::thread([this] { accept_loop(); });
  }
  ~TestProxy() {
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    for (const int fd : clients_) ::shutdown(fd, SHUT_RDWR);
    for (std::thread& thread : threads_) thread.join();
    for (const int fd : clients_) ::close(fd);
    ::close(listener_);
  }
  TestProxy(const TestProxy&) = delete;
  TestProxy& operator=(const TestProxy&) = delete;

  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  // Returns the requests received: "CONNECT HOST:PORT", "SOCKS HOST:PORT" or "GET http://HOST:PORT/PATH".
  std::vector<std::string> requests() {
    std::lock_guard lock(mutex_);
    return requests_;
  }

 private:
  static sockaddr_in loopback(int port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return address;
  }
  void accept_loop() {
    for (int fd = ::accept(listener_, nullptr, nullptr); fd >= 0; fd = ::accept(listener_, nullptr, nullptr)) {
      clients_.push_back(fd);
      threads_.emplace_back([this, fd] { serve(fd); });
    }
  }
  void record_request(const std::string& request) {
    std::lock_guard lock(mutex_);
    requests_.push_back(request);
  }
  static std::string receive(int fd, size_t size) {
    std::string text(size, '\0');
    return ::recv(fd, text.data(), size, MSG_WAITALL) == static_cast<ssize_t>(size) ? text : "";
  }
  static void send_bytes(int fd, const std::string& text) { (void)!::send(fd, text.data(), text.size(), MSG_NOSIGNAL); }

  void serve(int fd) {
    const std::string first = receive(fd, 1);
    const bool accepted = first == "\x05" ? serve_socks(fd) : serve_http(fd, first);
    if (accepted) relay(fd);
    ::shutdown(fd, SHUT_RDWR);
  }
  bool serve_http(int fd, std::string head) {
    while (!head.ends_with("\r\n\r\n")) {
      const std::string byte = receive(fd, 1);
      if (byte.empty()) return false;
      head += byte;
    }
    record_request(head.substr(0, head.find(" HTTP/1.1")));
    if (!basic_auth_.empty() && head.find("Proxy-Authorization: Basic " + basic_auth_ + "\r\n") == std::string::npos) {
      send_bytes(fd, "HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      return false;
    }
    const bool tunnel = head.starts_with("CONNECT");
    send_bytes(
        fd, tunnel ? "HTTP/1.1 200 Connection established\r\n\r\n" : "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
    return tunnel;
  }
  bool serve_socks(int fd) {
    receive(fd, static_cast<unsigned char>(receive(fd, 1)[0]));  // skips the authentication methods
    send_bytes(fd, std::string("\x05\x00", 2));                  // version 5, no authentication
    const std::string head = receive(fd, 4);
    if (head.size() != 4) return false;
    std::string host;
    if (head[3] == 3) {  // address type: 1 is IPv4, 3 a domain name, 4 IPv6
      host = receive(fd, static_cast<unsigned char>(receive(fd, 1)[0]));
    } else {
      char text[INET6_ADDRSTRLEN] = {};
      inet_ntop(head[3] == 1 ? AF_INET : AF_INET6, receive(fd, head[3] == 1 ? 4 : 16).data(), text, sizeof text);
      host = text;
    }
    const std::string port = receive(fd, 2);
    record_request("SOCKS " + host + ":" +
                   std::to_string(static_cast<unsigned char>(port[0]) * 256 + static_cast<unsigned char>(port[1])));
    send_bytes(fd, std::string("\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00", 10));  // success, bound to 0.0.0.0:0
    return true;
  }
  void relay(int client) const {
    const int server = ::socket(AF_INET, SOCK_STREAM, 0);
    const sockaddr_in address = loopback(target_port_);
    bool open = ::connect(server, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
    char buffer[16'384];
    while (open) {
      pollfd sockets[] = {{client, POLLIN, 0}, {server, POLLIN, 0}};
      open = ::poll(sockets, 2, -1) > 0;
      for (int i = 0; i < 2 && open; i++) {
        if (sockets[i].revents == 0) continue;
        const ssize_t n = ::recv(sockets[i].fd, buffer, sizeof buffer, 0);
        open = n > 0 && ::send(sockets[1 - i].fd, buffer, static_cast<size_t>(n), MSG_NOSIGNAL) == n;
      }
    }
    ::close(server);
  }

  const int target_port_;
  const std::string basic_auth_;
  int listener_ = -1, port_ = 0;
  std::thread acceptor_;
  std::vector<int> clients_;          // used only by the accepting thread until it exits
  std::vector<std::thread> threads_;  // one per client; accessed like clients_
  std::mutex mutex_;
  std::vector<std::string> requests_;  // guarded by mutex_
};

}  // namespace fairlead::kube
