#include "ctl/backup/archiver/maintenance.h"

#include <algorithm>
#include <set>
#include <span>

namespace fairlead::archive {

namespace {

constexpr uint64_t kMergedBytesMax = 32 << 20;
constexpr uint64_t kMergeFactor = 16, kMergedBlocksMax = 4096;

// Returns the last block of the largest aligned group that has `sequence` and ends before `newest`, or 0.
uint64_t group_end(uint64_t sequence, uint64_t newest) {
  for (uint64_t size = kMergedBlocksMax; size > 1; size /= kMergeFactor)
    if (const uint64_t end = (sequence + size - 1) / size * size; end < newest) return end;
  return 0;
}

Status write_merged(Catalog& catalog, const Generation& generation, File merged) {
  std::string bytes;
  RETURN_IF_ERROR(Cursor(catalog, generation, merged.first).read_to(merged.last, [&](const Block& block) {
    bytes += block.bytes;
    return true;
  }));
  merged.bytes = bytes.size();
  merged.merged = true;
  return write_object(catalog.store(), generation.dir + file_name(merged), bytes);
}

}  // namespace

Status remove_merged_parts(Catalog& catalog, const Generation& generation) {
  const File* verified = nullptr;
  for (const std::string& part : generation.redundant) {
    const uint64_t first = std::stoull(backup::base_name(part));
    const File& file = *std::ranges::lower_bound(generation.files, first, {}, &File::last);
    if (std::exchange(verified, &file) != &file)
      RETURN_IF_ERROR(Cursor(catalog, generation, file.first).read_to(file.last, [](const Block&) { return true; }));
    RETURN_IF_ERROR(catalog.store().remove(part));
  }
  return {};
}

Status merge_files(Catalog& catalog, const Generation& generation) {
  for (std::span<const File> rest = generation.files; !rest.empty();) {
    File merged = rest.front();
    const uint64_t end = group_end(merged.first, rest.back().first);
    size_t count = 1;
    for (; count < rest.size(); ++count) {
      const File& next = rest[count];
      if (next.last > end || next.from_ms != merged.to_ms || merged.bytes + next.bytes > kMergedBytesMax) break;
      merged.last = next.last;
      merged.last_revision = next.last_revision;
      merged.to_ms = next.to_ms;
      merged.bytes += next.bytes;
    }
    if (end != 0 && (count > 1 || !merged.merged)) RETURN_IF_ERROR(write_merged(catalog, generation, merged));
    rest = rest.subspan(count);
  }
  return {};
}

std::vector<const Generation*> expired_generations(const Contents& contents, int64_t window_ms, int64_t now_ms) {
  std::set<size_t> kept;
  for (const RetainedLine& line : lines_to_retain(contents.inventory, false, now_ms)) {
    if (line.latest) kept.insert(*line.latest);
    int64_t covered_ms = 0, end_ms = 0;
    for (auto i = line.items.rbegin(); i != line.items.rend(); ++i) {
      const Generation& g = contents.generation(*i);
      if (covered_ms < window_ms || g.last_ms() >= end_ms - window_ms) kept.insert(*i);
      if (g.problem.is_ok()) covered_ms += g.covered_ms();
      if (end_ms == 0) end_ms = g.last_ms();
    }
  }
  std::vector<const Generation*> expired;
  for (size_t i = 0; i < contents.archive.generations.size(); ++i)
    if (!kept.contains(i)) expired.push_back(&contents.generation(i));
  return expired;
}

std::vector<const TimelineRecord*> expired_records(const Contents& contents, int64_t now_ms) {
  const Inventory& inventory = contents.inventory;
  std::vector<const TimelineRecord*> expired;
  for (const TimelineRecord& record : contents.archive.records) {
    const uint64_t id = state::timeline_of(record.ancestry);
    // The record also shows that the timeline's parent has ended.
    const auto refers = [&](const Item& item) {
      return item.timeline == id || inventory.is_ancestor(item.timeline, id);
    };
    if (inventory.has_ended(id, now_ms) && std::ranges::none_of(inventory.items, refers)) expired.push_back(&record);
  }
  return expired;
}

backup::KeptBy retention_by_line(const backup::Store& store, Listing archive, const backup::Retention& rules,
                                 int64_t now_ms) {
  return [&store, archive = std::move(archive), rules, now_ms](const std::vector<backup::Backup>& backups,
                                                               const std::vector<backup::Backup>& damaged) {
    std::vector<backup::Candidate> candidates;
    candidates.reserve(backups.size() + damaged.size());
    for (const backup::Backup& b : backups) candidates.push_back({b.object, b});
    for (const backup::Backup& b : damaged) candidates.push_back({b.object, b, true});
    const Contents contents = make_contents(store, archive, candidates);
    const size_t first = archive.generations.size();
    std::vector<std::vector<std::string>> kept(backups.size());
    for (RetainedLine& line : lines_to_retain(contents.inventory, true, now_ms)) {
      std::erase_if(line.items, [&](size_t i) { return i - first >= backups.size(); });
      std::vector<backup::Backup> own;
      own.reserve(line.items.size());
      for (const size_t i : line.items) own.push_back(backups[i - first]);
      const std::vector<std::vector<std::string>> by_rules = backup::retention_by_time(rules)(own, {});
      for (size_t i = 0; i < own.size(); ++i)
        if (!by_rules[i].empty()) kept[line.items[i] - first] = by_rules[i];
      if (line.latest && kept[*line.latest - first].empty()) kept[*line.latest - first] = {"latest of its history"};
    }
    return kept;
  };
}

Status remove_generation(backup::Store& store, const Generation& generation) {
  if (generation.objects.front().unreadable) return generation.problem;
  for (auto object = generation.objects.rbegin(); object != generation.objects.rend(); ++object)
    RETURN_IF_ERROR(store.remove(object->name));
  return {};
}

}  // namespace fairlead::archive
