// Encodes and decodes the blocks that change files consist of. docs/formats/archive.md specifies them.
#pragma once

#include <optional>
#include <string>

#include "base/backup_key/key.h"
#include "base/backup_reason.h"
#include "ctl/backup/store/store.h"
#include "ctl/stream/cluster.h"
#include "server/state/batch.h"

namespace fairlead::archive {

using backup::Reason;
using replicator::ClusterStatus;

struct Header {
  uint64_t generation = 0;
  uint64_t sequence = 0;  // counts from 1 in each generation
  // Between these Unix times, consistent points are at most a second apart. Both are 0 if the block has none.
  int64_t from_ms = 0, to_ms = 0;
  int64_t first_revision = 0;   // the revision at from_ms
  std::string previous = {};    // the hash of the preceding block
  std::string key_id = {};      // empty without encryption
  ClusterStatus position = {};  // the source as of the last entry
};

struct Block {
  Header header;
  std::string_view payload, hash;  // views of the encoded block
  std::string_view bytes;          // all of it
};

struct Entry {
  int64_t time_ms = 0;  // The source had committed the batch by this Unix time.
  state::Batch batch;
};

void append_entry(std::string& entries, const Entry& entry);
Result<std::string> encode_block(const Header& header, std::string_view entries, const std::optional<backup::Key>& key);

// Removes a block from the front of `bytes` and verifies its hash, which needs no key.
Result<Block> take_block(std::string_view& bytes);

using EntryVisitor = std::function<Result<bool>(const Entry&)>;  // returns whether to continue
Result<bool> for_each_entry(const Block& block, const std::optional<backup::Key>& key, const EntryVisitor& visit);

Result<std::string> read_object(backup::Store& store, const std::string& name);
// Succeeds if the object already exists with this content, as it may after a lost response.
Status write_object(backup::Store& store, const std::string& name, std::string_view bytes);

}  // namespace fairlead::archive
