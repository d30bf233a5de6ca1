#include "operator/local/probe.h"

#include "base/http/client.h"

namespace fairlead::local {
namespace {

// A process starts much faster than a container, so the first result does not wait for the period.
constexpr std::chrono::milliseconds kFirstPeriod{100};

bool get_succeeds(const std::string& ip, int port, const std::string& path, std::chrono::seconds timeout) {
  const std::string url = "http://" + ip + ":" + std::to_string(port) + (path.starts_with('/') ? "" : "/") + path;
  const http::Response response = http::Client().send({.url = url, .deadline = http::Clock::now() + timeout});
  return response.ok() && response.status >= 200 && response.status < 400;
}

}  // namespace

Probe::Probe(const Json& container, std::string_view kind, std::string ip)
    : spec_(at(container, {kind})),
      ip_(std::move(ip)),
      port_(port_number(container, at(spec_, {"httpGet", "port"}))),
      next_request_(Clock::now() + seconds("initialDelaySeconds", 0)) {}

std::chrono::seconds Probe::seconds(std::string_view field, int64_t fallback) const {
  const int64_t given = std::min<int64_t>(int_at(spec_, {field}), INT32_MAX);
  return std::chrono::seconds(given > 0 ? given : fallback);
}

Probe::State Probe::step() {
  if (spec_.is_null()) return State::kSuccess;
  if (request_.valid()) {
    if (request_.wait_for(Clock::duration::zero()) == std::future_status::ready) record_result(request_.get());
  } else if (Clock::now() >= next_request_) {
    next_request_ = Clock::now() + (state_ == State::kUnknown ? kFirstPeriod : seconds("periodSeconds", 10));
    request_ = std::async(std::launch::async, get_succeeds, ip_, port_, string_at(spec_, {"httpGet", "path"}),
                          seconds("timeoutSeconds", 1));
  }
  return state_;
}

void Probe::record_result(bool success) {
  if (success) {
    failures_ = 0;
    if (++successes_ >= int_at(spec_, {"successThreshold"}, 1)) state_ = State::kSuccess;
    return;
  }
  successes_ = 0;
  if (state_ == State::kUnknown && Clock::now() < next_failure_) return;  // the extra requests do not count
  next_failure_ = Clock::now() + seconds("periodSeconds", 10);
  if (++failures_ >= int_at(spec_, {"failureThreshold"}, 3)) state_ = State::kFailure;
}

}  // namespace fairlead::local
