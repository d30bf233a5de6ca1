#include "server/api_v2/path.h"

#include <algorithm>

namespace fairlead::api_v2 {
namespace {

constexpr int kTemporaryRedirect = 307;

// Keeps existing escapes, so that the redirect refers to the same key.
std::string escaped(std::string_view text, std::string_view also) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<uint8_t>(c);
    if (byte > ' ' && byte <= '~' && also.find(c) == std::string_view::npos)
      out += c;
    else
      out.append({'%', kHex[byte >> 4], kHex[byte & 15]});
  }
  return out;
}

std::string html_escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    switch (c) {
      case '&':
        out += "&amp;";
        break;
      case '<':
        out += "&lt;";
        break;
      case '>':
        out += "&gt;";
        break;
      case '"':
        out += "&#34;";
        break;
      case '\'':
        out += "&#39;";
        break;
      default:
        out += c;
    }
  }
  return out;
}

}  // namespace

std::string clean_path(std::string_view path) {
  std::string out;
  out.reserve(path.size() + 1);
  while (!path.empty()) {
    const std::string_view name = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(name.size() + 1, path.size()));
    if (name == "..")
      out.resize(out.empty() ? 0 : out.rfind('/'));
    else if (!name.empty() && name != ".")
      out.append("/").append(name);
  }
  return out;
}

std::string_view raw_path(const net::HttpRequest& request) {
  std::string_view target = request.target;
  target = target.substr(0, std::min(target.find('?'), target.find('#')));
  const size_t scheme_end = target.starts_with('/') ? std::string_view::npos : target.find("://");
  if (scheme_end == std::string_view::npos) return target;
  return target.substr(std::min(target.find('/', scheme_end + 3), target.size()));
}

std::optional<net::HttpResponse> redirect_if_unclean(const net::HttpRequest& request) {
  const std::string_view path = raw_path(request);
  if (path.find("//") == std::string_view::npos && path.find("/.") == std::string_view::npos) return std::nullopt;
  std::string clean = clean_path(path);
  if (clean.empty() || path.ends_with('/')) clean += '/';
  if (clean == path) return std::nullopt;
  std::string location = escaped(clean, "\"<>\\^`{|}");
  if (!request.query.empty()) location.append("?").append(escaped(request.query, {}));
  const bool page = request.method == "GET" || request.method == "HEAD";
  net::HttpResponse response = net::HttpResponse::text(
      kTemporaryRedirect, page ? "<a href=\"" + html_escaped(location) + "\">Temporary Redirect</a>.\n\n" : "");
  response.content_type = page ? "text/html; charset=utf-8" : "";
  response.headers.emplace_back("Location", std::move(location));
  return response;
}

}  // namespace fairlead::api_v2
