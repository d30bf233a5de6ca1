// The operator's calls of the replication service, to its own members and to a cluster's source.
#pragma once

#include "operator/member/member.h"
#include "proto/replication.pb.h"

namespace fairlead::member {

plan::ReplicationState replication_state(const fairleadpb::ReplicationStatus& status);

plan::SourceState read_source(const Source& source);  // It asks all endpoints at once, and changes nothing.
Status demote_cluster(const Target& voter, const Demotion& demotion);

}  // namespace fairlead::member
