// Adds the backup commands and their flags to `snapshot`.
#include "ctl/backup/commands/commands.h"

#include "ctl/backup/commands/point.h"

namespace fairlead::ctl {

Command& add_save_flags(Command& verb) {
  return add_key_flag(add_store_flags(verb))
      .flag(Kind::kString, "s3-sse", "",
            "server-side encryption: AES256, aws:kms or aws:kms:dsse (default: the bucket's)")
      .flag(Kind::kString, "s3-sse-kms-key-id", "", "ID, alias or ARN of the KMS key; implies --s3-sse aws:kms");
}

void add_backup_verbs(Command& snapshot) {
  add_save_flags(*snapshot.child("save"))
      .flag(Kind::kString, "to", "",
            "save a backup to this location instead of a file: s3://BUCKET/PREFIX or a directory")
      .flag(Kind::kString, "name", "",
            "with --to, the name that groups this cluster's backups (default: the cluster ID)")
      .flag(Kind::kString, "note", "", "with --to, a line of text to keep in the backup's manifest, unencrypted");

  Command& restore = *snapshot.child("restore");
  restore
      .flag(Kind::kString, "backup-name", "",
            "if <filename> is a bucket or directory, restore the newest backup saved with this --name ('*': any)")
      .flag(Kind::kString, "ancestry", "",
            "restore the latest point of this line of timelines, given as ID:LAST_REVISION,...,ID from the oldest")
      .flag(Kind::kBool, "skip-damaged", "false", "if the newest backup is damaged, try older ones")
      .flag(Kind::kUint, "min-revision", "0", "raise --bump-revision if needed to reach at least this revision")
      .flag(Kind::kBool, "test-copy", "false",
            "mark the data as a test copy, whose backups never replace or expire those of the original")
      .flag(Kind::kBool, "disarm", "false", "clear the alarms in the restored data")
      .flag(Kind::kBool, "reset-auth", "false", "drop all users and roles, and disable authentication");
  add_point_flags(add_key_flag(add_store_flags(restore)))
      .flag(Kind::kInt, "to-rev", "0", "revision to restore from an archive");

  add_store_flags(snapshot.add("list <url>",
                               "Lists the backups and recoverable windows in a bucket or directory, oldest first",
                               list_store))
      .flag(Kind::kString, "name", "", "list only the backups that were saved with this --name");
  add_key_flag(add_store_flags(snapshot.add(
                   "verify <url>",
                   "Verifies the checksums of a backup, or of the newest one and the archive in a bucket or directory",
                   verify_store)))
      .flag(Kind::kString, "name", "", "verify the newest backup that was saved with this --name");
  add_store_flags(snapshot.add("delete <url>...", "Deletes the given backups", delete_backups))
      .flag(Kind::kBool, "force", "false", "delete even the last good backup in a directory");
  add_store_flags(snapshot.add("prune <url>",
                               "Deletes old backups by retention rules; always keeps the newest of each history",
                               prune_store))
      .flag(Kind::kString, "name", "", "prune the backups that were saved with this --name (required)")
      .flag(Kind::kUint, "keep-last", "0", "keep the N newest backups")
      .flag(Kind::kDuration, "keep-within", "0s", "keep all backups taken within this duration before the newest")
      .flag(Kind::kUint, "keep-daily", "0", "keep the newest backup of each of the last N days that have one")
      .flag(Kind::kUint, "keep-weekly", "0", "keep the newest backup of each of the last N weeks that have one")
      .flag(Kind::kUint, "keep-monthly", "0", "keep the newest backup of each of the last N months that have one")
      .flag(Kind::kDuration, "recovery-window", "0s",
            "prune the archive, keeping what a restore to this long before its end needs")
      .flag(Kind::kString, "remove-timeline", "", "remove all backups of this timeline, such as those of a test copy")
      .flag(Kind::kBool, "yes", "false",
            "with --remove-timeline: do not ask before removing the only history with data")
      .flag(Kind::kBool, "dry-run", "false", "only print what would be removed");
}

}  // namespace fairlead::ctl
