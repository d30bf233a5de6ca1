// The client interface to one token of a discovery service, where the members of a new cluster register. token.h
// implements it for the v3 protocol and token_url.h for v2.
//
// Starting an operation cancels the previous one. A callback runs once, in a later iteration of the event loop, and may
// start the next operation. kUnavailable is retryable; all other errors are final and suggest a fix.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::discovery {

struct Entry {
  std::string id;        // the last part of its key: a member ID in hexadecimal
  std::string contents;  // "NAME=URL,NAME=URL"
  uint64_t created = 0;  // the v2 index or v3 revision at which it was created
  bool operator==(const Entry&) const = default;
};

struct Listing {
  std::optional<std::string> size;  // the expected cluster size, from the token's key _config/size
  std::vector<Entry> entries;       // in any order
  uint64_t index = 0;               // the entries are as of this index or revision
  uint64_t size_written = 0;        // the index or revision at which `size` was last set
};

class Registry {
 public:
  using Listed = std::function<void(Result<Listing>)>;
  using Done = std::function<void(Status)>;

  virtual ~Registry() = default;
  // Reads the entries and then the size, linearizably. If the size is still there, the token was not deleted meanwhile.
  virtual void read(Listed done) = 0;
  // Fails with kAlreadyExists if the protocol can detect a duplicate.
  virtual void create(const Entry& entry, Done done) = 0;
  // Completes when the entries may have changed after `index`. It has no timeout.
  virtual void wait(uint64_t index, Done done) = 0;
  virtual void close() = 0;  // Cancels the operation and closes the connection.

  virtual size_t endpoints() const { return 1; }  // Connections use the endpoints in round-robin order.
  // Returns whether a server may reuse or replace an entry with its own member ID while the cluster is not full.
  virtual bool overwrites() const { return false; }

  // These return text for messages, without credentials.
  virtual std::string token() const = 0;
  virtual std::string command_to_set_size() const = 0;
  virtual std::string command_to_remove(const std::string& id) const = 0;
};

}  // namespace fairlead::discovery
