// The empty file DATA_DIR/registered-ID. It is durable before the server registers under that ID.
//
// A server that finds its own entry, and no data, was either killed during its bootstrap or has lost its data
// directory. The first may go on. The second must not: it may have voted and acknowledged writes. Only the first has
// this file.
//
// Blocking calls of the disk: for the start only.
#pragma once

#include <string>

#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::discovery {

class Claim {
 public:
  Claim(io::Disk& disk, std::string data_dir, const std::string& id);

  bool exists() const { return disk_.exists(path_); }
  Status make();  // also where it exists: the process before may have ended before it was durable
  Status remove();

 private:
  Status write();

  io::Disk& disk_;
  std::string dir_, path_;
};

}  // namespace fairlead::discovery
