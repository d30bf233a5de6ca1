#include "server/discovery_service/status_page.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/time.h"
#include "base/version.h"
#include "server/net/http.h"

namespace fairlead::discovery_service {
namespace {

constexpr std::string_view kTitle = "Fairlead discovery service";
constexpr std::string_view kPurpose = "The members of a new etcd or Fairlead cluster find each other here.";

using Rows = std::vector<std::pair<std::string, std::string>>;

// Returns pairs of an instruction and its command.
Rows steps(const StatusInfo& info, const Options& options) {
  const std::string url(info.url), size = std::to_string(std::min<size_t>(3, options.size_max));
  const char* credentials = info.needs_root ? "-H \"Authorization: $ROOT_AUTH_TOKEN\" " : "";
  return {{"Get a discovery URL for a cluster of size " + size + ". Use it for one cluster only.",
           "curl " + (credentials + ("'" + url)) + "/new?size=" + size + "'"},
          {"Start each member with the URL (Fairlead, or etcd up to 3.6):", "etcd --discovery " + url + "/TOKEN ..."},
          {"Or start each member with the token in the discovery URL (Fairlead, or etcd from 3.6 on):",
           "etcd --discovery-token TOKEN --discovery-endpoints " + url + " ..."},
          {"List the registered members:", "curl " + url + "/TOKEN"}};
}

Rows figures(const StatusInfo& info, const Options& options) {
  using std::to_string;
  return {{"tokens in use", to_string(info.tokens) + " of " + to_string(options.tokens_max)},
          {"waiting requests", to_string(info.waits) + " of " + to_string(options.waits_max)},
          {"a token expires after", format_short_duration(options.token_ttl)},
          {"maximum cluster size", to_string(options.size_max)},
          {"maximum registrations per token", "cluster size plus " + to_string(kSpareEntriesMax)},
          {"maximum bytes per registration", to_string(kEntryBytesMax)},
          {"version", std::string(kFairleadVersion)}};
}

}  // namespace

std::string status_text(const StatusInfo& info, const Options& options) {
  std::string out = std::string(kTitle).append("\n\n").append(kPurpose).append("\n\n");
  for (const auto& [what, command] : steps(info, options)) out += what + "\n    " + command + "\n\n";
  const Rows rows = figures(info, options);
  size_t width = 0;
  for (const auto& row : rows) width = std::max(width, row.first.size());
  for (const auto& [name, value] : rows) out += name + ":" + std::string(width + 1 - name.size(), ' ') + value + "\n";
  return out;
}

std::string status_html(const StatusInfo& info, const Options& options) {
  std::string out =
      "<!DOCTYPE html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n"
      "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
      "<style>:root{color-scheme:light dark}body{font-family:sans-serif;max-width:50em;margin:2em auto;padding:0 1em}"
      "pre{background:#8882;padding:.6em;overflow-x:auto}th{text-align:left;padding-right:2em}</style>\n";
  out.append("<title>").append(kTitle).append("</title>\n<h1>").append(kTitle).append("</h1>\n");
  out.append("<p>").append(kPurpose).append("</p>\n");
  for (const auto& [what, command] : steps(info, options))
    out += "<p>" + net::html_escape(what) + "</p>\n<pre>" + net::html_escape(command) + "</pre>\n";
  out += "<table>\n";
  for (const auto& [name, value] : figures(info, options))
    out += "<tr><th>" + net::html_escape(name) + "</th><td>" + net::html_escape(value) + "</td></tr>\n";
  return out + "</table>\n</html>\n";
}

}  // namespace fairlead::discovery_service
