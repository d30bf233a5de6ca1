// Look-ups in Observed, shared by the steps of the planner and the report.
#pragma once

#include <string>
#include <vector>

#include "operator/plan/decision.h"
#include "operator/plan/plan.h"

namespace fairlead::plan {

// Something that keeps the planner from acting. `stalled`: it will not pass without a person.
struct Block {
  std::string member;  // empty: of the whole cluster
  std::string reason;  // CamelCase
  std::string text;
  std::vector<int> rules;
  bool stalled = false;
};

// A difference between the spec and the journal's target that this version does not act on (rules 18, 20).
struct SpecGap {
  std::string reason;
  std::string text;
};

const Member* find_member(const Observed& o, const std::string& name);
const Volume* find_volume(const Observed& o, const std::string& name);
const Pod* find_pod(const Observed& o, const std::string& name);
const Endpoint* find_endpoint(const Observed& o, const std::string& name);
const Job* find_job(const Observed& o, const std::string& name);
const JournalMember* find_journal_member(const Journal& journal, const std::string& name);

// The pod of that name if it is the member's own.
const Pod* own_pod(const Observed& o, const JournalMember& m);

// By ID, else by the peer URL that its name makes (rule 10); null also when there is no list.
const ListedMember* find_listed(const Observed& o, const std::string& name, MemberId id);
bool is_listed_as(const Observed& o, const ListedMember& l, const std::string& name, MemberId id);

// A voter that answers, belongs to this cluster and knows its leader.
bool serves(const Observed& o, const JournalMember& m);
// It serves, and its ready pod is made from what members are to be made from now.
bool serves_as_made(const Observed& o, const JournalMember& m);
int serving_voters(const Observed& o, const std::string& except = "");
// The member that a quorum of answers calls leader; empty: none.
std::string leader_name(const Observed& o);

// Whoever serves and has most of the log; null: nobody else does.
const JournalMember* next_leader(const Observed& o, const std::string& except);

// Kubernetes cannot get its image. It tries again by itself, and nothing comes of it until somebody changes something.
bool lacks_image(const Pod& pod);
// The scheduler finds none for it.
bool finds_no_node(const Pod& pod);
// The spec says other things than members are made from. How they met does not matter any more once one has started.
bool spec_changed(const Observed& o);
// The spec was corrected before any member was heard, or what members are to be made from can never run.
bool image_corrected(const Observed& o);
// Members are to be made from what the spec says now. One change after the other: not while one joins or leaves.
bool follows_spec(const Observed& o);
// Its pod is made from something else than the journal's target.
bool is_outdated(const Observed& o, const JournalMember& m);
std::vector<SpecGap> spec_gaps(const Observed& o);
// The initial members can find each other, and nobody else: a registry knows how many they are, and no pod of those before
// them has an SRV record.
bool may_meet(const Observed& o);
// It would exceed the quota of volumes that are as small as the spec wants them.
bool data_too_large(const Observed& o);
bool cluster_ids_differ(const Observed& o);
bool any_member_started(const Journal& journal);
bool any_member_bound(const Journal& journal);  // else none of them ever had a pod, here or elsewhere
int live_voters(const Observed& o);  // by the member list, 0 when there is none
bool hibernated(const Journal& journal);
bool runs_outside(const Journal& journal);  // some member of a cluster that is taken over
// The members are still the initial ones. Only then does the --initial-cluster that a pod gets describe the cluster as
// it was formed, which is what a member that starts as new takes it for.
bool has_initial_members(const Journal& journal);

// Why a member can only be replaced, or an empty reason. Needs no person unless a quorum is missing.
struct Failure {
  std::string reason;
  std::string text;
  std::vector<int> rules;
  bool keeps_data = false;     // it goes on until it is replaced
  bool ends_with_pod = false;  // but what it has is lost then
};
Failure failure_of(const Observed& o, const JournalMember& m);
// Why it has to make room for a member on another volume or node, as the spec wants it, or an empty reason.
Failure misfit_of(const Observed& o, const JournalMember& m);
// As many as the spec wants, and one more while a member that serves is to be replaced: its successor comes first.
int wanted_members(const Observed& o);
// It goes on, and its successor joins before it leaves.
bool awaits_successor(const Observed& o, const JournalMember& m, const Failure& failure);
// A quorum of the others serves, also of the cluster without it (rule 3).
bool removable(const Observed& o, const JournalMember& m);

// A FairleadOperation asks for another member in its place.
// The first FairleadOperation that asks for another authority and has not got it; null: none.
const Request* pending_rotation(const Observed& o);
bool replacement_requested(const Observed& o, const std::string& member);
RequestReport report_request(const Observed& o, const Request& request);
RequestReport report_recovery(const Observed& o, const Request& request);
RequestReport report_role_change(const Observed& o, const Request& request);
RequestReport report_reseed(const Observed& o, const Request& request);
RequestReport report_listing(const Observed& o, const Request& request);
bool is_reseeding(const Journal& journal);
// agents.cc: whether the cluster is, may be, or is about to become a copy of another
bool follows_source(const Observed& o);
void report_agents(const Observed& o, Report& report);
// A restore or a recovery has named the first member of a new cluster, and no other one has been added yet.
bool begins_new_cluster(const Journal& journal);
bool all_data_lost(const Observed& o);
// On whose data a member starts that has none yet; empty: on nobody's.
std::string survivor_for(const Journal& journal, const JournalMember& m);

// rollout.cc
bool cannot_run(const Pod& pod);  // it has no image or no node, or its container fails
// The member has never served with what this pod is made from, so a failure says nothing about the member (rule 43).
bool is_unproven(const Observed& o, const JournalMember& m, const Pod& pod);

// spread.cc: a node or zone whose loss would cost the quorum, although the loss of one member would not
struct SharedDomain {
  std::string reason;  // "SharedNode" or "SharedZone"; empty: there is none
  std::string name;
  int members = 0;
};
SharedDomain shared_domain(const Observed& o);
int crowding(const Observed& o, const JournalMember& m);  // higher where more members share its node, then its zone
const Node* find_node(const Observed& o, const std::string& name);

// store_search.cc
bool store_is_unchecked(const Cluster& cluster);
std::string store_error(const Observed& o);  // why that is so, if the store cannot be read
bool continues_earlier_data(const Cluster& cluster);  // or may do so, by its spec

// candidates.cc
std::vector<const Volume*> earlier_volumes(const Observed& o);
// Returns whether volumes or backups show that a cluster with this name has existed
Truth had_earlier_data(const Observed& o);
// Returns a backup with writes that the cluster did not get when it copied its source, or null.
const Snapshot* backup_with_missing_writes(const Observed& o);
Condition earlier_data_condition(const Observed& o);  // left_behind.cc
Condition protection_condition(const Observed& o);    // volumes.cc
Condition space_condition(const Observed& o);         // storage.cc
bool has_size(const Volume& volume, int64_t bytes);

Report make_report(const Observed& o, const Decision& decision, const std::vector<Block>& blocks);

}  // namespace fairlead::plan
