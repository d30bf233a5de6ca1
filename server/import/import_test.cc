// Imports on a disk that can be cut at every call: what is made is whole or counts as not there, and what is read stays
// as it is. Databases and logs are made here; those of real etcd are e2e/interop/storage/snapshot_test.sh's.
#include "server/import/import.h"
#include "server/import/etcd_for_test.h"

#include <gtest/gtest.h>

#include "base/codec.h"
#include "base/crc32c.h"
#include "base/proto_message.h"
#include "base/text.h"
#include "server/bolt/etcd.h"
#include "server/import/etcd_wal.h"
#include "server/import/limit_list.h"
#include "server/import/takeover.h"
#include "server/import/v2_bucket.h"
#include "server/mvcc/history_limits.h"
#include "server/mvcc/keyspace.h"
#include "server/mvcc/proto_encode.h"
#include "server/state/alarm.h"
#include "server/state/entry.h"
#include "server/state/feature_level.h"
#include "server/state/membership.h"
#include "server/storage/segment_format.h"
#include "server/storage/store.h"
#include "server/storage/testing/fake_world.h"

namespace fairlead::import {
namespace {

using storage::testing::Cut;
using storage::testing::FakeProcess;
using storage::testing::Keep;

RestoreArgs args() {
  RestoreArgs a;
  a.snapshot_path = "/snap.db";
  a.data_dir = "/data";
  a.name = "one";
  a.initial_cluster = {{"one", {"http://h:1"}}};
  a.initial_advertise_peer_urls = {"http://h:1"};
  return a;
}

// What a member finds when it starts on the directory.
struct Loaded {
  storage::Identity identity;
  storage::StoreState state;
  mvcc::Keyspace keyspace;
};
Result<std::unique_ptr<Loaded>> load(FakeDisk& disk, const std::string& dir) {
  FakeProcess process(&disk);
  storage::OpenArgs open;
  open.dir = dir;
  open.may_create = false;
  ASSIGN_OR_RETURN(storage::Store::Opened opened, storage::Store::open(process.world, open));
  auto out = std::make_unique<Loaded>();
  out->identity = opened.store->identity();
  out->state = opened.store->state();
  EXPECT_EQ(opened.log.start, out->state.applied + 1);
  EXPECT_EQ(opened.log.term_before_start, out->state.applied_term);
  auto loader = out->keyspace.load(out->state.revision, out->state.compact_revision);
  RETURN_IF_ERROR(opened.store->load(*loader));
  RETURN_IF_ERROR(loader->finish());
  // Every value is there and whole.
  std::vector<mvcc::Position> places;
  for (std::string_view key : {"a", "b"})
    for (mvcc::Position p : out->keyspace.revisions_of(key, {0, 0}, 10)) places.push_back(p);
  bool read = false;
  opened.store->read(opened.store->pin(), places, [&](auto records) { read = records.is_ok(); });
  process.pump();
  EXPECT_TRUE(read);
  return out;
}

class Restore : public ::testing::Test {
 protected:
  Result<Report> restore(const Database& db, const RestoreArgs& a = args()) {
    if (!disk.exists("/snap.db")) write_file(disk, "/snap.db", db.snapshot());
    return restore_snapshot(process.world, a);
  }
  FakeDisk disk;
  FakeProcess process{&disk};
};

TEST_F(Restore, ALimitIsNotRestoredToAKeyThatEtcdMadeAgain) {
  Database db = sample();
  db.revisions.push_back({6, 0, "c", "again", 6, 1});
  const LimitList limits{{"a", ListedLimit{5, 2}}, {"c", ListedLimit{5, 3}}};
  add_limit_list(limits, db.state);
  ASSERT_TRUE(restore(db).is_ok());
  auto loaded = load(disk, "/data");
  ASSERT_TRUE(loaded.is_ok()) << loaded.status().to_string();
  EXPECT_NE((*loaded)->keyspace.history_limits().find("a"), nullptr);
  EXPECT_EQ((*loaded)->keyspace.history_limits().find("c"), nullptr);
}

TEST_F(Restore, EverythingIsThere) {
  Result<Report> report = restore(sample());
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_EQ(report->revision, 5);
  EXPECT_EQ(report->records, 5u);
  EXPECT_EQ(report->keys_detached, 0u);
  auto loaded = load(disk, "/data");
  ASSERT_TRUE(loaded.is_ok()) << loaded.status().to_string();
  const mvcc::Keyspace& k = (*loaded)->keyspace;
  EXPECT_EQ(k.revision(), 5);
  EXPECT_EQ(k.compact_revision(), 3);
  EXPECT_EQ(k.count("", std::string_view("\0", 1)), 2u);
  EXPECT_EQ(k.lease_keys(7), std::vector<std::string>{"b"});
  EXPECT_EQ(k.lease(9)->remaining_ttl, 50);
  EXPECT_EQ(*k.side().find(mvcc::SideKind::kUser, "u"), "x");
  EXPECT_NE(k.side().find(mvcc::SideKind::kAlarm, state::alarm_record_id({MemberId{0xA}, state::AlarmType::kNoSpace})),
            nullptr);
  EXPECT_EQ((*loaded)->state.applied, Index{1});
  EXPECT_EQ((*loaded)->state.applied_term, Term{1});
  EXPECT_TRUE(load(disk, "/data").is_ok());  // and again: the log holds the start of before
}

TEST_F(Restore, RevisionsGoUpAndAreCompacted) {
  RestoreArgs a = args();
  a.bump_revision = 1000;
  EXPECT_FALSE(restore(sample(), a).is_ok());
  a.mark_compacted = true;
  Result<Report> report = restore(sample(), a);
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_EQ(report->revision, 1005);
  auto loaded = load(disk, "/data");
  ASSERT_TRUE(loaded.is_ok());
  EXPECT_EQ((*loaded)->keyspace.revision(), 1005);
  EXPECT_EQ((*loaded)->keyspace.compact_revision(), 1005);
  EXPECT_EQ((*loaded)->keyspace.count("", std::string_view("\0", 1)), 2u);
}

// etcd's own bump leaves a record without a key.
TEST_F(Restore, AnEmptyKeyOnlyRaisesTheRevision) {
  Database db = sample();
  db.revisions.push_back({500, 0, "", "", 1, 0, 0, 500});
  Result<Report> report = restore(db);
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_EQ(report->revision, 500);
  EXPECT_EQ(report->records, 5u);
}

// A key whose lease is gone is kept without it, as etcd keeps it; older revisions stay as they were.
TEST_F(Restore, KeysOfLeasesThatAreNotThere) {
  Database db = sample();
  db.state.leases = {{9, 100, 50}};
  db.revisions.push_back({6, 0, "d", "x", 6, 1, 77});
  db.revisions.push_back({7, 0, "d", "y", 6, 2, 0});  // taken off it again
  Result<Report> report = restore(db);
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_EQ(report->keys_detached, 1u);
  auto loaded = load(disk, "/data");
  ASSERT_TRUE(loaded.is_ok()) << loaded.status().to_string();
  EXPECT_EQ((*loaded)->keyspace.count("", std::string_view("\0", 1)), 3u);
}

TEST_F(Restore, WhatContradictsItselfIsRefused) {
  auto refused = [](const std::function<void(Database&)>& spoil) {
    FakeDisk fresh;
    FakeProcess other(&fresh);
    Database db = sample();
    spoil(db);
    write_file(fresh, "/snap.db", db.snapshot());
    Result<Report> report = restore_snapshot(other.world, args());
    return report.is_ok() ? std::string() : std::string(report.status().message());
  };
  EXPECT_EQ(refused([](Database&) {}), "");
  EXPECT_NE(refused([](Database& db) { db.revisions[0].mod = 9; }), "");
  EXPECT_NE(refused([](Database& db) { db.revisions[0].create = 3; }), "");
  EXPECT_NE(refused([](Database& db) { db.revisions[0].version = 0; }), "");
  EXPECT_NE(refused([](Database& db) { db.revisions.insert(db.revisions.begin(), {0, 0, "k", "v", 1, 1}); }), "");
  EXPECT_NE(refused([](Database& db) { db.state.cluster_version = "3.8.0"; }), "");
  EXPECT_NE(refused([](Database& db) { db.state.storage_version = "4.0.0"; }), "");
  EXPECT_NE(refused([](Database& db) { db.state.fairlead["format"] = "3"; }), "");
  EXPECT_NE(refused([](Database& db) { db.state.leases[0].ttl = 0; }), "");
}

TEST_F(Restore, HashesAndDirectoriesAsEtcdutl) {
  write_file(disk, "/raw.db", sample().bytes());
  RestoreArgs a = args();
  a.snapshot_path = "/raw.db";
  EXPECT_EQ(restore(sample(), a).status().message(), "snapshot missing hash but --skip-hash-check=false");
  disk.damage("/snap.db", 9000, 1);
  EXPECT_TRUE(restore(sample()).status().message().starts_with("expected sha256 ["));
  a.skip_hash_check = true;
  ASSERT_TRUE(restore(sample(), a).is_ok());
  EXPECT_EQ(restore(sample(), a).status().message(), "data-dir \"/data\" not empty or could not be read");
  a.name = "two";
  EXPECT_EQ(restore(sample(), a).status().message(),
            "couldn't find local name \"two\" in the initial cluster configuration");
}

std::string v2_item(mvcc::SideKind kind, std::string_view id, std::string_view payload) {
  std::string item(1, static_cast<char>(kind));
  put_lengthed(item, id);
  return item.append(payload);
}

std::string v2_file(std::string_view path) {
  return v2_item(mvcc::SideKind::kV2Node, path, state::v2::encode_node({path, "v", false, 0, 5, 7}));
}

Database sample_with_tree() {
  Database db = sample();
  db.state.fairlead["format"] = kFormatWithV2;
  db.v2_items = {{0, v2_file("/1/k")}, {1, v2_item(mvcc::SideKind::kV2Event, "", "\x09")}};
  return db;
}

TEST_F(Restore, OnlyATreeRaisesTheFeatureLevel) {
  ASSERT_TRUE(restore(sample()).is_ok());
  EXPECT_EQ((*load(disk, "/data"))->state.feature_level, state::kLevelFirst);
  write_file(disk, "/tree.db", sample_with_tree().snapshot());
  RestoreArgs a = args();
  a.snapshot_path = "/tree.db";
  a.data_dir = "/tree";
  const Result<Report> report = restore_snapshot(process.world, a);
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_EQ(report->v2_index, 9u);
  EXPECT_EQ(report->v2_nodes, 1u);
  EXPECT_EQ((*load(disk, "/tree"))->state.feature_level, state::kLevelV2);
}

TEST_F(Restore, WhatIsNoTreeIsRefused) {
  auto refused = [](const std::function<void(std::map<uint64_t, std::string>&)>& spoil, std::string_view text) {
    FakeDisk fresh;
    FakeProcess other(&fresh);
    Database db = sample_with_tree();
    spoil(db.v2_items);
    write_file(fresh, "/snap.db", db.snapshot());
    const Status status = restore_snapshot(other.world, args()).status();
    EXPECT_EQ(status.code(), Code::kDataLoss);
    EXPECT_NE(status.message().find(text), std::string_view::npos) << status.to_string();
    EXPECT_FALSE(fresh.exists("/data"));
  };
  std::string huge;
  put_varint(huge, UINT64_MAX);
  refused([](auto& items) { items.clear(); }, "is missing");
  refused([](auto& items) { items.erase(0); }, "lacks item 0");
  refused([](auto& items) { items[0] = v2_item(mvcc::SideKind::kUser, "root", ""); }, "malformed item 0");
  refused([](auto& items) { items[0].pop_back(); }, "/1/k is malformed");
  refused([](auto& items) { items[2] = v2_file("/1/k/below"); }, "/1/k/below");
  refused([](auto& items) { items[2] = v2_file("/0/version"); }, "/0/version");
  refused([&](auto& items) { items[1] = v2_item(mvcc::SideKind::kV2Event, "", huge); }, "out of range");
}

// ---- etcd's directory

TEST(ImportDirectory, BecomesTheSameMember) {
  FakeDisk disk;
  make_etcd(disk, wal());
  FakeProcess process(&disk);
  ASSERT_TRUE(is_etcd_directory(disk, "/etcd"));
  Result<TakenOver> report = take_over(process.world, etcd_args());
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_FALSE(is_etcd_directory(disk, "/etcd"));
  auto loaded = load(disk, "/etcd");
  ASSERT_TRUE(loaded.is_ok()) << loaded.status().to_string();
  EXPECT_EQ((*loaded)->identity.cluster, ClusterId{0xC});
  EXPECT_EQ((*loaded)->identity.member, MemberId{0xA});
  EXPECT_EQ((*loaded)->state.applied, Index{40});
  EXPECT_EQ((*loaded)->state.applied_term, Term{3});
  EXPECT_EQ((*loaded)->keyspace.revision(), 5);
}

// Whatever call it is cut at, and whatever of the unsynced survives: the next start imports anew, or finds it whole.
TEST(ImportDirectory, CutAtEveryCall) {
  size_t cuts = 0;
  for (Keep keep : {Keep::kNone, Keep::kSome, Keep::kAll}) {
    for (uint64_t at = 1;; ++at) {
      FakeDisk disk;
      make_etcd(disk, wal());
      const std::string database = disk.content("/etcd/member/snap/db"), log = disk.content(kWalPath);
      disk.mutations = 0;
      disk.cut_at = at;
      bool cut = false;
      {
        FakeProcess process(&disk);
        try {
          ASSERT_TRUE(take_over(process.world, etcd_args()).is_ok());
        } catch (const Cut&) {
          cut = true;
        }
      }
      disk.cut_at = 0;
      disk.seed = at * 7919 + 1;
      disk.power_cut(keep);
      FakeProcess process(&disk);
      if (is_etcd_directory(disk, "/etcd")) {
        Result<TakenOver> again = take_over(process.world, etcd_args());
        ASSERT_TRUE(again.is_ok()) << "cut at " << at << ": " << again.status().to_string();
      }
      ASSERT_TRUE(check_etcd_is_unchanged(process.world, "/etcd").is_ok()) << "cut at " << at;
      EXPECT_TRUE(disk.exists("/etcd/imported-etcd-index-40")) << "cut at " << at;
      auto loaded = load(disk, "/etcd");
      ASSERT_TRUE(loaded.is_ok()) << "cut at " << at << ": " << loaded.status().to_string();
      EXPECT_EQ((*loaded)->keyspace.revision(), 5);
      EXPECT_EQ((*loaded)->keyspace.count("", std::string_view("\0", 1)), 2u);
      EXPECT_EQ(disk.content("/etcd/member/snap/db"), database);
      EXPECT_EQ(disk.content(kWalPath), log);
      if (!cut) break;
      ++cuts;
    }
  }
  EXPECT_GT(cuts, 30u);
}

TEST(ImportDirectory, AnEtcdThatRanAgainIsNoticed) {
  FakeDisk disk;
  make_etcd(disk, wal());
  FakeProcess process(&disk);
  ASSERT_TRUE(take_over(process.world, etcd_args()).is_ok());
  EXPECT_TRUE(check_etcd_is_unchanged(process.world, "/etcd").is_ok());
  Database later = sample();
  ++later.state.consistent_index;
  ASSERT_TRUE(disk.remove("/etcd/member/snap/db").is_ok());
  write_file(disk, "/etcd/member/snap/db", later.bytes());
  const Status refused = check_etcd_is_unchanged(process.world, "/etcd");
  EXPECT_EQ(refused.code(), Code::kFailedPrecondition);
  EXPECT_NE(refused.message().find("applied index 40 then, 41 now"), std::string_view::npos) << refused.to_string();
  ASSERT_TRUE(disk.remove("/etcd/member/snap/db").is_ok());
  write_file(disk, "/etcd/member/snap/db", "damaged");  // nobody needs it any more
  EXPECT_TRUE(check_etcd_is_unchanged(process.world, "/etcd").is_ok());
  ASSERT_TRUE(disk.remove("/etcd/member/snap/db").is_ok());  // the way back is given up
  EXPECT_TRUE(check_etcd_is_unchanged(process.world, "/etcd").is_ok());
}

// A killed member: what it had acknowledged may be in its log alone.
TEST(ImportDirectory, WhatTheDatabaseLacksGoesIntoOurLog) {
  FakeDisk disk;
  WalFile w = wal();
  std::string put = message({}, message({}, "k", 1), 4);
  w.entry(41, 3, put);
  w.entry(42, 3, message({}, "gone", 1), 1);  // replaced by what follows
  w.entry(42, 4, "");
  w.entry(43, 4, put);
  make_etcd(disk, w);
  FakeProcess process(&disk);
  Result<TakenOver> report = take_over(process.world, etcd_args());
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  EXPECT_EQ(report->entries, 3u);
  storage::OpenArgs open;
  open.dir = "/etcd";
  open.may_create = false;
  auto opened = storage::Store::open(process.world, open);
  ASSERT_TRUE(opened.is_ok()) << opened.status().to_string();
  EXPECT_EQ(opened->store->state().applied, Index{40});
  const std::vector<raft::Entry>& entries = opened->log.entries;
  ASSERT_EQ(entries.size(), 3u);
  EXPECT_EQ(entries[0].index, Index{41});
  EXPECT_EQ(entries[0].term, Term{3});
  EXPECT_EQ(entries[1].type, raft::EntryType::kEmpty);
  EXPECT_EQ(entries[2].term, Term{4});
  EXPECT_GE(opened->log.hard_state.term, Term{4});
}

TEST(ImportDirectory, WhatCannotBeTakenOverIsNamedWithTheWayOut) {
  auto why = [](const std::function<void(Database&, WalFile&)>& spoil) {
    FakeDisk disk;
    Database db = sample();
    WalFile w = wal();
    spoil(db, w);
    make_etcd(disk, w, db);
    FakeProcess process(&disk);
    return std::string(take_over(process.world, etcd_args()).status().message());
  };
  std::string put = message({}, message({}, "k", 1), 4);
  EXPECT_NE(why([&](Database&, WalFile& w) { w.entry(42, 3, put); }).find("entry 41 is neither in the database nor in"),
            std::string::npos);
  EXPECT_NE(why([&](Database&, WalFile& w) { w.entry(41, 3, message({}, "x", 77)); }).find("entry 41 (request 77)"),
            std::string::npos);
  EXPECT_NE(why([&](Database& db, WalFile&) { db.state.term = 0; }).find("etcdctl snapshot save"), std::string::npos);
}

TEST(ImportDirectory, TornTailsEndTheLogAndDamageIsRefused) {
  FakeDisk disk;
  WalFile w = wal();
  size_t whole = w.bytes.size();
  w.entry(41, 3, std::string(2000, 'x'));
  std::string torn = w.bytes;
  std::fill(torn.begin() + static_cast<ptrdiff_t>(whole) + 600, torn.end(), '\0');
  write_file(disk, "/wal/0.wal", torn);
  Result<EtcdWal> read = read_wal(disk, "/wal", 40);
  ASSERT_TRUE(read.is_ok()) << read.status().to_string();
  EXPECT_TRUE(read->entries.empty());
  EXPECT_EQ(read->commit, 40u);

  FakeDisk rotten;
  std::string bytes = w.bytes;
  bytes[whole + 900] ^= 1;
  write_file(rotten, "/wal/0.wal", bytes);
  EXPECT_FALSE(read_wal(rotten, "/wal", 40).is_ok());

  FakeDisk cut;  // a file that is not the last one must be whole
  write_file(cut, "/wal/0.wal", torn);
  write_file(cut, "/wal/1.wal", w.bytes);
  EXPECT_FALSE(read_wal(cut, "/wal", 40).is_ok());
}

// What etcdutl's restore leaves: new members, and the configuration of the cluster that the snapshot was taken of.
TEST(ImportDirectory, TheMembersAreTheConfiguration) {
  FakeDisk disk;
  Database db = sample();
  db.state.voters = {0xB, 0xD};
  db.state.learners = {0xE};
  make_etcd(disk, wal(), db);
  FakeProcess process(&disk);
  Result<TakenOver> report = take_over(process.world, etcd_args());
  ASSERT_TRUE(report.is_ok()) << report.status().to_string();
  auto loaded = load(disk, "/etcd");
  ASSERT_TRUE(loaded.is_ok()) << loaded.status().to_string();
  Result<state::ClusterConfig> config = state::decode_cluster_config((*loaded)->state.config);
  ASSERT_TRUE(config.is_ok());
  EXPECT_EQ(config->raft.voters, std::vector<MemberId>{MemberId{0xA}});
  EXPECT_TRUE(config->raft.learners.empty());
}

// Wherever it fails, early or with half of the segments written: only etcd's own files are there afterwards.
TEST(ImportDirectory, AFailedImportLeavesNothingBehind) {
  auto left = [](const std::function<void(Database&, WalFile&)>& spoil) {
    FakeDisk disk;
    Database db = sample();
    WalFile w = wal();
    spoil(db, w);
    make_etcd(disk, w, db);
    std::vector<std::string> before = disk.files();
    FakeProcess process(&disk);
    EXPECT_FALSE(take_over(process.world, etcd_args()).is_ok());
    EXPECT_EQ(disk.files(), before);
    EXPECT_TRUE(is_etcd_directory(disk, "/etcd"));
    FakeProcess other(&disk);  // and it fails again for its own reason
    EXPECT_FALSE(take_over(other.world, etcd_args()).is_ok());
    EXPECT_EQ(disk.files(), before);
  };
  left([](Database& db, WalFile&) { db.state.cluster_version = "3.8.0"; });
  left([](Database& db, WalFile&) { db.state.members[0].id = 0xB; });
  left([](Database&, WalFile& w) { w.entry(41, 3, message({}, "x", 77)); });
  left([](Database& db, WalFile&) { db.revisions[3].version = 0; });
  left([](Database& db, WalFile&) { db.revisions.push_back({6, 0, "d", "x", 9, 1}); });
}

TEST(ImportDirectory, AMembersDataWithoutItsManifestIsNotRemoved) {
  FakeDisk disk;
  make_etcd(disk, wal());
  FakeProcess process(&disk);
  ASSERT_TRUE(take_over(process.world, etcd_args()).is_ok());
  disk.forget("/etcd/manifest");
  std::vector<std::string> files = disk.files();
  FakeProcess other(&disk);
  EXPECT_EQ(take_over(other.world, etcd_args()).code(), Code::kDataLoss);
  EXPECT_EQ(disk.files(), files);
}

// ---- etcd's v2 store. Real ones are e2e/interop/v2/v2_data_test.py's

std::string v2_request(const std::string& method, const std::string& path, const std::string& more = "") {
  return message({{1, 7}}, method, 2) + message({}, path, 3) + more;
}
std::string v2_put(const std::string& path, const std::string& more = "") { return v2_request("PUT", path, more); }

const char* const kStore = R"({"CurrentIndex":10,"Root":{"Path":"/","Children":{"0":{"Path":"/0","Children":{"members":{
  "Path":"/0/members","Children":{"a":{"Path":"/0/members/a","Children":{"raftAttributes":{
  "Path":"/0/members/a/raftAttributes","Value":"{}","Children":null}}}}}}},"1":{"Path":"/1","Children":{"lock":{
  "Path":"/1/lock","CreatedIndex":8,"ModifiedIndex":9,"Value":"m1","ExpireTime":"2026-12-18T15:00:00.5+01:00",
  "Children":null}}}}}})";

// A directory whose database stands at entry 40 of term 3. Its log holds no entries yet.
class ImportV2 : public ::testing::Test {
 protected:
  void SetUp() override { log.add(1, message({{1, 0xA}, {2, 0xC}})); }

  void snap(uint64_t index, const std::string& store = kStore) {
    ASSERT_TRUE(disk.make_dirs("/etcd/member/snap").is_ok());
    const std::string snapshot = message({}, store, 1) + message({}, message({{2, index}, {3, 3}}), 2);
    write_file(disk, snap_path(index), message({{1, crc32c(snapshot)}}, snapshot, 2));
  }
  static std::string snap_path(uint64_t index) { return "/etcd/member/snap/3-" + hex(index) + ".snap"; }
  void commit(uint64_t index) { log.add(3, message({{1, 4}, {3, index}})); }
  void add_second_member() { db.state.members.push_back({0xB, "two", {"http://h:3"}, {}, false}); }

  Status take(bool drop = false) {
    if (!disk.exists(kWalPath)) make_etcd(disk, log, db);
    TakeOverArgs args = etcd_args();
    args.drop_v2_keys = drop;
    RETURN_IF_ERROR(take_over(process.world, args).status());
    ASSIGN_OR_RETURN(loaded, load(disk, "/etcd"));
    return tree.load(loaded->keyspace);
  }
  void expect_refusal(std::string_view text) {
    const Status status = take();
    EXPECT_NE(status.message().find(text), std::string_view::npos) << status.to_string();
    EXPECT_NE(status.message().find("--fairlead-drop-v2-keys"), std::string_view::npos);
    ASSERT_EQ(take(/*drop=*/true), Status());
    EXPECT_EQ(tree.nodes(), 0u);
  }
  uint64_t modified(std::string_view path) const { return tree.find(path).value_or(state::v2::Node()).modified_index; }

  FakeDisk disk;
  FakeProcess process{&disk};
  Database db = [] {
    Database out = sample();
    out.state.alarms.clear();
    out.state.cluster_version = "3.5.0";
    return out;
  }();
  WalFile log;
  std::unique_ptr<Loaded> loaded;
  state::v2::Tree tree;
};

TEST_F(ImportV2, EntriesThatWereReplacedDoNotCount) {
  snap(37);
  snap(45, "{}");  // ahead of the database
  log.entry(37, 3, v2_put("/1/covered"));
  log.entry(38, 2, v2_put("/1/replaced"));
  log.entry(39, 2, v2_put("/1/replaced2"));
  commit(37);
  log.entry(38, 3, v2_put("/0/members/a/attributes"));
  log.entry(39, 3, v2_put("/1/kept"));
  log.entry(40, 3, "");
  log.entry(41, 3, v2_put("/1/last"));  // not known to be committed, but the member is alone
  ASSERT_EQ(take(), Status());
  EXPECT_EQ(tree.nodes(), 3u);
  EXPECT_EQ(modified("/1/kept"), 12u);
  EXPECT_EQ(modified("/1/last"), 13u);
  EXPECT_EQ(tree.next_expiration(), 1'797'602'400'500'000'000);
  EXPECT_EQ(tree.history().start_index(), 11u);
  EXPECT_EQ(loaded->state.feature_level, state::kLevelV2);
}

TEST_F(ImportV2, WhatMayNotBeCommittedStaysInTheLog) {
  add_second_member();
  snap(40);
  log.entry(41, 3, v2_put("/1/committed"));
  log.entry(42, 3, v2_put("/1/open", message({{9, 1'800'000'000'000'000'001}})));
  log.entry(43, 3, v2_put("/1/lock", message({{7, 1}})));  // fails
  commit(41);
  ASSERT_EQ(take(), Status());
  EXPECT_EQ(loaded->state.applied, Index{41});
  EXPECT_EQ(tree.index(), 11u);
  storage::OpenArgs open;
  open.dir = "/etcd";
  auto opened = storage::Store::open(process.world, open);
  ASSERT_TRUE(opened.is_ok()) << opened.status().to_string();
  const std::vector<raft::Entry>& entries = opened->log.entries;
  ASSERT_EQ(entries.size(), 2u);
  EXPECT_TRUE(state::is_of_kind(state::kEntryProbe, entries[1]));
  ASSERT_TRUE(state::is_of_kind(state::kEntryV2, entries[0]));
  state::v2::Outcome outcome;
  tree.apply(*state::v2::decode_command(entries[0].data.view().substr(state::kEnvelopeBytes)), Index{42}, outcome);
  EXPECT_EQ(modified("/1/open"), 12u);
  EXPECT_EQ(tree.find("/1/open")->expiration, 1'800'000'000'000'000'001);
}

TEST_F(ImportV2, AnIndexThatOurLogCannotTakeIsRefused) {
  add_second_member();
  snap(40);
  log.entry(41, 3, v2_put("/0/version", message({}, "3.5.0", 4)));
  expect_refusal("entry 41 (v2 PUT)");
}

TEST_F(ImportV2, AFirstWriteThatOthersMayLackIsRefused) {
  add_second_member();
  snap(40, "{}");
  log.entry(41, 3, v2_put("/1/first"));
  expect_refusal("entry 41 (v2 PUT)");
}

class ImportV2Expiries : public ImportV2 {
 protected:
  void SetUp() override {
    ImportV2::SetUp();
    add_second_member();
    snap(40);
    for (uint64_t i = 41; i < kSync; ++i)
      log.entry(i, 3, v2_put("/1/" + std::to_string(i), message({{9, 1'700'000'000'000'000'000 + i}})));
    log.entry(kSync, 3, v2_request("SYNC", "", message({{15, 1'750'000'000'000'000'000}})));
  }
  static constexpr uint64_t kSync = 41 + 250;
};

TEST_F(ImportV2Expiries, AllOfOneEntryAreReplayed) {
  commit(kSync);
  ASSERT_EQ(take(), Status());
  EXPECT_EQ(tree.nodes(), 1u);
  EXPECT_EQ(tree.index(), 10u + 2 * 250);
}

TEST_F(ImportV2Expiries, TooManyForOneCommandAreRefused) {
  commit(kSync - 1);
  expect_refusal("(v2 SYNC)");
}

TEST_F(ImportV2, ADamagedSnapFileIsSkippedIfTheLogCoversIt) {
  snap(39);
  snap(40);
  disk.damage(snap_path(40), 20, 1);
  log.entry(40, 3, v2_put("/1/k"));
  ASSERT_EQ(take(), Status());
  EXPECT_EQ(modified("/1/k"), 11u);
}

// The follower installed a snapshot at 39, which is damaged now. Its own entry 39 was never the cluster's.
TEST_F(ImportV2, EntriesThatASnapshotReplacedDoNotStandInForIt) {
  snap(38);
  snap(39);
  disk.damage(snap_path(39), 20, 1);
  log.entry(39, 2, v2_put("/1/replaced"));
  log.add(5, message({{1, 39}, {2, 3}}));
  log.entry(40, 3, "");
  expect_refusal("checksum mismatch");
}

TEST_F(ImportV2, TheStoreOfAClusterOf36IsLeftBehind) {
  db.state.cluster_version = "3.6.0";
  snap(40);
  ASSERT_EQ(take(), Status());
  EXPECT_EQ(tree.nodes(), 0u);
}

// The log adds the learner 0xB at entry 39. The database lists it as a learner, whatever entry 40 did.
class ImportMembers : public ImportV2 {
 protected:
  enum Change : uint64_t { kAdd = 0, kRemove = 1, kAddLearner = 3 };

  void SetUp() override {
    ImportV2::SetUp();
    db.state.storage_version.clear();
    db.state.members.push_back({0xB, "two", {"http://h:3"}, {}, true});
    snap(38);
    change(39, kAddLearner, R"({"peerURLs":["http://h:3"],"isLearner":true})");
  }
  void change(uint64_t index, Change type, std::string_view context) {
    log.entry(index, 3, message({{2, type}, {3, 0xB}}, context, 4), 1);
  }
  void expect_members(size_t voters, size_t learners) {
    ASSERT_EQ(take(), Status());
    const Result<state::ClusterConfig> config = state::decode_cluster_config(loaded->state.config);
    EXPECT_EQ(config->raft.voters.size(), voters);
    EXPECT_EQ(config->raft.learners.size(), learners);
  }
};

TEST_F(ImportMembers, APromotionThatTheDatabaseLacksCounts) {
  change(40, kAdd, R"({"isPromote":true})");
  expect_members(2, 0);
}

TEST_F(ImportMembers, ARemovalThatTheDatabaseLacksCounts) {
  change(40, kRemove, "");
  expect_members(1, 0);
}

TEST_F(ImportMembers, ALearnerStaysALearner) {
  log.entry(40, 3, "");
  expect_members(1, 1);
}

TEST_F(ImportMembers, AfterAnUpgradeTheRaftConfigurationShowsThePromotion) {
  db.state.storage_version = db.state.cluster_version = "3.6.0";
  db.state.voters = {0xA, 0xB};
  log.entry(40, 3, "");
  expect_members(2, 0);
}

TEST_F(ImportMembers, AfterAnUpgradeAMemberThatRaftDoesNotKnowIsDropped) {
  db.state.storage_version = db.state.cluster_version = "3.6.0";
  change(40, kRemove, "");
  log.add(5, message({{1, 40}, {2, 3}}, message({{1, 0xA}}), 3));
  expect_members(1, 0);
}

TEST_F(ImportMembers, AMemberOfTheSnapshotStaysThoughTheDatabaseHasAnOlderConfiguration) {
  db.state.storage_version = db.state.cluster_version = "3.6.0";
  log.entry(40, 3, "");
  log.add(5, message({{1, 40}, {2, 3}}, message({{1, 0xA}, {2, 0xB}}), 3));
  expect_members(1, 1);
}

TEST_F(ImportMembers, ADatabaseThatIsOlderThanAnInstalledSnapshotIsRefused) {
  log.entry(40, 3, "");
  log.add(5, message({{1, 90}, {2, 3}}));
  log.add(3, message({{1, 3}, {3, 90}}));
  EXPECT_NE(take().message().find("installing a snapshot"), std::string::npos);
}

TEST_F(ImportV2, AGapIsRefused) {
  snap(38);
  log.entry(40, 3, "");
  expect_refusal("entry 39 is neither in a .snap file nor in the log");
}

TEST_F(ImportV2, AWriteOutsideTheKeysIsRefused) {
  snap(39);
  log.entry(40, 3, v2_put("/elsewhere"));
  expect_refusal("entry 40 writes outside the v2 keyspace");
}

TEST_F(ImportV2, EtcdsOwnStoreComesBeforeATreeInItsDatabase) {
  db = sample_with_tree();
  db.state.cluster_version = "3.5.0";
  snap(40);
  ASSERT_EQ(take(), Status());
  EXPECT_EQ(modified("/1/lock"), 9u);
  EXPECT_EQ(tree.nodes(), 1u);
}

TEST_F(ImportV2, ASnapFileWithoutKeysIsNotRestored) {
  snap(40, "{}");
  RestoreArgs a = args();
  a.snapshot_path = snap_path(40);
  EXPECT_NE(restore_snapshot(process.world, a).status().message().find("has no v3 keys"), std::string_view::npos);
}

}  // namespace
}  // namespace fairlead::import
