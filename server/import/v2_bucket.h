// Reads and writes the snapshot bucket that holds the v2 tree and its event history (docs/formats/bbolt.md). Its keys
// are serial numbers, because a v2 path may exceed bbolt's maximum key size.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "server/bolt/etcd.h"
#include "server/import/v2_records.h"
#include "server/storage/pin_reader.h"

namespace fairlead::import {

// Values of the key `format` in the bbolt bucket `fairlead`. Releases without the v2 API reject kFormatWithV2.
constexpr std::string_view kFormatPlain = "1";
constexpr std::string_view kFormatWithV2 = "2";

constexpr size_t kV2WindowBytes = 32 << 20;

// Holds one batch ("window") of records in memory at a time, and rereads the data files for each batch.
class V2BucketWriter {
 public:
  // `records` is the number of v2 nodes and events to write.
  explicit V2BucketWriter(uint64_t records, size_t window_bytes = kV2WindowBytes)
      : records_(records), window_bytes_(window_bytes) {}

  // Copies about `bytes` from `pin`, a frozen view of the store, to `writer`. Returns true when the bucket is complete.
  // A call after that starts again at the first record.
  Result<bool> write_some(const storage::PinReader& pin, bolt::Writer& writer, size_t bytes);

 private:
  uint64_t records_;
  size_t window_bytes_;
  uint64_t next_ = 0;          // the number of the next record to write
  uint64_t window_first_ = 0;  // the number of the first record in window_
  std::vector<std::string> window_;
};

// Returns the validated records, or nullopt if the database has no v2 tree.
Result<std::optional<V2Records>> read_v2_bucket(const bolt::Reader& reader, const bolt::EtcdState& state);

}  // namespace fairlead::import
