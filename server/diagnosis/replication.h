// What `status` and `doctor` report about replication between clusters.
#pragma once

#include <optional>
#include <string>

#include "server/diagnosis/findings.h"

namespace fairlead::diagnosis {

struct ReplicationView {
  std::string role, timeline;
  bool seeding = false;
  int64_t lag_revisions = 0;
  double lag_seconds = 0;
  bool test_data = false;  // of a drill or a test copy
  std::string text() const;
};

// Returns nothing for a cluster that has never taken part in replication.
std::optional<ReplicationView> replication_of(const Survey& survey);
void check_replication(const Survey& survey, Findings& out);

}  // namespace fairlead::diagnosis
