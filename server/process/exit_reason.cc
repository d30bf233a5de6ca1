#include "server/process/exit_reason.h"

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "base/exit_reason.h"

namespace fairlead::server {
namespace {

enum class DirectoryContents { kNothing, kNoManifest, kUnknown };

// A directory that cannot be read is not empty.
DirectoryContents contents_of_directory(const std::string& directory) {
  std::error_code error;
  DirectoryContents contents = DirectoryContents::kNothing;
  for (std::filesystem::directory_iterator it(directory, error), end; !error && it != end; it.increment(error)) {
    const std::string name = it->path().filename();
    if (name == "manifest" || name == "member") return DirectoryContents::kUnknown;  // "member" is etcd's
    if (name != "LOCK" && name != "lost+found") contents = DirectoryContents::kNoManifest;
  }
  return !error || error == std::errc::no_such_file_or_directory ? contents : DirectoryContents::kUnknown;
}

const char* classify_failure(const Options& options, const Status& failure) {
  if (failure.code() == Code::kDataLoss) return exit_reason::kDataDamaged;
  if (options.initial_cluster_state == "existing") {
    const DirectoryContents contents = contents_of_directory(options.data_dir);
    const bool has_log =
        !options.wal_dir.empty() && contents_of_directory(options.wal_dir) != DirectoryContents::kNothing;
    if (contents == DirectoryContents::kNothing && !has_log) return exit_reason::kDataMissing;
    if (contents != DirectoryContents::kUnknown) return exit_reason::kDataDamaged;
  }
  return exit_reason::kError;
}

}  // namespace

void write_exit_reason(const Options& options, const Status& failure) {
  constexpr size_t kMessageBytesMax = 600;  // fits Kubernetes' 4096 bytes even if each byte is escaped
  const std::string& path = options.fairlead_termination_log;
  if (path.empty()) return;
  const nlohmann::json result = {{exit_reason::kReasonField, classify_failure(options, failure)},
                                 {exit_reason::kMessageField, failure.message().substr(0, kMessageBytesMax)}};
  std::ofstream file(path);
  file << result.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) << '\n' << std::flush;
  if (!file) std::fprintf(stderr, "fairlead: cannot write --fairlead-termination-log %s\n", path.c_str());
}

}  // namespace fairlead::server
