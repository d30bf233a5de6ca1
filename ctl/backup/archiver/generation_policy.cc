#include "ctl/backup/archiver/generation_policy.h"

#include <algorithm>

namespace fairlead::archive {

const Generation* newest_on(const std::vector<Generation>& all, uint64_t timeline) {
  for (auto g = all.rbegin(); g != all.rend(); ++g)
    if (g->timeline == timeline && (g->base() != nullptr || !g->problem.is_ok())) return &*g;
  return nullptr;
}

bool GenerationPolicy::reload_key() {
  const std::string previous = key_id();
  if (options_.read_key) key_ = options_.read_key();
  return key_id() != previous;
}

Status GenerationPolicy::check_encryption(const std::vector<Generation>& all, uint64_t timeline) const {
  const Generation* newest = nullptr;
  for (const Generation& g : all)
    if (!g.files.empty() && !g.files.back().merged &&
        (newest == nullptr || newest->timeline != timeline || g.timeline == timeline))
      newest = &g;
  if (key_ || options_.unencrypted || newest == nullptr || newest->files.back().key_id.empty()) return {};
  return invalid_argument(catalog_.store().url(newest->dir) +
                          " is encrypted, but --encryption-key-file is missing. Pass the key, or pass --unencrypted to "
                          "continue this archive without encryption");
}

Result<std::optional<Header>> GenerationPolicy::next_block(const Generation& generation) {
  const Result<Header> next = generation.problem.is_ok() ? continuation(catalog_, generation) : generation.problem;
  if (backup::reason_of(next.status()) == Reason::kUnreachable) return next.status();
  if (!next.is_ok() && next.code() != Code::kDataLoss && std::exchange(replaced_unreadable_, true))
    return next.status();
  if (next.is_ok() && next->key_id == key_id() && !generation.files.back().merged) return std::optional(*next);
  session_.env.log(!next.is_ok()                    ? std::string(next.status().message())
                   : generation.files.back().merged ? "the last change files were removed"
                   : key_                           ? "the encryption key has changed"
                                                    : "warning: the archive continues without encryption");
  unusable_ = generation.dir;
  return std::optional<Header>();
}

// The size limit bounds the time of a restore.
bool GenerationPolicy::needs_base(const Generation& generation, const std::string& key_id) {
  constexpr uint64_t kChangeBytesMin = 1 << 30, kChangesPerBase = 4;
  if (!generation.problem.is_ok()) {
    session_.report(generation.problem);
    return generation.problem.code() == Code::kDataLoss || !std::exchange(replaced_unreadable_, true);
  }
  replaced_unreadable_ = false;
  if (is_unusable(generation.dir) || key_id != this->key_id()) return true;
  uint64_t base_bytes = 0;
  for (const File* file = generation.files.data(); file <= generation.base(); ++file) base_bytes += file->bytes;
  const bool changed = generation.last_revision() != generation.first_revision();
  return (changed && generation.covered_ms() >= options_.base_interval_ms) ||
         generation.bytes() - base_bytes > std::max(kChangeBytesMin, kChangesPerBase * base_bytes);
}

Header GenerationPolicy::first_block(const std::vector<Generation>& all, const ClusterStatus& source) const {
  Header first{.generation = all.empty() ? 1 : all.back().number + 1, .sequence = 1};
  *first.position.mutable_timelines() = source.timelines();
  *first.position.mutable_ancestry() = source.ancestry();
  first.position.set_compact_revision(-1);
  // The timeline is the same, so only the epoch tells readers that the earlier generations have another history.
  for (const Generation& g : all)
    if (g.timeline == replicator::timeline_of(source) && !g.files.empty())
      first.position.set_epoch(std::max(first.position.epoch(), g.files.back().epoch + (g.dir == diverged_ ? 1 : 0)));
  return first;
}

void GenerationPolicy::on_base_started(const std::string& dir) {
  if (is_unusable(dir)) unusable_.clear();  // The store was emptied.
}

}  // namespace fairlead::archive
