// The bucket of a public snapshot that holds the v2 tree and its history (docs/formats/bbolt.md). Its keys are serial
// numbers, because a path may be longer than a key of bbolt.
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

// Values of `format` in the bucket `fairlead`. A release that knows only the first refuses the second.
constexpr std::string_view kFormatPlain = "1";
constexpr std::string_view kFormatWithV2 = "2";

constexpr size_t kV2WindowBytes = 32 << 20;

// Holds one window of records at a time, and reads the pin's metadata segments anew for each.
class V2BucketWriter {
 public:
  // `records`: how many v2 records the pin has.
  explicit V2BucketWriter(uint64_t records, size_t window_bytes = kV2WindowBytes)
      : records_(records), window_bytes_(window_bytes) {}

  // Gives the writer about `bytes`. True: the bucket is complete, and the next call begins it anew.
  Result<bool> write_some(const storage::PinReader& pin, bolt::Writer& writer, size_t bytes);

 private:
  uint64_t records_;
  size_t window_bytes_;
  uint64_t next_ = 0;
  uint64_t window_first_ = 0;
  std::vector<std::string> window_;
};

// Checked. Nothing if the database has no tree.
Result<std::optional<V2Records>> read_v2_bucket(const bolt::Reader& reader, const bolt::EtcdState& state);

}  // namespace fairlead::import
