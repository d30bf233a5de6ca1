#include "bench/kubernetes/kubernetes_writer.h"

#include <algorithm>
#include <string>

#include "base/proto_message.h"
#include "bench/generator/messages.h"

namespace fairlead::bench {

namespace {

constexpr uint64_t kWritesPerConflict = 100, kKeysPerPage = 50'000;
constexpr int64_t kEventTtlSeconds = 3660;
constexpr double kPodStepSeconds = 0.2;  // between two writes of one pod

uint64_t lease_of(uint64_t event) { return event / kEventsPerLease + 1; }

}  // namespace

// The seed differs between runs, because a run must not repeat the values and the pods of an earlier one.
ObjectWriter::ObjectWriter(ApiConnections& connections, const Workload& workload, Observations& seen)
    : connections_(connections),
      workload_(workload),
      seen_(seen),
      random_(static_cast<uint64_t>(monotonic_nanos())),
      encoder_(random_.next()),
      starting_pods_(1 + static_cast<size_t>(workload.pod_starts * kWritesPerPod * kPodStepSeconds)) {
  for (uint64_t& index : starting_pods_) index = random_.next() % workload.resources[kPods].objects;
}

void ObjectWriter::read_keys() {
  for (size_t type = 0; type < kResourceTypes; ++type) read_page(type, {});
}

void ObjectWriter::read_page(size_t type, std::string_view from) {
  std::string request = resource_range(type, from);
  put_proto_number(request, 3, kKeysPerPage);
  put_proto_number(request, 8, 1);  // keys_only
  connections_.call(0, type, kRangeMethod, std::move(request), [this, type](std::string_view response) {
    Table& table = tables_[type];
    for_each_field(response, [&](const ProtoField& field) {
      if (field.number != 2) return;
      const ProtoMessage kv(field.bytes);
      const uint64_t id = object_id(kv.bytes(1));
      table.next_id = std::max(table.next_id, id + 1);
      if (type != kEvents) return table.objects.push_back({id, kv.integer(3)});
      ++events_by_lease_[lease_of(id)];
      ++events_;
    });
    const RangePart page = parse_range(response);
    seen_.revision = std::max(seen_.revision, page.revision);
    if (page.more) return read_page(type, std::string(page.last_key) + '\0');
    // Updates must not arrive in key order.
    std::sort(table.objects.begin(), table.objects.end(), [](const Object& a, const Object& b) { return a.id < b.id; });
  });
}

void ObjectWriter::prepare_leases() {
  grant(lease_of(tables_[kEvents].next_id));
  grant(lease_of(tables_[kEvents].next_id) + 1);
  while (events_ >= workload_.resources[kEvents].objects + kEventsPerLease) {
    if (!expire_lease()) break;
  }
}

bool ObjectWriter::resize_step() {
  for (size_t type = 0; type < kResourceTypes; ++type) {
    Table& table = tables_[type];
    const uint64_t wanted = workload_.resources[type].objects;
    if (type == kEvents) {
      if (events_ >= wanted) continue;
      create_event(0);
    } else if (table.objects.size() < wanted) {
      table.objects.push_back({table.next_id++});
      submit(type, table.objects.size() - 1, false, 0);
    } else if (table.objects.size() > wanted + table.removed) {
      submit(type, wanted + table.removed++, true, 0);
    } else {
      continue;
    }
    return true;
  }
  return false;
}

bool ObjectWriter::finish_resize() {
  bool removed = false;
  for (Table& table : tables_) {
    removed = removed || table.removed > 0;
    table.objects.resize(table.objects.size() - std::exchange(table.removed, 0));
    table.acknowledged.clear();
  }
  seen_.writes = seen_.watched_writes = seen_.failed_compares = conflicts_ = 0;
  return removed;
}

void ObjectWriter::update(size_t type, int64_t scheduled) {
  Table& table = tables_[type];
  if (table.writes == 0) table.writes = random_.next() % table.objects.size();
  submit(type, table.writes++ % table.objects.size(), false, scheduled);
}

void ObjectWriter::write_pod(int64_t scheduled) {
  Table& table = tables_[kPods];
  const uint64_t number = table.writes++, pod = number % starting_pods_.size();
  const bool remove = (number / starting_pods_.size() + pod) % kWritesPerPod == 0;
  if (remove) starting_pods_[pod] = random_.next() % table.objects.size();
  submit(kPods, starting_pods_[pod], remove, scheduled);
}

void ObjectWriter::create_event(int64_t scheduled) {
  const uint64_t id = tables_[kEvents].next_id++;
  if (id % kEventsPerLease == 0) grant(lease_of(id) + 1);
  ++events_by_lease_[lease_of(id)];
  ++events_;
  submit(kEvents, id, false, scheduled);
}

void ObjectWriter::grant(uint64_t lease) {
  connections_.call(connections_.pick_server(), kEvents, "/etcdserverpb.Lease/LeaseGrant",
                    lease_grant_request(static_cast<int64_t>(lease), kEventTtlSeconds).to_string(), nullptr,
                    Code::kFailedPrecondition);
}

bool ObjectWriter::expire_lease() {
  if (events_by_lease_.size() <= 2) return false;
  const auto oldest = events_by_lease_.extract(events_by_lease_.begin());
  events_ -= oldest.mapped();
  std::string request;
  put_proto_number(request, 1, oldest.key());
  connections_.call(connections_.pick_server(), kEvents, "/etcdserverpb.Lease/LeaseRevoke", std::move(request), nullptr,
                    Code::kNotFound);
  return true;
}

void ObjectWriter::submit(size_t type, uint64_t index, bool remove, int64_t scheduled) {
  if (unused_.empty()) unused_.push_back(&writes_.emplace_back());
  Write& write = *unused_.back();
  unused_.pop_back();
  write.writer = this;
  write.type = type;
  write.index = index;
  write.remove = remove;
  write.scheduled = scheduled;
  write.attempts = 0;
  Write* previous = type == kEvents ? nullptr : std::exchange(tables_[type].objects[index].last_write, &write);
  if (!previous) return send(write);
  previous->next = &write;
}

void ObjectWriter::send(Write& write) {
  const Object object = write.type == kEvents ? Object{write.index} : tables_[write.type].objects[write.index];
  if (object.revision == 0) write.remove = false;  // Two pod starts picked the same pod.
  const bool first = write.attempts++ == 0;
  const bool conflict = first && object.revision != 0 && conflicts_ < seen_.writes / kWritesPerConflict;
  if (conflict) ++conflicts_;
  const std::string key = object_key(write.type, object.id);
  const auto parts = encoder_.encode({.key = key,
                                      .revision = object.revision - (conflict ? 1 : 0),
                                      .value_bytes = write.remove ? 0 : workload_.resources[write.type].bytes,
                                      .lease = write.type == kEvents ? static_cast<int64_t>(lease_of(object.id)) : 0,
                                      .scheduled = write.scheduled,
                                      .get_on_failure = object.revision != 0 || !first});
  net::Client& client = connections_.client(connections_.pick_server(), write.type);
  net::ClientCall& call = client.open("/etcdserverpb.KV/Txn", &write, connections_.call_options());
  call.send_message(parts);
  call.half_close();
}

void ObjectWriter::on_response(Write& write, const Status& status) {
  const Bytes response = std::move(write.response);
  if (!status.is_ok()) return connections_.retry(status, write.attempts, [this, &write] { send(write); });
  if (write.type == kEvents) return complete(write);  // If the compare failed, an earlier attempt created the event.
  const ProtoMessage txn(response.view());
  Table& table = tables_[write.type];
  Object& object = table.objects[write.index];
  if (txn.number(2) != 0) {  // succeeded
    const int64_t revision = number_field(txn.bytes(1), 3);
    seen_.revision = std::max(seen_.revision, revision);
    ++seen_.watched_writes;
    table.acknowledged.push_back(revision);
    object.revision = write.remove ? 0 : revision;
  } else {
    ++seen_.failed_compares;
    const ProtoMessage kv(bytes_field(bytes_field(txn.bytes(3), 1), 2));  // responses, response_range, kvs
    object.revision = kv.integer(3);
    const bool applied_earlier =
        object.revision == 0 ? write.remove : !write.remove && scheduled_time(kv.bytes(5)) == write.scheduled;
    if (!applied_earlier) return send(write);
  }
  if (write.remove) object.id = table.next_id++;
  if (object.last_write == &write) object.last_write = nullptr;
  complete(write);
}

void ObjectWriter::complete(Write& write) {
  const int64_t now = monotonic_nanos();
  ++seen_.writes;
  seen_.write_latency.add(write.scheduled, now);
  seen_.newest_write = std::max(seen_.newest_write, write.scheduled);
  if (seen_.write_latency.within(now - write.scheduled)) {
    seen_.newest_timely_write = std::max(seen_.newest_timely_write, write.scheduled);
  }
  if (Write* next = std::exchange(write.next, nullptr)) send(*next);
  unused_.push_back(&write);
}

const std::vector<int64_t>& ObjectWriter::acknowledged(size_t type) {
  std::vector<int64_t>& revisions = tables_[type].acknowledged;
  if (!std::is_sorted(revisions.begin(), revisions.end())) std::sort(revisions.begin(), revisions.end());
  return revisions;
}

}  // namespace fairlead::bench
