#include "server/process/commands/proxy_directory.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "server/io/files.h"

namespace fairlead::server {
namespace {

constexpr size_t kFileBytesMax = 1 << 20;

std::string encode(const proxy::Membership& members) {
  std::string urls;
  for (const std::string& url : members.peer_urls) urls += (urls.empty() ? "" : ",") + json_string(url);
  return "{\"PeerURLs\":[" + urls + "],\"ClusterID\":\"" + hex(members.cluster_id) + "\"}\n";
}

Result<proxy::Membership> decode(const std::string& text) {
  const nlohmann::json file = nlohmann::json::parse(text, nullptr, false);
  const auto urls = file.find("PeerURLs"), id = file.find("ClusterID");
  if (urls == file.end() || !urls->is_array() || urls->empty()) return invalid_argument("PeerURLs is missing or empty");
  proxy::Membership out;
  for (const nlohmann::json& url : *urls) {
    if (!url.is_string()) return invalid_argument("PeerURLs contains an invalid URL");
    ASSIGN_OR_RETURN(const Url parts, parse_member_url(url.get<std::string>()));
    out.peer_urls.push_back(parts.text());
  }
  if (id == file.end()) return out;  // etcd does not write this field.
  const std::string digits = id->is_string() ? id->get<std::string>() : "";
  const std::optional<uint64_t> cluster_id = fairlead::parse_integer<uint64_t>(digits, 16);
  if (!cluster_id) return invalid_argument("ClusterID is invalid: expected a hexadecimal string");
  out.cluster_id = *cluster_id;
  return out;
}

Status replace_file(io::Disk& disk, const std::string& data_dir, const std::string& text) {
  RETURN_IF_ERROR(io::replace_file(disk, ProxyDirectory::file_in(data_dir), text));
  return disk.sync_dir(data_dir);
}

}  // namespace

Result<std::unique_ptr<ProxyDirectory>> ProxyDirectory::open(const io::World& world, const std::string& data_dir) {
  std::unique_ptr<ProxyDirectory> out(new ProxyDirectory(world, data_dir));
  RETURN_IF_ERROR(world.disk->make_dirs(data_dir + "/proxy"));
  ASSIGN_OR_RETURN(out->lock_, world.disk->lock(data_dir + "/proxy/lock"));
  const std::string path = file_in(data_dir);
  if (!world.disk->exists(path)) return out;
  ASSIGN_OR_RETURN(out->written_, io::read_head(*world.disk, path, kFileBytesMax));
  Result<proxy::Membership> stored = decode(out->written_);
  if (!stored.is_ok())
    return failed_precondition(path + " is damaged: " + std::string(stored.status().message()) +
                               "; remove the file to make the proxy find the members from its flags");
  out->stored_ = *std::move(stored);
  return out;
}

void ProxyDirectory::save(const proxy::Membership& members) {
  if (members.peer_urls.empty()) return;
  desired_ = encode(members);
  write_desired();
}

void ProxyDirectory::write_desired() {
  if (writing_ || desired_ == written_) return;
  writing_ = true;
  auto status = std::make_shared<Status>();
  world_.workers->run(
      [status, disk = world_.disk, dir = data_dir_, text = desired_] { *status = replace_file(*disk, dir, text); },
      lifetime_.guard([this, status, text = desired_] {
        writing_ = false;
        written_ = status->is_ok() ? text : "";
        if (status->is_ok()) return write_desired();
        world_.log->warn("proxy failed to save the members' peer URLs; after a restart it may not find the members",
                         {{"path", file_in(data_dir_)}, {"error", status->message()}});
      }));
}

}  // namespace fairlead::server
