// Stores backups in a local or network file system. Object names are absolute paths without the leading slash. Files
// are readable only by their owner, because they hold all the secrets of a cluster.
#pragma once

#include <string>

#include "ctl/backup/store/store.h"

namespace fairlead::backup {

class FileStore : public Store {
 public:
  Result<std::vector<Object>> list(const std::string& dir) override;
  Result<std::optional<Object>> find(const std::string& name) override;
  Status get(const std::string& name, Sink& to) override;
  Result<std::unique_ptr<Sink>> put(const std::string& name) override;
  Status remove(const std::string& name) override;
  Result<std::vector<std::string>> remove_stale_uploads(const std::string& dir, const StaleFilter& stale,
                                                        bool dry_run) override;
  std::string url(const std::string& name) const override { return "/" + name; }
};

}  // namespace fairlead::backup
