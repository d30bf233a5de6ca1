#include "server/process/commands/drop_in_warnings.h"

#include <unistd.h>

#include <filesystem>
#include <set>
#include <vector>

#include "server/import/import.h"

namespace fairlead::server {
namespace {

namespace fs = std::filesystem;

// The data is in one of these directories, or in a subdirectory such as default.etcd.
constexpr const char* kUsualDirectories[] = {"/var/lib/etcd", "/var/etcd",  "/var/run/etcd", "/bitnami/etcd",
                                             "/etcd",         "/etcd-data", "/etcd_data",    "/data"};
constexpr size_t kSubdirectoriesMax = 100;

std::set<std::string> places_to_check(io::Disk& disk, const Options& options) {
  std::vector<std::string> parents(std::begin(kUsualDirectories), std::end(kUsualDirectories));
  parents.push_back(options.data_dir);
  std::set<std::string> places = {options.name + ".etcd", "default.etcd", "/default.etcd",
                                  (fs::path(options.data_dir) / "..").lexically_normal().string()};
  for (const std::string& parent : parents) {
    places.insert(parent);
    const Result<std::vector<std::string>> names = disk.list(parent);
    for (size_t i = 0; names.is_ok() && i < std::min(names->size(), kSubdirectoriesMax); ++i)
      places.insert(parent + "/" + (*names)[i]);
  }
  return places;
}

// etcd creates its directories with mode 0700, so another user cannot look inside.
bool may_hide_etcd_data(const std::string& place) {
  std::error_code error;
  if (place.find("etcd") == std::string::npos) return false;
  return fs::is_directory(place, error) && access(place.c_str(), X_OK) != 0;
}

}  // namespace

void warn_of_etcd_data_elsewhere(const io::World& world, const Options& options) {
  for (const std::string& place : places_to_check(*world.disk, options)) {
    if (import::is_etcd_directory(*world.disk, place))
      world.log->error(
          "STARTING EMPTY, although another directory has etcd's data; to use that data, stop this member and pass "
          "the directory with --data-dir or ETCD_DATA_DIR",
          {{"data-dir", options.data_dir}, {"etcd-data-dir", place}});
    else if (may_hide_etcd_data(place))
      world.log->error(
          "STARTING EMPTY, although a directory that this user cannot read may have etcd's data; to use that data, "
          "stop this member, run it as the owner, and pass etcd's data directory with --data-dir or ETCD_DATA_DIR",
          {{"data-dir", options.data_dir}, {"unreadable", place}});
  }
}

void warn_of_unused_root_password(io::Logger& log, const Environment& environment) {
  for (const char* name : {"ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"})
    if (!environment(name).value_or("").empty())
      log.error(
          "THE ROOT PASSWORD IS NOT APPLIED: unless authentication was enabled before, anyone can read and write; use "
          "the image fairlead-bitnami, or --fairlead-root-password-file",
          {{"variable", name}});
}

}  // namespace fairlead::server
