// The operator's decisions: observed + journal in, at most one action with its reason out.
//
// Pure: no clock, thread, file, socket, randomness or hash-map order; the same input gives the same
// output to the byte. Any prefix of the actions it asks for may be lost or repeated: each decision
// starts from what is there.
//
// plan.cc orders the steps. Each is a file of its own: bootstrap.cc (the initial members), discovery.cc (where they
// meet), upkeep.cc (pods and volumes of members that are there), storage.cc (volumes of another size or class),
// placement.cc (nodes that a pod cannot run on any more), takeover.cc (a running cluster), services.cc, certificates.cc
// and transport.cc (TLS), auth.cc (root's password), operation.cc (one change of the members), repair.cc, scale.cc and
// roll.cc (which change is next), recovery.cc (a new cluster from one member's data), restore.cc and
// automatic_restore.cc (from a snapshot), finalize.cc (what goes away). round.h is what they share.
//
// Invariants (checked by judge.h in the tests):
//   - a pod starts as new only if its member is an initial one that never ran, on the very volume that was recorded for
//     it, while the members are still the initial ones (rule 6);
//   - a member whose volume is gone gets no other one: it is replaced by a new member (it would vote without memory);
//   - nothing with a foreign owner is adopted, changed or deleted (rule 15); a terminating object is neither there nor
//     gone (rule 17);
//   - a member is removed only when a quorum of the others serves (rule 3), and its objects only after that (rule 9);
//   - a pod that may serve is deleted only when its member has left, the cluster is scaled to zero, it goes, or
//     its pod is outdated and all the others serve.
#pragma once

#include "operator/plan/decision.h"
#include "operator/plan/observed.h"

namespace fairlead::plan {

Decision plan(const Observed& observed);

// Nobody who asked for another leader expects one an hour later.
inline constexpr TimeMs kRequestPatienceMs = 600'000;

int quorum(int voters);
int64_t quota_for(int64_t volume_bytes);
std::string short_hash(const std::string& text);

// Short name of what a pod is made from (image, resources, fix_permissions); a pod carries the one
// of its target.
std::string template_id(const Target& target);
// What this member's pod is to be made from: the target, but by another scheduling where it is left behind.
Target target_of(const Journal& journal, const std::string& member);
// What its next pod is made from: the same once its turn in a rollout has come, and before that what it served with.
Target next_pod_target(const Journal& journal, const std::string& member);
// What the members serve with while none of them has served with the target.
std::optional<PodSpec> proven_spec(const Journal& journal);
// What an absent spec.image means.
std::string implied_image(const Observed& observed, const std::string& default_image);
// The UID of the FairleadCluster that first had these members. Labels, tokens and backups carry it.
const std::string& founding_uid(const Cluster& cluster);

// Names of a cluster's objects: the one place where they are made up.
std::string volume_name(const std::string& member);
std::string peer_service_name(const std::string& cluster);
std::string client_service_name(const std::string& cluster);
std::string budget_name(const std::string& cluster);
std::string registry_name(const std::string& cluster);
std::string authority_name(const std::string& cluster);     // Secret with the cluster's own authority and its key
std::string certificates_name(const std::string& cluster);  // Secret that the pods mount
std::string client_secret_name(const std::string& cluster);
std::string issued_name(const std::string& cluster);  // Secret that cert-manager writes
// Of at most 63 characters, and the same for the same `identity`: who creates it twice is told that it exists.
std::string child_name(const std::string& parent, const std::string& role, const std::string& identity);
std::string safety_backup_name(const std::string& cluster, const Restore& restore);
std::string final_backup_name(const Cluster& cluster);
std::string restored_backup_name(const std::string& cluster, const LastRestore& restore);
// UID of the other cluster whose snapshot was restored last; empty: none. Its backups serve until there are own ones.
std::string predecessor(const Cluster& cluster);
std::string host_name(const std::string& name_space, const std::string& cluster, const std::string& member);
// `cluster_domain`: Bootstrap::cluster_domain of the cluster's journal.
std::string peer_url(const std::string& name_space, const std::string& cluster, const std::string& member,
                     const std::string& cluster_domain = "", bool tls = false);

// The token that the initial members of this journal meet under. Others have another one: a registry remembers who came.
std::string registry_token(const Journal& journal);

inline constexpr int kMembersMax = 7;

// A failed pod is replaced at the earliest this long after it was created, so that a node that
// refuses every pod does not get one per loop.
inline constexpr TimeMs kFailedPodAgeMinMs = 10'000;
// A pod that finds no node for this long after spec.scheduling has changed goes back to where it was.
inline constexpr TimeMs kPlacementMs = 30'000;
// A new member that does not answer after this long makes room for another one.
inline constexpr TimeMs kJoinTimeoutMs = 600'000;
// A pod that is still there this long after its grace period is on a node that does not answer.
inline constexpr TimeMs kNodeLostAfterMs = 60'000;
// Members are replaced if their volumes have not grown after this long.
inline constexpr TimeMs kGrowthTimeoutMs = 300'000;
// A restore that the operator asked for, and that failed, is tried again after this long.
inline constexpr TimeMs kRestoreRetryMs = 120'000;
// Revisions jump by this in the recovery of a quorum.
inline constexpr int64_t kRecoveryBump = 1'000'000'000;
// Until a kubelet has read a changed Secret again.
inline constexpr TimeMs kSecretReadMs = 120'000;
// A member is replaced when its server has ended this often and has been silent for this long.
inline constexpr int kCrashLoopRestarts = 5;
inline constexpr TimeMs kCrashLoopMs = 300'000;

}  // namespace fairlead::plan
