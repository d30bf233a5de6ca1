#include "server/node/change_feed.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/planted.h"
#include "server/mvcc/errors.h"
#include "server/mvcc/history_limits.h"

namespace fairlead::node {

Result<ChangeFeed::Subscription*> ChangeFeed::subscribe(uint64_t reader) {
  if (readers_.size() >= kChangeReadersMax && !readers_.contains(reader)) return err_too_many_requests();
  if (readers_.empty()) {
    journal_start_ = replica_.state().applied() + (replica_.keyspace().applying() ? 1 : 0);
    replica_.keyspace().side().set_observer(std::bind_front(&ChangeFeed::on_metadata_changed, this));
  }
  Subscription& subscription = readers_[reader];
  subscription.seen = replica_.now();
  return &subscription;
}

Status ChangeFeed::keep_history(const Request& request) {
  if (replica_.install.switching) return err_leader_changed();
  mvcc::Keyspace& keyspace = replica_.keyspace();
  const int64_t revision = std::max({request.from.main, request.base_revision, int64_t{1}});
  if (revision > keyspace.revision() + 1) return mvcc::err_future_revision();
  const bool compacted = revision < keyspace.compact_revision();
  if (request.reader == 0) return compacted ? mvcc::err_compacted() : Status();
  ASSIGN_OR_RETURN(Subscription* const reader, subscribe(request.reader));
  if (reader->pin != 0 && reader->revision <= revision) {
    keyspace.advance_pin(reader->pin, revision);
  } else {
    if (compacted) return PLANTED(kCompactionSkipped) ? Status() : mvcc::err_compacted();
    if (reader->pin != 0) keyspace.unpin(reader->pin);
    reader->pin = keyspace.pin(revision);
  }
  reader->revision = revision;
  if (!compacted) reader->ahead_of_compaction = replica_.now();
  return {};
}

// Before the base revision, a put may still be stored although the tombstone that follows it is gone.
void ChangeFeed::append(const Request& request, mvcc::KeyRecord record, std::string& out) const {
  const mvcc::Keyspace& keyspace = replica_.keyspace();
  if (record.position.main < request.base_revision &&
      keyspace.position_at(record.key, request.base_revision) != record.position)
    return;
  if (request.skip_limited_keys && keyspace.history_limits().find(record.key) != nullptr) return;
  if (record.position.main <= request.keys_only_to) record.value = {};
  mvcc::append_key_record(out, record);
}

void ChangeFeed::read(Request request, ReadDone done) {
  constexpr size_t kRecordsPerStep = 64;
  request.bytes =
      std::clamp<size_t>(request.bytes, 1, MemoryPlan{replica_.config.memory_bytes}.share(256, kChangeReadBytesMax));
  if (const Status status = keep_history(request); !status.is_ok()) return done(status);
  const mvcc::Keyspace& keyspace = replica_.keyspace();
  if (request.from < keyspace.history_in_memory_from()) return read_segments(request, std::move(done));

  Changes changes;
  changes.next = request.from;
  size_t bytes = 0;
  std::optional<mvcc::Position> first_left;
  while (!first_left && changes.next.main <= keyspace.revision()) {
    const mvcc::Position next = keyspace.scan_memory(changes.next, kRecordsPerStep, [&](const mvcc::KeyRecord& record) {
      if (bytes >= request.bytes && !first_left) first_left = record.position;
      if (first_left) return;
      bytes += sizeof record + record.key.size() + record.value.size();
      append(request, record, changes.records);
    });
    changes.next = first_left.value_or(next);
  }
  changes.caught_up = !first_left && !keyspace.applying();
  if (changes.caught_up) changes.metadata = metadata_since(request.metadata_since);
  done(std::move(changes));
}

void ChangeFeed::read_segments(const Request& request, ReadDone done) {
  constexpr size_t kDiskReadsMax = 8;
  if (disk_reads_ >= kDiskReadsMax) return done(err_too_many_requests());
  ++disk_reads_;
  const mvcc::Position end = replica_.keyspace().history_in_memory_from();
  const mvcc::Position last =
      end.sub > 0 ? mvcc::Position{end.main, end.sub - 1} : mvcc::Position{end.main - 1, INT64_MAX};
  auto collect = [this, request, end](const Result<storage::ScanResult>& scan) -> Result<Changes> {
    RETURN_IF_ERROR(scan.status());
    RETURN_IF_ERROR(keep_history(request));
    Changes changes;
    changes.next = scan->done ? end : scan->next;
    for (const Bytes& bytes : scan->records) {
      std::string_view in = bytes.view();
      ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(in));
      append(request, record, changes.records);
    }
    return changes;
  };
  replica_.store->scan(replica_.store->pin(), request.from, last, request.bytes,
                       [this, collect, done = std::move(done)](const Result<storage::ScanResult>& scan) {
                         --disk_reads_;
                         Result<Changes> changes = collect(scan);
                         // Another member may be able to read its copy.
                         if (!changes.is_ok() && changes.code() != Code::kOutOfRange)
                           return done(unavailable(std::string(changes.status().message())));
                         done(std::move(changes));
                       });
}

// A page token is the kind of the next record, followed by its ID.
Result<ChangeFeed::MetadataPage> ChangeFeed::read_metadata(uint64_t reader, std::string_view page) {
  constexpr size_t kPageBytes = 512 << 10;
  RETURN_IF_ERROR(subscribe(reader).status());
  const auto first = page.empty() ? mvcc::SideKind() : static_cast<mvcc::SideKind>(page.front());
  MetadataPage out;
  for (const mvcc::SideKind kind : state::kMetadataKinds) {
    if (kind < first || !out.next.empty()) continue;
    replica_.keyspace().side().scan(kind, kind == first ? page.substr(1) : "",
                                    [&](std::string_view id, std::string_view payload) {
                                      if (out.metadata.size() < kPageBytes)
                                        state::append_metadata(out.metadata, kind, id, payload);
                                      else
                                        out.next.assign(1, static_cast<char>(kind)).append(id);
                                      return out.next.empty();
                                    });
  }
  return out;
}

void ChangeFeed::on_metadata_changed(mvcc::SideKind kind, std::string_view id) {
  if ((state::kind_bit(kind) & state::kAllMetadataKinds) == 0) return;
  journal_.push_back({replica_.state().applied() + 1, kind, std::string(id)});
  journal_bytes_ += sizeof(JournalEntry) + id.size();
  for (; journal_bytes_ > journal_bytes_max(); journal_.pop_front()) {
    journal_start_ = journal_.front().index;
    journal_bytes_ -= sizeof(JournalEntry) + journal_.front().id.size();
  }
}

std::optional<std::string> ChangeFeed::metadata_since(Index index) const {
  if (readers_.empty() || index.value == 0 || (index < journal_start_ && !PLANTED(kMetadataGap))) return std::nullopt;
  std::set<std::pair<mvcc::SideKind, std::string_view>> seen;
  std::string out;
  for (auto it = journal_.rbegin(); it != journal_.rend() && it->index > index; ++it) {
    if (!seen.emplace(it->kind, it->id).second) continue;
    if (out.size() > journal_bytes_max()) return std::nullopt;
    const std::string* payload = replica_.keyspace().side().find(it->kind, it->id);
    state::append_metadata(out, it->kind, it->id,
                           payload != nullptr ? std::optional<std::string_view>(*payload) : std::nullopt);
  }
  return out;
}

// A slow reader must not make the cluster run out of space. It loses its history, and seeds its standby again.
void ChangeFeed::tick() {
  if (readers_.empty()) return;
  mvcc::Keyspace& keyspace = replica_.keyspace();
  const bool scarce = space_.nearly_full();
  std::erase_if(readers_, [&](const auto& entry) {
    const Subscription& reader = entry.second;
    const bool delays_compaction = reader.pin != 0 && reader.revision < keyspace.compact_revision() &&
                                   replica_.now() - reader.ahead_of_compaction > io::kSecond;
    const bool drop = replica_.now() - reader.seen > kChangeReaderIdleMax || (scarce && delays_compaction);
    if (drop && reader.pin != 0) keyspace.unpin(reader.pin);
    return drop;
  });
  if (readers_.empty()) reset();
}

void ChangeFeed::reset() {
  for (const auto& [id, reader] : std::exchange(readers_, {}))
    if (reader.pin != 0) replica_.keyspace().unpin(reader.pin);
  replica_.keyspace().side().set_observer(nullptr);
  journal_.clear();
  journal_bytes_ = 0;
}

}  // namespace fairlead::node
