#include "server/import/placeholder.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <vector>

#include "base/text.h"
#include "server/bolt/placeholder.h"
#include "server/import/rewrite.h"
#include "server/io/files.h"

namespace fairlead::import {
namespace {

constexpr char kRecordName[] = "/etcd-files.json";
constexpr char kAsideName[] = "/etcd-before-import";
constexpr char kTemporaryPlaceholder[] = "db.tmp.placeholder";  // etcd removes db.tmp* when it starts.
constexpr size_t kTextBytesMax = 4096;
constexpr uint64_t kRecordFormat = 1;
constexpr std::string_view kStoreLabel = "\nStore ID: ";

std::string placeholder_text(StoreId store) {
  return std::string(bolt::kPlaceholderFirstLine) +
         "\n"
         "Fairlead's data is outside member/, beside a file named manifest. etcd cannot read it. This file makes etcd\n"
         "fail at startup, because etcd would otherwise serve outdated data or none at all. Do not delete it.\n"
         "\n"
         "To continue with Fairlead, start Fairlead again. Nothing has been lost.\n"
         "To return to etcd with all writes, stop all members and run this on the most advanced one:\n"
         "    fairleadctl snapshot save --data-dir DATA_DIRECTORY snapshot.db\n"
         "Then restore that file on every member with etcd's own etcdutl. See \"Back to etcd\" in Fairlead's "
         "manual.\n" +
         std::string(kStoreLabel) + hex(store.value) + "\n";
}

std::string etcd_wal_dir(const std::string& dir, const std::string& wal_dir) {
  return wal_dir.empty() ? dir + "/member/wal" : wal_dir;
}

// The files of one of etcd's directories, and where they go.
struct Move {
  std::string from;
  std::string to;
  std::vector<std::string> names;
};

Result<std::vector<std::string>> list_if_present(io::Disk& disk, const std::string& dir) {
  if (!disk.exists(dir)) return std::vector<std::string>();
  return disk.list(dir);
}

// Plans a move into the directories with the given name. The database is the first file of the first move.
Result<std::vector<Move>> plan_moves(io::Disk& disk, const std::string& dir, const std::string& wal_dir,
                                     const std::string& aside) {
  Move snap{dir + "/member/snap", dir + aside + "/member/snap", {}};
  ASSIGN_OR_RETURN(snap.names, list_if_present(disk, snap.from));
  std::erase_if(snap.names, [](const std::string& name) { return name == "db" || name == kTemporaryPlaceholder; });
  if (database_file(disk, dir) == DatabaseFile::kEtcd) snap.names.insert(snap.names.begin(), "db");
  Move wal{etcd_wal_dir(dir, wal_dir), wal_dir.empty() ? dir + aside + "/member/wal" : wal_dir + aside, {}};
  ASSIGN_OR_RETURN(wal.names, list_if_present(disk, wal.from));
  std::erase_if(wal.names, [](const std::string& name) {
    return !name.ends_with(".wal") && !name.ends_with(".tmp") && !name.ends_with(".broken");
  });
  return std::vector<Move>{std::move(snap), std::move(wal)};
}

bool would_replace_a_file(io::Disk& disk, const Move& move) {
  return std::ranges::any_of(move.names, [&](const std::string& name) { return disk.exists(move.to + "/" + name); });
}

std::string aside_name(int number) { return kAsideName + (number == 1 ? "" : "-" + std::to_string(number)); }

// Creates `path`, which is below `base`, durably.
Status make_durable_dirs(io::Disk& disk, const std::string& base, const std::string& path) {
  RETURN_IF_ERROR(disk.make_dirs(path));
  for (size_t end = base.size(); end != std::string::npos; end = path.find('/', end + 1))
    RETURN_IF_ERROR(disk.sync_dir(path.substr(0, end)));
  return {};
}

Status move_files(io::Disk& disk, const Move& move) {
  if (move.names.empty()) return {};
  for (const std::string& name : move.names) RETURN_IF_ERROR(disk.rename(move.from + "/" + name, move.to + "/" + name));
  RETURN_IF_ERROR(disk.sync_dir(move.to));
  return disk.sync_dir(move.from);
}

// Nothing slow happens between the two renames, because the directory has no database during that time. etcd would
// then either fail or rebuild its state from the WAL, which is why the WAL is moved afterwards.
Status replace_database(io::Disk& disk, const std::string& dir, StoreId store, Move& snap) {
  RETURN_IF_ERROR(make_durable_dirs(disk, dir, snap.from));
  const std::string temporary = snap.from + "/" + kTemporaryPlaceholder;
  RETURN_IF_ERROR(io::write_synced(disk, temporary, placeholder_text(store)));
  const bool moves_database = std::erase(snap.names, "db") > 0;
  if (moves_database) RETURN_IF_ERROR(disk.rename(database_path(dir), snap.to + "/db"));
  RETURN_IF_ERROR(disk.rename(temporary, database_path(dir)));
  if (moves_database) RETURN_IF_ERROR(disk.sync_dir(snap.to));
  return disk.sync_dir(snap.from);
}

Status move_wal(io::Disk& disk, const std::string& base, const std::string& aside, Move wal) {
  if (wal.names.empty()) return {};
  RETURN_IF_ERROR(make_durable_dirs(disk, base, wal.to));
  if (disk.rename(wal.from + "/" + wal.names.back(), wal.to + "/" + wal.names.back()).is_ok()) {
    wal.names.pop_back();
    RETURN_IF_ERROR(move_files(disk, wal));
    RETURN_IF_ERROR(disk.sync_dir(wal.to));
    return disk.sync_dir(wal.from);
  }
  // member/wal may be a mount point or a link to another disk, which a rename cannot leave.
  wal.to = wal.from + aside;
  RETURN_IF_ERROR(make_durable_dirs(disk, wal.from, wal.to));
  return move_files(disk, wal);
}

}  // namespace

DatabaseFile database_file(io::Disk& disk, const std::string& dir) {
  if (!disk.exists(database_path(dir))) return DatabaseFile::kNone;
  const Result<std::string> head = io::read_head(disk, database_path(dir), bolt::kPlaceholderFirstLine.size());
  return head.is_ok() && *head == bolt::kPlaceholderFirstLine ? DatabaseFile::kPlaceholder : DatabaseFile::kEtcd;
}

bool has_foreign_placeholder(io::Disk& disk, const std::string& dir, StoreId store) {
  const Result<std::string> text = io::read_head(disk, database_path(dir), kTextBytesMax);
  const size_t at = text.is_ok() ? text->find(kStoreLabel) : std::string::npos;
  return at != std::string::npos && !text->substr(at + kStoreLabel.size()).starts_with(hex(store.value) + "\n");
}

Result<std::optional<EtcdRecord>> read_etcd_record(io::Disk& disk, const std::string& dir) {
  const std::string path = dir + kRecordName;
  if (!disk.exists(path)) return std::optional<EtcdRecord>();
  ASSIGN_OR_RETURN(const std::string text, io::read_head(disk, path, kTextBytesMax));
  try {
    const nlohmann::json json = nlohmann::json::parse(text);
    if (json.at("format") != kRecordFormat) return failed_precondition(path + " was written by a later release");
    return std::optional(EtcdRecord{json.at("usable"), json.at("wal"), json.at("lastIndex"), json.at("lastTerm"),
                                    json.at("storeID"), json.at("compareHashes")});
  } catch (const nlohmann::json::exception& error) {
    return data_loss(path + " is damaged: " + error.what());
  }
}

Status write_etcd_record(io::Disk& disk, const std::string& dir, const EtcdRecord& record) {
  const nlohmann::json json = {{"format", kRecordFormat},
                               {"usable", record.usable},
                               {"wal", record.wal},
                               {"lastIndex", record.last_index},
                               {"lastTerm", record.last_term},
                               {"storeID", record.store},
                               {"compareHashes", record.compare_hashes}};
  return io::replace_file(disk, dir + kRecordName, json.dump() + "\n");
}

void remove_etcd_record(io::Disk& disk, const std::string& dir) {
  for (const std::string& path : {dir + kRecordName, dir + kRecordName + ".tmp"})
    if (disk.exists(path)) (void)disk.remove(path);
}

Result<std::string> install_placeholder(io::Disk& disk, const std::string& dir, const std::string& wal_dir,
                                        StoreId store) {
  // An interrupted move continues in the newest directory. Files that would replace others there get a new one.
  int number = 1;
  while (disk.exists(dir + aside_name(number + 1))) ++number;
  ASSIGN_OR_RETURN(std::vector<Move> moves, plan_moves(disk, dir, wal_dir, aside_name(number)));
  while (would_replace_a_file(disk, moves[0]) || would_replace_a_file(disk, moves[1])) {
    ASSIGN_OR_RETURN(moves, plan_moves(disk, dir, wal_dir, aside_name(++number)));
  }
  Move& snap = moves[0];
  const bool moves_files = !snap.names.empty() || !moves[1].names.empty();
  if (moves_files) RETURN_IF_ERROR(make_durable_dirs(disk, dir, snap.to));
  if (database_file(disk, dir) != DatabaseFile::kPlaceholder) RETURN_IF_ERROR(replace_database(disk, dir, store, snap));
  RETURN_IF_ERROR(move_files(disk, snap));
  RETURN_IF_ERROR(move_wal(disk, wal_dir.empty() ? dir : wal_dir, aside_name(number), moves[1]));
  if (!disk.exists(dir + "/member/wal")) RETURN_IF_ERROR(make_durable_dirs(disk, dir, dir + "/member/wal"));
  return moves_files ? dir + aside_name(number) : "";
}

bool has_etcd_files(io::Disk& disk, const std::string& dir) {
  return database_file(disk, dir) == DatabaseFile::kEtcd || disk.exists(dir + kAsideName);
}

bool has_etcd_wal(io::Disk& disk, const std::string& dir, const std::string& wal_dir) {
  const Result<std::vector<std::string>> names = list_if_present(disk, etcd_wal_dir(dir, wal_dir));
  return names.is_ok() && std::ranges::any_of(*names, [](const std::string& name) { return name.ends_with(".wal"); });
}

}  // namespace fairlead::import
