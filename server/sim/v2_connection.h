// A client's connection to the v2 API of a member: HTTP/1.1 over a simulated stream, one request at a time. It reads
// heads, chunks and JSON with code of its own.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/io/io.h"
#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

struct Response {
  int status = 0;      // 0: the head has not come
  uint64_t index = 0;  // X-Etcd-Index
  std::string body;    // so far, without what the caller has taken
  bool whole = false;
};

// Nothing if the text is no error, event or listing.
std::optional<Answer> parse_answer(std::string_view json);

class Connection final : private io::StreamHandler {
 public:
  // Runs whenever more has come, and a last time with `over`. It must not call the connection.
  using Progress = std::function<void(Response& response, bool over)>;

  explicit Connection(io::Net* net) : net_(net) {}

  // Keeps the stream of the last request if that went to the same address and ended well.
  void ask(const std::string& address, const Request& request, Progress progress);
  void close();                          // no more progress is told
  bool heard() const { return heard_; }  // some of the last request has left

 private:
  void on_connected() override { on_writable(); }
  void on_writable() override;
  void on_readable() override;
  void take_head();
  void take_body();

  io::Net* net_;
  std::string address_;
  std::unique_ptr<io::Stream> stream_;
  std::string unsent_;
  bool heard_ = false;
  std::string input_;
  Response response_;
  std::optional<size_t> length_;  // of the body; nothing: it comes in chunks
  bool keep_alive_ = false;
  Progress progress_;
};

}  // namespace fairlead::sim::v2
