#include "ctl/cli/result_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <memory>
#include <nlohmann/json.hpp>

#include "ctl/cli/exit.h"

namespace fairlead::ctl {
namespace {

using backup::Reason;

constexpr size_t kFileBytesMax = 4096;

struct ResultFile {
  std::string path;
  Reason reason = Reason::kError;
  std::string more_fields = {};
};
ResultFile& result_file() {
  static ResultFile& file = *new ResultFile;
  return file;
}

std::string failure_text(const std::string& message) {
  const nlohmann::ordered_json json = {{"reason", std::string(reason_name(result_file().reason))},
                                       {"message", message}};
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

int exit_code(Reason reason) {
  switch (reason) {
    case Reason::kInvalidArgument:
      return kExitBadArgs;
    case Reason::kUnreachable:
      return kExitBadConnection;
    case Reason::kWrongKey:
    case Reason::kDamaged:
      return kExitInvalidInput;
    case Reason::kClusterUnavailable:
      return kExitInterrupted;
    case Reason::kAccessDenied:
    case Reason::kStoreFull:
    case Reason::kDiskFull:
      return kExitIo;
    default:
      return kExitError;
  }
}

// PID 1 in a container ignores signals that have no handler. No cleanup is needed, because every command can be
// repeated after an interruption.
void on_terminate(int number) {
  constexpr std::string_view kText = "{\"reason\":\"Interrupted\",\"message\":\"terminated by SIGTERM\"}\n";
  const int fd = open(result_file().path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
  [[maybe_unused]] const bool written = fd >= 0 && write(fd, kText.data(), kText.size()) > 0;
  _exit(128 + number);
}

}  // namespace

void begin_result(Context& context, Reason reason) {
  result_file() = {context.text("result-file"), reason};
  signal(SIGTERM, on_terminate);
}

bool wants_result() { return !result_file().path.empty(); }

void record_no_data(bool no_data) { result_file().more_fields = no_data ? R"(,"noData":true)" : R"(,"noData":false)"; }

void record_failure(int code, const std::string& message) {
  if (!wants_result()) return;
  if (code == kExitBadArgs) result_file().reason = Reason::kInvalidArgument;
  const std::string why = take_explanation();
  fputs(why.c_str(), stderr);
  std::string part = why.empty() ? message : message + "\n" + why;
  while (failure_text(part).size() + result_file().more_fields.size() > kFileBytesMax)
    part.resize(part.size() - std::min<size_t>(part.size(), 64));
  write_result(failure_text(part));
}

// Writes in place, because the file that Kubernetes mounts cannot be replaced by a rename.
void write_result(const std::string& json) {
  const std::string& path = result_file().path;
  if (path.empty()) return;
  std::unique_ptr<FILE, int (*)(FILE*)> file(fopen(path.c_str(), "we"), fclose);
  std::string line = json;
  if (const size_t end = line.rfind('}'); end != std::string::npos) line.insert(end, result_file().more_fields);
  if (line.size() < kFileBytesMax) line += '\n';
  if (!file || fwrite(line.data(), 1, line.size(), file.get()) != line.size() || fflush(file.get()) != 0)
    fprintf(stderr, "write %s: %s\n", path.c_str(), errno_text().c_str());
}

void fail_backup(const Status& status) {
  const Reason reason = backup::reason_of(status);
  result_file().reason = reason;
  fail(exit_code(reason), message_of(status));
}

void fail_as(Reason reason, int code, const std::string& message) {
  if (wants_result()) fail_backup(backup::failure(reason, message));
  fail(code, message);
}

}  // namespace fairlead::ctl
