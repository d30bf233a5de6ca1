// Watches another archiver that has taken over this one's archive. It is normally a second archiver of the same cluster, but
// may be that of a clone, which has the same timeline and other data.
#pragma once

#include "ctl/backup/archiver/archived_cluster.h"

namespace fairlead::archive {

class OtherArchiver {
 public:
  OtherArchiver(Session& session, Catalog& catalog, ArchivedCluster& cluster)
      : session_(session), catalog_(catalog), cluster_(cluster) {}

  // Returns whether it is still writing to `newest`, which is one of `all`. `source` must be later than that listing.
  // The session's lag follows the other archiver only if that has this cluster's data.
  bool is_active(const std::vector<Generation>& all, const Generation& newest, const ClusterStatus& source);

 private:
  void compare_data(const Generation& newest, const ClusterStatus& source);
  void dispute(const Generation& newest);

  Session& session_;
  Catalog& catalog_;
  ArchivedCluster& cluster_;
  std::string last_file_;
  int64_t active_until_ = 0;
  std::optional<bool> has_same_data_;  // as of the last file
  // The source had this revision at this monotonic time, and the archive has not reached it yet.
  int64_t awaited_revision_ = 0, awaited_at_ = 0;
};

}  // namespace fairlead::archive
