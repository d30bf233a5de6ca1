// Planted bugs: switches that each break one rule of the store or of the operator, so that the tests can show that they
// would notice.
// They exist only in a build with -DFAIRLEAD_PLANTED=ON (preset "planted"), never in a release; there one of them is
// chosen by name at run time. In every other build PLANTED(x) is the constant false and leaves no code behind.
//
//   if (PLANTED(kStaleRead)) return serve_at_once();
#pragma once

#include <cstdint>
#include <iterator>
#include <string_view>

namespace fairlead {

enum class PlantedBug : uint8_t {
  kNone,
  kAnswerBeforeDurable,    // an own append counts as durable when it is submitted
  kVoteNotPersisted,       // term and vote are not written to the log
  kStaleRead,              // a linearizable read is served without a barrier
  kAmnesiacVoter,          // a member whose data directory was lost is let in again
  kWatchGap,               // a watcher that catches up loses what lies at the seam to the live events
  kServeDamaged,           // what is read from a segment is served without a look at its checksums
  kWatchJump,              // watchers jump over what an installed snapshot brought
  kApplyTwice,             // a member that was restarted applies the entry behind a checkpoint twice
  kCleanerDropsTombstone,  // the cleaner leaves tombstones out that no dead list names
  kCleanerTakesLive,       // the cleaner leaves out a record that no dead list names
  kRightsIgnored,          // a command in a user's name is applied without being judged
  kRepeatedProposal,       // a proposal that is in the log twice is applied twice
  kLeaseRestKept,          // a renewal leaves the checkpointed rest of its lease in force
  kRemovedCounts,          // a member that was removed stays, and is let in
  kOldCopyCounts,          // an older copy of a data directory votes and acknowledges
  kTwinsRun,               // two processes of one member are both let in
  kHistoryIgnored,         // who has another history goes on as a follower
  kForcedEndsOthers,       // the word of a member that was forced to go on alone ends a healthy majority
  kRequestIdsReused,       // a member that was restarted numbers its proposals from 1 again
  kPeerRepliesMixedUp,     // a peer's reply goes to the oldest call that waits
  kFollowerRenews,         // a follower answers a keep-alive without the leader
  kChangeUnchecked,        // a change of the members is appended without validation
  kLogReleasedEarly,       // the log is released before its checkpoint is durable
  kInstallWithoutPause,    // applying and reads go on while a snapshot is installed
  kHashOfOtherRevision,    // a member hashes its newest revision, not the one asked for
  kAlarmStays,             // NOSPACE is not disarmed when there is room again
  kLevelRaisedEarly,       // the feature level rises while a member runs an older release
  kReplacementForgotten,   // a leader that was restarted does not finish a replacement
  kDurableTooFar,          // a sync counts for log writes that were submitted after it
  kTxnWithoutBarrier,      // a read-only txn is served without a barrier
  kHistoryEndsShort,       // the last record of a scan for watchers is lost
  kAuthAnsweredEarly,      // a change of permissions is answered before it is applied
  kDisarmNotForwarded,     // a follower cannot disarm an alarm
  kHashBeforeCheckpoint,   // a revision is hashed before it is in the segments
  kMoveAnsweredEarly,      // MoveLeader is answered before the other member leads
  kPublishedOnce,          // a member that could not publish its attributes does not retry
  kRepairGoesBack,         // damaged files are replaced by a state older than the applied one
  kSendFailureUntold,      // Raft is not told that a snapshot could not be sent
  kReceiverStaysBusy,      // a member refuses every snapshot after its first
  kPendingChangeStays,     // the roster takes an applied addition for one still to come
  kFetchSlotLeaks,         // a read of values from disk counts as running for ever
  kWatchBelowFloor,        // a watcher that catches up is not told that keep-versions has dropped its history
  kV2IndexNotCompared,     // v2: prevIndex always matches
  kV2StaleRead,            // v2: a read with quorum=true is served without a barrier
  kV2HistoryGap,           // v2: the event at a waitIndex itself is skipped
  kV2WatchJump,            // v2: watchers miss what an installed snapshot brought
  kV2ExpiresEarly,         // v2: the leader expires nodes two seconds early
  kV2ExpirationsLost,      // v2: nodes that were loaded from a checkpoint never expire
  kMinorityDeposesLeader,  // a follower grants an early vote without evidence of its own that the leader is gone
  kFailoverUnlimited,      // early elections are not rate limited
  kPausedLeaderSuspected,  // a silent leader is suspected although its kernel acknowledges data
  kClosedWindowSuspected,  // a leader is suspected because its receive window is closed
  kLeaseNotExtended,       // a new leader does not extend leases for the time that its predecessor may still renew them
  kSlowLeaderStays,        // a leader that applies slowly does not hand over
  kSlowLeaderUnbounded,    // a leader that applies slowly accepts proposals without a limit
  kRenewalNotAwaited,      // a lease expires although its renewal waits for the leader to apply

  // Unstable links, and clients that have left.
  kThresholdNotRaised,         // every short outage of the leader causes an election
  kToleratedOutageForgotten,   // the threshold falls although shorter outages continue
  kThresholdStaysRaised,       // the threshold never returns to its default
  kRestartRaisesThreshold,     // a machine that was lost and restarted counts as a short outage
  kPartialAppendIgnored,       // a follower times out while it receives a large message
  kPartialProposalIgnored,     // a leader loses its quorum while it receives large proposals
  kLargeProbeRepeated,         // a large probe is sent again at every heartbeat
  kAbandonedLeaseRestarts,     // every new leader restarts a lease that nobody renews
  kRenewedLeaseCheckpointed,   // a lease gets a checkpoint before half of its TTL has passed
  kLeaseCheckpointsUnbounded,  // a lease that is always renewed late costs entries forever
  kCheckpointWithoutQuorum,    // a leader that is cut off shortens the leases that it cannot renew
  kCanceledWriteSent,          // a write whose call has ended is still forwarded to a leader

  // Replication between clusters.
  kRoleNotCheckedAtApply,      // a standby or a demoted cluster applies clients' writes
  kStandbyServesLinearizable,  // the role is not checked after the quorum round of a read
  kDemotedRenews,              // a cluster that is not the primary acknowledges keepalives
  kBatchOutOfSequence,         // a standby accepts a batch that does not continue its position
  kTimelineIgnored,            // a standby follows a source whose history lacks its position
  kDemotedForTwo,              // a demoted cluster can be demoted again for another target
  kPromoteUndrained,           // a switchover promotes the target without draining the source
  kAbortWithoutCancel,         // an abort lifts the fence without canceling the promotion
  kForcedWithoutBump,          // a forced promotion does not bump the revisions
  kOldPrimaryStays,            // a primary that was replaced by a forced promotion is not demoted
  kUnknownLeasePermanent,      // a lease whose grant did not reach the standby never expires
  kMetadataGap,                // a source omits metadata changes that its journal no longer has
  kCompactionSkipped,          // a source streams across compacted revisions
  kReseedKeepsDeleted,         // seeding again keeps the keys whose deletes were compacted
  kReseedDropsOldCopy,         // seeding again compacts the previous copy before the new one is complete

  // The choice of a history, and the commands that could leave two primaries.
  kLatestByClock,         // on one timeline, the backup with the latest time is restored
  kUnrelatedEnds,         // a cluster that was created empty ends the history before it
  kBranchEndsParent,      // every branch ends its parent, also a test copy
  kAncestorBeyondBranch,  // an ancestor's revisions after the branch point count as the cluster's own
  kDrillIsDefault,        // a drill counts as a promotion when a history is chosen
  kPointIgnoresRivals,    // a time or revision is restored although two timelines have it
  kFollowerTakesNewest,   // a follower moves to any child of its timeline
  kTimelineNotRecorded,   // a new timeline appears in the store only with its first base backup
  kRetentionAcrossLines,  // retention treats all backups of a name as one line
  kUnreadableIsAbsent,    // a generation that cannot be read is skipped
  kGapHidden,             // a gap between two timelines is not listed
  kRestartDemotes,        // a replicator demotes a source although it never saw the target as a standby
  kSilenceIsSuccess,      // a switchover reports success although it cannot reach its source
  kFutureDateCounts,  // a backup that is dated in the future counts as the newest
  kV2IsEmpty,  // a cluster with only v2 keys counts as empty
  kCutOffMemberConfirms,  // the snapshot of a member without a quorum counts as confirmed
  kFirstMemberSaved,  // the first member is saved, although another one can confirm
  kTestDataEnds,  // test data ends another timeline
  kEmptyEndsAnyTime,  // an empty cluster is ended by data that was backed up before it
  kFailoverEndsAtOnce,  // a forced promotion ends a parent that is still being backed up
  kLaterBackupIgnored,  // a timeline ends although it was backed up after its successor began
  kFutureStartEnds,  // a timeline that claims to begin in the future ends another one
  kStoreClockIgnored,  // a timeline ends although the store's clock contradicts that
  kSwitchoverEndsNothing,  // a switchover is no reason for its parent to end
  kReturnedPrimaryStays,  // a lost primary that is backed up once more stays current
  kEmptyStaysCurrent,  // a cluster that was backed up before its first use stays current
  kRestoreLeavesEmpty,  // a cluster that restarted empty stays current after the restore
  kSuccessorEndsNothing,  // a restored or recovered cluster does not end its predecessor
  kConflictIgnored,  // the highest revision wins although a later backup contradicts it
  kAdviceIgnoresPoint,  // the advice for a missing point names a later one
  kNoGracePeriod,  // a timeline expires as soon as it seems to have ended
  kOtherDataUnchecked,  // an archiver that waits for another one does not compare their data
  kDisputeNotRecorded,  // an archiver does not record that another one has other data
  kDemotedWritesPoints,  // the archiver of a demoted cluster keeps writing points
  kDemotionNotRecorded,  // an archiver does not record that its cluster was demoted

  // The operator's: kPlantedRules.
  kOperatorTwoChanges,           // a change of the members begins while another one is under way
  kOperatorLearnerWaitsForever,  // a new member that never answers is not given up
  kOperatorQuorumNotAsked,       // a member is removed whether or not a quorum of the others serves
  kOperatorLeaderNotMoved,       // a member that leads is removed as it is
  kOperatorTokenByName,          // two clusters that had one name after the other have the same token
  kOperatorNewWithData,          // a member that has data is started as new
  kOperatorIdsIgnored,           // members of another cluster are taken for this one's
  kOperatorRestartDeparts,       // a member without a pod is replaced
  kOperatorVolumeFirst,          // the volume of a member that left is deleted under its pod
  kOperatorLastOfList,           // the last of the list is removed, not the one with the ID
  kOperatorAsksAnybody,          // the newest member is asked for changes, voter or not
  kOperatorBelievesRemoval,      // a member counts as removed before the list says so
  kOperatorOldReads,             // what was read when all was well is taken for what is there
  kOperatorSilenceIsHealth,      // a member that does not answer counts as one that does
  kOperatorTakesForeign,         // an object of somebody else is taken over
  kOperatorDrawsAgain,           // a FairleadMember gets a name that is not recorded
  kOperatorEndingIsGone,         // a pod that is ending counts as gone
  kOperatorFollowsImage,         // a changed image is taken over while a member joins or leaves
  kOperatorRollsTogether,        // a changed image reaches the next pod before the one before serves
  kOperatorNoRecord,             // a member is added without a record of it
  kOperatorKeepsMistake,         // a corrected image does not replace one that never came up
  kOperatorFenceIgnored,         // an operator with an outdated journal changes the members
  kOperatorOutageIsAbsence,      // what the API server does not list counts as gone
  kOperatorNoWayBack,            // a new member is added to the end though the size was taken back
  kOperatorSilenceIsFailure,     // a member that is silent for a moment is replaced
  kOperatorForcesPods,           // pods are deleted without waiting for their node
  kOperatorBeginsAnew,           // after a lost quorum members begin on empty volumes
  kOperatorBudgetLate,           // the budget is raised when the new member votes already
  kOperatorReadyPeersOnly,       // members find only those that are ready
  kOperatorRestoresUnchecked,    // members stop before the snapshot is known to be good
  kOperatorRevisionFalls,        // a restore goes above the snapshot's revision, but not above the cluster's
  kOperatorBackupsByName,        // backups are filed under the cluster's name, which another cluster may have
  kOperatorLocksOut,             // a snapshot that asks for passwords goes into a cluster that has none
  kOperatorExpiresLastGood,      // a backup whose restore test has failed pushes out a good one
  kOperatorNoOverlap,            // certificates of another authority are shown to members that do not know it yet
  kOperatorSwitchesAtOnce,       // members go from http to https without speaking both
  kOperatorIgnoresPredecessor,   // members start beside those of an earlier FairleadCluster
  kOperatorUnreadableIsEmpty,    // a store that cannot be read counts as empty
  kOperatorVolumesUnprotected,   // PersistentVolumes keep the reclaim policy Delete
  kOperatorRestoresAgain,        // a restore runs although its ID is done
  kOperatorDamagedIsEmpty,       // a damaged volume counts as an empty one
  kOperatorSpecAtOnce,           // a deleted pod returns with the new spec before its turn
  kOperatorBadSpecIsFailure,     // a member is replaced because its new image crashes
  kOperatorNoDryRun,             // a pod is deleted although its replacement is rejected
  kOperatorIgnoresNodes,         // members stay on one node
  kOperatorRepairWaits,          // a stuck addition blocks a repair
  kOperatorStoreUnchecked,  // a cluster that starts empty does not read its backup store
  kOperatorForgetsRestoreIds,  // the IDs of restores are not read from retained volumes
  kOperatorIgnoresSource,  // a cluster without data starts by initialRole alone
  kOperatorServesUnchecked,  // a primary on old volumes serves although its source cannot be reached
  kOperatorStandbyUngated,  // a new standby accepts writes until its replicator attaches
  kOperatorFollowsDrill,  // the copy of a drill counts as a primary
  kOperatorFailoverEndsDrill,  // test data counts as a primary's after a failover or a quorum recovery
  kOperatorRestoreWithoutBackup,  // a restore does not end with a backup
  kOperatorRestoresAnyLine,  // a total loss is repaired with the newest backup of any timeline
  kOperatorAgentStays,  // an agent on a node that is not ready is not replaced
  kOperatorSecretsIgnored,  // an agent keeps the Secrets that it started with
  kOperatorTwoPrimariesUnreported,  // a cluster stays Ready beside another primary
};

constexpr PlantedBug kFirstReplicationBug = PlantedBug::kRoleNotCheckedAtApply;
constexpr PlantedBug kFirstHistoryBug = PlantedBug::kLatestByClock;

// What fairlead-sim must find.
struct PlantedName {
  PlantedBug bug;
  std::string_view name;
};
constexpr PlantedName kPlantedNames[] = {
    {PlantedBug::kAnswerBeforeDurable, "answer_before_durable"},
    {PlantedBug::kVoteNotPersisted, "vote_not_persisted"},
    {PlantedBug::kStaleRead, "stale_read"},
    {PlantedBug::kAmnesiacVoter, "amnesiac_voter"},
    {PlantedBug::kWatchGap, "watch_gap"},
    {PlantedBug::kServeDamaged, "serve_damaged"},
    {PlantedBug::kWatchJump, "watch_jump"},
    {PlantedBug::kApplyTwice, "apply_twice"},
    {PlantedBug::kCleanerDropsTombstone, "cleaner_drops_tombstone"},
    {PlantedBug::kCleanerTakesLive, "cleaner_takes_live"},
    {PlantedBug::kRightsIgnored, "rights_ignored"},
    {PlantedBug::kRepeatedProposal, "repeated_proposal"},
    {PlantedBug::kLeaseRestKept, "lease_rest_kept"},
    {PlantedBug::kRemovedCounts, "removed_counts"},
    {PlantedBug::kOldCopyCounts, "old_copy_counts"},
    {PlantedBug::kTwinsRun, "twins_run"},
    {PlantedBug::kHistoryIgnored, "history_ignored"},
    {PlantedBug::kForcedEndsOthers, "forced_ends_others"},
    {PlantedBug::kRequestIdsReused, "request_ids_reused"},
    {PlantedBug::kPeerRepliesMixedUp, "peer_replies_mixed_up"},
    {PlantedBug::kFollowerRenews, "follower_renews"},
    {PlantedBug::kChangeUnchecked, "change_unchecked"},
    {PlantedBug::kLogReleasedEarly, "log_released_early"},
    {PlantedBug::kInstallWithoutPause, "install_without_pause"},
    {PlantedBug::kHashOfOtherRevision, "hash_of_other_revision"},
    {PlantedBug::kAlarmStays, "alarm_stays"},
    {PlantedBug::kLevelRaisedEarly, "level_raised_early"},
    {PlantedBug::kReplacementForgotten, "replacement_forgotten"},
    {PlantedBug::kDurableTooFar, "durable_too_far"},
    {PlantedBug::kTxnWithoutBarrier, "txn_without_barrier"},
    {PlantedBug::kHistoryEndsShort, "history_ends_short"},
    {PlantedBug::kAuthAnsweredEarly, "auth_answered_early"},
    {PlantedBug::kDisarmNotForwarded, "disarm_not_forwarded"},
    {PlantedBug::kHashBeforeCheckpoint, "hash_before_checkpoint"},
    {PlantedBug::kMoveAnsweredEarly, "move_answered_early"},
    {PlantedBug::kPublishedOnce, "published_once"},
    {PlantedBug::kRepairGoesBack, "repair_goes_back"},
    {PlantedBug::kSendFailureUntold, "send_failure_untold"},
    {PlantedBug::kReceiverStaysBusy, "receiver_stays_busy"},
    {PlantedBug::kPendingChangeStays, "pending_change_stays"},
    {PlantedBug::kFetchSlotLeaks, "fetch_slot_leaks"},
    {PlantedBug::kWatchBelowFloor, "watch_below_floor"},
    {PlantedBug::kV2IndexNotCompared, "v2_index_not_compared"},
    {PlantedBug::kV2StaleRead, "v2_stale_read"},
    {PlantedBug::kV2HistoryGap, "v2_history_gap"},
    {PlantedBug::kV2WatchJump, "v2_watch_jump"},
    {PlantedBug::kV2ExpiresEarly, "v2_expires_early"},
    {PlantedBug::kV2ExpirationsLost, "v2_expirations_lost"},
    {PlantedBug::kMinorityDeposesLeader, "minority_deposes_leader"},
    {PlantedBug::kFailoverUnlimited, "failover_unlimited"},
    {PlantedBug::kPausedLeaderSuspected, "paused_leader_suspected"},
    {PlantedBug::kClosedWindowSuspected, "closed_window_suspected"},
    {PlantedBug::kLeaseNotExtended, "lease_not_extended"},
    {PlantedBug::kSlowLeaderStays, "slow_leader_stays"},
    {PlantedBug::kSlowLeaderUnbounded, "slow_leader_unbounded"},
    {PlantedBug::kRenewalNotAwaited, "renewal_not_awaited"},
    {PlantedBug::kThresholdNotRaised, "threshold_not_raised"},
    {PlantedBug::kToleratedOutageForgotten, "tolerated_outage_forgotten"},
    {PlantedBug::kThresholdStaysRaised, "threshold_stays_raised"},
    {PlantedBug::kRestartRaisesThreshold, "restart_raises_threshold"},
    {PlantedBug::kPartialAppendIgnored, "partial_append_ignored"},
    {PlantedBug::kPartialProposalIgnored, "partial_proposal_ignored"},
    {PlantedBug::kLargeProbeRepeated, "large_probe_repeated"},
    {PlantedBug::kAbandonedLeaseRestarts, "abandoned_lease_restarts"},
    {PlantedBug::kRenewedLeaseCheckpointed, "renewed_lease_checkpointed"},
    {PlantedBug::kLeaseCheckpointsUnbounded, "lease_checkpoints_unbounded"},
    {PlantedBug::kCheckpointWithoutQuorum, "checkpoint_without_quorum"},
    {PlantedBug::kCanceledWriteSent, "canceled_write_sent"},
    {PlantedBug::kRoleNotCheckedAtApply, "role_not_checked_at_apply"},
    {PlantedBug::kStandbyServesLinearizable, "standby_serves_linearizable"},
    {PlantedBug::kDemotedRenews, "demoted_renews"},
    {PlantedBug::kBatchOutOfSequence, "batch_out_of_sequence"},
    {PlantedBug::kTimelineIgnored, "timeline_ignored"},
    {PlantedBug::kDemotedForTwo, "demoted_for_two"},
    {PlantedBug::kPromoteUndrained, "promote_undrained"},
    {PlantedBug::kAbortWithoutCancel, "abort_without_cancel"},
    {PlantedBug::kForcedWithoutBump, "forced_without_bump"},
    {PlantedBug::kOldPrimaryStays, "old_primary_stays"},
    {PlantedBug::kUnknownLeasePermanent, "unknown_lease_permanent"},
    {PlantedBug::kMetadataGap, "metadata_gap"},
    {PlantedBug::kCompactionSkipped, "compaction_skipped"},
    {PlantedBug::kReseedKeepsDeleted, "reseed_keeps_deleted"},
    {PlantedBug::kReseedDropsOldCopy, "reseed_drops_old_copy"},
    {PlantedBug::kLatestByClock, "latest_by_clock"},
    {PlantedBug::kUnrelatedEnds, "unrelated_ends"},
    {PlantedBug::kBranchEndsParent, "branch_ends_parent"},
    {PlantedBug::kAncestorBeyondBranch, "ancestor_beyond_branch"},
    {PlantedBug::kDrillIsDefault, "drill_is_default"},
    {PlantedBug::kPointIgnoresRivals, "point_ignores_rivals"},
    {PlantedBug::kFollowerTakesNewest, "follower_takes_newest"},
    {PlantedBug::kTimelineNotRecorded, "timeline_not_recorded"},
    {PlantedBug::kRetentionAcrossLines, "retention_across_lines"},
    {PlantedBug::kUnreadableIsAbsent, "unreadable_is_absent"},
    {PlantedBug::kGapHidden, "gap_hidden"},
    {PlantedBug::kRestartDemotes, "restart_demotes"},
    {PlantedBug::kSilenceIsSuccess, "silence_is_success"},
    {PlantedBug::kFutureDateCounts, "future_date_counts"},
    {PlantedBug::kV2IsEmpty, "v2_is_empty"},
    {PlantedBug::kCutOffMemberConfirms, "cut_off_member_confirms"},
    {PlantedBug::kFirstMemberSaved, "first_member_saved"},
    {PlantedBug::kTestDataEnds, "test_data_ends"},
    {PlantedBug::kEmptyEndsAnyTime, "empty_ends_any_time"},
    {PlantedBug::kFailoverEndsAtOnce, "failover_ends_at_once"},
    {PlantedBug::kLaterBackupIgnored, "later_backup_ignored"},
    {PlantedBug::kFutureStartEnds, "future_start_ends"},
    {PlantedBug::kStoreClockIgnored, "store_clock_ignored"},
    {PlantedBug::kSwitchoverEndsNothing, "switchover_ends_nothing"},
    {PlantedBug::kReturnedPrimaryStays, "returned_primary_stays"},
    {PlantedBug::kEmptyStaysCurrent, "empty_stays_current"},
    {PlantedBug::kRestoreLeavesEmpty, "restore_leaves_empty"},
    {PlantedBug::kSuccessorEndsNothing, "successor_ends_nothing"},
    {PlantedBug::kConflictIgnored, "conflict_ignored"},
    {PlantedBug::kAdviceIgnoresPoint, "advice_ignores_point"},
    {PlantedBug::kNoGracePeriod, "no_grace_period"},
    {PlantedBug::kOtherDataUnchecked, "other_data_unchecked"},
    {PlantedBug::kDisputeNotRecorded, "dispute_not_recorded"},
    {PlantedBug::kDemotedWritesPoints, "demoted_writes_points"},
    {PlantedBug::kDemotionNotRecorded, "demotion_not_recorded"},
};

// The safety rules of operator/plan/README.md, for operator_planted_rules.
struct PlantedRule {
  int rule;
  PlantedBug bug;
  std::string_view name;
};
constexpr PlantedRule kPlantedRules[] = {
    {1, PlantedBug::kOperatorTwoChanges, "operator_two_changes"},
    {2, PlantedBug::kOperatorLearnerWaitsForever, "operator_learner_waits_forever"},
    {3, PlantedBug::kOperatorQuorumNotAsked, "operator_quorum_not_asked"},
    {4, PlantedBug::kOperatorLeaderNotMoved, "operator_leader_not_moved"},
    {5, PlantedBug::kOperatorTokenByName, "operator_token_by_name"},
    {6, PlantedBug::kOperatorNewWithData, "operator_new_with_data"},
    {7, PlantedBug::kOperatorIdsIgnored, "operator_ids_ignored"},
    {8, PlantedBug::kOperatorRestartDeparts, "operator_restart_departs"},
    {9, PlantedBug::kOperatorVolumeFirst, "operator_volume_first"},
    {10, PlantedBug::kOperatorLastOfList, "operator_last_of_list"},
    {11, PlantedBug::kOperatorAsksAnybody, "operator_asks_anybody"},
    {12, PlantedBug::kOperatorBelievesRemoval, "operator_believes_removal"},
    {13, PlantedBug::kOperatorOldReads, "operator_old_reads"},
    {14, PlantedBug::kOperatorSilenceIsHealth, "operator_silence_is_health"},
    {15, PlantedBug::kOperatorTakesForeign, "operator_takes_foreign"},
    {16, PlantedBug::kOperatorDrawsAgain, "operator_draws_again"},
    {17, PlantedBug::kOperatorEndingIsGone, "operator_ending_is_gone"},
    {18, PlantedBug::kOperatorFollowsImage, "operator_follows_image"},
    {19, PlantedBug::kOperatorNoRecord, "operator_no_record"},
    {20, PlantedBug::kOperatorKeepsMistake, "operator_keeps_mistake"},
    {21, PlantedBug::kOperatorFenceIgnored, "operator_fence_ignored"},
    {22, PlantedBug::kOperatorOutageIsAbsence, "operator_outage_is_absence"},
    {23, PlantedBug::kOperatorNoWayBack, "operator_no_way_back"},
    {24, PlantedBug::kOperatorSilenceIsFailure, "operator_silence_is_failure"},
    {24, PlantedBug::kOperatorRollsTogether, "operator_rolls_together"},
    {26, PlantedBug::kOperatorForcesPods, "operator_forces_pods"},
    {27, PlantedBug::kOperatorBeginsAnew, "operator_begins_anew"},
    {28, PlantedBug::kOperatorBudgetLate, "operator_budget_late"},
    {29, PlantedBug::kOperatorReadyPeersOnly, "operator_ready_peers_only"},
    {30, PlantedBug::kOperatorRestoresUnchecked, "operator_restores_unchecked"},
    {31, PlantedBug::kOperatorRevisionFalls, "operator_revision_falls"},
    {32, PlantedBug::kOperatorBackupsByName, "operator_backups_by_name"},
    {33, PlantedBug::kOperatorLocksOut, "operator_locks_out"},
    {34, PlantedBug::kOperatorExpiresLastGood, "operator_expires_last_good"},
    {35, PlantedBug::kOperatorNoOverlap, "operator_no_overlap"},
    {36, PlantedBug::kOperatorSwitchesAtOnce, "operator_switches_at_once"},
    {37, PlantedBug::kOperatorIgnoresPredecessor, "operator_ignores_predecessor"},
    {38, PlantedBug::kOperatorUnreadableIsEmpty, "operator_unreadable_is_empty"},
    {39, PlantedBug::kOperatorVolumesUnprotected, "operator_volumes_unprotected"},
    {40, PlantedBug::kOperatorRestoresAgain, "operator_restores_again"},
    {41, PlantedBug::kOperatorDamagedIsEmpty, "operator_damaged_is_empty"},
    {42, PlantedBug::kOperatorSpecAtOnce, "operator_spec_at_once"},
    {43, PlantedBug::kOperatorBadSpecIsFailure, "operator_bad_spec_is_failure"},
    {44, PlantedBug::kOperatorNoDryRun, "operator_no_dry_run"},
    {45, PlantedBug::kOperatorIgnoresNodes, "operator_ignores_nodes"},
    {46, PlantedBug::kOperatorRepairWaits, "operator_repair_waits"},
    {38, PlantedBug::kOperatorStoreUnchecked, "operator_store_unchecked"},
    {40, PlantedBug::kOperatorForgetsRestoreIds, "operator_forgets_restore_ids"},
    {47, PlantedBug::kOperatorIgnoresSource, "operator_ignores_source"},
    {47, PlantedBug::kOperatorServesUnchecked, "operator_serves_unchecked"},
    {48, PlantedBug::kOperatorStandbyUngated, "operator_standby_ungated"},
    {49, PlantedBug::kOperatorFollowsDrill, "operator_follows_drill"},
    {49, PlantedBug::kOperatorFailoverEndsDrill, "operator_failover_ends_drill"},
    {50, PlantedBug::kOperatorRestoreWithoutBackup, "operator_restore_without_backup"},
    {50, PlantedBug::kOperatorRestoresAnyLine, "operator_restores_any_line"},
    {51, PlantedBug::kOperatorAgentStays, "operator_agent_stays"},
    {51, PlantedBug::kOperatorSecretsIgnored, "operator_secrets_ignored"},
    {52, PlantedBug::kOperatorTwoPrimariesUnreported, "operator_two_primaries_unreported"},
};

#ifdef FAIRLEAD_PLANTED
inline PlantedBug planted_bug = PlantedBug::kNone;  // set once, before anything runs
inline bool is_planted(PlantedBug bug) { return planted_bug == bug; }  // for tables of rules
#define PLANTED(bug) (::fairlead::planted_bug == ::fairlead::PlantedBug::bug)
#else
inline bool is_planted(PlantedBug) { return false; }
#define PLANTED(bug) false
#endif

}  // namespace fairlead
