#include "operator/controller/backup_note.h"

#include <string_view>
#include <vector>

#include "base/join.h"
#include "base/text.h"

namespace fairlead::ops {

namespace {

constexpr std::string_view kMissingField = "missingWrites=", kRestoreIdsField = "restoreIDs=";

}  // namespace

std::string backup_note(const plan::Journal& journal) {
  constexpr size_t kNoteBytesMax = 1024;
  std::string note;
  // A standby's first backup can come before the comparison with its source, which its successor then repeats.
  const plan::Snapshot& missing = journal.candidates[plan::Candidate::kMissing];
  const bool may_lack_found = missing.timeline == 0 && journal.seeded && !journal.last_restore;
  if (const plan::Snapshot& backup = may_lack_found ? journal.candidates[plan::Candidate::kEarlier] : missing;
      backup.timeline != 0)
    note = std::string(kMissingField) + backup.cluster_uid + "," + hex(backup.timeline) + "," +
           std::to_string(backup.revision);
  std::vector<std::string> ids = journal.restore_ids;
  if (ids.empty()) return note;
  note += (note.empty() ? "" : ";") + std::string(kRestoreIdsField);
  while (!ids.empty() && note.size() + join(ids, ",").size() > kNoteBytesMax) ids.erase(ids.begin());
  return note + join(ids, ",");
}

void read_backup_note(const std::string& note, plan::Job* job) {
  constexpr size_t kIdBytesMax = 63;
  for (const std::string& field : split(note, ';')) {
    std::vector<std::string> values = split(field.substr(field.find('=') + 1), ',');
    if (field.starts_with(kMissingField) && values.size() == 3) {
      job->missing.cluster_uid = values[0].substr(0, kIdBytesMax);
      job->missing.timeline = parse_integer<uint64_t>(values[1], 16).value_or(0);
      job->missing.revision = parse_integer<int64_t>(values[2]).value_or(0);
    } else if (field.starts_with(kRestoreIdsField)) {
      std::erase_if(values, [](const std::string& id) { return id.size() > kIdBytesMax; });
      job->restore_ids = std::move(values);
    }
  }
}

}  // namespace fairlead::ops
