// Decrypts and decompresses a snapshot. Each layer is detected by its magic bytes, so layers can come in any order and
// files from other tools can have any name. Not thread-safe.
#pragma once

#include <memory>
#include <optional>

#include "base/backup_key/key.h"
#include "ctl/backup/store/sink.h"

namespace fairlead::backup {

// Returns whether `head` is the start of a compressed or encrypted file.
bool is_packed(std::string_view head);

// The sink fails with kWrongKey if the key is missing or wrong, and with kDamaged if a layer is corrupt.
std::unique_ptr<Sink> unpack(std::optional<Key> key, Sink& next);

}  // namespace fairlead::backup
