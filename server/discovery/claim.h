// Manages the empty marker file DATA_DIR/registered-ID, which is synced before the server registers with a discovery
// service under that ID.
//
// A server may find its own registration although it has no data. If the marker exists, the server was killed during
// bootstrap and can safely continue. If the marker is missing, the server has lost its data directory. It must not
// continue then, because it may already have voted and acknowledged writes.
//
// All calls block on the disk, so use them only at startup.
#pragma once

#include <string>

#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::discovery {

class Claim {
 public:
  Claim(io::Disk& disk, std::string data_dir, const std::string& id);

  bool exists() const { return disk_.exists(path_); }
  Status make();  // Creates and syncs the marker. An existing one is synced too, as its creator may have crashed.
  Status remove();

 private:
  Status write();

  io::Disk& disk_;
  std::string dir_, path_;
};

}  // namespace fairlead::discovery
