#include "ctl/replication/standby/promotion.h"

#include "ctl/replication/standby/target.h"

namespace fairlead::replicator {
namespace {

// Adds revisions that give every key the content that it had at the last complete copy.
Status revert_seeding(Target& target) {
  const int64_t complete = target.status().complete_revision(), partial = target.status().revision();
  std::string records;
  int64_t sub = 0;
  const auto flush = [&] {
    sub = 0;
    return target.apply({.revision = target.status().revision() + 1, .records = std::exchange(records, {})}, 0, -1);
  };
  const auto add = [&](mvcc::KeyRecord record) {
    record.position = {target.status().revision() + 1, sub++};
    mvcc::append_key_record(records, record);
    return records.size() < target.request_bytes_max() / 2 ? Status() : flush();
  };
  KeyRevisions current;
  RETURN_IF_ERROR(target.for_each_key(partial, [&](const mvccpb::KeyValue& kv) {
    current[hash_of(kv.key())] = kv.mod_revision();
    return Status();
  }));
  RETURN_IF_ERROR(target.for_each_key(complete, [&](const mvccpb::KeyValue& key) -> Status {
    const auto now = current.extract(hash_of(key.key()));
    if (now && now.mapped() == key.mod_revision()) return {};
    ASSIGN_OR_RETURN(const mvccpb::KeyValue kv, target.get(key.key(), complete));
    return add({{}, 0, kv.create_revision(), kv.version(), kv.lease(), kv.key(), kv.value()});
  }));
  RETURN_IF_ERROR(target.for_each_key(partial, [&](const mvccpb::KeyValue& kv) {
    return current.contains(hash_of(kv.key())) ? add(mvcc::tombstone_record({}, kv.key())) : Status();
  }));
  return flush();
}

}  // namespace

Status force_promote(Environment& env, Connection& standby, RoleRequest::Action action, int64_t revision_bump) {
  Target target(standby, env.random());
  RETURN_IF_ERROR(target.refresh());
  if (target.status().role() == ClusterStatus::PRIMARY) return {};
  if (action == RoleRequest::DRILL && target.status().seeding())
    return failed_precondition("the standby is being seeded: wait until it is in sync, and then start the drill");
  if (target.status().seeding())
    RETURN_IF_ERROR(target.change_role(role_request(RoleRequest::DETACH, target.status(), target.replicator())));
  if (target.status().seeding()) {
    env.log("the standby was being seeded; reverting to its copy of revision " +
            std::to_string(target.status().complete_revision()));
    RETURN_IF_ERROR(revert_seeding(target));
  }
  RoleRequest request = role_request(action, target.status(), env.random());
  request.set_revision(revision_bump);
  return target.change_role(request);
}

}  // namespace fairlead::replicator
