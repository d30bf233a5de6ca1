#include "server/import/v2_replay.h"

#include <algorithm>
#include <charconv>
#include <functional>
#include <limits>
#include <utility>

#include "base/text.h"
#include "server/state/version.h"

namespace fairlead::import {
namespace {

namespace v2 = state::v2;

constexpr state::ApiLevel k35{3, 5};

// Parses the index from "TERM-INDEX.snap", to skip files without reading them.
uint64_t index_in_name(std::string_view name) {
  uint64_t index = 0;
  std::from_chars(name.data() + name.find('-') + 1, name.data() + name.size(), index, 16);
  return index;
}

// Members have .snap files of different ages, and must come to the same tree.
std::string as_in_json(std::string_view value) {
  std::string out;
  while (!value.empty()) {
    uint32_t rune = 0;
    const size_t size = decode_rune(value, rune);
    out.append(size == 0 ? kReplacement : value.substr(0, size));
    value.remove_prefix(std::max<size_t>(size, 1));
  }
  return out;
}

v2::Command command_at(v2::Method method, int64_t time) {
  v2::Command command;
  command.method = method;
  command.time = time;
  command.quota_bytes = std::numeric_limits<uint64_t>::max();
  return command;
}

// The WAL has no timestamps for writes, so the TTLs in an event count from `now`, as after a restart of etcd.
v2::Command command_of(const V2Request& request, int64_t now) {
  const v2::Method method = request.method == "PUT"    ? v2::Method::kPut
                            : request.method == "POST" ? v2::Method::kPost
                                                       : v2::Method::kDelete;
  v2::Command command = command_at(method, now);
  command.prev_index = request.previous_index;
  command.prev_exist = request.previous_exists;
  command.dir = request.dir;
  command.recursive = request.recursive;
  command.refresh = request.refresh;
  if (request.expiration != 0)
    command.ttl_ns = static_cast<int64_t>(static_cast<uint64_t>(request.expiration) - static_cast<uint64_t>(now));
  return command;
}

}  // namespace

Result<V2Replay> V2Replay::open(const io::World& world, const std::string& snap_dir, uint64_t entry_max, bool by_3_5) {
  V2Replay out;
  out.now_ = world.loop->wall_ms() * io::kMillisecond;
  out.by_3_5_ = by_3_5;
  if (!world.disk->exists(snap_dir)) return out;
  ASSIGN_OR_RETURN(std::vector<std::string> names, world.disk->list(snap_dir));
  std::reverse(names.begin(), names.end());
  for (const std::string& name : names) {
    if (!name.ends_with(kSnapSuffix) || index_in_name(name) > entry_max) continue;
    Result<V2Store> store = read_snap_file(world, snap_dir + "/" + name);
    if (store.is_ok()) {
      out.store_ = *std::move(store);
      break;
    }
    world.log->warn("skipped a snapshot of etcd's v2 store", {{"error", store.status().message()}});
    if (out.damage_.is_ok()) out.damage_ = store.status();
  }
  return out;
}

V2Replay::Step V2Replay::apply(const WalEntry& entry) {
  if (entry.index <= store_.entry_index) return {};
  expect(entry.index - 1);
  store_.entry_index = entry.index;
  store_.entry_term = entry.term;
  if (!V2Cluster::is_changed_by(entry)) return entry.v2 ? apply_request(entry) : Step();
  const uint64_t writes = store_.cluster.apply(entry);
  store_.index += writes;
  return {"", writes == 0};
}

void V2Replay::expect(uint64_t entry_index) {
  if (entry_index <= store_.entry_index || !gap_.is_ok()) return;
  gap_ = data_loss("etcd's Raft entry " + std::to_string(store_.entry_index + 1) +
                   " is neither in a .snap file nor in the log");
}

V2Replay::Step V2Replay::apply_request(const WalEntry& entry) {
  const V2Request request = parse_v2_request(entry.data);
  if (request.method == "SYNC") return run(command_at(v2::Method::kExpire, request.time));
  if (request.method != "PUT" && request.method != "POST" && request.method != "DELETE") return {};
  const std::string value = as_in_json(request.value), previous = as_in_json(request.previous_value);
  v2::Command command = command_of(request, now_);
  const std::string path = as_in_json(request.path);
  command.path = path;
  if (command.path.ends_with('/')) command.path.remove_suffix(1);  // "/2/users/"
  command.value = value;
  command.prev_value = previous;
  if (command.path == v2::kAuthRoot && command.dir && command.prev_exist == false) {  // always exists in Fairlead
    if (std::exchange(store_.has_auth_root, true)) return {};
    ++store_.index;
    return {"", false};
  }
  if (v2::is_valid_path(command.path)) return fails_in_etcd(command) ? Step() : write(entry, request, command);
  record_unknown_effect(entry, "writes outside the v2 keyspace, to " + json_string(path));
  return {};
}

// etcd distinguishes invalid UTF-8 bytes, which are all U+FFFD here, until it restarts from a .snap file. The WAL does
// not record whether it has.
V2Replay::Step V2Replay::write(const WalEntry& entry, const V2Request& request, const v2::Command& command) {
  if (has_replacement(command.path) && !is_unambiguous_path(request.path))
    record_unknown_effect(entry, "may write to one of several paths that differ only in invalid UTF-8 bytes: " +
                                     json_string(command.path));
  const std::optional<v2::Node> node = store_.records.tree().find(command.path);
  const uint64_t modified = node ? node->modified_index : 0;
  Step step = run(command);
  if (step.command.empty()) return step;
  const auto raw = raw_values_.extract(modified);
  if (has_replacement(command.prev_value) && (raw.empty() || raw.mapped() != request.previous_value))
    record_unknown_effect(entry, "has a prevValue that may differ from the value of " + json_string(command.path) +
                                     " in invalid UTF-8 bytes");
  if (has_replacement(command.value)) raw_values_[store_.index] = request.value;
  return step;
}

// Returns whether the WAL has always used the same raw bytes for this path and its parents. The raw bytes of a node
// from the .snap file are unknown.
bool V2Replay::is_unambiguous_path(std::string_view path) {
  for (size_t begin = 0; begin < path.size();) {
    const size_t end = std::min(path.find('/', begin + 1), path.size());
    const std::string_view name = path.substr(begin, end - begin);
    begin = end;
    if (!has_replacement(as_in_json(name))) continue;
    const std::string ours = as_in_json(path.substr(0, end));
    const auto [known, is_first] = raw_names_.try_emplace(std::hash<std::string>()(ours), name);
    if (is_first ? store_.records.tree().find(ours).has_value() : known->second != name) return false;
  }
  return true;
}

void V2Replay::record_unknown_effect(const WalEntry& entry, const std::string& what) {
  if (unknown_.is_ok()) unknown_ = failed_precondition("entry " + std::to_string(entry.index) + " " + what);
}

// etcd 3.5 cannot update a directory.
bool V2Replay::fails_in_etcd(const v2::Command& command) const {
  if (command.method != v2::Method::kPut || command.prev_exist != true) return false;
  const std::optional<v2::Node> node = store_.records.tree().find(command.path);
  return node && node->dir && (by_3_5_ || state::parse_level(store_.cluster.version()) >= k35);
}

V2Replay::Step V2Replay::run(const v2::Command& command) {
  if (const Result<V2Records*> ready = records(); !ready.is_ok() && unknown_.is_ok()) unknown_ = ready.status();
  v2::Outcome outcome;
  store_.records.apply(command, outcome);
  if (outcome.changes.empty()) return {};
  Step step{v2::encode_command(command)};
  // etcd lets any number of nodes expire in one entry.
  while (outcome.changes.size() == v2::kExpiriesPerCommandMax) {
    store_.records.apply(command, outcome);
    step.exact = step.exact && outcome.changes.empty();
  }
  store_.index = store_.client_index = outcome.index;
  return step;
}

Status V2Replay::check_exact() const {
  if (!gap_.is_ok() && !damage_.is_ok()) return damage_;
  if (!store_.is_used()) return {};
  return gap_.is_ok() ? unknown_ : gap_;
}

Result<V2Records*> V2Replay::records() {
  RETURN_IF_ERROR(store_.records.skip_to(store_.index));
  return &store_.records;
}

}  // namespace fairlead::import
