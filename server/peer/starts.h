// The history of process starts that a member records for itself and its peers. Raft assumes that a member never loses
// its persistent state, which restoring an old copy of a data directory violates. Each peer records the last start that
// it accepted, so a data directory that lacks that start is stale.
//
// docs/formats/starts.md describes the file DATA_DIR/starts.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "server/io/io.h"
#include "server/peer/hello.h"

namespace fairlead::peer {

constexpr std::string_view kStartsFile = "/starts";

struct StartRecords {
  std::vector<Start> own;  // this member's starts, oldest first; the last one is the running process
  // Starts of this member that a peer has recorded but this directory lacks. If there are any, the member is stale.
  std::vector<Start> missing_starts;
  std::map<MemberId, Start> peers;  // the last accepted start of each peer
  bool accepted_old_data = false;   // the last start overrode the check with --fairlead-accept-old-data
};
std::string encode(const StartRecords& records);
Result<std::string> read_starts_file(io::Disk& disk, const std::string& path);  // blocking
Result<StartRecords> decode_start_records(std::string_view file);

// Returns whether a member's history, `own`, is consistent with `known`, the start that a peer has recorded for it.
// `known` need not be the previous start, because crash loops and offline tools add starts that peers never see.
bool follows(const std::vector<Start>& own, const Start& known);
// Inserts a start in order, and keeps at most kStartsMax.
void add_start(std::vector<Start>& own, const Start& start);

}  // namespace fairlead::peer
