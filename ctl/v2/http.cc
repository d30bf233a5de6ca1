#include "ctl/v2/http.h"

#include <strings.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <utility>

#include "ctl/backup/curl.h"
#include "ctl/cli/exit.h"

namespace fairlead::ctl::v2 {
namespace {

using backup::curl_api;
using std::chrono::milliseconds;

constexpr long kRedirectsMax = 10;
constexpr long kKeepAliveSeconds = 30;

bool is_loopback(const std::string& host) { return host == "localhost" || host == "::1" || host.starts_with("127."); }

// As Go reads them: capitals first, and an empty one is not set.
const char* proxy_variable(const char* upper, const char* lower) {
  for (const char* name : {upper, lower})
    if (const char* value = getenv(name); value && *value) return value;
  return "";
}

std::string system_error(long number) {
  std::string text = strerror(static_cast<int>(number));
  text[0] = static_cast<char>(tolower(text[0]));
  return text;
}

}  // namespace

Clock::time_point after(std::chrono::nanoseconds time) {
  return Clock::now() + std::min(time, std::chrono::nanoseconds::max() / 4);
}

class Http::Transfer {
 public:
  Transfer(const Http& http, const Url& endpoint, const Request& request)
      : settings_(http.settings_), connections_(http.connections_), endpoint_(endpoint), request_(request) {
    CHECK(curl_ != nullptr);
    set_address();
    set_identity();
    set_message();
    CHECK(api_.multi_add(connections_, curl_) == CURLM_OK);
  }
  ~Transfer() {
    api_.multi_remove(connections_, curl_);
    api_.cleanup(curl_);
    api_.free_all(headers_);
    api_.free_all(connect_to_);
  }
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  Reply run(Clock::time_point deadline) {
    const bool limited = settings_.header_timeout.count() > 0 && !request_.waits();
    const Clock::time_point header_deadline = limited ? after(settings_.header_timeout) : kNever;
    while (!reply_.failed()) {
      const Clock::time_point now = Clock::now();
      if (now >= deadline) {
        note(Reply::Failure::kDeadline, "context deadline exceeded");
      } else if (now >= header_deadline && !answered_) {
        note(Reply::Failure::kOther, "client: endpoint " + endpoint_.text() + " exceeded header timeout");
      } else if (const std::optional<CURLcode> code = step(std::min(deadline, answered_ ? kNever : header_deadline))) {
        if (*code != CURLE_OK) note_error(*code);
        break;
      }
    }
    reply_.status = static_cast<int>(number(CURLINFO_RESPONSE_CODE));
    reply_.sent = number(CURLINFO_REQUEST_SIZE) > 0;
    return std::move(reply_);
  }

 private:
  void set_address() {
    Url url = endpoint_;
    if (url.is_socket()) {
      api_.set(curl_, CURLOPT_UNIX_SOCKET_PATH, url.path.c_str());
      url = {url.secure() ? "https" : "http", "", "localhost", "", ""};
    }
    set_proxy(url);
    if (url.secure() && !settings_.server_name.empty() && !endpoint_.is_socket()) {
      connect_to_ = api_.append(nullptr, ("::" + url.host_port()).c_str());
      api_.set(curl_, CURLOPT_CONNECT_TO, connect_to_);
      url.host = settings_.server_name;
    }
    api_.set(curl_, CURLOPT_URL, (url.text() + target(request_)).c_str());
    api_.set(curl_, CURLOPT_PROTOCOLS_STR, "http,https");
    api_.set(curl_, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
    api_.set(curl_, CURLOPT_NOSIGNAL, 1L);
    api_.set(curl_, CURLOPT_CONNECTTIMEOUT_MS,
             static_cast<long>(std::chrono::ceil<milliseconds>(settings_.dial_timeout).count()));
    api_.set(curl_, CURLOPT_TCP_KEEPALIVE, 1L);
    api_.set(curl_, CURLOPT_TCP_KEEPIDLE, kKeepAliveSeconds);
    api_.set(curl_, CURLOPT_TCP_KEEPINTVL, kKeepAliveSeconds);
    api_.set(curl_, CURLOPT_FOLLOWLOCATION, 1L);
    api_.set(curl_, CURLOPT_MAXREDIRS, kRedirectsMax);
    api_.set(curl_, CURLOPT_POSTREDIR, static_cast<long>(CURL_REDIR_POST_ALL));
    // libcurl repeats a request by itself when a connection that it reused breaks.
    api_.set(curl_, CURLOPT_FRESH_CONNECT, request_.method == "GET" ? 0L : 1L);
  }

  // Always set: left to itself libcurl also follows ALL_PROXY, and would show a password to a proxy that Go ignores.
  void set_proxy(const Url& url) {
    const char* proxy =
        url.secure() ? proxy_variable("HTTPS_PROXY", "https_proxy") : proxy_variable("HTTP_PROXY", "http_proxy");
    api_.set(curl_, CURLOPT_PROXY, is_loopback(url.host) ? "" : proxy);
    api_.set(curl_, CURLOPT_NOPROXY, proxy_variable("NO_PROXY", "no_proxy"));
  }

  void set_identity() {
    const std::string ca_file = settings_.ca_file.empty() ? backup::system_authorities() : settings_.ca_file;
    if (!ca_file.empty()) api_.set(curl_, CURLOPT_CAINFO, ca_file.c_str());
    // With --ca-file no other authority counts.
    if (!settings_.ca_file.empty()) api_.set(curl_, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
    if (!settings_.cert_file.empty()) {
      api_.set(curl_, CURLOPT_SSLCERT, settings_.cert_file.c_str());
      api_.set(curl_, CURLOPT_SSLKEY, settings_.key_file.c_str());
    }
    if (!settings_.user.empty()) {
      api_.set(curl_, CURLOPT_USERNAME, settings_.user.c_str());
      api_.set(curl_, CURLOPT_PASSWORD, settings_.password.c_str());
    }
  }

  void set_message() {
    if (request_.method == "PUT" || request_.method == "POST") {
      api_.set(curl_, CURLOPT_POSTFIELDS, request_.body.c_str());
      api_.set(curl_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
    }
    api_.set(curl_, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    // A header without a value takes libcurl's own away.
    for (const std::string& line : {"Content-Type:" + request_.content_type, std::string("Expect:")}) {
      headers_ = api_.append(headers_, line.c_str());
      CHECK(headers_ != nullptr);
    }
    api_.set(curl_, CURLOPT_HTTPHEADER, headers_);
    api_.set(curl_, CURLOPT_ERRORBUFFER, detail_.data());
    api_.set(curl_, CURLOPT_WRITEFUNCTION, on_body);
    api_.set(curl_, CURLOPT_WRITEDATA, this);
    api_.set(curl_, CURLOPT_HEADERFUNCTION, on_header);
    api_.set(curl_, CURLOPT_HEADERDATA, this);
  }

  static size_t on_body(char* data, size_t /*one*/, size_t size, void* to) {
    std::string& body = static_cast<Transfer*>(to)->reply_.body;
    if (body.size() + size > kDocumentBytesMax) return 0;
    body.append(data, size);
    return size;
  }

  static size_t on_header(char* data, size_t /*one*/, size_t size, void* to) {
    constexpr std::string_view kIndex = "X-Etcd-Index:";
    auto& transfer = *static_cast<Transfer*>(to);
    transfer.answered_ = true;
    if (size > kIndex.size() && strncasecmp(data, kIndex.data(), kIndex.size()) == 0) {
      const std::string_view value = trimmed(std::string_view(data, size).substr(kIndex.size()));
      std::from_chars(value.data(), value.data() + value.size(), transfer.reply_.index);
    }
    return size;
  }

  // Does what can be done now, then waits for the network. Has a value at the transfer's end.
  std::optional<CURLcode> step(Clock::time_point until) {
    int count = 0;
    if (api_.multi_perform(connections_, &count) != CURLM_OK) return CURLE_FAILED_INIT;
    if (const CURLMsg* done = api_.multi_read(connections_, &count)) return done->data.result;
    const milliseconds left =
        std::chrono::ceil<milliseconds>(std::min<Clock::duration>(until - Clock::now(), std::chrono::hours(1)));
    api_.multi_poll(connections_, nullptr, 0, static_cast<int>(std::max<int64_t>(left.count(), 0)), nullptr);
    return std::nullopt;
  }

  long number(CURLINFO what) const {
    long value = 0;
    api_.info(curl_, what, &value);
    return value;
  }

  void note(Reply::Failure failure, std::string error) {
    reply_.failure = failure;
    reply_.error = std::move(error);
  }

  void note_error(CURLcode code) {
    const std::string place = endpoint_.is_socket() ? "unix " + endpoint_.path : "tcp " + endpoint_.host_port();
    const long os_error = number(CURLINFO_OS_ERRNO);
    if (code == CURLE_COULDNT_CONNECT)
      note(Reply::Failure::kConnection, "dial " + place + ": connect: " + system_error(os_error ? os_error : ENOENT));
    else if (code == CURLE_COULDNT_RESOLVE_HOST)
      note(Reply::Failure::kConnection, "dial tcp: lookup " + endpoint_.host + ": no such host");
    else if (code == CURLE_OPERATION_TIMEDOUT)
      note(Reply::Failure::kConnection, "dial " + place + ": i/o timeout");
    else if (code == CURLE_RECV_ERROR && os_error == ECONNRESET && !endpoint_.secure())
      note(Reply::Failure::kConnection, "read " + place + ": read: " + system_error(os_error));
    else if (code == CURLE_GOT_NOTHING)
      note(Reply::Failure::kOther, "EOF");
    else if (code == CURLE_WRITE_ERROR)
      note(Reply::Failure::kOther, "the reply is larger than 1 GiB: ask for a smaller directory");
    else
      note(Reply::Failure::kOther, endpoint_.text() + ": " + (detail_[0] ? detail_.data() : api_.error_text(code)));
  }

  const backup::Curl& api_ = curl_api();
  const HttpSettings& settings_;
  CURLM* const connections_;
  const Url& endpoint_;
  const Request& request_;
  CURL* const curl_ = api_.init();
  curl_slist* headers_ = nullptr;
  curl_slist* connect_to_ = nullptr;
  std::array<char, CURL_ERROR_SIZE> detail_{};
  bool answered_ = false;
  Reply reply_;
};

Http::Http(HttpSettings settings) : settings_(std::move(settings)) {
  if (const std::string& problem = curl_api().problem; !problem.empty())
    fail(kExitError, "the v2 verbs need libcurl: " + problem + ". Debian has it in the package libcurl4");
  connections_ = curl_api().multi_init();
  CHECK(connections_ != nullptr);
}

Http::~Http() { curl_api().multi_cleanup(connections_); }

Reply Http::send(const Url& endpoint, const Request& request, Clock::time_point deadline) {
  return Transfer(*this, endpoint, request).run(deadline);
}

}  // namespace fairlead::ctl::v2
