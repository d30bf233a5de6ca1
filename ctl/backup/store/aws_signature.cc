#include "ctl/backup/store/aws_signature.h"

#include <openssl/hmac.h>

#include <algorithm>
#include <array>

#include "base/http/client.h"
#include "base/text.h"
#include "base/url.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/backup/store/store.h"

namespace fairlead::backup {
namespace {

std::string sha256_hex(std::string_view bytes) {
  Sha256 sha;
  sha.add(bytes);
  return encode_hex(sha.digest());
}

std::string hmac_sha256(const std::string& key, const std::string& text) {
  std::array<unsigned char, kSha256Bytes> mac{};
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac.data(), nullptr) != nullptr);
  return {mac.begin(), mac.end()};
}

// "HOST[:PORT]" without a default port, which proxies may remove.
std::string host_header(const std::string& origin) {
  const std::string host = origin.substr(origin.find_last_of("/@") + 1);
  return host.ends_with(origin.starts_with("https:") ? ":443" : ":80") ? host.substr(0, host.rfind(':')) : host;
}

}  // namespace

http::Request signed_request(http::Request request, const Credentials& credentials, const std::string& region,
                             const std::string& service, int64_t now) {
  const std::string& url = request.url;
  const size_t path = url.find('/', url.find("://") + 3);
  CHECK(path != std::string::npos);
  const size_t path_end = std::min(url.find('?', path), url.size());
  const std::string time = compact_time(now);
  const std::string body_hash = sha256_hex(request.body);

  request.headers["host"] = host_header(url.substr(0, path));
  request.headers["x-amz-date"] = time;
  request.headers["x-amz-content-sha256"] = body_hash;
  if (!credentials.session_token.empty()) request.headers["x-amz-security-token"] = credentials.session_token;

  std::string canonical = request.method + "\n" + url.substr(path, path_end - path) + "\n" +
                          url.substr(std::min(path_end + 1, url.size())) + "\n";
  std::string names;
  for (const auto& [name, value] : request.headers) {
    canonical.append(name).append(":").append(trimmed(value)).append("\n");
    names.append(names.empty() ? "" : ";").append(name);
  }
  canonical += "\n" + names + "\n" + body_hash;

  std::string key = "AWS4" + credentials.secret_key;
  std::string scope;
  for (const std::string& part : {time.substr(0, time.find('T')), region, service, std::string("aws4_request")}) {
    key = hmac_sha256(key, part);
    scope.append(scope.empty() ? "" : "/").append(part);
  }
  const std::string mac = hmac_sha256(key, "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" + sha256_hex(canonical));
  request.headers["authorization"] = "AWS4-HMAC-SHA256 Credential=" + credentials.access_key + "/" + scope +
                                     ", SignedHeaders=" + names + ", Signature=" + encode_hex(mac);
  return request;
}

}  // namespace fairlead::backup
