#include "server/import/etcd_wal.h"

#include <algorithm>
#include <deque>
#include <map>

#include "base/codec.h"
#include "base/crc32c.h"
#include "base/proto_message.h"

namespace fairlead::import {
namespace {

constexpr size_t kRecordBytesMax = 256 << 20;
constexpr size_t kEntriesMax = 1'000'000;
constexpr size_t kEntryBytesMax = size_t{512} << 20;  // of all of them
constexpr size_t kSectorBytes = 512;
constexpr uint32_t kVersionTest = 9900;  // DowngradeVersionTest, since 3.6
constexpr uint32_t kClusterRequests = 1300;  // the first of them
constexpr size_t kFileBytesMax = size_t{4} << 30;

enum RecordType : uint64_t { kMetadata = 1, kEntry = 2, kState = 3, kCrc = 4, kSnapshot = 5 };

class WalReader {
 public:
  WalReader(io::Disk& disk, std::string dir, uint64_t behind, OnWalEntry on_earlier)
      : disk_(disk), dir_(std::move(dir)), behind_(behind), on_earlier_(std::move(on_earlier)) {}

  Result<EtcdWal> read() {
    ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.list(dir_));
    std::erase_if(names, [](const std::string& name) { return !name.ends_with(".wal"); });
    if (names.empty()) return data_loss(dir_ + ": no etcd WAL files found");
    std::sort(names.begin(), names.end());
    for (size_t i = 0; i < names.size(); ++i) RETURN_IF_ERROR(read_file(dir_ + "/" + names[i], i + 1 == names.size()));
    if (out_.cluster == 0 || out_.member == 0) return data_loss(dir_ + ": the WAL has no cluster ID or member ID");
    hand_over(behind_);
    out_.entries.assign(std::make_move_iterator(held_.begin()), std::make_move_iterator(held_.end()));
    return std::move(out_);
  }

 private:
  Status read_file(const std::string& path, bool last) {
    ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk_.open(path, io::OpenMode::kRead));
    ASSIGN_OR_RETURN(uint64_t size, file->size());
    if (size > kFileBytesMax) return data_loss(path + ": too large for an etcd WAL file");
    auto damaged = [&](uint64_t offset, const std::string& what) {
      return data_loss(path + " at offset " + std::to_string(offset) + ": " + what);
    };
    std::string frame;
    for (uint64_t at = 0; at + 8 <= size;) {
      char head[8];
      RETURN_IF_ERROR(read_all(*file, at, head));
      auto field = load_fixed<uint64_t>(head);
      if (field == 0) break;  // what was reserved and never written
      uint64_t length = field & 0x00FFFFFFFFFFFFFF;
      uint64_t padding = field >> 63 ? field >> 56 & 7 : 0;
      if (length > kRecordBytesMax || length + padding > size - at - 8) {
        if (last && length <= kRecordBytesMax) break;  // torn
        return damaged(at, "invalid record length");
      }
      frame.resize(length);
      RETURN_IF_ERROR(read_all(*file, at + 8, frame));
      Result<bool> whole = take_record(frame);
      if (!whole.is_ok() || !*whole) {
        if (last && torn(frame, at + 8)) break;
        return damaged(at, whole.is_ok() ? "record checksum mismatch" : std::string(whole.status().message()));
      }
      at += 8 + length + padding;
    }
    return {};
  }

  static Status read_all(io::File& file, uint64_t offset, std::span<char> into) {
    ASSIGN_OR_RETURN(size_t got, file.read_at(offset, into));
    return got == into.size() ? Status() : data_loss("truncated WAL file");
  }

  // A sector of zeroes within the record was never written: etcd's own rule for a torn one.
  static bool torn(std::string_view record, uint64_t offset) {
    for (size_t at = 0; at < record.size();) {
      size_t end = std::min(record.size(), at + kSectorBytes - (offset + at) % kSectorBytes);
      std::string_view sector = record.substr(at, end - at);
      if (std::all_of(sector.begin(), sector.end(), [](char c) { return c == 0; })) return true;
      at = end;
    }
    return false;
  }

  // False: the checksum is wrong.
  Result<bool> take_record(std::string_view record) {
    uint64_t type = 0, crc = 0;
    std::string_view data;
    const bool valid = for_each_field(record, [&](const ProtoField& f) {
      if (f.number == 1) type = f.varint;
      if (f.number == 2) crc = f.varint;
      if (f.number == 3) data = f.bytes;
    });
    if (!valid) return false;
    if (type == kCrc) {
      if (any_crc_ && crc != crc_) return false;
      crc_ = static_cast<uint32_t>(crc);
      any_crc_ = true;
      return true;
    }
    crc_ = crc32c_extend(crc_, data);
    if (crc_ != crc) return false;
    out_.checksum = crc_;
    if (type == kMetadata) return take_metadata(data);
    if (type == kState) return take_state(data);
    if (type == kEntry) return take_entry(data);
    if (type == kSnapshot) return take_snapshot(data);
    return data_loss("unknown record type " + std::to_string(type));
  }

  // A follower that installs a snapshot leaves its own entries in the file, though the leader had others.
  bool take_snapshot(std::string_view data) {
    uint64_t index = 0, term = 0;
    const bool valid = for_each_field(data, [&](const ProtoField& f) {
      if (f.number == 1) index = f.varint;
      if (f.number == 2) term = f.varint;
      if (f.number == 3 && index <= behind_) take_configuration(f.bytes);
    });
    last_snapshot_ = index;
    if (index <= out_.commit) out_.snapshot_index = index;
    if (index > behind_ || held_.empty() || held_.front().index > index) return valid;
    if (std::ranges::none_of(held_, [&](const WalEntry& e) { return e.index == index && e.term == term; }))
      drop_from(0);
    return valid;
  }

  void take_configuration(std::string_view data) {
    out_.snapshot_members.clear();
    for_each_field(data, [&](const ProtoField& f) {
      if (f.number <= 2 && !f.is_bytes) out_.snapshot_members.push_back(f.varint);
    });
  }

  void drop_from(uint64_t index) {
    for (; !held_.empty() && held_.back().index >= index; held_.pop_back()) bytes_ -= held_.back().data.size();
  }
  // Of entries that nothing can replace any more.
  void hand_over(uint64_t last) {
    for (; !held_.empty() && held_.front().index <= last; held_.pop_front()) {
      if (on_earlier_) on_earlier_(held_.front());
      bytes_ -= held_.front().data.size();
    }
  }

  bool take_metadata(std::string_view data) {
    const bool valid = for_each_field(data, [&](const ProtoField& f) {
      if (f.number == 1) out_.member = f.varint;
      if (f.number == 2) out_.cluster = f.varint;
    });
    return valid;
  }
  bool take_state(std::string_view data) {
    out_.term = out_.vote = out_.commit = 0;
    const bool valid = for_each_field(data, [&](const ProtoField& f) {
      if (f.number == 1) out_.term = f.varint;
      if (f.number == 2) out_.vote = f.varint;
      if (f.number == 3) out_.commit = f.varint;
    });
    if (last_snapshot_ <= out_.commit) out_.snapshot_index = last_snapshot_;
    hand_over(std::min(out_.commit, behind_));
    return valid;
  }
  Result<bool> take_entry(std::string_view data) {
    WalEntry entry;
    std::string_view request;
    const bool valid = for_each_field(data, [&](const ProtoField& f) {
      if (f.number == 1) entry.type = static_cast<uint32_t>(f.varint);
      if (f.number == 2) entry.term = f.varint;
      if (f.number == 3) entry.index = f.varint;
      if (f.number == 4) request = f.bytes;
    });
    if (!valid) return false;
    entry.empty = request.empty();
    entry.v2 = entry.type == 0 && is_v2_request(request);
    for_each_field(entry.v2 ? std::string_view() : request, [&](const ProtoField& f) {
      if (f.is_bytes && f.number > 1 && f.number != 100) entry.request = f.number;  // 1: id of old, 100: header
    });
    out_.version_test |= entry.request == kVersionTest;
    out_.last_index = entry.index;
    drop_from(entry.index);  // an entry replaces what lies at its index and behind it
    if (entry.index <= behind_ && !on_earlier_) return true;
    if (entry.index > behind_ || entry.v2 || entry.type != 0 || entry.request >= kClusterRequests) entry.data = request;
    bytes_ += entry.data.size();
    if (held_.size() == kEntriesMax || bytes_ > kEntryBytesMax)
      return failed_precondition("cannot import etcd's data: too many WAL entries are not yet applied to the database");
    held_.push_back(std::move(entry));
    return true;
  }

  io::Disk& disk_;
  std::string dir_;
  uint64_t behind_;
  OnWalEntry on_earlier_;
  EtcdWal out_;
  std::deque<WalEntry> held_;
  size_t bytes_ = 0;  // of their data
  uint64_t last_snapshot_ = 0;
  uint32_t crc_ = 0;
  bool any_crc_ = false;
};

}  // namespace

Result<EtcdWal> read_wal(io::Disk& disk, const std::string& dir, uint64_t behind, const OnWalEntry& on_earlier) {
  return WalReader(disk, dir, behind, on_earlier).read();
}

std::string wal_entry_name(const WalEntry& entry) {
  if (entry.type != 0) return entry.type == 1 ? "ConfChange" : "ConfChangeV2";
  if (entry.empty) return "empty";
  if (entry.v2) return "v2 " + std::string(parse_v2_request(entry.data).method);
  static const std::map<uint32_t, std::string_view> names = {{3, "Range"},
                                                             {4, "Put"},
                                                             {5, "DeleteRange"},
                                                             {6, "Txn"},
                                                             {7, "Compaction"},
                                                             {8, "LeaseGrant"},
                                                             {9, "LeaseRevoke"},
                                                             {10, "Alarm"},
                                                             {11, "LeaseCheckpoint"},
                                                             {1300, "ClusterVersionSet"},
                                                             {1301, "ClusterMemberAttrSet"},
                                                             {1302, "DowngradeInfoSet"}};
  if (auto it = names.find(entry.request); it != names.end()) return std::string(it->second);
  if (entry.request >= 1000 && entry.request < 1300) return "Auth request " + std::to_string(entry.request);
  return "request " + std::to_string(entry.request);
}

}  // namespace fairlead::import
