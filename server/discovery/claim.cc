#include "server/discovery/claim.h"

#include <memory>
#include <utility>

namespace fairlead::discovery {
namespace {

std::string parent_of(const std::string& path) {
  const size_t slash = path.find_last_of('/', path.find_last_not_of('/'));
  if (slash == std::string::npos) return ".";
  return slash == 0 ? "/" : path.substr(0, slash);
}

}  // namespace

Claim::Claim(io::Disk& disk, std::string data_dir, const std::string& id)
    : disk_(disk), dir_(std::move(data_dir)), path_(dir_ + "/registered-" + id) {}

Status Claim::make() {
  Status status = write();
  if (status.is_ok()) return status;
  return failed_precondition("discovery: cannot write to the data directory, check --data-dir: " +
                             std::string(status.message()));
}

Status Claim::write() {
  if (!disk_.exists(dir_)) RETURN_IF_ERROR(disk_.make_dirs(dir_));
  if (!exists()) {
    ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk_.open(path_, io::OpenMode::kCreate));
    RETURN_IF_ERROR(file->sync());
  }
  RETURN_IF_ERROR(disk_.sync_dir(dir_));
  return disk_.sync_dir(parent_of(dir_));
}

Status Claim::remove() {
  RETURN_IF_ERROR(disk_.remove(path_));
  return disk_.sync_dir(dir_);
}

}  // namespace fairlead::discovery
