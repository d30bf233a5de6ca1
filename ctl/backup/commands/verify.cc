// Implements `snapshot verify`, which reads what a restore would read.
#include <cstdio>

#include "base/units.h"
#include "ctl/backup/commands/commands.h"
#include "ctl/backup/contents/contents.h"
#include "ctl/backup/format/replay.h"
#include "ctl/backup/history/retention.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/result_file.h"

namespace fairlead::ctl {
namespace {

using archive::format_time;
using archive::Generation;
using backup::Location;
using backup::Reason;

// Reads every generation to its end, and returns the last error.
Status verify_generations(archive::Catalog& catalog, const archive::Contents& contents,
                          const std::optional<backup::Key>& key) {
  const std::vector<Generation>& all = contents.archive.generations;
  Status result;
  for (const Generation& g : all) {
    if (g.base() == nullptr && g.problem.is_ok()) continue;
    const Result<archive::Replay> replay = archive::Replay::open(catalog, {g}, {.verify = true}, key);
    archive::Metadata metadata;
    Status status =
        replay.is_ok() ? replay->read([](const mvcc::KeyRecord&) { return Status(); }, &metadata).status() : g.problem;
    const std::string url = catalog.store().url(g.dir);
    if (backup::reason_of(status) == backup::Reason::kWrongKey && key && &g != &all.back()) {
      fprintf(stderr, "Warning: %s has another key, so only its checksums are verified\n", url.c_str());
      status = archive::verify_checksums(catalog, g);
    }
    printf("%s %s\n", url.c_str(),
           (status.is_ok() ? "is intact: " + g.window() : "failed: " + message_of(status)).c_str());
    if (archive::handover_to(contents, g).is_gap)
      fprintf(stderr, "Warning: there is a gap before %s\n", format_time(g.first_ms()).c_str());
    if (!status.is_ok()) result = status;
  }
  return result;
}

// Returns the result as JSON.
Result<std::string> verify_snapshot(backup::Store& store, const backup::Candidate& chosen,
                                    const std::optional<backup::Key>& key) {
  backup::NullSink discard;
  backup::SnapshotVerifier snapshot(discard);
  RETURN_IF_ERROR(backup::read_candidate(store, chosen, key, snapshot));
  printf("%s is intact: %s, SHA-256 %s\n", store.url(chosen.object).c_str(), format_bytes(snapshot.bytes()).c_str(),
         snapshot.sha256().c_str());
  return chosen.backup ? metadata_json(*chosen.backup, store, -1)
                       : metadata_json(store.url(chosen.object), snapshot.bytes(), snapshot.sha256());
}

Result<std::string> verify_location(const Location& location, const std::string& name,
                                    const std::optional<backup::Key>& key) {
  backup::Store& store = *location.store;
  archive::Catalog catalog(store);
  ASSIGN_OR_RETURN(const archive::Contents contents, archive::read_contents(catalog, location, name, unix_ms()));
  RETURN_IF_ERROR(verify_generations(catalog, contents, key));
  const std::vector<archive::Generation>& generations = contents.archive.generations;
  if (!contents.archive.unreadable.empty())
    return backup::failure(Reason::kAccessDenied, "cannot read " + store.url(contents.archive.unreadable.front()));
  const auto newest = std::ranges::find(contents.backups, false, &backup::Candidate::known_damaged);
  if (newest == contents.backups.end()) {
    if (std::ranges::none_of(generations, &archive::Generation::base))
      return backup::choose_backup(location, name).status();
    return "{\"generations\":" + std::to_string(generations.size()) + "}";
  }
  ASSIGN_OR_RETURN(const std::string result, verify_snapshot(store, *newest, key));
  for (const auto& [item, protection] : history::plan_retention(contents.inventory, true).protected_items) {
    const bool may_be_restored =
        protection == history::Protection::kLatest || protection == history::Protection::kConflict;
    if (!may_be_restored || &contents.backup(item) == &*newest) continue;
    backup::Candidate other = contents.backup(item);
    const Status status = verify_snapshot(store, other, key).status();
    if (backup::reason_of(status) != Reason::kWrongKey || !other.backup) {
      RETURN_IF_ERROR(status);
      continue;
    }
    fprintf(stderr, "Warning: %s has another key, so only its checksum is verified\n", store.url(other.object).c_str());
    RETURN_IF_ERROR(backup::verify_object(store, *other.backup));
    if (!other.backup->problem.empty())
      return backup::failure(other.backup->reason, store.url(other.object) + ": " + other.backup->problem);
  }
  for (const backup::Candidate& other : contents.backups)
    if (other.backup && !other.backup->problem.empty() && !other.known_damaged)
      return backup::failure(other.backup->reason, store.url(other.object) + ": " + other.backup->problem);
  return result;
}

}  // namespace

void verify_store(Context& c) {
  begin_result(c, Reason::kError);
  const Location location = location_argument(c, "verify");
  const Result<std::string> result = verify_location(location, c.text("name"), encryption_key(c));
  if (!result.is_ok()) fail_backup(result.status());
  write_result(*result);
}

}  // namespace fairlead::ctl
