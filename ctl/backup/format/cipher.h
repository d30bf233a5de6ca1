// Encrypts and decrypts streams with chunked AES-256-GCM. Each nonce holds the chunk number and a last-chunk flag (the
// STREAM construction, Hoang, Reyhanitabar, Rogaway and Vizár, 2015), so modified, reordered, missing or added chunks
// and truncation are detected. docs/formats/backup.md describes the format.
//
// Decryption forwards only authenticated bytes. Not thread-safe.
#pragma once

#include <memory>
#include <string_view>

#include "base/backup_key/key.h"
#include "ctl/backup/store/sink.h"

namespace fairlead::backup {

constexpr std::string_view kCipherMagic{"FLBACKUP", 8};
constexpr size_t kChunkBytes = 64 << 10;  // the plaintext size of every chunk except the last

std::unique_ptr<Sink> encrypt(const Key& key, Sink& next);
// The sink fails with kWrongKey if another key was used, and with kDamaged for any other invalid input.
std::unique_ptr<Sink> decrypt(const Key& key, Sink& next);

}  // namespace fairlead::backup
