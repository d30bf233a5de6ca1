// An HTTP server for tests that sends scripted responses.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/check.h"
#include "operator/kube/http_api.h"

namespace fairlead::kube {

// Sends the next entry of the script verbatim for each request. "" leaves the connection open without a response, and
// "close" closes it. The last entry is repeated.
class ScriptedServer {
 public:
  explicit ScriptedServer(std::deque<std::string> script) : script_(std::move(script)) {
    listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CHECK(::bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0 &&
          ::listen(listener_, 16) == 0);
    socklen_t size = sizeof address;
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    port_ = ntohs(address.sin_port);
    acceptor_ = std::thread([this] { accept_loop(); });
  }
  ~ScriptedServer() {
    stopping_ = true;
    ::shutdown(listener_, SHUT_RDWR);
    acceptor_.join();
    {
      std::lock_guard lock(mutex_);
      for (int fd : connections_) ::shutdown(fd, SHUT_RDWR);
    }
    for (std::thread& thread : threads_) thread.join();
    for (int fd : connections_) ::close(fd);
    ::close(listener_);
  }
  std::unique_ptr<Api> client() const {
    ConnectionConfig config;
    config.server = "http://127.0.0.1:" + std::to_string(port_);
    return connect(config).value();
  }
  int requests() const { return requests_; }  // the number of complete requests

 private:
  void accept_loop() {
    while (!stopping_) {
      const int fd = ::accept(listener_, nullptr, nullptr);
      if (fd < 0) return;
      std::lock_guard lock(mutex_);
      connections_.push_back(fd);
      threads_.emplace_back([this, fd] { serve(fd); });
    }
  }
  void serve(int fd) {
    std::string input;
    char buffer[4096];
    while (true) {
      const size_t head = input.find("\r\n\r\n");
      size_t request_bytes = std::string::npos;
      if (head != std::string::npos) {
        const size_t at = input.find("Content-Length: ");
        request_bytes = head + 4 + (at < head ? std::strtoul(input.c_str() + at + 16, nullptr, 10) : 0);
      }
      if (request_bytes <= input.size()) {
        input.erase(0, request_bytes);
        requests_++;
        std::string response;
        {
          std::lock_guard lock(mutex_);
          response = script_.front();
          if (script_.size() > 1) script_.pop_front();
        }
        if (response == "close") break;
        if (!response.empty()) (void)!::send(fd, response.data(), response.size(), MSG_NOSIGNAL);
        continue;
      }
      const ssize_t n = ::recv(fd, buffer, sizeof buffer, 0);
      if (n <= 0) return;
      input.append(buffer, static_cast<size_t>(n));
    }
    ::shutdown(fd, SHUT_RDWR);
  }

  std::mutex mutex_;
  std::deque<std::string> script_;    // guarded by mutex_
  std::vector<int> connections_;      // guarded by mutex_
  std::vector<std::thread> threads_;  // used only by the accepting thread until it exits
  std::thread acceptor_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> requests_{0};
  int listener_ = -1;
  int port_ = 0;
};

inline std::string http_response(int code, const std::string& body, const std::string& headers = "") {
  return "HTTP/1.1 " + std::to_string(code) + " x\r\nContent-Length: " + std::to_string(body.size()) + "\r\n" +
         headers + "\r\n" + body;
}
inline std::string watch_response(const std::string& body, bool with_last_chunk) {
  char size[16];
  std::snprintf(size, sizeof size, "%zx", body.size());
  return "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + std::string(size) + "\r\n" + body + "\r\n" +
         (with_last_chunk ? "0\r\n\r\n" : "");
}

}  // namespace fairlead::kube
