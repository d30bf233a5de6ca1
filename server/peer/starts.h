// The starts of a member's process, as it remembers them itself and as its peers do. Raft assumes that a member never
// forgets what it said; yesterday's copy of a data directory, put back, has. The starts tell: a peer remembers the last
// one that it accepted, and a directory that does not know that one is older than what its member once said.
//
// File DIR/starts: docs/formats/starts.md.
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
  std::vector<Start> own;  // by counter; the last one is the process that runs
  // Starts of this member that a peer knows and this directory did not. Not empty: the member is in doubt.
  std::vector<Start> doubts;
  std::map<MemberId, Start> peers;        // the last start of each that was accepted
  bool accepted_old_data = false;         // the last start was given --fairlead-accept-old-data
};
std::string encode(const StartRecords& records);
Result<std::string> read_starts_file(io::Disk& disk, const std::string& path);  // blocking
Result<StartRecords> decode_start_records(std::string_view file);

// Whether a directory with these starts goes on from the one that a peer knows. Crash loops and offline tools raise the
// counter unseen, so "follows" does not mean "is the next one".
bool follows(const std::vector<Start>& own, const Start& known);
// Keeps the order, and at most kStartsMax.
void add_start(std::vector<Start>& own, const Start& start);

}  // namespace fairlead::peer
