// Stores the ancestry of a snapshot's data in its `fairlead` bucket, which etcd and older releases ignore.
#pragma once

#include "base/codec.h"
#include "server/bolt/etcd.h"
#include "server/state/provenance.h"

namespace fairlead::import {

inline void add_ancestry(const Ancestry& ancestry, int64_t revision, bolt::EtcdState& out) {
  if (ancestry.timeline() == 0) return;
  std::string& value = out.fairlead["ancestry"];
  put_varints(value, revision);
  value += ancestry.encode();
}

// Returns nothing if the ancestry is unknown. etcd keeps the bucket when it restores the snapshot, so the record is
// ignored in a database that has been written to since.
inline Ancestry read_ancestry(const bolt::EtcdState& state, int64_t revision) {
  const auto record = state.fairlead.find("ancestry");
  if (record == state.fairlead.end()) return {};
  Reader in(record->second);
  const auto recorded_at = static_cast<int64_t>(in.varint());
  Result<Ancestry> ancestry = Ancestry::decode(in.rest());
  return ancestry.is_ok() && revision <= recorded_at ? *std::move(ancestry) : Ancestry();
}

}  // namespace fairlead::import
