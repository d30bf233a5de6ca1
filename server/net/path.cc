#include "server/net/path.h"

#include <algorithm>

#include "base/text.h"

namespace fairlead::net {
namespace {

constexpr int kTemporaryRedirect = 307;

// These are not percent-encoded. '%' is among them, so that the redirect refers to the same key.
constexpr std::string_view kPathCharacters = "!#$%&'()*+,/:;=?@[]";
constexpr std::string_view kQueryCharacters = "!#$%&'()*+,/:;=?@[]\"<>\\^`{|}";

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

std::string_view raw_path(const HttpRequest& request) {
  std::string_view target = request.target;
  target = target.substr(0, std::min(target.find('?'), target.find('#')));
  const size_t scheme_end = target.starts_with('/') ? std::string_view::npos : target.find("://");
  if (scheme_end == std::string_view::npos) return target;
  return target.substr(std::min(target.find('/', scheme_end + 3), target.size()));
}

std::optional<HttpResponse> redirect_if_unclean(const HttpRequest& request) {
  const std::string_view path = raw_path(request);
  if (path.find("//") == std::string_view::npos && path.find("/.") == std::string_view::npos) return std::nullopt;
  std::string clean = clean_path(path);
  if (clean.empty() || path.ends_with('/')) clean += '/';
  if (clean == path) return std::nullopt;
  std::string location = percent_encode(clean, kPathCharacters);
  if (!request.query.empty()) location.append("?").append(percent_encode(request.query, kQueryCharacters));
  const bool page = request.method == "GET" || request.method == "HEAD";
  HttpResponse response = HttpResponse::text(
      kTemporaryRedirect,
      page ? "<a href=\"" + html_escape(location, /*quotes=*/true) + "\">Temporary Redirect</a>.\n\n" : "");
  response.content_type = page ? "text/html; charset=utf-8" : "";
  response.headers.emplace_back("Location", std::move(location));
  return response;
}

}  // namespace fairlead::net
