#include "ctl/backup/format/backups.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/backup_reason.h"
#include "base/units.h"
#include "ctl/backup/format/cipher.h"
#include "ctl/backup/format/compress.h"
#include "ctl/backup/format/unpack.h"
#include "ctl/backup/store/checksum.h"

namespace fairlead::backup {
namespace {

constexpr size_t kManifestBytesMax = 64 << 10;
constexpr int64_t kLeftOverSeconds = 24 * 3600;
constexpr int kUnreachableManifestsMax = 3;  // each may have waited for all retries of the store
constexpr std::string_view kCipher = "AES-256-GCM";

class ManifestBuffer : public Sink {
 public:
  Status write(std::string_view bytes) override {
    if (text.size() + bytes.size() > kManifestBytesMax) return failure(Reason::kDamaged, "backup manifest is too long");
    text += bytes;
    return {};
  }
  Status finish() override { return {}; }
  std::string text;
};

std::string manifest_of(const std::string& object) { return object + std::string(kManifestSuffix); }

Status damaged(const Store& store, const std::string& object, const std::string& why) {
  return failure(Reason::kDamaged, store.url(object) + " is damaged: " + why + ". Use another backup");
}

Backup without_manifest(const std::string& object, const Status& error) {
  Backup out{object, manifest_from_name(base_name(object)), std::string(error.message()), reason_of(error)};
  out.manifest.name = base_name(object.substr(0, object.rfind('/')));
  return out;
}

Result<Backup> load(Store& store, const std::string& object, const std::optional<Object>& existing) {
  ManifestBuffer text;
  const Status got = store.get(manifest_of(object), text);
  if (!got.is_ok() && reason_of(got) != Reason::kDamaged) return got;
  Result<Manifest> manifest = got.is_ok() ? parse_manifest(text.text) : got;
  if (!manifest.is_ok()) return without_manifest(object, manifest.status());
  Backup out{object, std::move(*manifest), ""};
  out.stored_at = existing ? existing->changed : 0;
  if (!existing)
    out.problem = "the snapshot object is missing";
  else if (existing->bytes != out.manifest.object_bytes)
    out.problem = "the snapshot object has " + format_count(existing->bytes, "byte") + ", expected " +
                  std::to_string(out.manifest.object_bytes);
  return out;
}

Status write_small(Store& store, const std::string& name, const std::string& text) {
  ASSIGN_OR_RETURN(const std::unique_ptr<Sink> to, store.put(name));
  RETURN_IF_ERROR(to->write(text));
  return to->finish();
}

Status check_absent(Store& store, const std::string& name) {
  ASSIGN_OR_RETURN(const std::optional<Object> existing, store.find(name));
  return existing ? failure(Reason::kAlreadyExists, "a concurrent save wrote " + store.url(name) + ". Try again")
                  : Status();
}

// Decrypts and decompresses the object, and compares it with the manifest.
Status read_object(Store& store, const Backup& backup, const std::optional<Key>& key, Sink& snapshot) {
  const Manifest& m = backup.manifest;
  const std::unique_ptr<Sink> unpacked = unpack(key, snapshot);
  HashingSink stored(*unpacked);
  Status status = store.get(backup.object, stored);
  if (status.is_ok()) status = stored.finish();
  // The key ID matched the manifest, so a different ID in the header means corruption.
  if (status.code() == Code::kDataLoss || reason_of(status) == Reason::kWrongKey)
    return damaged(store, backup.object, std::string(status.message()));
  RETURN_IF_ERROR(status);
  if (stored.bytes() != m.object_bytes || stored.sha256() != m.object_sha256)
    return damaged(store, backup.object, "the object does not match the size or checksum in its manifest");
  return {};
}

// Applies the retention rules to the backups without a known problem.
PruneResult apply_rules(const std::vector<Backup>& all, const KeptBy& rules) {
  PruneResult out;
  std::vector<Backup> intact;
  for (const Backup& b : all) (b.problem.empty() ? intact : out.damaged).push_back(b);
  const std::vector<std::vector<std::string>> kept = rules(intact, out.damaged);
  for (size_t i = 0; i < intact.size(); i++) out.backups.push_back({intact[i], kept[i]});
  return out;
}

// A backup that fails verification no longer counts, so the rules keep an older one, which is verified in turn.
Result<PruneResult> plan_pruning(Store& store, std::vector<Backup> all, const KeptBy& rules) {
  std::set<std::string> verified;
  for (;;) {
    PruneResult plan = apply_rules(all, rules);
    if (std::ranges::none_of(plan.backups, [](const PruneResult::Item& item) { return item.kept_by.empty(); }))
      return plan;
    const size_t before = verified.size();
    for (const PruneResult::Item& item : plan.backups) {
      if (item.kept_by.empty() || !verified.insert(item.backup.object).second) continue;
      RETURN_IF_ERROR(verify_object(store, *std::ranges::find(all, item.backup.object, &Backup::object)));
    }
    if (verified.size() == before) return plan;
  }
}

}  // namespace

Result<std::vector<Backup>> list_backups(Store& store, const std::string& dir, bool has_archive) {
  ASSIGN_OR_RETURN(const std::vector<Object> objects, store.list(dir));
  std::map<std::string, Object> by_name;
  for (const Object& o : objects) by_name[o.name] = o;
  std::vector<Backup> out, unreadable;
  int unreachable = 0;
  for (const Object& o : objects) {
    if (!o.name.ends_with(kManifestSuffix)) continue;
    const std::string object = o.name.substr(0, o.name.size() - kManifestSuffix.size());
    if (!is_object_name(base_name(object))) continue;
    const auto at = by_name.find(object);
    Result<Backup> backup = load(store, object, at == by_name.end() ? std::optional<Object>() : at->second);
    if (backup.code() == Code::kNotFound) continue;  // pruned concurrently
    if (backup.is_ok()) {
      out.push_back(std::move(*backup));
      continue;
    }
    unreadable.push_back(without_manifest(object, backup.status()));
    if (unreadable.back().reason == Reason::kUnreachable && ++unreachable == kUnreachableManifestsMax)
      return backup.status();
  }
  if (out.empty() && !unreadable.empty() && !has_archive) return failure(unreadable[0].reason, unreadable[0].problem);
  for (Backup& b : unreadable) {
    // A folder that was copied or renamed no longer has the name of its backups.
    const auto sibling =
        std::ranges::find_if(out, [&](const Backup& other) { return dir_of(other.object) == dir_of(b.object); });
    if (sibling != out.end()) b.manifest.name = sibling->manifest.name;
    out.push_back(std::move(b));
  }
  std::stable_sort(out.begin(), out.end(), [](const Backup& a, const Backup& b) {
    const auto order = [](const Manifest& m) { return std::tuple(m.created, m.revision, m.created_millis); };
    return order(a.manifest) < order(b.manifest);
  });
  return out;
}

Result<std::optional<Backup>> find_backup(Store& store, const std::string& name) {
  const std::string object = object_of(name);
  ASSIGN_OR_RETURN(const std::optional<Object> manifest, store.find(manifest_of(object)));
  if (!manifest) return std::optional<Backup>();
  ASSIGN_OR_RETURN(const std::optional<Object> existing, store.find(object));
  ASSIGN_OR_RETURN(Backup backup, load(store, object, existing));
  return std::optional(std::move(backup));
}

Result<Backup> save_backup(Store& store, const std::string& dir, Manifest m, const std::optional<Key>& key,
                           const Produce& produce) {
  if (key) {
    m.encryption = kCipher;
    m.key_id = key->id_text();
  }
  const std::string object = dir + m.name + "/" + object_name(m);
  store.expect_size(m.snapshot_bytes);
  {
    ASSIGN_OR_RETURN(const std::unique_ptr<Sink> upload, store.put(object));
    HashingSink stored(*upload);
    const std::unique_ptr<Sink> encrypted = key ? encrypt(*key, stored) : nullptr;
    const std::unique_ptr<Sink> compressed = compress_zstd(encrypted ? *encrypted : stored);
    SnapshotVerifier snapshot(*compressed);
    RETURN_IF_ERROR(produce(snapshot));
    // A store without conditional writes would replace a backup that was finished during this upload.
    RETURN_IF_ERROR(check_absent(store, object));
    RETURN_IF_ERROR(snapshot.finish());
    m.snapshot_bytes = snapshot.bytes();
    m.snapshot_sha256 = snapshot.sha256();
    m.object_bytes = stored.bytes();
    m.object_sha256 = stored.sha256();
  }
  Backup out{object, std::move(m), ""};
  NullSink discard;
  // The snapshot's SHA-256 was checked on its way in, and zstd's own checksum shows that the same comes out.
  if (Status read = read_object(store, out, key, discard); !read.is_ok()) {
    // A concurrent save may have replaced the object, so it is not removed. Pruning removes it if it has no manifest.
    if (read.code() == Code::kDataLoss) RETURN_IF_ERROR(check_absent(store, manifest_of(object)));
    return read;
  }
  RETURN_IF_ERROR(write_small(store, manifest_of(object), to_json(out.manifest)));
  return out;
}

Status read_backup(Store& store, const Backup& backup, const std::optional<Key>& key, Sink& to) {
  const Manifest& m = backup.manifest;
  if (backup.is_damaged()) return damaged(store, backup.object, backup.problem);
  if (!backup.problem.empty()) return failure(backup.reason, store.url(backup.object) + ": " + backup.problem);
  if (!m.encryption.empty() && (!key || !key->find(m.key_id)))
    return failure(Reason::kWrongKey, store.url(backup.object) + " is encrypted with key " + m.key_id +
                                          (key ? ", but the given key is " + key->id_text() : "") +
                                          ": pass the matching key with --encryption-key-file");
  // Defers finishing `to` until all checks have passed.
  class DeferFinish : public Sink {
   public:
    explicit DeferFinish(Sink& next) : next_(next) {}
    Status write(std::string_view bytes) override { return next_.write(bytes); }
    Status finish() override { return {}; }

   private:
    Sink& next_;
  };
  DeferFinish deferred(to);
  SnapshotVerifier snapshot(deferred);
  RETURN_IF_ERROR(read_object(store, backup, key, snapshot));
  if (snapshot.bytes() != m.snapshot_bytes || snapshot.sha256() != m.snapshot_sha256)
    return damaged(store, backup.object, "the unpacked snapshot does not match the size or checksum in its manifest");
  return to.finish();
}

Status verify_object(Store& store, Backup& backup) {
  NullSink discard;
  HashingSink stored(discard);
  if (Status read = store.get(backup.object, stored); !read.is_ok()) {
    if (reason_of(read) == Reason::kUnreachable) return read;
    backup.problem = read.message();
    backup.reason = reason_of(read);
  } else if (stored.sha256() != backup.manifest.object_sha256) {
    backup.problem = "the backup file does not match the checksum in its manifest";
  }
  return {};
}

KeptBy retention_by_time(const Retention& rules) {
  return [rules](const std::vector<Backup>& backups, const std::vector<Backup>&) {
    // kept_by() treats the first of two equal times as newer, so the list is reversed.
    std::vector<int64_t> times;
    for (auto b = backups.rbegin(); b != backups.rend(); ++b) times.push_back(b->manifest.created);
    std::vector<std::vector<std::string>> kept = kept_by(times, rules);
    std::ranges::reverse(kept);
    return kept;
  };
}

Result<PruneResult> prune_backups(Store& store, const std::string& dir, const std::string& name, const KeptBy& rules,
                                  int64_t now, bool dry_run) {
  const std::string own = dir + name + "/";
  // Subdirectories hold backups with other names.
  const NameFilter filter = [&](const std::string& object) { return dir_of(object) == own; };
  ASSIGN_OR_RETURN(std::vector<Backup> all, list_backups(store, own));
  std::erase_if(all, [&](const Backup& b) { return !filter(b.object); });
  ASSIGN_OR_RETURN(PruneResult out, plan_pruning(store, std::move(all), rules));
  for (const PruneResult::Item& item : out.backups)
    if (item.kept_by.empty() && !dry_run) RETURN_IF_ERROR(remove_backup(store, item.backup.object));
  ASSIGN_OR_RETURN(out.leftovers, remove_leftovers(store, own, now, dry_run, filter));
  return out;
}

Status remove_backup(Store& store, const std::string& object) {
  RETURN_IF_ERROR(store.remove(manifest_of(object)));
  return store.remove(object);
}

Result<std::vector<std::string>> remove_leftovers(Store& store, const std::string& dir, int64_t now, bool dry_run,
                                                  const NameFilter& filter) {
  const Store::StaleFilter stale = [&](const std::string& name, int64_t changed) {
    return changed < now - kLeftOverSeconds && filter(name);
  };
  ASSIGN_OR_RETURN(std::vector<std::string> out, store.remove_stale_uploads(dir, stale, dry_run));
  ASSIGN_OR_RETURN(const std::vector<Object> objects, store.list(dir));
  std::set<std::string> names;
  for (const Object& o : objects) names.insert(o.name);
  for (const Object& o : objects) {
    if (names.contains(manifest_of(o.name)) || !is_object_name(base_name(o.name)) || !stale(o.name, o.changed))
      continue;
    if (!dry_run) RETURN_IF_ERROR(store.remove(o.name));
    out.push_back(o.name);
  }
  return out;
}

}  // namespace fairlead::backup
