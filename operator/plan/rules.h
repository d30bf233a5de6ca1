// The names of the safety rules, which README.md states. The operator's log shows their numbers.
#pragma once

namespace fairlead::plan::rule {

inline constexpr int kOneChangeAtATime = 1;
inline constexpr int kLearnerFirst = 2;
inline constexpr int kQuorumBeforeRemoval = 3;
inline constexpr int kRepairFirst = 4;
inline constexpr int kNamesNeverReused = 5;
inline constexpr int kNewOnlyOnce = 6;
inline constexpr int kOneClusterId = 7;
inline constexpr int kRestartIsNoDeparture = 8;
inline constexpr int kOrderlyDeparture = 9;
inline constexpr int kIdentityById = 10;
inline constexpr int kCallsGoToVoters = 11;
inline constexpr int kVerifyChanges = 12;
inline constexpr int kLiveReads = 13;
inline constexpr int kUnknownIsNotHealthy = 14;
inline constexpr int kCheckOwnership = 15;
inline constexpr int kRecordNamesFirst = 16;
inline constexpr int kTerminatingIsNotGone = 17;
inline constexpr int kChangeOnPurpose = 18;
inline constexpr int kIntentBeforeEffect = 19;
inline constexpr int kSpecIsLatched = 20;
inline constexpr int kFencing = 21;
inline constexpr int kApiOutageIsHarmless = 22;
inline constexpr int kResizeIsReversible = 23;
inline constexpr int kRepairCautiously = 24;
inline constexpr int kFullStoreIsNotReplaced = 25;
inline constexpr int kVolumeHasOneUser = 26;
inline constexpr int kNoSilentRecovery = 27;
inline constexpr int kBudgetCountsVoters = 28;
inline constexpr int kPeersAlwaysResolve = 29;
inline constexpr int kValidateBeforeRestore = 30;
inline constexpr int kRevisionsOnlyRise = 31;
inline constexpr int kBackupsNeverOverwritten = 32;
inline constexpr int kRestoreKeepsAccess = 33;
inline constexpr int kLastGoodBackupStays = 34;
inline constexpr int kTrustBeforeUse = 35;
inline constexpr int kBothProtocolsFirst = 36;
inline constexpr int kAdoptPredecessor = 37;
inline constexpr int kEarlierDataIsReported = 38;
inline constexpr int kDataOutlivesObjects = 39;
inline constexpr int kTasksRunOnce = 40;
inline constexpr int kDamagedIsNotMissing = 41;
inline constexpr int kSpecKeptUntilTurn = 42;
inline constexpr int kBadSpecIsNoFailure = 43;
inline constexpr int kDryRunFirst = 44;
inline constexpr int kSpreadMembers = 45;
inline constexpr int kRepairBeforeAddition = 46;
inline constexpr int kAskSourceFirst = 47;
inline constexpr int kStandbyRejectsWrites = 48;
inline constexpr int kReseedOnRequest = 49;
inline constexpr int kRestoreOwnLine = 50;
inline constexpr int kAgentsStayCurrent = 51;
inline constexpr int kReportMissingProtection = 52;

}  // namespace fairlead::plan::rule
