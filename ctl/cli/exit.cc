#include "ctl/cli/exit.h"

#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <mutex>
#include <utility>

#include "ctl/cli/result_file.h"

namespace fairlead::ctl {
namespace {

std::mutex explanation_mutex;
Explanation explanation;

}  // namespace

void (*before_leaving)() = nullptr;
bool speaks_as_etcd = false;

void explain_error(Explanation why) {
  std::lock_guard lock(explanation_mutex);
  explanation = std::move(why);
}

std::string take_explanation() {
  Explanation why;
  {
    std::lock_guard lock(explanation_mutex);
    why = std::exchange(explanation, nullptr);
  }
  return why && !speaks_as_etcd ? why() : "";
}

void flush_output() {
  if (fflush(stdout) == 0 && !ferror(stdout)) return;
  if (errno == EPIPE) {
    signal(SIGPIPE, SIG_DFL);
    raise(SIGPIPE);
  }
  fprintf(stderr, "Error: write to standard output: %s\n", strerror(errno));
  _exit(kExitError);
}

void leave(int code) {
  if (before_leaving) before_leaving();
  if (code == 0) flush_output();
  fflush(stdout);
  if (code != 0) fputs(take_explanation().c_str(), stderr);
  fflush(stderr);
  _exit(code);
}

void fail(int code, const std::string& message) {
  fflush(stdout);
  fprintf(stderr, "Error: %s\n", message.c_str());
  record_failure(code, message);
  leave(code);
}

std::string errno_text(int number) {
  std::string text = strerror(number);
  if (!text.empty()) text[0] = static_cast<char>(tolower(text[0]));
  return text;
}

std::string message_of(const Status& status) { return std::string(status.message()); }

}  // namespace fairlead::ctl
