// A backup store in memory, and a simulated `snapshot archive` that writes to it.
#pragma once

#include <map>
#include <set>

#include "ctl/backup/archiver/archiver.h"
#include "server/sim/program.h"

namespace fairlead::sim {

constexpr int64_t kUnixStartMs = 1'800'000'000'000;
inline const std::string kArchiveRoot = "prod/";

class Bucket {
 public:
  explicit Bucket(std::function<int64_t()> now_ms) : now_ms_(std::move(now_ms)) {}

  // The store fails every call once `client`, which may be null, has been killed.
  std::unique_ptr<backup::Store> open(const Program* client = nullptr);
  int64_t unix_ms() const { return kUnixStartMs + now_ms_(); }

  // Gives the objects the times that they would have in a copy of the bucket, which ends now and is made in order of name.
  void copy(int64_t seconds);

  std::set<std::string> unreadable;  // folders whose objects are listed, but cannot be read
  bool rejects_changes = false;      // Uploads of change files fail for now.

 private:
  class Client;
  struct Object {
    std::string bytes;
    int64_t changed = 0;
  };

  const std::function<int64_t()> now_ms_;
  std::map<std::string, Object> objects_;
};

struct ArchiverSetup {
  std::function<std::shared_ptr<replicator::Connection>()> connect;
  std::function<int64_t()> unix_ms;
  archive::Archiver::Options options;
  std::function<void(const archive::Session*)> on_session = {};  // is called with null when the archiver ends
};
Status run_archiver(Program& program, Bucket& bucket, const ArchiverSetup& setup);

}  // namespace fairlead::sim
