// Helpers for requests to S3 and to AWS credential services: transport errors, XML responses and timestamps.
#pragma once

#include <pugixml.hpp>
#include <string>
#include <string_view>

#include "base/http/client.h"
#include "base/status.h"

namespace fairlead::backup {

// Sends the request. Fails on a transport error, with Reason::kUnreachable if a retry may help.
// `url_setting` is the flag or variable that error messages name as the source of the URL.
Result<http::Response> send_request(http::Client& client, const http::Request& request, const std::string& url_setting);

// If the text is malformed, the document holds what precedes the error.
pugi::xml_document parse_xml(std::string_view text);
// Returns the text of the first element with this name at any depth, or "".
std::string xml_text(std::string_view text, std::string_view name);

// Converts an RFC 3339 time to Unix seconds, or 0 if invalid. Also accepts "+0100", and no offset, which means UTC.
int64_t parse_iso_time(std::string text);

inline bool is_http_url(std::string_view text) { return text.starts_with("http://") || text.starts_with("https://"); }

}  // namespace fairlead::backup
