// Builds small etcd databases and WALs on a fake disk.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/codec.h"
#include "base/crc32c.h"
#include "base/proto_message.h"
#include "server/bolt/etcd.h"
#include "server/import/takeover.h"
#include "server/import/v2_bucket.h"
#include "server/mvcc/proto_encode.h"
#include "server/storage/segment_format.h"
#include "server/storage/testing/fake_world.h"

namespace fairlead::import {

using storage::testing::FakeDisk;

struct Revision {
  int64_t main = 0;
  int64_t sub = 0;
  std::string key;
  std::string value;
  int64_t create = 0;  // 0: a deletion
  int64_t version = 0;
  int64_t lease = 0;
  int64_t mod = 0;  // 0: as main
};

struct Database {
  bolt::EtcdState state;
  std::vector<Revision> revisions;
  std::map<uint64_t, std::string> v2_items;

  std::string bytes() const {
    bolt::Writer counting;
    bolt::Layout layout = give(counting);
    std::string out;
    bolt::Writer writing(layout, &out);
    give(writing);
    return out;
  }
  std::string snapshot() const {
    std::string out = bytes();
    storage::Sha256 hash = storage::sha256(out);
    out.append(reinterpret_cast<const char*>(hash.data()), hash.size());
    return out;
  }

 private:
  bolt::Layout give(bolt::Writer& writer) const {
    bolt::write_buckets_before_key(writer, state);
    if (!v2_items.empty()) writer.begin_bucket(bolt::kV2Bucket);
    for (const auto& [number, item] : v2_items) writer.add(state::v2::event_record_id(number), item);
    if (!v2_items.empty()) writer.end_bucket();
    writer.begin_bucket(bolt::kKeyBucket);
    for (const Revision& r : revisions) {
      char key[bolt::kRevisionKeyBytesMax];
      size_t size = bolt::store_revision_key(key, {r.main, r.sub, r.create == 0});
      std::string value;
      mvcc::KeyValue kv{r.key, r.value, r.create, r.mod ? r.mod : r.create ? r.main : 0, r.version, r.lease};
      mvcc::append_key_value(value, kv);
      writer.add({key, size}, value);
    }
    writer.end_bucket();
    bolt::write_buckets_after_key(writer, state);
    return writer.finish();
  }
};

inline Database sample() {
  Database db;
  db.revisions = {{2, 0, "a", "1", 2, 1},
                  {3, 0, "b", "2", 3, 1, 7},
                  {3, 1, "c", std::string(30'000, 'c'), 3, 1},
                  {4, 0, "a", "3", 2, 2},
                  {5, 0, "c", "", 0, 0}};
  db.state.leases = {{7, 60, 0}, {9, 100, 50}};
  db.state.consistent_index = 40;
  db.state.term = 3;
  db.state.compact_revision = 3;
  db.state.storage_version = "3.7.0";
  db.state.cluster_version = "3.7.0";
  db.state.voters = {0xA};
  db.state.members = {{0xA, "one", {"http://h:1"}, {"http://h:2"}, false}};
  db.state.auth_revision = 4;
  db.state.users = {{"u", "x"}};
  db.state.alarms = {{0xA, 1}};
  return db;
}

inline void write_file(FakeDisk& disk, const std::string& path, const std::string& content) {
  auto file = disk.open(path, io::OpenMode::kCreate);
  ASSERT_TRUE(file.is_ok());
  ASSERT_TRUE((*file)->write_at(0, content).is_ok());
  ASSERT_TRUE((*file)->sync().is_ok());
  ASSERT_TRUE(disk.sync_dir("/").is_ok());
}

inline std::string message(std::initializer_list<std::pair<uint32_t, uint64_t>> fields, std::string_view data = {},
                           uint32_t data_field = 0) {
  std::string out;
  for (auto [field, value] : fields) put_proto_number(out, field, value);
  if (data_field) put_proto_bytes(out, data_field, data);
  return out;
}

class WalFile {
 public:
  WalFile() { frame(message({{1, 4}})); }
  void add(uint64_t type, const std::string& data) {
    crc_ = crc32c_extend(crc_, data);
    std::string record = message({{1, type}});
    put_varint(record, 2 << 3);
    put_varint(record, crc_);
    put_proto_bytes(record, 3, data);
    frame(record);
  }
  void entry(uint64_t index, uint64_t term, const std::string& data, uint64_t type = 0) {
    add(2, message({{1, type}, {2, term}, {3, index}}, data, 4));
  }
  std::string bytes;

 private:
  void frame(const std::string& record) {
    uint64_t padding = (8 - record.size() % 8) % 8;
    put_fixed(bytes, record.size() | (padding ? (0x80 | padding) << 56 : 0));
    bytes += record + std::string(padding, '\0');
  }
  uint32_t crc_ = 0;
};

inline WalFile wal() {
  WalFile w;
  w.add(1, message({{1, 0xA}, {2, 0xC}}));
  w.entry(40, 3, message({}, message({}, "key", 1), 4));
  w.add(3, message({{1, 3}, {2, 0xA}, {3, 40}}));
  return w;
}

constexpr const char* kWalPath = "/etcd/member/wal/0000000000000000-0000000000000000.wal";

inline void make_etcd(FakeDisk& disk, const WalFile& w, const Database& db = sample()) {
  ASSERT_TRUE(disk.make_dirs("/etcd").is_ok());
  write_file(disk, "/etcd/member/snap/db", db.bytes());
  write_file(disk, kWalPath, w.bytes + std::string(4096, '\0'));
}

inline TakeOverArgs etcd_args() {
  TakeOverArgs args;
  args.dir = "/etcd";
  return args;
}

}  // namespace fairlead::import
