// Generated messages at the edge, for everything that is not the hot path.
#pragma once

#include "base/bytes.h"
#include "base/status.h"
#include "proto/rpc.pb.h"
#include "proto/serialize.h"
#include "server/api/kv_codec.h"

namespace fairlead::api {

using proto::parse;
using proto::serialize;

inline void fill(etcdserverpb::ResponseHeader* out, const Header& in) {
  out->set_cluster_id(in.cluster_id);
  out->set_member_id(in.member_id);
  out->set_revision(in.revision);
  out->set_raft_term(in.raft_term);
}

}  // namespace fairlead::api
