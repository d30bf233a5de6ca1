// Decides whether an archiver can continue a generation, and when it starts a new one.
#pragma once

#include "base/backoff.h"
#include "ctl/backup/archiver/session.h"
#include "ctl/backup/format/catalog.h"

namespace fairlead::archive {

// Returns the newest generation of the timeline that has a base backup, or may have one, or null.
const Generation* newest_on(const std::vector<Generation>& all, uint64_t timeline);

class GenerationPolicy {
 public:
  struct Options {
    int64_t base_interval_ms = 0;
    // Returns the encryption key. It is called again and again, and a new key starts a generation.
    std::function<std::optional<backup::Key>()> read_key = {};
    bool unencrypted = false;  // An encrypted archive may be continued without a key.
  };

  GenerationPolicy(Session& session, Catalog& catalog, Options options)
      : session_(session), catalog_(catalog), options_(std::move(options)) {}

  bool reload_key();  // returns whether it has changed
  const std::optional<backup::Key>& key() const { return key_; }
  std::string key_id() const { return key_ ? key_->id() : ""; }
  Status check_encryption(const std::vector<Generation>& all, uint64_t timeline) const;

  // Returns the header of the generation's next block, or nothing if it cannot be continued.
  Result<std::optional<Header>> next_block(const Generation& generation);
  bool is_unusable(const std::string& dir) const { return dir == unusable_; }
  void set_unusable(const std::string& dir) { unusable_ = dir; }
  void set_diverged(const std::string& dir) { diverged_ = dir; }  // The source no longer has its last revision.

  // Returns whether a generation that is being recorded with the key `key_id` should be replaced.
  bool needs_base(const Generation& generation, const std::string& key_id);
  bool may_start_base() const { return session_.env.now_ms() >= base_at_; }
  // Returns the header of the first block of a new generation.
  Header first_block(const std::vector<Generation>& all, const ClusterStatus& source) const;
  void on_base_started(const std::string& dir);
  void on_base_complete() { base_backoff_.reset(); }
  void on_base_failed() { base_at_ = session_.env.now_ms() + base_backoff_.next(); }

 private:
  Session& session_;
  Catalog& catalog_;
  const Options options_;
  std::optional<backup::Key> key_;
  std::string unusable_, diverged_;   // directories of generations
  bool replaced_unreadable_ = false;  // If the new generation cannot be read either, another one would not help.
  int64_t base_at_ = 0;
  Backoff<int64_t> base_backoff_{1000, 300'000};
};

}  // namespace fairlead::archive
