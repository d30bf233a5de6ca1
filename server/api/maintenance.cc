#include "server/api/maintenance.h"

#include "base/crc32c.h"
#include "base/version.h"
#include "server/api/proto_util.h"

namespace fairlead::api {

using namespace etcdserverpb;

constexpr size_t kReportedHashesMax = 10;  // as etcd

void MaintenanceService::add_routes(net::Router& router) {
  add_downgrade(router);
  router.add_unary("/etcdserverpb.Maintenance/Status",
                   [this](net::CallRef call, Bytes) { call->reply(status_reply()); });
  router.add_unary("/etcdserverpb.Maintenance/Alarm",
                   [this](net::CallRef call, Bytes in) { alarm(std::move(call), in); });
  router.add_unary("/etcdserverpb.Maintenance/Defragment", [this](net::CallRef call, Bytes) {
    Requester by = access_.requester(call);
    world_.log->info("starting defragment", {{"by-user", by.user}, {"remote-address", by.address}});
    node_.checkpointer().defragment();  // what is dead is being cleaned from now on; nothing waits for it
    call->reply(serialize(DefragmentResponse()));
  });
  router.add_unary("/etcdserverpb.Maintenance/HashKV",
                   [this](net::CallRef call, Bytes in) { hash_kv(std::move(call), in); });
  router.add_unary("/etcdserverpb.Maintenance/Hash", [this](net::CallRef call, Bytes) { hash(std::move(call)); });
}

Bytes MaintenanceService::status_reply() const {
  node::NodeStatus s = node_.status();
  StatusResponse reply;
  fill(reply.mutable_header(), header());
  reply.set_version(std::string(kEtcdVersion));
  reply.set_dbsize(static_cast<int64_t>(s.db_size_bytes));
  reply.set_dbsizeinuse(static_cast<int64_t>(s.db_size_in_use_bytes));
  reply.set_dbsizequota(s.db_quota_bytes);
  reply.set_leader(s.leader.value);
  reply.set_raftindex(s.raft_index.value);
  reply.set_raftterm(s.term.value);
  reply.set_raftappliedindex(s.applied.value);
  reply.set_islearner(s.is_learner);
  reply.set_storageversion(node_.state().cluster_version().version);
  // An empty message says that none is under way.
  reply.mutable_downgradeinfo()->set_enabled(node_.state().cluster_version().downgrade_enabled());
  reply.mutable_downgradeinfo()->set_targetversion(node_.state().cluster_version().downgrade_target);
  if (s.leader.value == 0) reply.add_errors("etcdserver: no leader");
  if (const Status stalled = node_.progress().check_writes(); s.leader.value != 0 && !stalled.is_ok())
    reply.add_errors(std::string(stalled.message()));
  for (const state::Alarm& alarm : node_.state().alarms().all()) reply.add_errors(state::alarm_text(alarm));
  for (const storage::Damage& damage : node_.store().damages()) reply.add_errors(storage::damage_text(damage));
  return serialize(reply);
}

void MaintenanceService::alarm(net::CallRef call, const Bytes& in) {
  AlarmRequest request;
  if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
  auto type = static_cast<state::AlarmType>(request.alarm());
  auto answer = [this, call](const Status& status, const std::vector<state::Alarm>& alarms) {
    if (!status.is_ok()) return call->finish(status);
    AlarmResponse reply;
    fill(reply.mutable_header(), header());
    for (const state::Alarm& alarm : alarms) {
      AlarmMember* m = reply.add_alarms();
      m->set_memberid(alarm.member.value);
      m->set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
    }
    call->reply(serialize(reply));
  };
  if (request.action() == AlarmRequest::GET) {
    // etcd commits an entry for this call, so `etcdctl endpoint health` takes its success for proof that writes work.
    if (const Status stalled = node_.progress().check_writes(); !stalled.is_ok()) return call->finish(stalled);
    // With an alarm that command fails anyway, and the disk may be too full for an entry.
    if (!node_.state().alarms().all().empty()) return node_.alarm_changes().list(type, answer);
    return node_.proposals().probe_write(
        [this, type, answer](const Status& status) { answer(status, node_.state().alarms().of(type)); });
  }
  if (Status s = access_.require_admin(call); !s.is_ok()) return call->finish(s);
  if (request.action() != AlarmRequest::ACTIVATE && request.action() != AlarmRequest::DEACTIVATE)
    return call->finish({Code::kInvalidArgument, "fairlead: unknown alarm action"});
  state::AlarmAction action =
      request.action() == AlarmRequest::ACTIVATE ? state::AlarmAction::kActivate : state::AlarmAction::kDeactivate;
  // A disarm measures the disk again. The client's next write must see the result.
  node_.alarm_changes().change(action, {MemberId(request.memberid()), type},
                               [this, answer](const Status& status, const std::vector<state::Alarm>& alarms) {
                                 node_.space().after_measurement([=] { answer(status, alarms); });
                               },
                               call_active(call));
}

void MaintenanceService::hash_kv(net::CallRef call, const Bytes& in) {
  HashKVRequest request;
  if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
  auto answer = [this, call](const storage::HashKv& kv, int64_t revision) {
    HashKVResponse reply;
    fill(reply.mutable_header(), header(revision));
    reply.set_hash(kv.hash);
    reply.set_compact_revision(kv.compact_revision);
    reply.set_hash_revision(kv.hash_revision);
    call->reply(serialize(reply));
  };
  // As etcd: what a client was told of a revision stays what it was when that very revision is compacted, though less
  // is left of it then. The members' own comparison always looks anew.
  int64_t compacted = node_.keyspace().compact_revision();
  for (const storage::HashKv& reported : reported_hashes_)
    if (reported.hash_revision == request.revision() && reported.hash_revision == compacted)
      return answer(reported, node_.keyspace().revision());
  auto time_it = [this, began = world_.loop->now()] {
    hash_kv_seconds_.observe(static_cast<double>(world_.loop->now() - began) / 1e9);
  };
  node_.hasher().hash_kv(request.revision(),
                         [call, answer, time_it, this](const Status& status, const node::HashReply& hash) {
                           time_it();
                           if (!status.is_ok()) return call->finish(status);
                           remember_hash(hash.kv);
                           answer(hash.kv, hash.revision);
                         });
}

void MaintenanceService::remember_hash(const storage::HashKv& kv) {
  if (kv.hash_revision <= kv.compact_revision) return;
  std::erase_if(reported_hashes_,
                [&](const storage::HashKv& reported) { return reported.hash_revision == kv.hash_revision; });
  reported_hashes_.push_back(kv);
  if (reported_hashes_.size() > kReportedHashesMax) reported_hashes_.pop_front();
}

// Of everything that is replicated: all keys at the newest revision, and the state that has none. (etcd hashes its
// database file here, which differs between its members; this is equal on ours.)
void MaintenanceService::hash(net::CallRef call) {
  node_.hasher().hash_kv(
      0, [this, call, began = world_.loop->now()](const Status& status, const node::HashReply& hash) {
        hash_seconds_.observe(static_cast<double>(world_.loop->now() - began) / 1e9);
        if (!status.is_ok()) return call->finish(status);
        HashResponse reply;
        fill(reply.mutable_header(), header(hash.revision));
        uint32_t side = node_.hasher().metadata_hash();
        reply.set_hash(crc32c_extend(hash.kv.hash, {reinterpret_cast<const char*>(&side), sizeof side}));
        call->reply(serialize(reply));
      });
}

}  // namespace fairlead::api
