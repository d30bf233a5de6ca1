#include "ctl/backup/commands/restore_result.h"

#include <nlohmann/json.hpp>

#include "ctl/snapshot/local.h"
#include "ctl/snapshot/survivor.h"

namespace fairlead::ctl {
namespace {

constexpr size_t kRecordBytesMax = 64 << 10;

std::string record_path(const std::string& data_dir) { return data_dir + "/restored.json"; }

Result<import::Survivor::Content> content_of(const import::RestoreArgs& args) {
  ASSIGN_OR_RETURN(const auto member, import::Survivor::open(local_world(), args.data_dir, args.wal_dir));
  RETURN_IF_ERROR(replay(*member));
  return member->content();
}

}  // namespace

Status record_result(const import::RestoreArgs& args, const import::Report& report, const std::string& metadata,
                     size_t skipped) {
  ASSIGN_OR_RETURN(const import::Survivor::Content content, content_of(args));
  nlohmann::ordered_json json = nlohmann::ordered_json::parse(metadata);
  json["restored"] = {{"revision", report.revision_before_bump},
                      {"keys", content.keys},
                      {"hash", content.hash},
                      {"bytes", content.bytes},
                      {"authEnabled", content.auth_enabled},
                      {"skipped", skipped}};
  if (report.users > 0) json["restored"]["users"] = report.users;
  if (report.v2_index > 0) json["restored"]["v2Index"] = report.v2_index;
  io::Disk& disk = *local_world().disk;
  ASSIGN_OR_RETURN(const auto file, disk.open(record_path(args.data_dir), io::OpenMode::kCreate));
  RETURN_IF_ERROR(file->write_at(0, json.dump()));
  RETURN_IF_ERROR(file->sync());
  return disk.sync_dir(args.data_dir);
}

Result<std::string> recorded_result(const std::string& data_dir) {
  io::Disk& disk = *local_world().disk;
  if (!disk.exists(record_path(data_dir))) return std::string(R"({"existing":true})");
  ASSIGN_OR_RETURN(const auto file, disk.open(record_path(data_dir), io::OpenMode::kRead));
  std::string text(kRecordBytesMax, '\0');
  ASSIGN_OR_RETURN(const size_t size, file->read_at(0, text));
  text.resize(size);
  return text;
}

}  // namespace fairlead::ctl
