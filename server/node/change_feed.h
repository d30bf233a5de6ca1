// Serves the change stream to replicators (docs/formats/change-stream.md).
//
// Keys come from MVCC history. Metadata has no history, so while there are readers, a journal lists the IDs of the
// records that change. For each reader, the member also delays freeing compacted revisions that it has yet to read.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "server/node/replica.h"
#include "server/node/space_monitor.h"

namespace fairlead::node {

constexpr size_t kChangeReadersMax = 64;
constexpr size_t kChangeReadBytesMax = 4 << 20;
constexpr size_t kJournalBytesMax = 16 << 20;  // also limits the metadata in one response
constexpr io::Nanos kChangeReaderIdleMax = 30 * io::kSecond;

class ChangeFeed {
 public:
  // proto/replication.proto describes the fields.
  struct Request {
    uint64_t reader = 0;
    mvcc::Position from;
    int64_t base_revision = 0;
    int64_t keys_only_to = 0;
    Index metadata_since;
    size_t bytes = 0;
    bool skip_limited_keys = false;
  };
  struct Changes {
    std::string records;
    mvcc::Position next;
    bool caught_up = false;
    std::optional<std::string> metadata;
  };
  struct MetadataPage {
    std::string metadata;
    std::string next;
  };
  using ReadDone = std::function<void(Result<Changes>)>;

  ChangeFeed(Replica& replica, const SpaceMonitor& space) : replica_(replica), space_(space) {}

  // Call these after a read barrier. `done` may run synchronously.
  void read(Request request, ReadDone done);
  Result<MetadataPage> read_metadata(uint64_t reader, std::string_view page);

  void tick();
  void reset();  // must be called before the keyspace is replaced

  size_t readers() const { return readers_.size(); }
  size_t journal_bytes() const { return journal_bytes_; }

 private:
  struct Subscription {
    io::Nanos seen = 0;
    io::Nanos ahead_of_compaction = 0;  // when it last needed no compacted revision
    mvcc::Keyspace::Pin pin = 0;
    int64_t revision = 0;
  };
  struct JournalEntry {
    Index index;
    mvcc::SideKind kind;
    std::string id;
  };

  Result<Subscription*> subscribe(uint64_t reader);
  Status keep_history(const Request& request);
  void read_segments(const Request& request, ReadDone done);
  void append(const Request& request, mvcc::KeyRecord record, std::string& out) const;
  void on_metadata_changed(mvcc::SideKind kind, std::string_view id);
  std::optional<std::string> metadata_since(Index index) const;
  size_t journal_bytes_max() const { return MemoryPlan{replica_.config.memory_bytes}.share(128, kJournalBytesMax); }

  Replica& replica_;
  const SpaceMonitor& space_;
  std::map<uint64_t, Subscription> readers_;
  size_t disk_reads_ = 0;
  std::deque<JournalEntry> journal_;
  size_t journal_bytes_ = 0;
  Index journal_start_;  // The journal has every change after this index.
};

}  // namespace fairlead::node
