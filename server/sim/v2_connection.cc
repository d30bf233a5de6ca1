#include "server/sim/v2_connection.h"

#include <array>
#include <charconv>
#include <utility>

#include "base/time.h"

namespace fairlead::sim::v2 {
namespace {

constexpr size_t kReadBytes = 4096;

// Parses the leading digits. Returns 0 if there are none.
template <typename Int>
Int number_in(std::string_view text, int base = 10) {
  Int value = 0;
  std::from_chars(text.data(), text.data() + text.size(), value, base);
  return value;
}

// Returns -1 if the timestamp is malformed.
int64_t unix_ns_of(const std::string& text) {
  const std::optional<Timestamp> time = parse_rfc3339(text);
  return time ? time->seconds * io::kSecond + time->nanos : -1;
}

// Parses JSON without spaces and escapes: the clients' paths and values need none.
class JsonReader {
 public:
  explicit JsonReader(std::string_view text) : rest_(text) {}

  std::optional<Reply> reply() {
    Reply reply;
    std::string action;
    std::vector<Node> previous;
    object([&](const std::string& name) {
      if (name == "node") return node(reply.listing);
      if (name == "prevNode") return node(previous);
      std::string value = scalar();
      if (name == "errorCode") reply.error = number_in<int>(value);
      if (name == "cause") reply.cause = value;
      if (name == "action") action = value;
    });
    if (!ok_ || rest_ != "\n" || (reply.error == 0) == reply.listing.empty()) return std::nullopt;
    if (reply.error != 0 || action == "get") return reply;
    reply.change = Change{action, reply.listing.back(), {}};
    reply.listing.pop_back();
    if (!previous.empty()) reply.change->previous = previous.front();
    return reply;
  }

 private:
  bool take(char c) {
    if (!rest_.starts_with(c)) return false;
    rest_.remove_prefix(1);
    return true;
  }
  void expect(char c) { ok_ = ok_ && take(c); }

  std::string scalar() {
    const bool quoted = take('"');
    std::string text(rest_.substr(0, rest_.find_first_of(quoted ? "\"" : ",}")));
    rest_.remove_prefix(text.size());
    if (quoted) expect('"');
    return text;
  }

  void object(const std::function<void(const std::string& name)>& read_value) {
    expect('{');
    do {
      const std::string name = scalar();
      expect(':');
      if (ok_) read_value(name);
    } while (ok_ && take(','));
    expect('}');
  }

  // Appends the node and then its descendants.
  void node(std::vector<Node>& out) {
    const size_t at = out.size();
    out.emplace_back();
    object([&](const std::string& name) {
      if (name == "nodes") return children(out);
      const std::string value = scalar();
      if (name == "key") out[at].path = value;
      if (name == "value") out[at].value = value;
      if (name == "dir") out[at].dir = value == "true";
      if (name == "expiration") out[at].expiration = unix_ns_of(value);
      if (name == "createdIndex") out[at].created = number_in<uint64_t>(value);
      if (name == "modifiedIndex") out[at].modified = number_in<uint64_t>(value);
    });
  }

  void children(std::vector<Node>& out) {
    expect('[');
    do {
      node(out);
    } while (ok_ && take(','));
    expect(']');
  }

  std::string_view rest_;
  bool ok_ = true;
};

// Returns the text from the header's value to the end of the headers, or "" if the header is missing.
std::string_view header(std::string_view head, const std::string& name) {
  const std::string start = "\r\n" + name + ": ";
  const size_t at = head.find(start);
  return at == std::string_view::npos ? std::string_view() : head.substr(at + start.size());
}

}  // namespace

std::optional<Reply> parse_reply(std::string_view json) { return JsonReader(json).reply(); }

void Connection::send_request(const std::string& address, const Request& request, Progress progress) {
  if (progress_ || address != address_) close();
  address_ = address;
  unsent_ = request.method + " " + target_of(request) + " HTTP/1.1\r\nHost: " + address + "\r\n\r\n";
  request_sent_ = false;
  response_ = {};
  progress_ = std::move(progress);
  if (stream_) return on_writable();
  stream_ = net_->connect(address);
  stream_->set_handler(this);
}

void Connection::close() {
  stream_.reset();
  input_.clear();
  progress_ = nullptr;
}

void Connection::on_writable() {
  if (unsent_.empty()) return;
  const std::string_view part = unsent_;
  const io::IoResult wrote = stream_->writev({&part, 1});  // read() reports errors
  request_sent_ = request_sent_ || wrote.bytes > 0;
  unsent_.erase(0, wrote.bytes);
}

void Connection::on_readable() {
  std::array<char, kReadBytes> buffer{};
  const io::IoResult got = stream_->read(buffer);
  if (!progress_) return close();  // an idle connection has ended
  input_.append(buffer.data(), got.bytes);
  if (response_.status == 0) parse_headers();
  if (response_.status != 0) parse_body();
  const bool broken = got.eof || !got.error.is_ok();
  if (!broken && !response_.complete) return progress_(response_, false);
  const Progress progress = std::exchange(progress_, nullptr);
  if (broken || !keep_alive_) close();
  progress(response_, true);
}

void Connection::parse_headers() {
  const size_t end = input_.find("\r\n\r\n");
  if (end == std::string::npos) return;
  const std::string_view head = std::string_view(input_).substr(0, end);
  response_.status = number_in<int>(head.substr(head.find(' ') + 1));
  response_.index = number_in<uint64_t>(header(head, "X-Etcd-Index"));
  keep_alive_ = !header(head, "Connection").starts_with("close");
  const std::string_view length = header(head, "Content-Length");
  length_ = length.empty() ? std::nullopt : std::optional(number_in<size_t>(length));
  input_.erase(0, end + 4);
}

void Connection::parse_body() {
  if (length_) {
    response_.body += std::exchange(input_, {});
    response_.complete = response_.body.size() >= *length_;
    return;
  }
  while (!response_.complete) {
    const size_t line = input_.find("\r\n");
    const auto size = number_in<size_t>(input_, 16);
    if (line == std::string::npos || input_.size() < line + size + 4) return;
    response_.body.append(input_, line + 2, size);
    input_.erase(0, line + size + 4);
    response_.complete = size == 0;
  }
}

}  // namespace fairlead::sim::v2
