#include "base/http/client.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

#include "base/http/curl.h"
#include "base/os/ca_bundle.h"
#include "base/text.h"
#include "base/units.h"
#include "base/url.h"

namespace fairlead::http {
namespace {

constexpr long kRedirectsMax = 10;
constexpr long kStalledBytesPerSecond = 100;
// TCP keepalive detects a dead peer within a minute. A healthy watch may be idle for much longer.
constexpr long kKeepaliveSeconds = 15;
constexpr int kKeepaliveProbes = 3;

Error classify(CURLcode code) {
  static const std::map<CURLcode, Error> errors = {
      {CURLE_URL_MALFORMAT, Error::kInvalidUrl},     {CURLE_UNSUPPORTED_PROTOCOL, Error::kInvalidUrl},
      {CURLE_SSL_CACERT_BADFILE, Error::kInvalidCa}, {CURLE_COULDNT_RESOLVE_HOST, Error::kResolve},
      {CURLE_COULDNT_CONNECT, Error::kConnect},      {CURLE_PEER_FAILED_VERIFICATION, Error::kUntrusted},
      {CURLE_OPERATION_TIMEDOUT, Error::kTimeout},   {CURLE_GOT_NOTHING, Error::kEmptyResponse}};
  return errors.contains(code) ? errors.at(code) : Error::kOther;
}

bool is_readable(int fd) {
  pollfd entry{fd, POLLIN, 0};
  return poll(&entry, 1, 0) != 0;
}

}  // namespace

class Client::Transfer {
 public:
  Transfer(Client& client, const Request& request) : client_(client), request_(request) {
    CHECK(easy_ != nullptr);
    set_connection();
    set_tls();
    set_message();
    CHECK(curl_.multi_add_handle(client_.multi_, easy_) == CURLM_OK);
  }
  ~Transfer() {
    curl_.multi_remove_handle(client_.multi_, easy_);
    curl_.easy_cleanup(easy_);
    curl_.slist_free_all(headers_);
    curl_.slist_free_all(connect_to_);
  }
  Transfer(const Transfer&) = delete;
  Transfer& operator=(const Transfer&) = delete;

  Response run() {
    const std::stop_callback wake(request_.stop, [this] { curl_.multi_wakeup(client_.multi_); });
    while (response_.ok() && step()) continue;
    if (response_.ok()) set_discard_unsent(false);
    response_.status = info(CURLINFO_RESPONSE_CODE);
    response_.os_error = info(CURLINFO_OS_ERRNO);
    return std::move(response_);
  }

 private:
  template <typename T>
  void set(CURLoption option, T value) {
    if (const CURLcode code = curl_.easy_setopt(easy_, option, value); code != CURLE_OK)
      fail(Error::kOther, "libcurl rejected option " + std::to_string(option) + ": " + curl_.easy_strerror(code));
  }

  int info(CURLINFO what) const {
    long value = 0;
    curl_.easy_getinfo(easy_, what, &value);
    return static_cast<int>(value);
  }

  // Records the first error, and returns false.
  bool fail(Error error, std::string text) {
    if (!response_.ok()) return false;
    response_.error = error;
    response_.error_text = std::move(text);
    return false;
  }

  void append(curl_slist*& list, const std::string& line) {
    list = curl_.slist_append(list, line.c_str());
    CHECK(list != nullptr);
  }

  void set_connection() {
    set(CURLOPT_URL, request_.url.c_str());
    set(CURLOPT_PATH_AS_IS, 1L);
    set(CURLOPT_PROTOCOLS_STR, "http,https");
    set(CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
    set(CURLOPT_NOSIGNAL, 1L);
    set(CURLOPT_ERRORBUFFER, error_text_.data());
    if (!request_.unix_socket.empty()) set(CURLOPT_UNIX_SOCKET_PATH, request_.unix_socket.c_str());
    if (request_.proxy) {
      set(CURLOPT_PROXY, request_.proxy->c_str());
      set(CURLOPT_NOPROXY, "");
    }
    set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options_.connect_timeout.count()));
    set(CURLOPT_LOW_SPEED_LIMIT, request_.stall_timeout.count() > 0 ? kStalledBytesPerSecond : 0L);
    set(CURLOPT_LOW_SPEED_TIME, static_cast<long>(request_.stall_timeout.count()));
    set(CURLOPT_TCP_KEEPALIVE, 1L);
    set(CURLOPT_TCP_KEEPIDLE, kKeepaliveSeconds);
    set(CURLOPT_TCP_KEEPINTVL, kKeepaliveSeconds);
    set(CURLOPT_FOLLOWLOCATION, static_cast<long>(options_.follow_redirects));
    set(CURLOPT_MAXREDIRS, kRedirectsMax);
    set(CURLOPT_POSTREDIR, static_cast<long>(CURL_REDIR_POST_ALL));
    set(CURLOPT_SOCKOPTFUNCTION, on_socket);
    set(CURLOPT_CLOSESOCKETFUNCTION, on_close);
    for (CURLoption option : {CURLOPT_SOCKOPTDATA, CURLOPT_CLOSESOCKETDATA}) set(option, &client_);
  }

  void set_pem(CURLoption file_option, CURLoption text_option, const Pem& pem) {
    set(file_option, pem.file.empty() ? nullptr : pem.file.c_str());
    curl_blob blob{const_cast<char*>(pem.text.data()), pem.text.size(), CURL_BLOB_COPY};
    if (!pem.text.empty()) set(text_option, &blob);
  }

  void set_tls() {
    set(CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
    set(CURLOPT_SSL_VERIFYPEER, options_.skip_verify ? 0L : 1L);
    set(CURLOPT_SSL_VERIFYHOST, options_.skip_verify ? 0L : 2L);
    set_pem(CURLOPT_CAINFO, CURLOPT_CAINFO_BLOB, options_.ca.empty() ? Pem{.file = system_ca_file()} : options_.ca);
    const bool only_given_ca = !options_.ca.empty() && !options_.trust_ca_directory;
    const char* const ca_directory = only_given_ca ? nullptr : std::getenv("SSL_CERT_DIR");
    if (only_given_ca || ca_directory != nullptr) set(CURLOPT_CAPATH, ca_directory);
    set_pem(CURLOPT_SSLCERT, CURLOPT_SSLCERT_BLOB, options_.certificate);
    set_pem(CURLOPT_SSLKEY, CURLOPT_SSLKEY_BLOB, options_.key);
    if (options_.configure_tls) {
      set(CURLOPT_SSL_CTX_FUNCTION, on_tls_context);
      set(CURLOPT_SSL_CTX_DATA, &client_);
    }
    // libcurl verifies the URL's host. So the server name goes into the URL, and the connection goes to the real host.
    Result<Url> url = parse_url(request_.url);
    if (options_.server_name.empty() || !url.is_ok() || !url->secure()) return;
    append(headers_, "Host: " + url->host_port());
    append(connect_to_, "::" + url->host_port());
    set(CURLOPT_CONNECT_TO, connect_to_);
    url->host = options_.server_name;
    set(CURLOPT_URL, url->text().c_str());
  }

  void set_message() {
    if (!request_.body.empty() || request_.method == "PUT" || request_.method == "POST") {
      set(CURLOPT_POSTFIELDS, request_.body.empty() ? "" : request_.body.data());
      set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request_.body.size()));
    }
    set(CURLOPT_CUSTOMREQUEST, request_.method.c_str());
    for (const auto& [name, value] : request_.headers) {
      if (std::ranges::any_of(value, [](unsigned char c) { return iscntrl(c) != 0; }))
        fail(Error::kInvalidHeader,
             "the value of the header " + name + " contains a line break or a control character");
      append(headers_, (name + ": ").append(value));
    }
    set(CURLOPT_HTTPHEADER, headers_);
    if (!options_.user.empty()) {
      set(CURLOPT_USERNAME, options_.user.c_str());
      set(CURLOPT_PASSWORD, options_.password.c_str());
    }
    set(CURLOPT_PREREQFUNCTION, on_connected);
    set(CURLOPT_HEADERFUNCTION, on_header);
    set(CURLOPT_WRITEFUNCTION, on_body);
    for (CURLoption option : {CURLOPT_PREREQDATA, CURLOPT_HEADERDATA, CURLOPT_WRITEDATA}) set(option, this);
  }

  // Advances the transfer and waits for the network. Returns false when the transfer has finished.
  bool step() {
    const auto deadline = [&] {
      return answered_ ? request_.deadline : std::min(request_.deadline, request_.header_deadline);
    };
    if (request_.stop.stop_requested()) return fail(Error::kCancelled, "cancelled");
    if (Clock::now() >= deadline())
      return fail(deadline() == request_.deadline ? Error::kDeadline : Error::kHeaderDeadline, "request timed out");
    int count = 0;
    if (curl_.multi_perform(client_.multi_, &count) != CURLM_OK) return fail(Error::kOther, "internal libcurl error");
    if (const CURLMsg* done = curl_.multi_info_read(client_.multi_, &count)) {
      const CURLcode code = done->data.result;
      if (code != CURLE_OK) fail(classify(code), error_text_[0] != 0 ? error_text_.data() : curl_.easy_strerror(code));
      return false;
    }
    const int64_t wait_ms = (deadline() - Clock::now()) / std::chrono::milliseconds(1) + 1;
    curl_.multi_poll(client_.multi_, nullptr, 0, static_cast<int>(std::clamp<int64_t>(wait_ms, 0, 60'000)), nullptr);
    return true;
  }

  void set_discard_unsent(bool discard) const {
    if (!request_.at_most_once) return;
    const linger value{discard ? 1 : 0, 0};
    for (int fd : client_.sockets_) setsockopt(fd, SOL_SOCKET, SO_LINGER, &value, sizeof value);
  }

  // Runs again after a redirect, and when libcurl retries because a reused connection broke.
  bool begin_request() {
    if (request_.at_most_once && response_.sent && !answered_)
      return fail(Error::kEmptyResponse, "the server closed the connection without a response");
    if (request_.before_send && !request_.before_send()) return fail(Error::kCancelled, "cancelled");
    set_discard_unsent(true);
    response_.sent = true;
    answered_ = false;
    sent_at_ = Clock::now();
    return true;
  }

  void receive_header(std::string_view line) {
    if (!std::exchange(answered_, true)) response_.latency = Clock::now() - sent_at_;
    if (line.starts_with("HTTP/")) {  // Another response follows a redirect or "100 Continue".
      response_.headers.clear();
    } else if (const size_t colon = line.find(':'); colon != std::string_view::npos) {
      response_.headers[lower_case(line.substr(0, colon))] = trimmed(line.substr(colon + 1));
    }
  }

  bool receive_body(std::string_view data) {
    if (request_.on_data && info(CURLINFO_RESPONSE_CODE) == 200)
      return request_.on_data(data) || fail(Error::kCancelled, "cancelled");
    if (response_.body.size() + data.size() > request_.response_bytes_max)
      return fail(Error::kTooLarge, "the response is larger than " + format_bytes(request_.response_bytes_max));
    response_.body.append(data);
    return true;
  }

  static int on_socket(void* client, curl_socket_t fd, curlsocktype) {
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &kKeepaliveProbes, sizeof kKeepaliveProbes);
    static_cast<Client*>(client)->sockets_.insert(fd);
    return CURL_SOCKOPT_OK;
  }
  static int on_close(void* client, curl_socket_t fd) {
    static_cast<Client*>(client)->sockets_.erase(fd);
    return close(fd);
  }
  static CURLcode on_tls_context(CURL*, void* context, void* client) {
    static_cast<Client*>(client)->options_.configure_tls(context);
    return CURLE_OK;
  }
  static int on_connected(void* self, char*, char*, int, int) {
    return static_cast<Transfer*>(self)->begin_request() ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
  }
  static size_t on_header(char* data, size_t, size_t size, void* self) {
    static_cast<Transfer*>(self)->receive_header({data, size});
    return size;
  }
  static size_t on_body(char* data, size_t, size_t size, void* self) {
    return static_cast<Transfer*>(self)->receive_body({data, size}) ? size : 0;
  }

  const Curl& curl_ = Curl::get();
  Client& client_;
  const Options& options_ = client_.options_;
  const Request& request_;
  CURL* const easy_ = curl_.easy_init();
  curl_slist* headers_ = nullptr;
  curl_slist* connect_to_ = nullptr;
  std::array<char, CURL_ERROR_SIZE> error_text_{};
  Clock::time_point sent_at_;
  bool answered_ = false;
  Response response_;
};

Response Client::send(const Request& request) {
  if (const Status loaded = load_library(); !loaded.is_ok()) {
    Response response;
    response.error = Error::kNoLibrary;
    response.error_text = loaded.message();
    return response;
  }
  // An idle connection is readable only if the server has closed it, which may begin with a TLS close_notify.
  if (std::ranges::any_of(sockets_, is_readable)) close_connections();
  if (multi_ == nullptr) multi_ = Curl::get().multi_init();
  CHECK(multi_ != nullptr);
  return Transfer(*this, request).run();
}

void Client::close_connections() {
  if (multi_ != nullptr) Curl::get().multi_cleanup(std::exchange(multi_, nullptr));
  sockets_.clear();
}

int64_t Response::date() const {
  return headers.contains("date") ? Curl::get().getdate(headers.at("date").c_str(), nullptr) : -1;
}

Status load_library() {
  const std::string& error = Curl::get().load_error;
  if (error.empty()) return {};
  return failed_precondition("cannot load libcurl: " + error + "; on Debian, install the package libcurl4");
}

std::string system_ca_file() { return os::ca_bundle(); }

}  // namespace fairlead::http
