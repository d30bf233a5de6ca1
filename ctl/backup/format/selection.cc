#include "ctl/backup/format/selection.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "base/backup_reason.h"
#include "base/join.h"
#include "ctl/backup/format/unpack.h"

namespace fairlead::backup {
namespace {

bool matches_any_name(const std::string& name) { return name.empty() || name == kAnyName; }

// Returns an empty list if the URL does not name an object.
Result<std::vector<Candidate>> one_object(const Location& location, const std::string& name) {
  std::vector<Candidate> out;
  if (location.name.empty()) return out;
  ASSIGN_OR_RETURN(const std::optional<Backup> backup, find_backup(*location.store, location.name));
  if (backup && !matches_any_name(name) && backup->manifest.name != name)
    return failure(Reason::kInvalidArgument,
                   location.url() + " is a backup of " + backup->manifest.name + ", not of " + name);
  if (backup) {
    out.push_back({backup->object, backup});
  } else if (matches_any_name(name)) {
    ASSIGN_OR_RETURN(const std::optional<Object> other, location.store->find(location.name));
    if (other) out.push_back({other->name, {}});
  }
  return out;
}

// Sorts oldest first, like in_folder(). The revisions in the names break ties.
Result<std::vector<Candidate>> full_snapshots(const Location& location) {
  ASSIGN_OR_RETURN(const std::vector<Object> objects, location.store->list(location.dir()));
  std::vector<Candidate> out;
  for (const Object& o : objects)
    if (full_snapshot_time(o.name)) out.push_back({o.name, {}});
  std::stable_sort(out.begin(), out.end(), [](const Candidate& a, const Candidate& b) {
    return full_snapshot_time(a.object) < full_snapshot_time(b.object);
  });
  return out;
}

Result<std::vector<Candidate>> in_folder(const Location& location, const std::string& name, bool has_archive) {
  ASSIGN_OR_RETURN(const std::vector<Backup> all, list_backups(*location.store, location.dir(), has_archive));
  if (all.empty() && matches_any_name(name)) return full_snapshots(location);
  std::vector<Candidate> out;
  for (const Backup& b : all)
    if (matches_any_name(name) || b.manifest.name == name) out.push_back({b.object, b, b.is_damaged()});
  return out;
}

// etcd-backup-restore uses one directory per cluster. Its older layout adds a subdirectory per full snapshot.
std::string name_of(const Candidate& one) {
  if (one.backup) return one.backup->manifest.name;
  const std::string dir = dir_of(one.object);
  return dir.substr(0, dir.rfind("/Backup-"));
}

Status check_names(const Location& location, const std::string& name, const std::vector<Candidate>& all) {
  std::set<std::string> names;
  for (const Candidate& one : all)
    if (!one.known_damaged) names.insert(name_of(one));
  if (names.empty())
    return failure(Reason::kNotFound, "there is no backup" + (matches_any_name(name) ? "" : " named " + name) + " in " +
                                          location.url() + (all.empty() ? "" : " that is not damaged") +
                                          ". Run `fairleadctl snapshot list` to see the available backups");
  if (names.size() == 1 || name == kAnyName) return {};
  return failure(Reason::kInvalidArgument, "there are backups with several names in " + location.url() + ": " +
                                               join(names, ", ") + ". Choose one");
}

}  // namespace

std::optional<int64_t> full_snapshot_time(const std::string& object) {
  constexpr std::string_view kKind = "Full";
  const std::string name = base_name(object);
  if (!name.starts_with(kKind)) return {};
  std::string_view rest = std::string_view(name).substr(kKind.size());
  int64_t number = 0;
  for (int field = 0; field < 3; field++) {
    if (!rest.starts_with('-')) return {};
    const auto [end, error] = std::from_chars(rest.data() + 1, rest.data() + rest.size(), number);
    if (error != std::errc()) return {};
    rest.remove_prefix(static_cast<size_t>(end - rest.data()));
  }
  if (rest.ends_with(".final")) rest = rest.substr(0, rest.rfind('.'));
  if (!rest.empty() && rest != ".gz" && rest != ".zlib" && rest != ".Z") return {};
  return number;
}

Result<std::vector<Candidate>> candidates(const Location& location, const std::string& name, bool has_archive) {
  ASSIGN_OR_RETURN(std::vector<Candidate> all, one_object(location, name));
  if (!all.empty()) return all;
  ASSIGN_OR_RETURN(all, in_folder(location, name, has_archive));
  if (!has_archive || !std::ranges::all_of(all, &Candidate::known_damaged))
    RETURN_IF_ERROR(check_names(location, name, all));
  std::reverse(all.begin(), all.end());
  return all;
}

Result<Candidate> choose_backup(const Location& location, const std::string& name) {
  ASSIGN_OR_RETURN(const std::vector<Candidate> all, candidates(location, name));
  return *std::find_if(all.begin(), all.end(), [](const Candidate& one) { return !one.known_damaged; });
}

Status read_candidate(Store& store, const Candidate& chosen, const std::optional<Key>& key, Sink& to) {
  if (chosen.backup) return read_backup(store, *chosen.backup, key, to);
  if (full_snapshot_time(chosen.object) && base_name(chosen.object).find(".Z") != std::string::npos)
    return failure(
        Reason::kUnsupported,
        store.url(chosen.object) + " uses LZW compression, which is not supported: take a snapshot with gzip or zlib");
  const std::unique_ptr<Sink> unpacked = unpack(key, to);
  const Status status = store.get(chosen.object, *unpacked);
  return status.is_ok() ? unpacked->finish() : status;
}

}  // namespace fairlead::backup
