// etcd's errors that come from the cluster, not from the keyspace.
#pragma once

#include "base/status.h"

namespace fairlead::node {

inline Status err_not_for_learner() { return {Code::kFailedPrecondition, "etcdserver: rpc not supported for learner"}; }
inline Status err_timeout() { return {Code::kUnavailable, "etcdserver: request timed out"}; }
inline Status err_canceled() { return {Code::kCancelled, "etcdserver: request canceled"}; }
inline Status err_too_many_requests() { return {Code::kResourceExhausted, "etcdserver: too many requests"}; }
inline Status err_stopped() { return {Code::kUnavailable, "etcdserver: server stopped"}; }
inline Status err_no_leader() { return {Code::kUnavailable, "etcdserver: no leader"}; }
inline Status err_leader_changed() { return {Code::kUnavailable, "etcdserver: leader changed"}; }
inline Status err_connection_lost() {
  return {Code::kUnavailable, "etcdserver: request timed out, possibly due to connection lost"};
}
inline Status err_response_too_large() {
  return {Code::kResourceExhausted,
          "fairlead: the response does not fit into the member's memory; read fewer keys at a time (limit)"};
}
inline Status err_request_too_large() { return {Code::kInvalidArgument, "etcdserver: request is too large"}; }

}  // namespace fairlead::node
