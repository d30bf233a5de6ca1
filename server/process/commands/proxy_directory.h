// Stores the members' peer URLs in the file proxy/cluster, so that `--proxy` still finds its cluster after all initial
// members have been replaced. The format is etcd's (docs/formats/proxy.md).
//
// Runs on the event loop. open() blocks, and save() writes on a worker thread.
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
  // Creates and locks the directory.
  static Result<std::unique_ptr<ProxyDirectory>> open(const io::World& world, const std::string& data_dir);

  // Returns the cluster ID and peer URLs that open() read. There are no URLs if the file did not exist.
  const proxy::Membership& stored() const { return stored_; }
  // Writes the file if its content has changed. A failure is logged, and the next call retries.
  void save(const proxy::Membership& members);

 private:
  ProxyDirectory(const io::World& world, std::string data_dir) : world_(world), data_dir_(std::move(data_dir)) {}
  void write_desired();

  const io::World world_;  // event loop, network, disk and logger
  const std::string data_dir_;
  std::unique_ptr<io::File> lock_;
  proxy::Membership stored_;
  std::string written_, desired_;  // the current and the desired content of the file
  bool writing_ = false;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::server
