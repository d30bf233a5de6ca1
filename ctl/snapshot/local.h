// What the verbs for files and data directories share: files are opened, locked and complained about as etcdutl does.
#pragma once

#include <string>

#include "base/status.h"
#include "ctl/cli/command.h"
#include "ctl/cli/exit.h"
#include "server/io/io.h"
#include "server/io/real/loop.h"

namespace fairlead::ctl {

// etcdutl ends by a panic where a database cannot be opened or is in use; scripts see its exit code.
constexpr int kExitUnusable = 2;

// Ends the program unless there is something of that name.
void must_be_there(const std::string& path);
bool is_directory(const std::string& path);
uint64_t file_bytes(const std::string& path);  // 0 where that cannot be told

// The file system, made on the first call; its log goes to standard error, from warnings on.
io::World& local_world();
io::RealLoop& local_loop();

// bbolt's own lock on a database, held until the end: shared to read, exclusive to write. Waits for it as long as
// --timeout says (0: without an end), then ends the program.
class FileLock {
 public:
  enum class Kind { kShared, kExclusive };
  FileLock(Context& context, const std::string& path, Kind kind);
  ~FileLock();
  FileLock(const FileLock&) = delete;
  FileLock& operator=(const FileLock&) = delete;

 private:
  int fd_ = -1;
};

// The same for a data directory of ours, which its user locks again: "" or why it stays locked.
std::string wait_for_directory(Context& context, const std::string& dir);

// Opens the temporary file of a save, empties it, makes it private, and returns its descriptor. While that is open,
// another save to the same file fails instead of overwriting this one, so close it only after the rename.
Result<int> claim_temporary_file(const std::string& path);

}  // namespace fairlead::ctl
