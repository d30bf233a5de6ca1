// Tests backups in a directory, S3 addressing and the classification of S3 errors.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/backup_reason.h"
#include "base/text.h"
#include "ctl/backup/format/backups.h"
#include "ctl/backup/format/selection.h"
#include "ctl/backup/store/aws_protocol.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/backup/store/file_store.h"
#include "ctl/backup/store/s3_error.h"

namespace fairlead::backup {
namespace {

constexpr int64_t kNow = 1797811200;
constexpr int64_t kDaySeconds = 24 * 3600;

std::string snapshot_of(const std::string& content) {
  const std::string pages = content + std::string(1024 - content.size(), '\0');
  Sha256 sha;
  sha.add(pages);
  return pages + sha.digest();
}

class Backups : public testing::Test {
 protected:
  void SetUp() override {
    std::string name = testing::TempDir() + "backup.XXXXXX";
    ASSERT_NE(mkdtemp(name.data()), nullptr);
    root_ = name;
    Result<Location> location = open_location(root_ + "/all", {});
    ASSERT_TRUE(location.is_ok());
    location_ = std::move(*location);
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  Result<Backup> save(int64_t created, const std::string& content = "keys", const std::optional<Key>& key = {},
                      const std::string& name = "prod") {
    Manifest metadata;
    metadata.name = name;
    metadata.cluster_id = 0xabc;
    metadata.revision = 7;
    metadata.created = created;
    metadata.server_version = "3.7.0";
    return save_backup(store(), location_.dir(), metadata, key,
                       [&](Sink& to) { return to.write(snapshot_of(content)); });
  }
  std::string path(const Backup& b) { return store().url(b.object); }
  Store& store() { return *location_.store; }
  size_t files() {
    size_t count = 0;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root_))
      count += entry.is_regular_file() ? 1 : 0;
    return count;
  }
  Reason read(const Backup& b, const std::optional<Key>& key = {}) {
    NullSink discard;
    return reason_of(read_backup(store(), b, key, discard));
  }

  std::string root_;
  Location location_;
  const Key key_{std::string(32, 'k')};
};

TEST_F(Backups, SavesAndFindsAndNeverOverwrites) {
  Result<Backup> one = save(kNow, "one", key_);
  ASSERT_TRUE(one.is_ok()) << one.status().to_string();
  EXPECT_EQ(path(*one), root_ + "/all/prod/20261221T000000Z-r7.db.zst.enc");
  EXPECT_EQ(std::filesystem::status(path(*one)).permissions(), std::filesystem::perms(0600));
  EXPECT_EQ(reason_of(save(kNow, "two", key_).status()), Reason::kAlreadyExists);
  EXPECT_EQ(files(), 2U);

  Result<std::vector<Backup>> all = list_backups(store(), location_.dir());
  ASSERT_TRUE(all.is_ok());
  ASSERT_EQ(all->size(), 1U);
  EXPECT_EQ((*all)[0].problem, "");
  EXPECT_EQ(to_json((*all)[0].manifest), to_json(one->manifest));
  EXPECT_EQ((*all)[0].manifest.key_id, key_.id_text());
  EXPECT_EQ(to_json((*all)[0].manifest).find(key_.bytes), std::string::npos);
  NullSink discard;
  EXPECT_TRUE(read_backup(store(), (*all)[0], key_, discard).is_ok());
  EXPECT_EQ(read(*one), Reason::kWrongKey);
  EXPECT_EQ(read(*one, Key{std::string(32, 'x')}), Reason::kWrongKey);
}

TEST_F(Backups, AFailedSaveLeavesNothing) {
  Manifest metadata;
  metadata.name = "prod";
  Result<Backup> broken = save_backup(store(), location_.dir(), metadata, {}, [&](Sink& to) {
    RETURN_IF_ERROR(to.write("half"));
    return failure(Reason::kClusterUnavailable, "gone");
  });
  EXPECT_EQ(reason_of(broken.status()), Reason::kClusterUnavailable);
  // A truncated stream is rejected even if the producer reports no error.
  EXPECT_EQ(
      reason_of(
          save_backup(store(), location_.dir(), metadata, {}, [&](Sink& to) { return to.write("half"); }).status()),
      Reason::kDamaged);
  EXPECT_EQ(files(), 0U);
}

// Behaves like a bucket without conditional writes: a finished upload replaces an existing object.
class OverwritingStore : public FileStore {
 public:
  Result<std::unique_ptr<Sink>> put(const std::string& name) override {
    ASSIGN_OR_RETURN(std::unique_ptr<Sink> file, FileStore::put(name));
    return std::unique_ptr<Sink>(std::make_unique<Upload>(url(name), std::move(file)));
  }
  Status get(const std::string& name, Sink& to) override {
    if (before_next_get) std::exchange(before_next_get, nullptr)(name);
    return FileStore::get(name, to);
  }
  std::function<void(const std::string&)> before_next_get;

 private:
  class Upload : public Sink {
   public:
    Upload(std::string path, std::unique_ptr<Sink> file) : path_(std::move(path)), file_(std::move(file)) {}
    Status write(std::string_view bytes) override { return file_->write(bytes); }
    Status finish() override {
      std::filesystem::remove(path_);
      return file_->finish();
    }

   private:
    std::string path_;
    std::unique_ptr<Sink> file_;
  };
};

TEST_F(Backups, ASlowerSaveOfTheSameNameDoesNotReplaceTheFaster) {
  OverwritingStore bucket;
  const Manifest metadata{.name = "prod", .revision = 7, .created = kNow};
  Backup faster;
  const Result<Backup> slower = save_backup(bucket, location_.dir(), metadata, {}, [&](Sink& to) {
    faster = *save(kNow, "faster");
    return to.write(snapshot_of("slower"));
  });
  EXPECT_EQ(slower.code(), Code::kAlreadyExists);
  NullSink discard;
  EXPECT_TRUE(read_backup(bucket, faster, {}, discard).is_ok());
}

TEST_F(Backups, ASaveThatWasReplacedDoesNotRemoveTheOther) {
  OverwritingStore bucket;
  const Manifest metadata{.name = "prod", .revision = 7, .created = kNow};
  Backup other;
  bucket.before_next_get = [&](const std::string& name) {
    ASSERT_TRUE(bucket.remove(name).is_ok());
    other = *save(kNow, "other");
  };
  const Produce produce = [](Sink& to) { return to.write(snapshot_of("replaced")); };
  EXPECT_EQ(save_backup(bucket, location_.dir(), metadata, {}, produce).code(), Code::kAlreadyExists);
  NullSink discard;
  EXPECT_TRUE(read_backup(bucket, other, {}, discard).is_ok());
}

TEST_F(Backups, DamageIsFound) {
  for (const std::optional<Key>& key : {std::optional<Key>(), std::optional(key_)}) {
    Result<Backup> b = save(kNow + (key ? 1 : 0), "content", key);
    ASSERT_TRUE(b.is_ok());
    std::string text(b->manifest.object_bytes, '\0');
    std::ifstream(path(*b), std::ios::binary).read(text.data(), static_cast<std::streamsize>(text.size()));
    auto reason_with = [&](const std::string& content) {
      std::ofstream(path(*b), std::ios::binary | std::ios::trunc) << content;
      return read(*b, key);
    };
    for (size_t at = 0; at < text.size(); at++) {
      std::string bad = text;
      bad[at] = static_cast<char>(bad[at] ^ 1);
      EXPECT_EQ(reason_with(bad), Reason::kDamaged) << at;
    }
    EXPECT_EQ(reason_with(text.substr(0, text.size() / 2)), Reason::kDamaged);
    EXPECT_EQ(reason_with(text + "x"), Reason::kDamaged);
    // This is a different, valid snapshot.
    Result<Backup> other = save(kNow + 10 + (key ? 1 : 0), "foreign", key);
    ASSERT_TRUE(other.is_ok());
    std::filesystem::copy_file(path(*other), path(*b), std::filesystem::copy_options::overwrite_existing);
    EXPECT_EQ(read(*b, key), Reason::kDamaged);
  }
}

TEST_F(Backups, ChoosesTheNewestOfAName) {
  EXPECT_EQ(reason_of(choose_backup(location_, "").status()), Reason::kNotFound);
  ASSERT_TRUE(save(kNow).is_ok());
  Result<Backup> newest = save(kNow + 5);
  ASSERT_TRUE(newest.is_ok());
  ASSERT_TRUE(save(kNow + 9, "x", {}, "test").is_ok());
  EXPECT_EQ(reason_of(choose_backup(location_, "").status()), Reason::kInvalidArgument);
  EXPECT_EQ(choose_backup(location_, "prod")->object, newest->object);
  EXPECT_EQ(choose_backup(*open_location("file://" + root_ + "/all/prod/", {}), "")->object, newest->object);
  for (const char* suffix : {"", ".json"})
    EXPECT_EQ(choose_backup(*open_location(path(*newest) + suffix, {}), "")->object, newest->object);

  std::ofstream(path(*newest), std::ios::trunc) << "cut";
  EXPECT_NE(choose_backup(location_, "prod")->object, newest->object);
}

TEST_F(Backups, PrunesOneNameAndInterruptedSaves) {
  for (int64_t i = 0; i < 5; i++) ASSERT_TRUE(save(kNow - i * kDaySeconds).is_ok());
  ASSERT_TRUE(save(kNow - 99 * kDaySeconds, "x", {}, "test").is_ok());
  const std::string dir = root_ + "/all/prod/";
  const std::string unfinished = dir + "20200101T000000Z-r1.db.zst", part = dir + "a.1.part", foreign = dir + "etcd.db";
  for (const std::string& file : {unfinished, part, foreign}) std::ofstream(file) << "x";
  auto prune = [&](const Retention& rules, int64_t now, bool dry_run) {
    return prune_backups(store(), location_.dir(), "prod", retention_by_time(rules), now, dry_run);
  };

  const size_t before = files();
  Result<PruneResult> pruned = prune({.last = 2}, time(nullptr), true);
  ASSERT_TRUE(pruned.is_ok());
  EXPECT_EQ(pruned->backups.size(), 5U);
  EXPECT_EQ(files(), before);

  pruned = prune({.last = 2}, time(nullptr), false);
  ASSERT_TRUE(pruned.is_ok());
  EXPECT_TRUE(pruned->leftovers.empty());  // a save may still be writing them
  EXPECT_EQ(files(), before - 6);

  pruned = prune({}, time(nullptr) + 2 * kDaySeconds, false);
  ASSERT_TRUE(pruned.is_ok());
  EXPECT_EQ(pruned->leftovers.size(), 2U);
  EXPECT_TRUE(std::filesystem::exists(foreign));
  EXPECT_FALSE(std::filesystem::exists(unfinished));
  EXPECT_EQ(list_backups(store(), location_.dir())->size(), 2U);  // the newest, and that of another name
}

TEST_F(Backups, PruningLeavesFoldersBelowAlone) {
  const Result<Backup> own = save(kNow - kDaySeconds);
  const std::string dir = location_.dir();
  location_.name += "/prod";
  ASSERT_TRUE(save(kNow, "x", {}, "one").is_ok());
  ASSERT_TRUE(save(kNow + 1, "x", {}, "two").is_ok());
  std::ofstream(root_ + "/all/prod/one/20200101T000000Z-r1.db.zst") << "copied without its manifest";
  const size_t before = files();
  ASSERT_TRUE(
      prune_backups(store(), dir, "prod", retention_by_time({.last = 1}), time(nullptr) + 2 * kDaySeconds, false)
          .is_ok());
  EXPECT_TRUE(std::filesystem::exists(path(*own)));
  EXPECT_EQ(files(), before);
}

TEST(Manifest, IsReadAsWritten) {
  Manifest m;
  m.name = "prod";
  m.cluster_id = 0xfedcba9876543210;
  m.created = kNow;
  EXPECT_EQ(to_json(*parse_manifest(to_json(m))), to_json(m));
  EXPECT_EQ(reason_of(parse_manifest("{}").status()), Reason::kDamaged);
  EXPECT_EQ(reason_of(parse_manifest("{\"format\": 2}").status()), Reason::kUnsupported);
  EXPECT_TRUE(is_object_name(object_name(m)));
  for (const char* bad : {"", ".", "..", "a/b", "a b", "\n", ".hidden"}) EXPECT_NE(backup_name_error(bad), "") << bad;
  EXPECT_EQ(backup_name_error("prod-1.example_com"), "");
}

TEST(S3, AddressesOfBuckets) {
  S3Settings own;
  own.endpoint = "http://127.0.0.1:9000/";
  EXPECT_EQ(bucket_url(own, "b"), "http://127.0.0.1:9000/b");
  EXPECT_EQ(bucket_url({.region = "eu-central-1"}, "b"), "https://b.s3.eu-central-1.amazonaws.com");
  EXPECT_EQ(bucket_url({.region = "cn-north-1"}, "a.b"), "https://s3.cn-north-1.amazonaws.com.cn/a.b");
  EXPECT_EQ(percent_encode("a b/c+ü~", "/"), "a%20b/c%2B%C3%BC~");
  EXPECT_EQ(percent_encode("a/b"), "a%2Fb");
}

TEST(S3, TenThousandPartsHoldTheLargestObject) {
  EXPECT_EQ(part_bytes(0), 8U << 20);
  for (uint64_t bytes = 1; bytes <= uint64_t{5} << 40; bytes *= 3) EXPECT_GE(part_bytes(bytes) * 10'000, 2 * bytes);
  EXPECT_EQ(part_bytes(UINT64_MAX), uint64_t{5} << 30);
}

TEST(S3, MapsResponsesToReasons) {
  auto meant = [](int status, const std::string& code, int64_t store_time = kNow) {
    return s3_error(
        {status, "<Error><Code>" + code + "</Code><Message>m</Message></Error>", store_time, kNow, "b", "r", ""});
  };
  EXPECT_EQ(reason_of(meant(403, "AccessDenied")), Reason::kAccessDenied);
  EXPECT_EQ(reason_of(meant(403, "SignatureDoesNotMatch")), Reason::kAccessDenied);
  EXPECT_EQ(reason_of(meant(404, "NoSuchBucket")), Reason::kNoSuchBucket);
  EXPECT_EQ(reason_of(meant(404, "NoSuchKey")), Reason::kNotFound);
  EXPECT_EQ(reason_of(meant(507, "XMinioStorageFull")), Reason::kStoreFull);
  EXPECT_EQ(reason_of(meant(403, "QuotaExceeded")), Reason::kStoreFull);
  EXPECT_EQ(reason_of(meant(412, "PreconditionFailed")), Reason::kAlreadyExists);
  EXPECT_EQ(reason_of(meant(501, "NotImplemented")), Reason::kUnsupported);
  EXPECT_EQ(reason_of(meant(503, "SlowDown")), Reason::kUnreachable);
  EXPECT_EQ(reason_of(meant(301, "PermanentRedirect")), Reason::kInvalidArgument);
  const Status skewed = meant(403, "RequestTimeTooSkewed", kNow + 1200);
  EXPECT_EQ(reason_of(skewed), Reason::kClockSkewed);
  EXPECT_NE(skewed.message().find("local time 2026-12-21T00:00:00Z, server time 2026-12-21T00:20:00Z"),
            std::string_view::npos)
      << skewed.message();
  EXPECT_EQ(reason_of(meant(403, "SignatureDoesNotMatch", kNow - 1200)), Reason::kClockSkewed);
  EXPECT_TRUE(s3_retryable(503, ""));
  EXPECT_TRUE(s3_retryable(429, ""));
  EXPECT_FALSE(s3_retryable(403, ""));
  EXPECT_FALSE(s3_retryable(507, ""));
}

TEST(Xml, ElementsAndEscapes) {
  const std::string text = "<List><Keys>no</Keys><Key>a&amp;b&#10;&lt;&unknown;</Key><Key x=\"1\">2</Key></List>";
  EXPECT_EQ(xml_text(text, "Key"), "a&b\n<&unknown;");
  EXPECT_EQ(xml_text(text, "Other"), "");
  EXPECT_EQ(xml_text(" \n<?xml version=\"1.0\"?><Error><Code><![CDATA[a<b]]></Code></Error>", "Code"), "a<b");
  EXPECT_EQ(xml_text("Bad Gateway", "Code"), "");
  EXPECT_EQ(xml_text("<Key", "Key"), "");
}

}  // namespace
}  // namespace fairlead::backup
