#include "server/api/replication.h"

#include <algorithm>

#include "base/text.h"
#include "base/timeline/messages.h"
#include "proto/replication.pb.h"
#include "server/api/proto_util.h"

namespace fairlead::api {
namespace {

fairleadpb::ReplicationStatus replication_status(node::Node& node, const net::ServerCall& call) {
  const state::State& state = node.state();
  const state::Replication& r = state.replication();
  fairleadpb::ReplicationStatus out;
  out.set_role(static_cast<fairleadpb::ReplicationStatus::Role>(r.role));
  out.set_instance(r.instance);
  out.set_epoch(r.epoch);
  for (const state::Timeline& timeline : r.timelines) {
    fairleadpb::Timeline& added = *out.add_timelines();
    added.set_id(timeline.id);
    added.set_branch_revision(timeline.branch_revision);
    added.set_forced(timeline.forced);
  }
  if (state.provenance().timeline() != 0) add_branch_messages(state.provenance().ancestry, *out.mutable_ancestry());
  out.set_switchover(r.switchover);
  out.set_target(r.target);
  out.set_verified(r.verified);
  out.set_revision(state.keyspace().revision());
  out.set_compact_revision(state.keyspace().compact_revision());
  out.set_applied_index(state.applied().value);
  out.set_keys(state.keyspace().stats().keys);
  out.set_has_v2_writes(state.has_v2_writes());
  out.set_users(state.auth().users().size());
  out.set_auth_enabled(state.auth().enabled());
  out.set_auth_revision(state.auth().revision());
  out.set_replicator(r.standby.replicator);
  out.set_sequence(r.standby.sequence);
  out.set_source_index(r.standby.source_index);
  out.set_consistent(r.standby.consistent);
  out.set_seeding(r.standby.seeding);
  out.set_complete_revision(r.standby.complete_revision);
  out.set_base_revision(r.standby.base_revision);
  out.set_checksum(r.standby.checksum);
  out.set_lag_revisions(node.roles().lag_revisions());
  out.set_lag_ms(node.roles().lag_ms());
  out.set_feature_level(state.feature_level());
  out.set_used_bytes(state::quota_usage(state.keyspace()));
  out.set_quota_bytes(node.space().quota_bytes());
  out.set_request_bytes_max(node.config().request_bytes_max);
  out.set_election_timeout_ms(node.config().election_timeout / io::kMillisecond);
  out.set_gated(node.gated());
  out.set_alarm(!state.alarms().all().empty());
  if (!call.done() && is_utf8(call.peer_common_name())) out.set_common_name(std::string(call.peer_common_name()));
  return out;
}

node::Done reply_with_status(node::Node& node, const net::CallRef& call) {
  return [&node, call](const Status& status) {
    status.is_ok() ? call->reply(serialize(replication_status(node, *call))) : call->finish(status);
  };
}

Status serve_status(const Service& service, const net::CallRef& call, const fairleadpb::ReplicationStatusRequest& in) {
  fairleadpb::ReplicationStatus out = replication_status(service.node(), *call);
  if (in.metadata_hash()) {
    RETURN_IF_ERROR(service.access().require_admin(call));
    out.set_metadata_hash(service.node().state().copied_metadata_hash());
  }
  call->reply(serialize(out));
  return {};
}

Status serve_changes(const Service& service, const net::CallRef& call, const fairleadpb::ReadChangesRequest& in) {
  node::Node& node = service.node();
  RETURN_IF_ERROR(node.roles().check_feature_level());
  if (in.revision() < 0 || in.sub_revision() < 0) return invalid_argument("the position must not be negative");
  node.timelines().note_reader(in.name().size() <= state::kReaderNameBytesMax ? in.name() : "");
  node.changes().read({in.reader(),
                       {in.revision(), in.sub_revision()},
                       in.base_revision(),
                       in.keys_only_to(),
                       Index(in.metadata_since()),
                       in.bytes(),
                       in.skip_limited_keys()},
                      [&node, call](Result<node::ChangeFeed::Changes> changes) {
                        if (!changes.is_ok()) return call->finish(changes.status());
                        fairleadpb::ReadChangesResponse out;
                        *out.mutable_status() = replication_status(node, *call);
                        out.set_records(std::move(changes->records));
                        out.set_next_revision(changes->next.main);
                        out.set_next_sub_revision(changes->next.sub);
                        out.set_caught_up(changes->caught_up);
                        out.set_consistent(changes->metadata.has_value());
                        out.set_metadata(std::move(changes->metadata).value_or(""));
                        call->reply(serialize(out));
                      });
  return {};
}

Status serve_metadata(const Service& service, const net::CallRef& call, const fairleadpb::ReadMetadataRequest& in) {
  node::Node& node = service.node();
  RETURN_IF_ERROR(node.roles().check_feature_level());
  ASSIGN_OR_RETURN(node::ChangeFeed::MetadataPage page, node.changes().read_metadata(in.reader(), in.page()));
  fairleadpb::ReadMetadataResponse out;
  *out.mutable_status() = replication_status(node, *call);
  out.set_metadata(std::move(page.metadata));
  out.set_next_page(std::move(page.next));
  call->reply(serialize(out));
  return {};
}

Status serve_apply(const Service& service, const net::CallRef& call, const fairleadpb::ApplyRequest& in) {
  node::Node& node = service.node();
  RETURN_IF_ERROR(node.roles().check_feature_level());
  const int64_t time = in.age_ms() < 0 ? 0 : std::max<int64_t>(0, service.world().loop->wall_ms() - in.age_ms());
  node.roles().apply_batch({in.replicator(), in.sequence(), in.more(), in.source_revision(), time, in.batch()},
                           reply_with_status(node, call), call_active(call));
  return {};
}

Status serve_role_change(const Service& service, const net::CallRef& call, const fairleadpb::ChangeRoleRequest& in) {
  node::Node& node = service.node();
  RETURN_IF_ERROR(node.roles().check_feature_level());
  if (!fairleadpb::ChangeRoleRequest::Action_IsValid(in.action())) return invalid_argument("unknown action");
  if (std::cmp_greater(in.timelines_size(), state::kTimelinesMax) ||
      std::cmp_greater(in.ancestry_size(), Ancestry::kBranchesMax))
    return invalid_argument("too many timelines");
  if (in.action() == fairleadpb::ChangeRoleRequest::DRILL && node.state().feature_level() < state::kLevelAncestry)
    return failed_precondition("a drill needs feature level 8: upgrade and start all members of the standby");
  state::RoleChange change{static_cast<state::RoleChange::Action>(in.action()),
                           in.epoch(),
                           in.id(),
                           in.target(),
                           in.revision(),
                           in.index(),
                           in.election_timeout_ms()};
  for (const fairleadpb::Timeline& t : in.timelines())
    change.timelines.push_back({t.id(), t.branch_revision(), t.forced()});
  change.ancestry = ancestry_from_messages(in.ancestry());
  if (std::ranges::count(change.timelines, 0, &state::Timeline::id) > 0)
    return invalid_argument("a timeline must have an ID");
  RETURN_IF_ERROR(node.state().replication_after(change).status());
  if (in.dry_run()) {
    reply_with_status(node, call)(Status());
    return {};
  }
  const Requester by = service.access().requester(call);
  service.world().log->info("proposing a replication change",
                            {{"action", fairleadpb::ChangeRoleRequest::Action_Name(in.action())},
                             {"id", hex(in.id())},
                             {"by-user", by.user},
                             {"remote-address", by.address}});
  node.roles().change(std::move(change), reply_with_status(node, call), call_active(call));
  return {};
}

// The handler runs after a read barrier, and responds unless it returns an error.
template <typename Request>
net::UnaryMethod linearizable(const Service& service,
                              Status (*handler)(const Service&, const net::CallRef&, const Request&)) {
  return [&service, handler](const net::CallRef& call, const Bytes& in) {
    service.node().barrier().wait([&service, handler, call, in](Status status) {
      if (call->done()) return;
      Request request;
      if (status.is_ok()) status = parse(in, request);
      if (status.is_ok()) status = handler(service, call, request);
      if (!status.is_ok()) call->finish(status);
    });
  };
}

}  // namespace

void ReplicationService::add_routes(net::Router& router) {
  router.add_unary("/fairleadpb.Replication/Status",
                   [this, with_barrier = linearizable(*this, serve_status)](const net::CallRef& call, const Bytes& in) {
                     fairleadpb::ReplicationStatusRequest request;
                     if (!parse(in, request).is_ok() || !request.serializable()) return with_barrier(call, in);
                     if (const Status status = serve_status(*this, call, request); !status.is_ok())
                       call->finish(status);
                   });
  router.add_unary("/fairleadpb.Replication/ReadChanges", linearizable(*this, serve_changes));
  router.add_unary("/fairleadpb.Replication/ReadMetadata", linearizable(*this, serve_metadata));
  router.add_unary("/fairleadpb.Replication/Apply", linearizable(*this, serve_apply));
  router.add_unary("/fairleadpb.Replication/ChangeRole", linearizable(*this, serve_role_change));
  router.add_unary("/fairleadpb.Replication/Range", router.find("/etcdserverpb.KV/Range")->unary);
}

void add_replication_metrics(telemetry::Page& page, const node::Node& node) {
  const state::Replication& r = node.state().replication();
  page.gauge("fairlead_replication_info",
             "Always 1. The labels have the cluster's role (primary, standby or demoted) and timeline.", 1,
             {{"role", std::string(state::role_name(r.role))}, {"timeline", hex(r.timeline())}});
  page.gauge("fairlead_replication_gated",
             "1 if --fairlead-start-as-standby or the gate file keeps this member from serving as a primary.",
             node.check_gate().is_ok() ? 0 : 1);
  const Ancestry& ancestry = node.state().provenance().ancestry;
  page.gauge("fairlead_timeline_test_data",
             "1 if the cluster's data comes from a drill or from a restore with --test-copy.",
             ancestry.is_test_data() ? 1 : 0);
  if (ancestry.timeline() != 0)
    page.gauge("fairlead_timeline_info", "Always 1. The labels have the timeline of the cluster's data and its origin.",
               1,
               {{"timeline", hex(ancestry.timeline())}, {"origin", std::string(origin_name(ancestry.own().origin))}});
  for (const auto& [name, seen_ms] : node.timelines().recent_readers()) {
    page.gauge("fairlead_replication_reader_last_seen_timestamp_seconds",
               "When a standby or an archiver last read from this primary. It is updated every 20 s.",
               static_cast<double>(seen_ms) / 1000, {{"reader", name}});
  }
  page.gauge("fairlead_replication_seeding", "1 while this standby receives a full copy of its source.",
             r.standby.seeding ? 1 : 0);
  page.gauge("fairlead_replication_lag_revisions",
             "The revisions that this standby lacked at its last contact with the source.",
             static_cast<double>(node.roles().lag_revisions()));
  page.gauge("fairlead_replication_lag_seconds",
             "Time since the last moment at which this standby is known to have had all writes of its source. It "
             "keeps growing if the replicator stops.",
             static_cast<double>(node.roles().lag_ms()) / 1000);
  page.gauge("fairlead_replication_readers", "Replicators that read changes from this member in the last 30 s.",
             static_cast<double>(node.changes().readers()));
  page.gauge("fairlead_replication_journal_bytes",
             "Memory used to track changes to data other than keys, such as leases and users, while replicators read "
             "from this member.",
             static_cast<double>(node.changes().journal_bytes()));
}

}  // namespace fairlead::api
