#include "ctl/verbs/rollback_quotas.h"

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "base/quota.h"
#include "base/text.h"
#include "base/units.h"
#include "proto/console.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using Quota = fairleadpb::UsageResponse::Quota;

int64_t cost_of(const Change& change) {
  return std::ssize(change.key) + (change.value ? std::ssize(*change.value) : 0) + kRevisionBytes;
}

std::string bytes_text(int64_t bytes) { return format_bytes(static_cast<uint64_t>(bytes)); }

std::string find_full_store(Client& client, std::span<const Change> changes) {
  pb::StatusResponse status;
  if (!client.call<pb::Maintenance>(&pb::Maintenance::Stub::Status, pb::StatusRequest(), &status, true).ok()) return "";
  int64_t needed = status.dbsizeinuse();
  for (const Change& change : changes) needed += cost_of(change);
  if (status.dbsizequota() <= 0 || needed <= status.dbsizequota()) return "";
  return "the store would need " + bytes_text(needed) + ", but its quota is " + bytes_text(status.dbsizequota()) +
         ". Raise --quota-backend-bytes";
}

// etcd, proxies and older releases do not report quotas.
std::map<std::string, Quota, std::less<>> read_quotas(Client& client, std::span<const Change> changes) {
  constexpr int kKeysMax = 1000;
  constexpr size_t kBytesMax = 32 << 10;
  std::map<std::string, Quota, std::less<>> quotas;
  for (auto change = changes.begin(); change != changes.end();) {
    fairleadpb::QuotasRequest request;
    for (size_t bytes = 0; change != changes.end() && request.keys_size() < kKeysMax && bytes < kBytesMax; ++change) {
      request.add_keys(change->key);
      bytes += change->key.size();
    }
    fairleadpb::QuotasResponse response;
    const grpc::Status status =
        client.call<fairleadpb::Browse>(&fairleadpb::Browse::Stub::Quotas, request, &response, true);
    if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) break;
    must(status);
    if (!response.has_quotas()) break;
    for (const Quota& quota : response.matches())
      if (!quota.report_only()) quotas.emplace(quota.prefix(), quota);
  }
  return quotas;
}

// What a prefix needs. A member checks each transaction as a whole, and its deletes do not make room for its puts.
struct Need {
  int64_t bytes = 0, keys = 0;              // after the transactions so far
  int64_t bytes_limit = 0, keys_limit = 0;  // the least with which they succeed
  // Of the current transaction:
  int64_t put_bytes = 0, new_keys = 0, deleted_bytes = 0, deleted_keys = 0;

  void add(const Change& change) {
    (change.value ? put_bytes : deleted_bytes) += cost_of(change);
    if (!change.value) ++deleted_keys;
    if (change.value && change.mod_revision == 0) ++new_keys;
  }
  void end_transaction() {
    if (put_bytes > 0) bytes_limit = std::max(bytes_limit, least_quota_for(bytes + put_bytes, new_keys > 0));
    if (new_keys > 0) keys_limit = std::max(keys_limit, keys + new_keys);
    *this = {bytes + put_bytes + deleted_bytes, keys + new_keys - deleted_keys, bytes_limit, keys_limit};
  }
};

}  // namespace

std::string find_exceeded_quota(Client& client, std::span<const Change> changes) {
  if (std::ranges::none_of(changes, [](const Change& change) { return change.value.has_value(); })) return "";
  const auto quotas = read_quotas(client, changes);
  std::map<std::string_view, Need> needs;
  std::set<size_t> prefix_sizes;
  for (const auto& [prefix, quota] : quotas) {
    needs[prefix] = {quota.bytes(), quota.keys()};
    prefix_sizes.insert(prefix.size());
  }
  for (std::span<const Change> left = changes; !left.empty();) {
    const std::span<const Change> batch = left.first(BatchLimit().count(left));
    left = left.subspan(batch.size());
    std::set<Need*> touched;
    for (const Change& change : batch)
      for (const size_t size : prefix_sizes)
        if (const auto need = needs.find(std::string_view(change.key).substr(0, size));
            size <= change.key.size() && need != needs.end())
          (*touched.insert(&need->second).first)->add(change);
    for (Need* need : touched) need->end_transaction();
  }
  for (const auto& [prefix, quota] : quotas) {
    const Need& need = needs[prefix];
    const auto problem = [&, &prefix = prefix](const std::string& needed, const std::string& limit) {
      return "the prefix " + go_quote(prefix) + " would need a quota of " + needed + ", but has " + limit +
             ". Raise it in the members' limits file, or in spec.limits on Kubernetes";
    };
    if (quota.bytes_limit() > 0 && need.bytes_limit > quota.bytes_limit())
      return problem(std::to_string(need.bytes_limit / 1024 + 1) + "KiB with its history",
                     bytes_text(quota.bytes_limit()));
    if (quota.keys_limit() > 0 && need.keys_limit > quota.keys_limit())
      return problem(format_count(need.keys_limit, "key"), std::to_string(quota.keys_limit()));
  }
  return find_full_store(client, changes);
}

}  // namespace fairlead::ctl
