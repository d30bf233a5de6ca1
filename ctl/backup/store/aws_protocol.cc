#include "ctl/backup/store/aws_protocol.h"

#include "base/backup_reason.h"
#include "base/http/client.h"
#include "base/time.h"

namespace fairlead::backup {

Result<http::Response> send_request(http::Client& client, const http::Request& request,
                                    const std::string& url_setting) {
  http::Response response = client.send(request);
  if (response.ok()) return response;
  const std::string &url = request.url, &ca_file = client.options().ca.file;
  const std::string error = url.substr(0, url.find('/', url.find("://") + 3)) + ": " + response.error_text;
  switch (response.error) {
    case http::Error::kNoLibrary:
      return failure(Reason::kError, response.error_text);
    case http::Error::kInvalidHeader:
      return invalid_argument(response.error_text);
    case http::Error::kTooLarge:
      return failure(Reason::kUnsupported, error + ". The server may not support range requests");
    case http::Error::kUntrusted:
      return failure(Reason::kUntrustedCertificate,
                     error + ". The CA bundle in use is '" + (ca_file.empty() ? http::system_ca_file() : ca_file) +
                         "': pass the object store's CA with --s3-ca-file or AWS_CA_BUNDLE");
    case http::Error::kInvalidCa:
      return invalid_argument(error + ". --s3-ca-file or AWS_CA_BUNDLE must be a file of PEM certificates");
    case http::Error::kInvalidUrl:
      return invalid_argument(error + ". " + url_setting + " must be http[s]://HOST[:PORT]");
    default:
      return failure(Reason::kUnreachable, error + ". Check " + url_setting + ", the network and proxies");
  }
}

pugi::xml_document parse_xml(std::string_view text) {
  pugi::xml_document document;
  document.load_buffer(text.data(), text.size(), pugi::parse_escapes | pugi::parse_cdata, pugi::encoding_utf8);
  return document;
}

std::string xml_text(std::string_view text, std::string_view name) {
  return parse_xml(text).find_node([&](pugi::xml_node node) { return node.name() == name; }).child_value();
}

int64_t parse_iso_time(std::string text) {
  constexpr size_t kLengthWithoutOffset = 19;
  if (const size_t sign = text.find_first_of("+-", kLengthWithoutOffset);
      sign != std::string::npos && sign + 5 == text.size())
    text.insert(sign + 3, ":");
  const std::optional<Timestamp> as_utc = parse_rfc3339(text.substr(0, kLengthWithoutOffset) + "Z");
  return as_utc ? parse_rfc3339(text).value_or(*as_utc).seconds : 0;
}

}  // namespace fairlead::backup
