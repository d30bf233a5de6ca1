// The interface to backup storage: named objects in a bucket or a directory. Objects are created atomically and never
// overwritten.
//
// Names use '/' as the separator. Errors carry the reasons of reason.h. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "ctl/backup/store/sink.h"

namespace fairlead::backup {

struct Object {
  std::string name;
  uint64_t bytes = 0;
  int64_t changed = 0;      // the modification time in Unix seconds, by the store's clock
  bool unreadable = false;  // This is a folder that cannot be listed. Its name ends in '/'.
};

inline std::string base_name(const std::string& name) { return name.substr(name.rfind('/') + 1); }
inline std::string dir_of(const std::string& name) { return name.substr(0, name.rfind('/') + 1); }

// Formats a time as in the names of objects and in signatures: "20261220T223455Z".
inline std::string compact_time(int64_t seconds) {
  std::string text = format_rfc3339({seconds});
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text;
}

class Store {
 public:
  Store() = default;
  virtual ~Store() = default;
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // Lists the objects with this prefix, sorted by name. `dir` is empty or ends in '/'.
  virtual Result<std::vector<Object>> list(const std::string& dir) = 0;
  virtual Result<std::optional<Object>> find(const std::string& name) = 0;
  // Like find(), but cheaper in an object store, which charges more for listings than for reads.
  virtual Result<bool> exists(const std::string& name) {
    ASSIGN_OR_RETURN(const std::optional<Object> object, find(name));
    return object.has_value();
  }
  // Writes the object to `to`, but does not call to.finish(). Fails with kDamaged if the object changes meanwhile.
  virtual Status get(const std::string& name, Sink& to) = 0;
  // The object appears when the sink's finish() succeeds. Fails with kAlreadyExists if the name is taken. Destroying an
  // unfinished sink removes its partial data on a best-effort basis.
  virtual Result<std::unique_ptr<Sink>> put(const std::string& name) = 0;
  // Sets the approximate size of the largest object that will be put.
  virtual void expect_size(uint64_t /*bytes*/) {}
  virtual Status remove(const std::string& name) = 0;  // succeeds if the object does not exist

  // Returns the names of the unfinished uploads that `stale` accepts, and removes them unless `dry_run` is set.
  // `unix_seconds` is when the upload began (S3) or was last written to (files).
  using StaleFilter = std::function<bool(const std::string& name, int64_t unix_seconds)>;
  virtual Result<std::vector<std::string>> remove_stale_uploads(const std::string& dir, const StaleFilter& stale,
                                                                bool dry_run) = 0;

  virtual std::string url(const std::string& name) const = 0;  // in the form that the command line accepts
};

}  // namespace fairlead::backup
