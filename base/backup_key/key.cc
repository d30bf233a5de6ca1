#include "base/backup_key/key.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/params.h>

#include <array>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>

#include "base/text.h"
#include "base/url.h"

namespace fairlead::backup {

std::string Key::id() const { return derive_key(bytes, "", "fairlead backup key id").substr(0, kKeyIdBytes); }
std::string Key::id_text() const { return encode_hex(id()); }

std::optional<Key> Key::find(std::string_view wanted) const {
  const auto matches = [&](const Key& key) { return key.id() == wanted || key.id_text() == wanted; };
  if (matches(*this)) return Key{bytes};
  for (const std::string& other : earlier)
    if (Key key{other}; matches(key)) return key;
  return std::nullopt;
}

static Result<Key> parse_one_key(std::string_view plain) {
  std::array<unsigned char, kKeyBytes> decoded{};
  if (size_t size = 0; OPENSSL_hexstr2buf_ex(decoded.data(), kKeyBytes, &size, std::string(plain).c_str(), 0) == 1 &&
                       size == kKeyBytes && plain.size() == 2 * size)
    return Key{{decoded.begin(), decoded.end()}};
  ERR_clear_error();
  for (bool url : {false, true})
    if (std::optional<std::string> bytes = decode_base64(plain, {.url = url, .padding = Base64::Padding::kOptional});
        bytes && bytes->size() == kKeyBytes)
      return Key{*bytes};
  return invalid_argument(
      "does not contain a valid key: expected 32 bytes, raw, in hex or in base64. Generate one with "
      "`openssl rand -hex 32`");
}

Result<Key> parse_key(std::string_view text) {
  if (text.size() == kKeyBytes) return Key{std::string(text)};
  if (Result<Key> only = parse_one_key(trimmed(text)); only.is_ok()) return only;
  const std::vector<std::string> lines = split(trimmed(text), '\n');
  ASSIGN_OR_RETURN(Key key, parse_one_key(lines.empty() ? "" : trimmed(lines.front())));
  for (size_t i = 1; i < lines.size(); ++i) {
    if (trimmed(lines[i]).empty()) continue;
    const Result<Key> earlier = parse_one_key(trimmed(lines[i]));
    if (!earlier.is_ok())
      return invalid_argument("has an invalid key in line " + std::to_string(i + 1) +
                              ": each line must have one key, in hex or in base64");
    key.earlier.push_back(earlier->bytes);
  }
  return key;
}

Result<Key> read_key(const std::string& path) {
  constexpr size_t kFileBytesMax = 1 << 20;  // the limit of a Kubernetes Secret
  std::unique_ptr<FILE, int (*)(FILE*)> file(fopen(path.c_str(), "rb"), fclose);
  if (!file) return invalid_argument(std::string(io_error("open " + path, errno).message()));
  std::string text(kFileBytesMax, '\0');
  text.resize(fread(text.data(), 1, text.size(), file.get()));
  if (ferror(file.get()) != 0) return invalid_argument(std::string(io_error("read " + path, errno).message()));
  Result<Key> key = parse_key(text);
  return key.is_ok() ? key : invalid_argument(path + " " + std::string(key.status().message()));
}

std::string derive_key(std::string_view key, std::string_view salt, std::string_view info) {
  std::unique_ptr<EVP_KDF, decltype(&EVP_KDF_free)> kdf(EVP_KDF_fetch(nullptr, "HKDF", nullptr), EVP_KDF_free);
  std::unique_ptr<EVP_KDF_CTX, decltype(&EVP_KDF_CTX_free)> context(EVP_KDF_CTX_new(kdf.get()), EVP_KDF_CTX_free);
  char digest[] = "SHA256";
  auto octets = [](const char* name, std::string_view bytes) {
    return OSSL_PARAM_construct_octet_string(name, const_cast<char*>(bytes.data()), bytes.size());
  };
  std::array<OSSL_PARAM, 5> all = {OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
                                   octets(OSSL_KDF_PARAM_KEY, key), octets(OSSL_KDF_PARAM_INFO, info),
                                   salt.empty() ? OSSL_PARAM_construct_end() : octets(OSSL_KDF_PARAM_SALT, salt),
                                   OSSL_PARAM_construct_end()};
  std::string out(kKeyBytes, '\0');
  CHECK(EVP_KDF_derive(context.get(), reinterpret_cast<unsigned char*>(out.data()), out.size(), all.data()) == 1);
  return out;
}

std::function<std::optional<Key>()> key_reader(std::string path, std::optional<Key> first) {
  return [path = std::move(path), key = std::move(first)]() mutable {
    if (std::error_code error; !key || !std::filesystem::is_regular_file(path, error)) return key;
    if (Result<Key> current = read_key(path); current.is_ok()) key = *std::move(current);
    return key;
  };
}

}  // namespace fairlead::backup
