#include "operator/kube/http_watch.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "operator/kube/http_status.h"

namespace fairlead::kube {

namespace {

constexpr size_t kErrorBytesMax = 65'536;

std::optional<WatchEventType> type_of(const std::string& name) {
  if (name == "ADDED") return WatchEventType::kAdded;
  if (name == "MODIFIED") return WatchEventType::kModified;
  if (name == "DELETED") return WatchEventType::kDeleted;
  if (name == "BOOKMARK") return WatchEventType::kBookmark;
  return std::nullopt;
}

// Splits the stream into lines and passes each event to the handler.
class WatchReader {
 public:
  explicit WatchReader(const WatchHandler& handler) : handler_(handler) {}

  // Returns false to close the stream; result() has the reason.
  bool feed(std::string_view data) {
    buffer_.append(data);
    size_t start = 0;
    while (true) {
      const size_t end = buffer_.find('\n', std::max(start, searched_));
      if (end == std::string::npos) break;
      const std::string_view line(buffer_.data() + start, end - start);
      start = end + 1;
      if (!line.empty() && !on_line(line)) return false;
    }
    buffer_.erase(0, start);
    searched_ = buffer_.size();
    if (buffer_.size() > kWatchLineBytesMax) {
      result_ = internal_error("watch: an event is larger than 8 MiB");
      return false;
    }
    return true;
  }
  const Status& result() const { return result_; }
  bool stopped_by_handler() const { return ended_; }
  const std::string& unread() const { return buffer_; }

 private:
  bool on_line(std::string_view line) {
    Json event = Json::parse(line, nullptr, false);
    const std::string type = string_at(event, {"type"});
    if (type == "ERROR") {
      const Json& object = at(event, {"object"});
      result_ = status_from_answer(static_cast<int>(int_at(object, {"code"}, 500)), object, std::string(line));
      return false;
    }
    const std::optional<WatchEventType> known = type_of(type);
    if (!known) {
      result_ = internal_error("watch: cannot parse an event");
      return false;
    }
    ended_ = !handler_({*known, std::move(event["object"])});
    return !ended_;
  }

  const WatchHandler& handler_;
  std::string buffer_;
  size_t searched_ = 0;  // There is no line break before this offset.
  bool ended_ = false;
  Status result_;
};

}  // namespace

std::chrono::milliseconds watch_time_max(const WatchOptions& options) { return options.timeout + kWatchOverrunMax; }

Status watch_events(http::Client& client, http::Request request, const Gvr& gvr, const WatchOptions& options,
                    const WatchHandler& handler, const std::stop_token& stop) {
  WatchReader reader(handler);
  request.on_data = [&](std::string_view data) { return !stop.stop_requested() && reader.feed(data); };
  request.response_bytes_max = kErrorBytesMax;
  request.deadline = http::Clock::now() + watch_time_max(options);
  request.stop = stop;
  const http::Response response = client.send(request);
  const std::string what = "watch " + gvr.to_string();
  if (stop.stop_requested()) return Status(Code::kCancelled, what + ": stopped");
  if (reader.stopped_by_handler()) return {};
  if (!reader.result().is_ok()) return reader.result();
  if (response.status != 0 && response.status != 200) {
    const Json body = Json::parse(response.body, nullptr, false);
    return status_from_answer(response.status, body.is_discarded() ? Json() : body, response.body,
                              response.header("retry-after"));
  }
  if (response.ok() && reader.unread().empty()) return {};  // The requested timeout has expired on the server.
  return unavailable(what + ": " +
                     (response.ok() ? "the stream ended in the middle of an event" : response.error_text));
}

}  // namespace fairlead::kube
