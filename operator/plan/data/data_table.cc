#include "operator/plan/data/data_table.h"

#include "operator/plan/table.h"

namespace fairlead::plan {
namespace {

using Volumes = RetainedVolumes;

struct DataRow {
  OneOf<Need> need;
  OneOf<Volumes> volumes;
  OneOf<Upstream> upstream;
  OneOf<bool> has_backups;
  DataChoice choice = {};
};

constexpr OneOf<Need> kContinues = {Need::kEarlierData, Need::kBootstrapDone};

constexpr DataRow kDataRows[] = {
    // Lost data is never replaced unless the spec allows it.
    {Need::kLoss, kAny, kAny, kAny, DataChoice::kAskForRestore},
    {Need::kLossWithRepair, kAny, Upstream::kArchive, kAny, DataChoice::kAskForRestore},

    // A quorum of volumes loses no write, and keeps the cluster's role.
    {kContinues, Volumes::kChanging, kAny, kAny, DataChoice::kWaitForVolumes},
    {kContinues, Volumes::kQuorum, kAny, kAny, DataChoice::kResumeOnVolumes},

    // A primary has the current data, and following it leaves other volumes alone.
    {kAny, kAny, Upstream::kPrimary, kAny, DataChoice::kFollow},
    {kContinues,
     {Volumes::kMinority, Volumes::kSeveralClusters, Volumes::kUnclaimed},
     kAny,
     kAny,
     DataChoice::kAskAboutVolumes},
    {kAny, kAny, Upstream::kArchive, kAny, DataChoice::kFollow},

    {{Need::kBootstrap, Need::kBootstrapDone, Need::kLossWithRepair}, kAny, kAny, kAny, DataChoice::kRestore},
    {Need::kEarlierData, kAny, kAny, true, DataChoice::kRestore},
};

}  // namespace

DataChoice choose_data(const DataCase& data) {
  for (const DataRow& row : kDataRows)
    if (row.need.has(data.need) && row.volumes.has(data.volumes) && row.upstream.has(data.upstream) &&
        row.has_backups.has(data.has_backups))
      return row.choice;
  return DataChoice::kStartEmpty;
}

}  // namespace fairlead::plan
