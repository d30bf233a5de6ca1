// Between the three shapes of one thing: JSON of the API server, crd types, and the planner's plain
// data.
#pragma once

#include <string>

#include "base/status.h"
#include "operator/controller/defaults.h"
#include "operator/crd/types.h"
#include "operator/kube/object.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

plan::Transport transport_of(const std::string& protocol);  // HTTP, Both or HTTPS
const char* protocol_of(plan::Transport transport);

plan::Target to_plan(const crd::ClusterSpec& spec, const plan::Journal& journal, const Defaults& defaults);

plan::Cluster to_plan(const crd::Cluster& cluster, const Defaults& defaults);
plan::Member member_to_plan(const crd::Meta& meta, const kube::Json& member);
plan::Volume volume_to_plan(const kube::Json& claim);
plan::Pod pod_to_plan(const kube::Json& pod, int64_t now_ms = 0);

// The whole status: the journal that is to be there, and the report. `previous` gives the transition
// times.
crd::ClusterStatus make_status(const plan::Report& report, const plan::Journal& journal, const plan::Decision& decision,
                               const crd::Cluster& previous, int64_t now_ms);
crd::MemberStatus make_member_status(const plan::MemberReport& report, const crd::Member& previous, int64_t now_ms);

}  // namespace fairlead::ops
