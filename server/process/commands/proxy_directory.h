// What `--proxy` keeps in its data directory: the file proxy/cluster with the peer URLs of the members, so that it
// finds its cluster after all first members have been replaced. The format is etcd's (docs/formats/proxy.md).
//
// Threads: the loop; open() blocks, save() writes on a worker.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/proxy/common/endpoint_sync.h"

namespace fairlead::server {

class ProxyDirectory {
 public:
  static std::string file_in(const std::string& data_dir) { return data_dir + "/proxy/cluster"; }
  // Makes the directory, and locks it.
  static Result<std::unique_ptr<ProxyDirectory>> open(const io::World& world, const std::string& data_dir);

  // As it was at open(): cluster ID and peer URLs. No URL: there was no file.
  const proxy::Membership& stored() const { return stored_; }
  // Writes only what differs. A failure is logged, and the next call tries again.
  void save(const proxy::Membership& members);

 private:
  ProxyDirectory(const io::World& world, std::string data_dir) : world_(world), data_dir_(std::move(data_dir)) {}
  void write_wanted();

  const io::World world_;
  const std::string data_dir_;
  std::unique_ptr<io::File> lock_;
  proxy::Membership stored_;
  std::string written_, wanted_;  // texts of the file
  bool writing_ = false;
  Lifetime lifetime_;
};

}  // namespace fairlead::server
