#include "ctl/backup/choice.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "ctl/backup/reason.h"
#include "ctl/backup/unpack.h"

namespace fairlead::backup {
namespace {

bool takes_any(const std::string& name) { return name.empty() || name == kAnyName; }

// Returns an empty list if the URL does not name an object.
Result<std::vector<Chosen>> one_object(const Place& place, const std::string& name) {
  std::vector<Chosen> out;
  if (place.name.empty()) return out;
  ASSIGN_OR_RETURN(const std::optional<Backup> ours, find_backup(*place.store, place.name));
  if (ours && !takes_any(name) && ours->manifest.name != name)
    return failure(Reason::kInvalidArgument,
                   place.url() + " is a backup of " + ours->manifest.name + ", not of " + name);
  if (ours) {
    out.push_back({ours->object, ours});
  } else if (takes_any(name)) {
    ASSIGN_OR_RETURN(const std::optional<Object> other, place.store->find(place.name));
    if (other) out.push_back({other->name, {}});
  }
  return out;
}

// Sorts oldest first, like in_folder(). The revisions in the names break ties.
Result<std::vector<Chosen>> full_snapshots(const Place& place) {
  ASSIGN_OR_RETURN(const std::vector<Object> objects, place.store->list(place.folder()));
  std::vector<Chosen> out;
  for (const Object& o : objects)
    if (full_snapshot_time(o.name)) out.push_back({o.name, {}});
  std::stable_sort(out.begin(), out.end(), [](const Chosen& a, const Chosen& b) {
    return full_snapshot_time(a.object) < full_snapshot_time(b.object);
  });
  return out;
}

Result<std::vector<Chosen>> in_folder(const Place& place, const std::string& name) {
  ASSIGN_OR_RETURN(const std::vector<Backup> all, list_backups(*place.store, place.folder()));
  if (all.empty() && takes_any(name)) return full_snapshots(place);
  std::vector<Chosen> out;
  for (const Backup& b : all)
    if (takes_any(name) || b.manifest.name == name) out.push_back({b.object, b, b.is_damaged()});
  return out;
}

// etcd-backup-restore uses one directory per cluster. Its older layout adds a subdirectory per full snapshot.
std::string name_of(const Chosen& one) {
  if (one.backup) return one.backup->manifest.name;
  const std::string folder = folder_of(one.object);
  return folder.substr(0, folder.rfind("/Backup-"));
}

Status check_names(const Place& place, const std::string& name, const std::vector<Chosen>& all) {
  std::set<std::string> names;
  for (const Chosen& one : all)
    if (!one.unfit) names.insert(name_of(one));
  if (names.empty())
    return failure(Reason::kNotFound, "there is no backup" + (takes_any(name) ? "" : " named " + name) + " in " +
                                          place.url() + (all.empty() ? "" : " that is not damaged") +
                                          ". Run `fairleadctl snapshot list` to see the available backups");
  if (names.size() == 1 || name == kAnyName) return {};
  std::string list;
  for (const std::string& one : names) list += (list.empty() ? "" : ", ") + one;
  return failure(Reason::kInvalidArgument,
                 "there are backups with several names in " + place.url() + ": " + list + ". Choose one");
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

Result<std::vector<Chosen>> candidates(const Place& place, const std::string& name) {
  ASSIGN_OR_RETURN(std::vector<Chosen> all, one_object(place, name));
  if (!all.empty()) return all;
  ASSIGN_OR_RETURN(all, in_folder(place, name));
  RETURN_IF_ERROR(check_names(place, name, all));
  std::reverse(all.begin(), all.end());
  return all;
}

Result<Chosen> choose_backup(const Place& place, const std::string& name) {
  ASSIGN_OR_RETURN(const std::vector<Chosen> all, candidates(place, name));
  return *std::find_if(all.begin(), all.end(), [](const Chosen& one) { return !one.unfit; });
}

Status read_chosen(Store& store, const Chosen& chosen, const std::optional<Key>& key, Sink& to) {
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
