// Copies and restores the files of a simulated host, to model manual backups, moved volumes and clones. No process may
// be running on the host.
#pragma once

#include <map>
#include <string>

#include "base/check.h"
#include "server/io/sim/world.h"

namespace fairlead::io::sim {

using DiskCopy = std::map<std::string, std::string>;  // path, contents

inline DiskCopy copy_files(const DiskImage& disk) {
  DiskCopy out;
  for (const auto& [path, size] : disk.files()) out[path] = disk.peek(path, 0, size);
  return out;
}

inline Status restore_file(Disk& disk, const std::string& path, const std::string& contents,
                           const std::string& volume) {
  std::string parent = path.substr(0, path.rfind('/'));
  RETURN_IF_ERROR(disk.make_dirs(parent));
  {
    ASSIGN_OR_RETURN(auto file, disk.open(path, OpenMode::kCreate));
    if (!contents.empty()) RETURN_IF_ERROR(file->write_at(0, contents));
    RETURN_IF_ERROR(file->sync());
  }
  for (; parent.size() >= volume.size(); parent = parent.substr(0, parent.rfind('/')))
    RETURN_IF_ERROR(disk.sync_dir(parent));
  return {};
}

// Durably replaces the contents of the host's disk with the copy. `volume` is the directory that contains all files.
inline void restore_copy(SimWorld& world, HostId host, const DiskCopy& copy, const std::string& volume) {
  DiskImage& disk = world.disk(host);
  disk.crash_at_operation(0, false);  // cancel any crash scheduled for the previous process
  disk.fail_next_sync(0);
  disk.fail_next_write(0);
  disk.faults.capacity_bytes = DiskFaults().capacity_bytes;
  disk.wipe();
  disk.make_durable_dir(volume);
  World process = world.start_process(host);
  for (const auto& [path, contents] : copy) {
    Status status = restore_file(*process.disk, path, contents, volume);
    CHECK(status.is_ok(), status.to_string().c_str());
  }
  world.end_process(host, End::kKill);
}

}  // namespace fairlead::io::sim
