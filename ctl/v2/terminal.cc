#include "ctl/v2/terminal.h"

#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>

#include "base/units.h"
#include "base/url.h"
#include "ctl/cli/exit.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr size_t kSecretBytesMax = 64 << 10;

termios terminal_before;

void restore_terminal_and_end(int number) {
  tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before);
  signal(number, SIG_DFL);
  raise(number);
}

void exit_successfully(int /*signal*/) { _exit(0); }

[[noreturn]] void exit_with(int code, const std::string& text) {
  fflush(stdout);
  fprintf(stderr, "%s\n", text.c_str());
  leave(code);
}

}  // namespace

void print(std::string_view text) { fwrite(text.data(), 1, text.size(), stdout); }

void fail_with(int code, const std::string& text) { exit_with(code, "Error:  " + text); }

void fail_plain(const std::string& text) { exit_with(kExitError, text); }

void warn_extra_arguments(const Context& context, size_t used) {
  if (context.args().size() <= used) return;
  // Prints only flag names, because a value may be a password.
  std::string flags;
  for (size_t i = used; i < context.args().size(); ++i)
    if (const std::string& word = context.args()[i]; word.starts_with('-'))
      flags += " " + word.substr(0, word.find('='));
  fprintf(stderr, "Warning: ignoring %s", format_count(context.args().size() - used, "extra argument").c_str());
  if (!flags.empty())
    fprintf(stderr, ", including%s. Put global flags before the command, and its flags before the key", flags.c_str());
  fputs(".\n", stderr);
}

std::string prompt_password(std::string_view prompt) {
  const bool terminal = tcgetattr(STDIN_FILENO, &terminal_before) == 0;
  if (terminal) {
    termios silent = terminal_before;
    silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
    signal(SIGINT, restore_terminal_and_end);
    tcsetattr(STDIN_FILENO, TCSANOW, &silent);
  }
  print(prompt);
  flush_output();
  std::string line;
  for (char c = 0; line.size() <= kSecretBytesMax && read(STDIN_FILENO, &c, 1) == 1 && c != '\n';) line += c;
  if (terminal) {
    tcsetattr(STDIN_FILENO, TCSANOW, &terminal_before);
    signal(SIGINT, SIG_DFL);
  }
  print("\n");
  if (line.size() > kSecretBytesMax) fail_plain("Error reading password: the line is longer than 64 KiB");
  return std::string(trimmed(line));
}

void succeed_on_interrupt() { signal(SIGINT, exit_successfully); }

}  // namespace fairlead::ctl::v2
