// Key directories of all segments as one sequence in order of (key, position), dead records left out: no value is read.
// Blocking.
#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/storage/dead_list.h"
#include "server/storage/store_core.h"

namespace fairlead::storage {

class DirectoryMerge {
  struct Source {
    std::unique_ptr<SegmentReader::DirectoryCursor> cursor;
    DeadList dead;
  };
  struct Head {  // the current entry of a source
    std::string_view key;
    size_t source = kNone;
  };
  static constexpr size_t kNone = SIZE_MAX;

 public:
  Status add(io::Disk& disk, const std::string& dir, const SegmentList::Segment& segment) {
    Source s;
    ASSIGN_OR_RETURN(s.dead, read_dead_list(disk, dir, segment.info.dead, segment.reader->damages()));
    s.cursor = segment.reader->directory();
    sources_.push_back(std::move(s));
    if (sources_.size() > leaves()) grow();
    return advance(sources_.size() - 1);
  }
  bool at_end() const { return tree_[1].source == kNone; }
  std::string_view key() const { return tree_[1].key; }
  const mvcc::RecordMeta& meta() const { return sources_[tree_[1].source].cursor->meta(); }
  Status next() { return advance(tree_[1].source); }

 private:
  size_t leaves() const { return tree_.size() / 2; }
  // Segments are in revision order, so of two equal keys the left one has the earlier position.
  void update(size_t node) {
    const Head &left = tree_[2 * node], &right = tree_[2 * node + 1];
    const bool take_right = left.source == kNone || (right.source != kNone && right.key < left.key);
    tree_[node] = tree_[2 * node + take_right];
  }
  void grow() {
    const size_t before = leaves();
    tree_.resize(4 * before);
    std::copy_n(&tree_[before], before, &tree_[leaves()]);
    for (size_t node = leaves() - 1; node > 0; --node) update(node);
  }
  Status advance(size_t i) {
    Source& s = sources_[i];
    Result<bool> more = s.cursor->next();
    while (more.is_ok() && *more && !s.dead.empty() && contains(s.dead, place_of(s.cursor->meta().position)))
      more = s.cursor->next();
    tree_[leaves() + i] = more.is_ok() && *more ? Head{s.cursor->key(), i} : Head();
    for (size_t node = (leaves() + i) / 2; node > 0; node /= 2) update(node);
    return more.status();
  }
  std::vector<Source> sources_;
  // A tournament tree: node 1 is the root, node n is the smaller of 2n and 2n + 1, and the sources are the leaves.
  std::vector<Head> tree_ = std::vector<Head>(2);
};

}  // namespace fairlead::storage
