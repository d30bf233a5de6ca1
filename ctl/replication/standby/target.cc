#include "ctl/replication/standby/target.h"

#include <algorithm>
#include <utility>

namespace fairlead::replicator {

Status Target::update(Result<ClusterStatus> status) {
  ASSIGN_OR_RETURN(status_, std::move(status));
  return {};
}

size_t Target::request_bytes_max() const { return std::clamp<size_t>(status_.request_bytes_max(), 1, 1 << 20); }

Status Target::apply(const state::Batch& batch, int64_t source_revision, int64_t age_ms) {
  const std::string bytes = state::encode_batch(batch);
  fairleadpb::ApplyRequest request;
  request.set_replicator(replicator_);
  request.set_source_revision(source_revision);
  request.set_age_ms(age_ms);
  for (size_t sent = 0; sent < bytes.size();) {
    request.set_sequence(status_.sequence());
    request.set_batch(bytes.substr(sent, request_bytes_max()));
    sent += request.batch().size();
    request.set_more(sent < bytes.size());
    RETURN_IF_ERROR(update(connection_.call<ClusterStatus>("/fairleadpb.Replication/Apply", request)));
  }
  return {};
}

Result<etcdserverpb::RangeResponse> Target::range(etcdserverpb::RangeRequest request, int64_t revision) {
  request.set_serializable(true);
  request.set_revision(revision);
  return connection_.call<etcdserverpb::RangeResponse>("/fairleadpb.Replication/Range", request);
}

Status Target::for_each_key(int64_t revision, const std::function<Status(const mvccpb::KeyValue&)>& visit) {
  constexpr int64_t kPageKeys = 5000;
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(request.key());
  request.set_keys_only(true);
  request.set_limit(kPageKeys);
  for (;;) {
    ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse page, range(request, revision));
    for (const mvccpb::KeyValue& kv : page.kvs()) RETURN_IF_ERROR(visit(kv));
    if (!page.more()) return {};
    request.set_key(page.kvs().rbegin()->key() + '\0');
  }
}

Result<mvccpb::KeyValue> Target::get(const std::string& key, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  ASSIGN_OR_RETURN(const etcdserverpb::RangeResponse response, range(request, revision));
  if (response.kvs().empty()) return not_found("a key is missing from the standby's history");
  return response.kvs(0);
}

}  // namespace fairlead::replicator
