// Implements `snapshot delete`. All URLs are validated before the first backup is removed.
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <map>
#include <set>

#include "ctl/backup/commands/commands.h"
#include "ctl/cli/result_file.h"

namespace fairlead::ctl {
namespace {

struct Directory {
  std::unique_ptr<backup::Store> store;
  std::string name;
  std::set<std::string> objects;  // to be removed
};

std::map<std::string, Directory> folders_by_url(Context& c) {
  std::map<std::string, Directory> out;
  for (const std::string& url : c.args()) {
    backup::Location location = open_location(c, url);
    const std::string object = backup::object_of(location.name), name = backup::dir_of(object);
    if (!backup::is_object_name(backup::base_name(object)))
      fail_backup(
          invalid_argument(url + " is not the URL of a single backup. `fairleadctl snapshot list` shows the URLs"));
    // With symbolic links, one local folder can have several names.
    const std::string path = location.store->url(name);
    std::error_code error;
    const std::string real = backup::is_url(path) ? path : std::filesystem::canonical(path, error).string();
    Directory& dir = out[error ? path : real];
    if (!dir.store) dir = {std::move(location.store), name, {}};
    dir.objects.insert(dir.name + backup::base_name(object));
  }
  return out;
}

Status check_one_remains(const Directory& dir) {
  ASSIGN_OR_RETURN(std::vector<backup::Backup> all, backup::list_backups(*dir.store, dir.name));
  std::erase_if(all, [&](const auto& b) { return b.is_damaged() || backup::dir_of(b.object) != dir.name; });
  std::string last;
  for (const backup::Backup& b : all)
    if (dir.objects.contains(b.object)) last = b.object;
  if (last.empty()) return {};
  for (auto b = all.rbegin(); b != all.rend(); ++b) {
    if (dir.objects.contains(b->object)) continue;
    if (b->reason == backup::Reason::kUnsupported) return {};  // only the later release that wrote it can verify it
    if (b->problem.empty()) RETURN_IF_ERROR(backup::verify_object(*dir.store, *b));
    if (b->problem.empty()) return {};
    fprintf(stderr, "%s is not a good backup: %s\n", dir.store->url(b->object).c_str(), b->problem.c_str());
  }
  return invalid_argument(
      dir.store->url(last) +
      " is the last good backup in its directory; nothing was removed. Save another one first, or use --force");
}

// A backup may have been copied to any directory, where unfinished files of other programs must not be removed.
bool is_backup_file(const Directory& dir, const std::string& name) {
  const std::string base = backup::base_name(name), object = base.substr(0, base.find('.')) + ".db.zst";
  return backup::dir_of(name) == dir.name && base.starts_with(object) && backup::is_object_name(object);
}

// Returns how many leftovers of interrupted saves were also removed.
Result<size_t> remove_from(const Directory& dir) {
  backup::Store& store = *dir.store;
  for (const std::string& object : dir.objects) {
    // Credentials that may delete an object need not be allowed to read it.
    const auto found = store.find(object);
    RETURN_IF_ERROR(backup::remove_backup(store, object));
    printf(found.is_ok() && !*found ? "%s does not exist\n" : "removed %s\n", store.url(object).c_str());
  }
  const backup::NameFilter filter = [&](const std::string& name) { return is_backup_file(dir, name); };
  ASSIGN_OR_RETURN(const auto left, backup::remove_leftovers(store, dir.name, time(nullptr), false, filter));
  for (const std::string& name : left) printf("removed %s (left by an interrupted save)\n", store.url(name).c_str());
  return left.size();
}

}  // namespace

void delete_backups(Context& c) {
  begin_result(c, backup::Reason::kError);
  if (c.args().empty()) fail_backup(invalid_argument("snapshot delete requires the URL of at least one backup"));
  const std::map<std::string, Directory> dirs = folders_by_url(c);
  if (!c.on("force"))
    for (const auto& [url, dir] : dirs)
      if (Status s = check_one_remains(dir); !s.is_ok()) fail_backup(s);
  size_t removed = 0, leftovers = 0;
  for (const auto& [url, dir] : dirs) {
    Result<size_t> left = remove_from(dir);
    if (!left.is_ok()) fail_backup(left.status());
    removed += dir.objects.size();
    leftovers += *left;
  }
  write_result("{\"removed\":" + std::to_string(removed) + ",\"leftOver\":" + std::to_string(leftovers) + "}");
}

}  // namespace fairlead::ctl
