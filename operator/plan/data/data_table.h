// Decides where a cluster gets its data when it is created, or has lost all of it (rule EarlierDataIsReported).
//
// candidates.cc classifies what the operator observes, and data_table.cc looks that up. A cluster of a pair must also pass
// ../pairs/pair_table.h before it serves. left_behind.cc reports the candidates that were passed over, and
// ../testdata/tables/data.txt has every cell.
#pragma once

#include <cstdint>

namespace fairlead::plan {

enum class Need : uint8_t {
  // The cluster is being created.
  kNothing,        // The spec asks for no earlier data.
  kEarlierData,    // spec.bootstrap.restoreIfExists
  kBootstrap,      // spec.bootstrap.mode is Restore.
  kBootstrapDone,  // The same, but an earlier cluster began with that restore, and has left volumes.
  // All members have lost their data.
  kLoss,
  kLossWithRepair,  // spec.repair.totalLoss allows a restore.
};

// What earlier clusters with this name have left.
enum class RetainedVolumes : uint8_t {
  kNone,
  kChanging,         // A claim is being deleted, or is not bound yet.
  kQuorum,           // They have every acknowledged write of one cluster.
  kMinority,         // They may be outdated.
  kSeveralClusters,  // The newer ones may belong to a cluster that started empty.
  kUnclaimed,        // There is no quorum, but a PersistentVolume has lost its claim.
};

enum class Upstream : uint8_t {
  kNone,
  kPrimary,  // The source is a primary with data.
  kArchive,  // The cluster is to be a standby of an archive.
};

struct DataCase {
  Need need;
  RetainedVolumes volumes;
  Upstream upstream;
  bool has_backups;  // The cluster has a store, which may also have an archive, or a FairleadBackup exists.
};

enum class DataChoice : uint8_t {
  kResumeOnVolumes,
  kFollow,
  kRestore,  // For Need::kEarlierData, the cluster starts empty if the store turns out to have no data.
  kStartEmpty,
  kWaitForVolumes,
  kAskAboutVolumes,
  kAskForRestore,
};

DataChoice choose_data(const DataCase& data);

}  // namespace fairlead::plan
