#include "server/api/probe.h"

#include <algorithm>

#include "base/version.h"
#include "proto/fairlead.pb.h"
#include "server/api/proto_util.h"

namespace fairlead::api {

void ProbeService::add_routes(net::Router& router) {
  router.add_unary("/fairleadpb.Probe/Write", [this](net::CallRef call, Bytes in) {
    fairleadpb::WriteProbeRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    node_.proposals().probe_write([this, call](const Status& status) {
      if (!status.is_ok()) return call->finish(status);
      fairleadpb::WriteProbeResponse reply;
      reply.set_cluster_id(node_.cluster_id().value);
      reply.set_member_id(node_.member_id().value);
      reply.set_raft_term(node_.raft().term().value);
      reply.set_raft_index(node_.applied().value);
      reply.set_fence(node_.state().change_log().fence);
      reply.set_fairlead_version(std::string(fairlead::kFairleadVersion));
      const auto percent = [](uint64_t used, uint64_t limit) { return limit == 0 ? 0 : used * 100 / limit; };
      reply.set_space_used_percent(
          static_cast<uint32_t>(std::max(percent(state::quota_usage(node_.keyspace()), node_.space().quota_bytes()),
                                         percent(node_.memory().data().total(), node_.memory().data_max()))));
      const mvcc::KeyspaceStats stats = node_.keyspace().stats();
      const uint64_t old_percent = percent(stats.revisions - stats.keys, stats.revisions);
      reply.set_history_percent(
          static_cast<uint32_t>(percent(stats.bytes_logical, node_.space().quota_bytes()) * old_percent / 100));
      call->reply(serialize(reply));
    });
  });
}

}  // namespace fairlead::api
