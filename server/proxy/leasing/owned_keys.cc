#include "server/proxy/leasing/owned_keys.h"

#include <algorithm>
#include <utility>

namespace fairlead::proxy {

using etcdserverpb::RangeResponse;

namespace {

std::string permit_name(const std::string& reader, const std::string& key) {
  return std::to_string(reader.size()) + ':' + reader + key;
}

}  // namespace

OwnedKeys::OwnedKeys(OwnedKeysLimits limits, Release release)
    : limits_(limits), release_(std::move(release)), permits_(limits.permit_bytes), paused_(limits.pause_bytes) {}

void OwnedKeys::session_renewed(int64_t lease, io::Nanos until, bool anonymous) {
  sessions_[lease] = {until, anonymous};
}

void OwnedKeys::session_ended(int64_t lease) {
  sessions_.erase(lease);
  std::erase_if(acquiring_, [lease](const auto& one) { return one.second.lease == lease; });
  for (auto at = order_.begin(); at != order_.end();)
    if (Position position = at++; position->lease == lease) erase(position);
}

// ---- acquisition

bool OwnedKeys::begin_acquire(const std::string& key, int64_t lease, io::Nanos now) {
  if (!sessions_.contains(lease) || owned_.contains(key) || acquiring_.contains(key) || paused_.contains(key, now))
    return false;
  // A failed attempt that cannot be remembered would be repeated with every read.
  if (key.size() > kOwnedKeyBytesMax || acquiring_.size() >= limits_.acquiring || !paused_.has_space(key)) {
    ++stats_.declined;
    return false;
  }
  acquiring_[key] = {.lease = lease};
  return true;
}

void OwnedKeys::acquired(const std::string& key, int64_t revision, RangeResponse value) {
  auto node = acquiring_.extract(key);
  if (node.empty()) return;
  ++stats_.acquired;
  if (node.mapped().lost_at >= revision) return void(++stats_.revoked);
  order_.push_front({.key = key, .lease = node.mapped().lease, .revision = revision, .changed_at = ++changes_});
  owned_[order_.front().key] = order_.begin();
  set_value(order_.front(), std::move(value));
  evict();
}

void OwnedKeys::not_acquired(const std::string& key, io::Nanos now) {
  acquiring_.erase(key);
  pause(key, now + kNotAcquiredPause);
}

// ---- reads

OwnedKeys::Hit OwnedKeys::find(const std::string& key, const std::string& reader, io::Nanos now) {
  Position position = position_of(key);
  if (position == order_.end()) return {};
  order_.splice(order_.begin(), order_, position);
  const Session& session = sessions_.at(position->lease);
  if (!position->value || now >= session.until) return {};
  bool permitted = (reader.empty() && session.anonymous) || permits_.contains(permit_name(reader, key), now);
  return permitted ? Hit{&*position->value, position->lease} : Hit();
}

OwnedKeys::Read OwnedKeys::begin_read(std::string key, std::string reader, io::Nanos now) const {
  return {std::move(key), std::move(reader), now, changes_};
}

bool OwnedKeys::lacks_value(const std::string& key) const {
  auto at = owned_.find(key);
  return at != owned_.end() && !at->second->value;
}

void OwnedKeys::end_read(const Read& read, const RangeResponse* value) {
  Position position = position_of(read.key);
  if (position == order_.end()) return;
  if (read.changes >= permits_forgotten_at_) {
    std::string permit = permit_name(read.reader, read.key);
    stats_.declined += !permits_.has_space(permit);
    permits_.add(permit, read.sent_at + kPermitTime);
  }
  if (!value || position->writes > 0 || position->changed_at > read.changes) return;
  // Lease expiry bypasses the protocol.
  if (!value->kvs().empty() && value->kvs(0).lease() != 0) return release(position);
  set_value(*position, *value);
  evict();
}

void OwnedKeys::forget_permits() {
  permits_.clear();
  permits_forgotten_at_ = ++changes_;
}

// ---- writes

int64_t OwnedKeys::begin_write(const std::string& key) {
  Position position = position_of(key);
  if (position == order_.end()) return 0;
  ++position->writes;
  set_value(*position, std::nullopt);
  return position->revision;
}

void OwnedKeys::end_write(const std::string& key, int64_t revision, bool outcome_known) {
  Position position = position_of(key);
  if (position == order_.end() || position->revision != revision) return;
  if (!outcome_known) return release(position);
  --position->writes;
  position->changed_at = ++changes_;
}

// ---- the end of an ownership

void OwnedKeys::lost(const std::string& key, int64_t revision) {
  if (auto at = acquiring_.find(key); at != acquiring_.end())
    at->second.lost_at = std::max(at->second.lost_at, revision);
  Position position = position_of(key);
  if (position == order_.end() || position->revision > revision) return;
  ++stats_.revoked;
  erase(position);
}

bool OwnedKeys::release_if_owned(const std::string& key, int64_t revision) {
  Position position = position_of(key);
  if (position == order_.end() || position->revision != revision) return false;
  ++stats_.revoked;
  release(position);
  return true;
}

void OwnedKeys::expire(io::Nanos now) {
  permits_.expire(now);
  paused_.expire(now);
}

OwnedKeys::Position OwnedKeys::position_of(const std::string& key) {
  auto at = owned_.find(key);
  return at == owned_.end() ? order_.end() : at->second;
}

void OwnedKeys::set_value(Owned& owned, std::optional<RangeResponse> value) {
  bytes_ -= owned.bytes;
  owned.value = std::move(value);
  owned.bytes = owned.key.size() + (owned.value ? owned.value->ByteSizeLong() : 0);
  bytes_ += owned.bytes;
}

void OwnedKeys::evict() {
  while (order_.size() > limits_.keys || bytes_ > limits_.bytes) {
    ++stats_.evicted;
    release(std::prev(order_.end()));
  }
}

void OwnedKeys::release(Position position) {
  std::string key = position->key;
  int64_t lease = position->lease, revision = position->revision;
  erase(position);
  release_(key, lease, revision);
}

void OwnedKeys::erase(Position position) {
  bytes_ -= position->bytes;
  owned_.erase(position->key);
  order_.erase(position);
}

}  // namespace fairlead::proxy
