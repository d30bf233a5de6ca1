// Decides the role of a cluster that has a source, when it is created, restored or recovered (rule AskSourceFirst).
//
// pair.cc classifies what the operator observes, pair_table.cc looks that up, and role.cc acts on the result.
// ../testdata/tables/pairs.txt has every cell.
#pragma once

#include <cstdint>

namespace fairlead::plan {

// A cluster without data asks its source before it has members. A cluster with data must start them to learn its own role,
// so their pods have a closed gate, which makes them reject clients until the operator opens it.
enum class Own : uint8_t {
  // It has no members yet.
  kNew,         // Nothing shows that a cluster with this name has existed.
  kUnchecked,   // The backup store is being searched for that.
  kRecreated,   // An earlier cluster has left volumes or backups, or the store cannot be read.
  kRestorable,  // It has left some, and the spec asks for a restore.
  // Its members run behind a closed gate.
  kAwaitsCopy,  // It was started empty, to become a standby.
  kEmpty,       // It was started on existing volumes, which turned out to have no data.
  kPrimary,     // Its data says that it is a primary.
  kStandby,     // Its data says that it is a standby or demoted, or it was promoted while it awaited its copy.
  kTestData,
  // It is about to be restored.
  kLost,     // It has no data, or has lost all of it.
  kServing,  // It has data, which the restore would replace.
};

enum class Source : uint8_t {
  kUnreachable,
  kEmpty,       // It accepts writes, but has had none.
  kEmptyGated,  // It is empty, and waits to become a standby.
  kPrimary,     // It has data, even if its own gate is closed.
  kTestData,    // It comes from a drill or a test copy.
  kCopy,        // It is a standby or demoted, and could be promoted.
  kNoCopy,      // It is a standby whose first copy is incomplete, a fenced etcd, or this very cluster.
  kArchive,
};

// How the data of Own::kPrimary relates to the source's.
enum class Position : uint8_t {
  kCurrent,   // The source has nothing that this cluster has lost.
  kBehind,    // The source has later writes of this cluster's timeline, or of one that it was recovered from.
  kReplaced,  // The source's timeline has taken the place of this cluster's.
};

enum class Wish : uint8_t {
  kPrimary,    // by spec.replication.initialRole, or by a restore in spec.bootstrap
  kStandby,    // by spec.replication.initialRole
  kConfirmed,  // The annotation fairlead.io/confirm-primary has the code of the current wait.
};

struct PairCase {
  Own own;
  Source source;
  Position position;
  Wish wish;
};

enum class PairAction : uint8_t {
  kServe,         // Be the primary: with the cluster's own data, with restored data, or empty.
  kFollow,        // Take the data of the source, which is the primary.
  kAwaitPrimary,  // Stay empty and reject clients, until there is a primary to follow.
  kKeepRole,
  kDemote,  // The data is kept.
  kWaitForStore,
  // These wait for the source to change, or for the user's confirmation.
  kAskUnreachable,
  kAskSourceIsPrimary,
  kAskSourceHasCopy,
  kAskSourceIsTestData,
};

PairAction decide_pair(const PairCase& pair);

}  // namespace fairlead::plan
