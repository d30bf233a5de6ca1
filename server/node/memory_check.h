// Checks that the data fits into the member's memory, so that the member exits with an error and is not OOM-killed.
#pragma once

#include <memory>

#include "server/node/config.h"
#include "server/state/memory.h"
#include "server/storage/pin_reader.h"

namespace fairlead::node {

// The error message includes the amount of memory required.
Status check_data_fits(const Config& config, const state::DataMemory& data);
// Loads the keys from the data files, and blocks. If they do not fit, fails with the amount of memory that they need.
Result<std::unique_ptr<mvcc::Keyspace>> load_keyspace(const Config& config, const storage::PinReader& reader);

}  // namespace fairlead::node
