// Finds the generations of an archive in a store, and reads their blocks in order.
//
// A generation is a directory with one chain of blocks: a base backup, and then every change. It needs no other files.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "ctl/backup/format/block.h"

namespace fairlead::archive {

// One block, or several that were merged. Header describes the fields.
struct File {
  std::string name;
  uint64_t first = 0, last = 0;  // sequence numbers
  int64_t first_revision = 0, last_revision = 0;
  int64_t from_ms = 0, to_ms = 0;
  uint64_t bytes = 0;
  bool merged = false;
  // These come from the header, so the name of a merged file does not have them. The newest file is never merged.
  std::string key_id = {};
  int64_t oldest_revision = 0;
  Ancestry ancestry = {};
  uint64_t epoch = 0;  // how often the source was restored or replaced without getting a new timeline
  uint64_t keys = 0, users = 0;
  bool has_v2_writes = false;
};

struct Generation {
  std::string root;  // PREFIX/NAME/
  std::string dir;
  uint64_t number = 0, timeline = 0;
  std::vector<File> files = {};              // consecutive from block 1
  Status problem = {};                       // why the chain ends before the last object: damage, or a failed read
  std::vector<std::string> redundant = {};   // objects whose blocks are also in a merged file
  std::vector<backup::Object> objects = {};  // all change files
  // Markers are small objects whose names say what an archiver has seen.
  std::vector<std::string> markers = {};
  int64_t demoted_ms = 0;  // when the source was last seen demoted, or 0
  bool disputed = false;   // A primary with the same timeline had other data.

  std::string name() const { return backup::base_name(root.substr(0, root.size() - 1)); }
  Ancestry ancestry() const;
  const File* base() const;  // Returns the file that completes the base backup, or null.
  // These describe the recoverable window, and need a base.
  int64_t first_revision() const { return base()->first_revision; }
  // The base backup may have the keys of earlier revisions, but not their metadata.
  int64_t oldest_revision() const;
  int64_t last_revision() const { return files.back().last_revision; }
  int64_t first_ms() const { return base()->from_ms; }
  int64_t last_ms() const;
  std::string window() const;
  int64_t covered_ms() const;  // omits long interruptions and jumps of the clock
  uint64_t bytes() const;
  // Returns the times before and after each interruption of the consistent points.
  std::vector<std::pair<int64_t, int64_t>> interruptions() const;
};

// PREFIX/NAME/timelines/<timeline>.json
struct TimelineRecord {
  std::string root, name;
  Ancestry ancestry;
  int64_t stored_at = 0;
};
Status write_timeline_record(backup::Store& store, const std::string& root, const Ancestry& ancestry);

// These write markers. The first does nothing if the generation has no point since its last demotion.
Status write_demotion(backup::Store& store, const Generation& generation, int64_t now_ms);
Status write_dispute(backup::Store& store, const Generation& generation);

struct Listing {
  std::vector<Generation> generations;  // oldest first; of several archives, the most recently written is last
  std::vector<TimelineRecord> records;
  std::vector<std::string> unreadable;  // records, and folders other than generations
};
// Keeps the archive with this name, or all of them with "*". An empty name must be unambiguous.
Status select_archive(Listing& listing, const std::string& name);

std::string generation_dir(const std::string& root, uint64_t number, uint64_t timeline);
std::string file_name(const File& file);  // without the directory
std::string format_time(int64_t unix_ms);

// Returns the preceding generation of the same archive and timeline that has a base, or null. `next` is in `all`.
const Generation* predecessor(const std::vector<Generation>& all, const Generation& next);
// Just after a base backup, the generation that it replaces may have later writes.
bool outlasts(const Generation& before, const Generation& next);

// Not thread-safe. It caches what it has read from the files.
class Catalog {
 public:
  explicit Catalog(backup::Store& store) : store_(store) {}

  backup::Store& store() const { return store_; }
  // Fails only if the store is unreachable or `dir` cannot be listed. A file that cannot be read is a generation's problem.
  Result<Listing> list(const std::string& dir);
  Result<std::vector<Generation>> load(const std::string& dir);  // only the generations

 private:
  Result<Listing> list_once(const std::string& dir);
  Status add_record(const backup::Object& object, Listing& listing);
  Status link_files(Generation& generation);
  Result<File> inspect(const Generation& generation, File file, const backup::Object& object);

  backup::Store& store_;
  std::map<std::string, File> known_, seen_;  // by name, size and modification time
  std::map<std::string, TimelineRecord> records_;
  std::set<std::string> known_problems_;
};

// Verifies the chain while it reads, and tolerates concurrent merges.
class Cursor {
 public:
  using Visitor = std::function<Result<bool>(const Block&)>;  // returns whether to continue

  // With `use_parts`, a merged file that cannot be read is replaced by its parts if the store still has them.
  Cursor(Catalog& catalog, Generation generation, uint64_t sequence, bool use_parts = false)
      : catalog_(catalog), generation_(std::move(generation)), next_(sequence), use_parts_(use_parts) {}

  Generation& generation() { return generation_; }  // may be replaced with a newer listing
  bool at_end() const { return generation_.files.empty() || next_ > generation_.files.back().last; }
  Result<bool> read_file(const Visitor& visit);  // Reads to the end of the current file.
  Status read_to(uint64_t last, const Visitor& visit);

 private:
  std::optional<File> next_file() const;
  Result<bool> read_blocks(const File& file, std::string_view bytes, const Visitor& visit, Status& damage);

  Catalog& catalog_;
  Generation generation_;
  uint64_t next_;
  const bool use_parts_;
  std::set<std::string> damaged_;  // merged files
  Status damage_;                  // of the last of those
  std::string previous_;
};

Status verify_checksums(Catalog& catalog, const Generation& generation);  // It needs no key.

// Returns the header that the generation's next block starts from.
Result<Header> continuation(Catalog& catalog, const Generation& generation);

}  // namespace fairlead::archive
