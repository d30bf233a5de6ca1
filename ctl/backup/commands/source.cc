#include "base/time.h"
#include "ctl/backup/commands/commands.h"

#include <array>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>

#include "ctl/backup/format/unpack.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/backup/store/file_store.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/result_file.h"
#include "ctl/snapshot/local.h"
#include "server/import/import.h"
#include "server/storage/offline.h"

namespace fairlead::ctl {
namespace {

// A file that is read once and removed: it need not reach the disk.
class ScratchFile : public backup::Sink {
 public:
  ScratchFile(io::File& file, uint64_t total) : file_(file), progress_(total) {}
  ~ScratchFile() override { progress_.end(); }
  Status write(std::string_view bytes) override {
    progress_.add(bytes.size());
    return file_.write_at(std::exchange(at_, at_ + bytes.size()), bytes);
  }
  Status finish() override { return {}; }

 private:
  io::File& file_;
  uint64_t at_ = 0;
  Progress progress_;
};

bool is_packed_file(const std::string& path) {
  std::unique_ptr<FILE, int (*)(FILE*)> file(fopen(path.c_str(), "rbe"), fclose);
  std::array<char, 8> head{};
  const size_t size = file ? fread(head.data(), 1, head.size(), file.get()) : 0;
  return backup::is_packed({head.data(), size});
}

void announce(const backup::Store& store, const backup::Candidate& chosen) {
  fprintf(stderr, "reading %s\n", store.url(chosen.object).c_str());
  if (!chosen.backup && backup::is_object_name(backup::base_name(chosen.object)))
    fprintf(
        stderr,
        "the backup has no manifest (interrupted save or incomplete copy); verifying only the snapshot's checksum\n");
  if (backup::full_snapshot_time(chosen.object))
    fprintf(stderr, "this is a full snapshot from etcd-backup-restore: later delta snapshots are not applied\n");
}

}  // namespace

Command& add_store_flags(Command& verb) {
  return verb.flag(Kind::kString, "s3-endpoint", "", "URL of the S3 server (default: AWS_ENDPOINT_URL, then Amazon's)")
      .flag(Kind::kString, "s3-region", "", "region of the bucket (default: AWS_REGION, then us-east-1)")
      .flag(Kind::kString, "s3-ca-file", "",
            "verify the S3 server's certificate using this CA bundle (default: AWS_CA_BUNDLE, then the system's)")
      .flag(Kind::kString, "s3-addressing-style", "",
            "S3 addressing style: path, virtual (bucket in the host name) or auto (the default)")
      .flag(Kind::kString, "result-file", "", "write the result of the command to this file, as JSON");
}

Command& add_key_flag(Command& verb) {
  return verb.flag(Kind::kString, "encryption-key-file", "",
                   "file with the encryption key: 32 bytes, raw, in hex or in base64");
}

void reject_empty(const Context& c, const std::string& flag) {
  if (c.given(flag) && c.text(flag).empty())
    fail_backup(invalid_argument("--" + flag + " is empty. Give it a value, or omit the flag"));
}

backup::Location open_location(Context& c, const std::string& url) {
  for (const Flag& flag : c.command().own_flags()) {
    if (!flag.changed || !flag.name.starts_with("s3-")) continue;
    if (!url.starts_with("s3:"))
      fprintf(stderr, "Warning: --%s has no effect on a local path\n", flag.name.c_str());
    else if (flag.name != "s3-region" && flag.name != "s3-addressing-style")
      reject_empty(c, flag.name);
  }
  const bool saves = c.command().find("s3-sse") != nullptr;
  Result<backup::Location> location = backup::open_location(
      url, {c.text("s3-endpoint"), c.text("s3-region"), c.text("s3-ca-file"), c.text("s3-addressing-style"),
            saves ? c.text("s3-sse") : "", saves ? c.text("s3-sse-kms-key-id") : ""});
  if (!location.is_ok()) fail_backup(location.status());
  return std::move(*location);
}

backup::Location location_argument(Context& c, const char* verb) {
  if (c.args().size() != 1)
    fail_backup(invalid_argument(std::string("snapshot ") + verb + " requires exactly one argument, a URL"));
  return open_location(c, c.args()[0]);
}

// A mistyped directory must fail a scheduled job, instead of looking like one without backups.
backup::Location existing_location(Context& c, const char* verb) {
  backup::Location location = location_argument(c, verb);
  std::error_code error;
  if (backup::is_url(location.url()) || std::filesystem::exists(location.url(), error) || error) return location;
  record_no_data(true);
  fail_backup(not_found(location.url() + " does not exist. Check the path, or save a backup there first"));
}

std::optional<backup::Key> encryption_key(Context& c) {
  if (c.text("encryption-key-file").empty()) return {};
  Result<backup::Key> key = backup::read_key(c.text("encryption-key-file"));
  if (!key.is_ok()) fail_backup(key.status());
  return std::move(*key);
}

std::string one_line(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

std::string metadata_json(const backup::Backup& b, const backup::Store& store, int indent) {
  nlohmann::ordered_json json = nlohmann::ordered_json::parse(backup::to_json(b.manifest));
  json.erase("ancestry");  // It could exceed the size limit of a result file.
  json["location"] = store.url(b.object);
  if (!b.problem.empty()) json["problem"] = b.problem;
  return json.dump(indent, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

std::string metadata_json(const std::string& location, uint64_t bytes, const std::string& sha256) {
  nlohmann::ordered_json json = {{"snapshot", {{"bytes", bytes}, {"sha256", sha256}}}, {"location", location}};
  if (const std::optional<int64_t> time = backup::full_snapshot_time(location))
    json["created"] = format_rfc3339({*time});
  return one_line(json);
}

Result<std::string> file_metadata_json(const std::string& path, const std::string& location) {
  backup::NullSink discard;
  backup::HashingSink measure(discard);
  RETURN_IF_ERROR(backup::FileStore().get(std::filesystem::current_path().append(path).string().substr(1), measure));
  return metadata_json(location, measure.bytes(), measure.sha256());
}

bool must_be_fetched(const std::string& source) {
  if (speaks_as_etcd) return false;
  if (backup::is_url(source)) return true;
  if (!is_directory(source)) return is_packed_file(source);
  io::Disk& disk = *local_world().disk;
  return !storage::is_data_directory(disk, source) && !import::is_etcd_directory(disk, source);
}

Result<std::string> fetch_snapshot(backup::Store& store, const backup::Candidate& chosen,
                                   const std::optional<backup::Key>& key, const std::string& path) {
  announce(store, chosen);
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file, local_world().disk->open(path, io::OpenMode::kCreate));
  ScratchFile scratch(*file, chosen.backup ? chosen.backup->manifest.snapshot_bytes : 0);
  if (chosen.backup) {
    RETURN_IF_ERROR(backup::read_candidate(store, chosen, key, scratch));
    return metadata_json(*chosen.backup, store, -1);
  }
  backup::HashingSink measure(scratch);
  RETURN_IF_ERROR(backup::read_candidate(store, chosen, key, measure));
  return metadata_json(store.url(chosen.object), measure.bytes(), measure.sha256());
}

}  // namespace fairlead::ctl
