#include "server/net/origin.h"

#include <string>
#include <string_view>
#include <vector>

#include "base/text.h"

namespace fairlead::net {
namespace {

constexpr std::string_view kBorrowedHeader = "x-fairlead-other-site";

bool is_from_other_site(const HttpRequest& request) {
  const std::string origin = lower_case(request.header("origin")), host = lower_case(request.header("host"));
  if (origin.empty() || request.header("sec-fetch-site") == "same-origin") return false;
  if (origin == "https://" + host || origin + ":443" == "https://" + host) return false;
  // Some WebSocket libraries always name the scheme http. Without a port, that would be another server.
  const size_t colon = host.rfind(':');
  const bool has_port = colon != std::string::npos && host.find(']', colon) == std::string::npos;
  return origin != "http://" + host || (request.secure && !has_port);
}

}  // namespace

bool borrows_certificate(const HttpRequest& request) {
  return (request.has_certificate && is_from_other_site(request)) || !request.header(kBorrowedHeader).empty();
}

void prepare_origin_for_member(HttpRequest& request) {
  if (!is_from_other_site(request))
    std::erase_if(request.headers, [](const auto& header) { return header.first == "origin"; });
  else if (request.has_certificate)
    request.headers.emplace_back(kBorrowedHeader, "1");
}

}  // namespace fairlead::net
