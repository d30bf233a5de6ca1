#include "ctl/backup/contents/contents.h"

#include <algorithm>
#include <set>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"

namespace fairlead::archive {

namespace {

Item item_of(const backup::Store& store, const Generation& g) {
  Item item{
      .url = store.url(g.dir), .timeline = g.timeline, .complete = g.base() != nullptr, .broken = !g.problem.is_ok()};
  item.stored_at = g.objects.back().changed;
  item.demoted_ms = g.demoted_ms;
  item.disputed = g.disputed;
  // Without a readable end, only the store's clock tells how long it was written to.
  item.last_ms = item.broken ? (item.stored_at + 1) * 1000 : g.last_ms();
  if (!item.complete) return item;
  item.first_revision = g.oldest_revision();
  item.last_revision = g.last_revision();
  item.first_ms = g.first_ms();
  const File& last = g.files.back();
  item.epoch = last.epoch;
  item.keys = last.keys;
  item.users = last.users;
  item.has_v2_writes = last.has_v2_writes;
  item.latest_ms = g.last_ms();
  for (const File& file : g.files) item.latest_ms = std::max(item.latest_ms, file.to_ms);
  if (item.broken) item.last_ms = std::max(g.last_ms(), item.stored_at * 1000);
  return item;
}

Item item_of(const backup::Store& store, const backup::Candidate& candidate) {
  Item item{.url = store.url(candidate.object), .snapshot = true, .complete = !candidate.known_damaged};
  if (!candidate.backup) {
    item.last_ms = backup::full_snapshot_time(candidate.object).value_or(0) * 1000;
    return item;
  }
  const backup::Manifest& m = candidate.backup->manifest;
  item.timeline = m.ancestry.timeline();
  item.confirmed = m.confirmed;
  item.keys = m.keys;
  item.users = m.users;
  item.has_v2_writes = m.has_v2_writes;
  item.first_revision = item.last_revision = m.revision;
  item.first_ms = item.last_ms = m.created * 1000 + m.created_millis;
  item.stored_at = candidate.backup->stored_at;
  return item;
}

}  // namespace

Contents make_contents(const backup::Store& store, Listing archive, std::vector<backup::Candidate> backups,
                       int64_t now_ms) {
  Contents contents{std::move(archive), std::move(backups), history::Inventory(now_ms)};
  history::Inventory& inventory = contents.inventory;
  for (const TimelineRecord& record : contents.archive.records)
    inventory.add_timeline(record.ancestry, record.stored_at);
  for (const Generation& g : contents.archive.generations) {
    inventory.add(item_of(store, g));
    inventory.add_timeline(g.ancestry());
  }
  for (const backup::Candidate& candidate : contents.backups) {
    inventory.add(item_of(store, candidate));
    if (candidate.backup) inventory.add_timeline(candidate.backup->manifest.ancestry);
  }
  return contents;
}

Result<Listing> read_archives(Catalog& catalog, const backup::Location& location, const std::string& name) {
  // Reading a single backup needs no permission to list the bucket.
  if (!location.name.empty()) {
    const auto object = location.store->find(location.name);
    if (backup::reason_of(object.status()) == Reason::kUnreachable) return object.status();
    if (object.is_ok() && *object) return Listing();
  }
  ASSIGN_OR_RETURN(Listing listing, catalog.list(location.dir()));
  RETURN_IF_ERROR(select_archive(listing, name));
  return listing;
}

Result<Contents> read_contents(Catalog& catalog, const backup::Location& location, const std::string& name,
                               int64_t now_ms, uint64_t timeline) {
  ASSIGN_OR_RETURN(Listing listing, read_archives(catalog, location, name));
  Result<std::vector<backup::Candidate>> backups = backup::candidates(location, name, !listing.generations.empty());
  if (backups.code() != Code::kNotFound) RETURN_IF_ERROR(backups.status());
  Contents contents = make_contents(*location.store, std::move(listing),
                                    backups.is_ok() ? *backups : std::vector<backup::Candidate>(), now_ms);
  for (const std::string& path : contents.archive.unreadable) {
    // Backups repeat what the record of their timeline says.
    const auto is_its_record = [&](uint64_t id) {
      return contents.inventory.is_recorded(id) && path.ends_with("/" + hex(id) + ".json");
    };
    const bool may_hide_timeline = timeline == 0 && path.find("/timelines/") != std::string::npos &&
                                   std::ranges::none_of(contents.inventory.timelines(), is_its_record);
    if (may_hide_timeline || path.ends_with("/archive/"))
      return failure(Reason::kAccessDenied,
                     "cannot read " + location.store->url(path) +
                         ", so it is unknown which backup is the latest. Check its permissions and "
                         "content, or pass the URL of the backup that you want");
  }
  return contents;
}

// Returns how far the line is covered by a generation of one of its timelines. The revisions that a bump skips never existed.
static int64_t covered_by(const Generation& generation, const Ancestry& line) {
  int64_t covered = std::min(generation.last_revision(), line.last_revision_of(generation.timeline));
  bool is_later = false;
  for (const Branch& branch : line.branches()) {
    if (is_later && covered >= branch.branch_revision)
      covered = std::max(branch.start_revision, branch.branch_revision);
    is_later = is_later || branch.id == generation.timeline;
  }
  return covered;
}

Handover handover_to(const Contents& contents, const Generation& next) {
  if (next.base() == nullptr) return {};
  const Ancestry line = contents.inventory.ancestry(next.timeline);
  for (Ancestry rest = line; !rest.empty(); rest = rest.of_parent()) {
    const Generation* before = nullptr;
    for (const Generation* g = contents.archive.generations.data(); g != &next; ++g)
      if (g->root == next.root && g->timeline == rest.timeline() && g->base() != nullptr &&
          line.contains(g->timeline, g->oldest_revision()))
        before = g;
    if (before == nullptr) continue;
    if (before->timeline != next.timeline && PLANTED(kGapHidden)) break;
    const int64_t covered = covered_by(*before, line);
    if (covered >= next.first_revision()) return {before};
    const bool has_history = next.files.back().oldest_revision != 0 && next.oldest_revision() <= covered + 1;
    return {before, !has_history, has_history};
  }
  return {};
}

}  // namespace fairlead::archive
