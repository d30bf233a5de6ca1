#include "ctl/backup/format/manifest.h"

#include <algorithm>
#include <ctime>
#include <nlohmann/json.hpp>

#include "base/backup_reason.h"
#include "base/text.h"
#include "base/time.h"
#include "ctl/backup/store/store.h"

namespace fairlead::backup {
namespace {

using Json = nlohmann::ordered_json;

bool is_digit(char c) { return c >= '0' && c <= '9'; }

Json ancestry_json(const Ancestry& ancestry) {
  Json list = Json::array();
  for (const Branch& b : ancestry.branches())
    list.push_back({{"timeline", hex(b.id)},
                    {"origin", std::string(origin_name(b.origin))},
                    {"branchRevision", b.branch_revision},
                    {"startRevision", b.start_revision},
                    {"beganMillis", b.began_ms}});
  return list;
}

// Throws if a field is missing.
Ancestry parse_ancestry(const Json& list) {
  Ancestry ancestry;
  for (const Json& b : list)
    ancestry.add({std::stoull(b.at("timeline").get<std::string>(), nullptr, 16),
                  parse_origin(b.at("origin").get<std::string>()), b.at("branchRevision").get<int64_t>(),
                  b.at("startRevision").get<int64_t>(), b.at("beganMillis").get<int64_t>()});
  return ancestry;
}

}  // namespace

std::string timeline_to_json(const Ancestry& ancestry) {
  return Json{{"format", kManifestFormat}, {"ancestry", ancestry_json(ancestry)}}.dump(2) + "\n";
}

Result<Ancestry> parse_timeline(std::string_view text) {
  try {
    const Json json = Json::parse(text);
    if (json.at("format") != kManifestFormat) return failure(Reason::kUnsupported, "a later release wrote it");
    return parse_ancestry(json.at("ancestry"));
  } catch (const std::exception& error) {
    return failure(Reason::kDamaged, error.what());
  }
}

std::string to_json(const Manifest& m) {
  Json json = {{"format", kManifestFormat},
               {"name", m.name},
               {"clusterID", hex(m.cluster_id)},
               {"revision", m.revision},
               {"created", format_rfc3339({m.created})},
               {"serverVersion", m.server_version},
               {"snapshot", {{"bytes", m.snapshot_bytes}, {"sha256", m.snapshot_sha256}}},
               {"object", {{"bytes", m.object_bytes}, {"sha256", m.object_sha256}}},
               {"compression", m.compression}};
  if (!m.encryption.empty()) json["encryption"] = {{"method", m.encryption}, {"keyID", m.key_id}};
  if (!m.note.empty()) json["note"] = m.note;
  if (!m.ancestry.empty())
    json.update({{"timeline", hex(m.ancestry.timeline())},
                 {"primary", m.confirmed},
                 {"createdMillis", m.created_millis},
                 {"ancestry", ancestry_json(m.ancestry)}});
  if (!m.confirmed) json["primary"] = false;
  if (m.keys != 0) json["keys"] = m.keys;
  if (m.users != 0) json["users"] = m.users;
  if (m.has_v2_writes) json["v2Writes"] = true;
  return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

Result<Manifest> parse_manifest(std::string_view text) {
  try {
    const Json json = Json::parse(text);
    if (const int64_t format = json.at("format").get<int64_t>(); format != kManifestFormat)
      return failure(Reason::kUnsupported, "the backup manifest has format " + std::to_string(format) +
                                               ", which this version does not support: use a newer fairleadctl");
    Manifest m;
    m.name = json.at("name").get<std::string>();
    m.cluster_id = std::stoull(json.at("clusterID").get<std::string>(), nullptr, 16);
    m.revision = json.at("revision").get<int64_t>();
    const std::optional<Timestamp> created = parse_rfc3339(json.at("created").get<std::string>());
    if (!created) return failure(Reason::kDamaged, "invalid backup creation time " + json.at("created").dump());
    m.created = created->seconds;
    m.server_version = json.at("serverVersion").get<std::string>();
    m.snapshot_bytes = json.at("snapshot").at("bytes").get<uint64_t>();
    m.snapshot_sha256 = json.at("snapshot").at("sha256").get<std::string>();
    m.object_bytes = json.at("object").at("bytes").get<uint64_t>();
    m.object_sha256 = json.at("object").at("sha256").get<std::string>();
    m.compression = json.at("compression").get<std::string>();
    m.note = json.value("note", "").substr(0, kNoteBytesMax);
    m.confirmed = json.value("primary", true);
    m.keys = json.value("keys", uint64_t{0});
    m.users = json.value("users", uint64_t{0});
    m.has_v2_writes = json.value("v2Writes", false);
    if (json.contains("ancestry")) {
      m.ancestry = parse_ancestry(json.at("ancestry"));
      m.created_millis = json.at("createdMillis").get<int64_t>();
    }
    if (json.contains("encryption")) {
      m.encryption = json.at("encryption").at("method").get<std::string>();
      m.key_id = json.at("encryption").at("keyID").get<std::string>();
    }
    return m;
  } catch (const std::exception& error) {
    return failure(Reason::kDamaged, std::string("the backup manifest cannot be read: ") + error.what());
  }
}

std::string object_name(const Manifest& m) {
  return compact_time(m.created) + "-r" + std::to_string(m.revision) + ".db.zst" + (m.encryption.empty() ? "" : ".enc");
}

bool is_object_name(std::string_view name) {
  constexpr std::string_view kBegin = "00000000T000000Z-r";
  if (name.size() <= kBegin.size()) return false;
  for (size_t i = 0; i < kBegin.size(); i++)
    if (kBegin[i] == '0' ? !is_digit(name[i]) : name[i] != kBegin[i]) return false;
  name.remove_prefix(kBegin.size());
  const size_t digits = std::min(name.find_first_not_of("0123456789"), name.size());
  name.remove_prefix(digits);
  return digits > 0 && (name == ".db.zst" || name == ".db.zst.enc");
}

Manifest manifest_from_name(const std::string& name) {
  Manifest m;
  std::tm parts{};
  if (const char* rest = strptime(name.c_str(), "%Y%m%dT%H%M%SZ-r", &parts)) {
    m.created = timegm(&parts);
    m.revision = strtoll(rest, nullptr, 10);
  }
  return m;
}

std::string object_of(const std::string& name) {
  return name.ends_with(kManifestSuffix) ? name.substr(0, name.size() - kManifestSuffix.size()) : name;
}

std::string backup_name_error(std::string_view name) {
  constexpr size_t kNameBytesMax = 200;
  auto is_plain = [](char c) { return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  const bool fits =
      !name.empty() && name.size() <= kNameBytesMax && is_plain(name[0]) &&
      std::all_of(name.begin(), name.end(), [&](char c) { return is_plain(c) || c == '.' || c == '_' || c == '-'; });
  if (fits) return "";
  return "'" + std::string(name) +
         "' is not a valid backup name: use letters, digits, '.', '_' and '-', and start with a letter or a digit";
}

}  // namespace fairlead::backup
