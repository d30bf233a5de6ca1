// File and descriptor helpers that return a Status instead of throwing. Thread-safe.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace fairlead::local {

using Path = std::filesystem::path;
using Files = std::map<std::string, std::string>;  // contents by name

// Owns a file descriptor.
class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~Descriptor();
  int get() const { return fd_; }
  bool is_open() const { return fd_ >= 0; }

 private:
  int fd_;
};

// Returns true if the name is safe to append to a path: it cannot leave the directory or collide with a temporary file.
bool is_file_name(std::string_view name);

Status make_directories(const Path& path);
void remove_tree(const Path& path);
// Both functions replace the file atomically and create its directory.
Status write_file(const Path& path, std::string_view content);
Status write_link(const Path& path, const Path& target);
// Makes `directory` contain the `desired` files. `present` describes its current files and is kept up to date.
Status sync_files(const Path& directory, Files& present, const Files& desired);

// These functions treat an unreadable file as empty.
Descriptor open_to_read(const Path& path);
uint64_t size_of(const Descriptor& file);
std::string read_at(const Descriptor& file, uint64_t offset, size_t bytes_max);
std::string read_tail(const Path& path, size_t bytes_max);

}  // namespace fairlead::local
