#include "bench/kubernetes/kubernetes_objects.h"

#include <iterator>
#include <utility>

#include "base/codec.h"
#include "base/proto_message.h"
#include "base/text.h"
#include "bench/kubernetes/kubernetes_workload.h"

namespace fairlead::bench {

namespace {

constexpr size_t kFieldsBytes = 32 << 20;
constexpr std::string_view kValueMagic{"k8s\0", 4};
constexpr size_t kValueHeaderBytes = kValueMagic.size() + 2 * sizeof(uint64_t);

// A field has a fixed text, random hexadecimal digits, and four random bytes in place of a timestamp or quantity.
// The random share determines the compression ratio.
struct FieldPattern {
  std::string_view text;
  size_t digits = 0;
};
constexpr FieldPattern kFieldPatterns[] = {
    {"app.kubernetes.io/name=service-", 6},
    {"app.kubernetes.io/instance=release-", 8},
    {"app.kubernetes.io/managed-by=Helm", 0},
    {"pod-template-hash=", 10},
    {"controller-revision-hash=", 10},
    {"checksum/config=", 64},
    {"apps/v1 ReplicaSet uid=", 32},
    {"containerd://", 64},
    {"registry.example/team/server@sha256:", 64},
    {"kube-api-access-", 5},
    {"/var/run/secrets/kubernetes.io/serviceaccount", 0},
    {"/dev/termination-log File IfNotPresent", 0},
    {"node.kubernetes.io/not-ready Exists NoExecute", 0},
    {"node.kubernetes.io/unreachable Exists NoExecute", 0},
    {"topology.kubernetes.io/zone=zone-", 1},
    {"kubernetes.io/hostname=node-", 8},
    {"Always ClusterFirst default-scheduler PreemptLowerPriority", 0},
    {"PodReadyToStartContainers True ", 8},
    {"ContainersReady True ", 8},
    {"PodScheduled True ", 8},
    {"podIP fd00:10:244::", 8},
    {"OTEL_RESOURCE_ATTRIBUTES=service.version=", 12},
    {"secretKeyRef credentials-", 10},
    {"configMap kube-root-ca.crt downwardAPI metadata.namespace", 0},
    {"kube-controller-manager Update v1 FieldsV1 ", 8},
    {R"({"f:metadata":{"f:generateName":{},"f:labels":{".":{}},"f:ownerReferences":{"k:{\"uid\":\")", 32},
    {R"("f:image":{},"f:imagePullPolicy":{},"f:name":{},"f:ports":{".":{},"k:{\"containerPort\":)", 4},
    {R"("f:resources":{".":{},"f:limits":{"f:memory":{}},"f:requests":{"f:cpu":{},"f:memory":{}}})", 0},
    {R"({".":{},"f:lastProbeTime":{},"f:lastTransitionTime":{},"f:status":{},"f:type":{}})", 0},
    {R"("f:env":{".":{},"f:name":{},"f:value":{}},"k:{\"name\":\"SETTING_)", 6},
    {R"("f:readinessProbe":{"f:failureThreshold":{},"f:httpGet":{"f:path":{},"f:port":{}}})", 0},
    {R"("f:volumeMounts":{".":{},"k:{\"mountPath\":\"/data/pvc-)", 32},
};

void append_digits(std::string& out, Random& random, size_t count) {
  uint64_t bits = 0;
  for (size_t i = 0; i < count; ++i, bits <<= 4) {
    if (i % 16 == 0) bits = random.next();
    out.push_back("0123456789abcdef"[bits >> 60]);
  }
}

// The size of a length-delimited field whose number is below 16.
size_t field_bytes(size_t length) { return 1 + varint_size(length) + length; }

void begin_field(std::string& out, size_t field, size_t length) {
  put_varint(out, field << 3 | kWireBytes);
  put_varint(out, length);
}

// Appends a RequestOp whose request has only a key.
void append_key_op(std::string& out, size_t branch, size_t op, std::string_view key) {
  begin_field(out, branch, field_bytes(field_bytes(key.size())));
  begin_field(out, op, field_bytes(key.size()));
  put_proto_bytes(out, 1, key);
}

}  // namespace

std::string resource_prefix(size_t type) {
  constexpr const char* kPrefixes[] = {"/registry/pods/", "/registry/minions/", "/registry/leases/",
                                       "/registry/events/"};
  if (type < std::size(kPrefixes)) return kPrefixes[type];
  return "/registry/example.com/type" + std::to_string(type) + "/";
}

std::string object_key(size_t type, uint64_t id) {
  Random random(id);
  std::string key = resource_prefix(type);
  key.reserve(96);
  if (type == kNodes || type == kNodeLeases) {
    key += type == kNodes ? "node-" : "kube-node-lease/node-";
  } else {
    key += "namespace-";
    append_digits(key, random, 2);
    key += "/deployment-";
  }
  append_digits(key, random, type == kEvents ? 26 : 10);
  key += '-';
  key += std::to_string(id);
  return key;
}

uint64_t object_id(std::string_view key) { return parse_integer<uint64_t>(key.substr(key.rfind('-') + 1)).value_or(0); }

std::string resource_range(size_t type, std::string_view from) {
  std::string out, prefix = resource_prefix(type);
  put_proto_bytes(out, 1, from.empty() ? std::string_view(prefix) : from);
  ++prefix.back();
  put_proto_bytes(out, 2, prefix);
  return out;
}

int64_t scheduled_time(std::string_view value) {
  if (value.size() < kValueHeaderBytes) return 0;
  return static_cast<int64_t>(Reader(value.substr(kValueMagic.size())).fixed<uint64_t>());
}

TxnEncoder::TxnEncoder(uint64_t seed) : random_(seed) {
  std::string fields;
  fields.reserve(kFieldsBytes + 256);
  while (fields.size() < kFieldsBytes) {
    const size_t index = (random_.next() >> 32) % std::size(kFieldPatterns);
    const FieldPattern& pattern = kFieldPatterns[index];
    begin_field(fields, index + 1, pattern.text.size() + pattern.digits + sizeof(uint32_t));
    fields += pattern.text;
    append_digits(fields, random_, pattern.digits);
    put_fixed(fields, static_cast<uint32_t>(random_.next() >> 32));
  }
  fields_ = Bytes::copy(fields);
}

// Appends the success branch up to the end of the value's header, and returns the rest of the value.
Bytes TxnEncoder::append_put(const GuardedWrite& write, size_t lease_bytes) {
  const size_t put_bytes = field_bytes(write.key.size()) + field_bytes(write.value_bytes) + lease_bytes;
  begin_field(out_, 2, field_bytes(put_bytes));  // success
  begin_field(out_, 2, put_bytes);               // request_put
  put_proto_bytes(out_, 1, write.key);
  begin_field(out_, 2, write.value_bytes);
  out_ += kValueMagic;
  put_fixed<uint64_t>(out_, static_cast<uint64_t>(write.scheduled));
  put_fixed<uint64_t>(out_, random_.next());
  const size_t size = write.value_bytes - kValueHeaderBytes;
  if (offset_ + size > fields_.size()) offset_ = 0;
  return fields_.slice(std::exchange(offset_, offset_ + size), size);
}

std::array<Bytes, 3> TxnEncoder::encode(const GuardedWrite& write) {
  std::string revision, lease;
  put_varint(revision, 6 << 3 | kWireVarint);  // mod_revision is part of a oneof, so 0 is sent too.
  put_varint(revision, static_cast<uint64_t>(write.revision));
  out_.clear();
  begin_field(out_, 1, 2 + field_bytes(write.key.size()) + revision.size());  // compare
  put_proto_number(out_, 2, 2);                                               // target = MOD
  put_proto_bytes(out_, 3, write.key);
  out_ += revision;
  Bytes body;
  if (write.value_bytes == 0) {
    append_key_op(out_, 2, 3, write.key);  // success, request_delete_range
  } else {
    put_proto_number(lease, 3, static_cast<uint64_t>(write.lease));
    body = append_put(write, lease.size());
  }
  const size_t split = out_.size();
  out_ += lease;
  if (write.get_on_failure) append_key_op(out_, 3, 1, write.key);  // failure, request_range
  const Bytes rest = Bytes::copy(out_);
  return {rest.slice(0, split), std::move(body), rest.slice(split, rest.size() - split)};
}

}  // namespace fairlead::bench
