#include "ctl/cli/input.h"

#include <iostream>

#include "base/text_file.h"
#include "base/url.h"
#include "ctl/cli/exit.h"

namespace fairlead::ctl {

// Reads as little as possible, because reading ahead would block on a terminal.
void LineReader::detect_encoding() {
  int first = in_.peek();
  encoding_ = first == 0xff ? Encoding::kUtf16Little : first == 0xfe ? Encoding::kUtf16Big : Encoding::kUtf8;
  if (encoding_ == Encoding::kUtf8) return;
  in_.get();
  if (in_.peek() == (first == 0xff ? 0xfe : 0xff)) {
    in_.get();
    return;
  }
  in_.unget();
  encoding_ = Encoding::kUtf8;
}

bool LineReader::next_utf16(std::string& line) {
  const bool big = encoding_ == Encoding::kUtf16Big;
  std::string bytes = big ? "\xfe\xff" : "\xff\xfe";
  const size_t mark = bytes.size();
  for (char pair[2]; in_.read(pair, 2);) {
    unterminated_ = false;
    if (pair[big ? 0 : 1] == 0 && pair[big ? 1 : 0] == '\n') return line = plain_text(bytes), true;
    bytes.append(pair, 2);
    unterminated_ = true;
  }
  line = plain_text(bytes);
  return bytes.size() > mark;
}

bool LineReader::next(std::string& line) {
  const bool first = encoding_ == Encoding::kUnknown;
  if (first) detect_encoding();
  if (encoding_ != Encoding::kUtf8) {
    bool got = next_utf16(line);
    if (line.ends_with('\n')) line.pop_back();  // plain_text() converted a trailing CR to LF
    return got;
  }
  if (!std::getline(in_, line)) return false;
  unterminated_ = in_.eof();
  if (first && line.starts_with("\xef\xbb\xbf")) line.erase(0, 3);
  if (line.ends_with('\r')) line.pop_back();
  return true;
}

LineReader& standard_input() {
  static LineReader reader(std::cin);
  return reader;
}

void confirm() {
  flush_output();
  fprintf(stderr, "Continue? [y/N] ");
  std::string line;
  if (!standard_input().next(line))
    fail(kExitError, "no answer on standard input; pass --yes to continue without asking");
  if (const std::string_view answer = trimmed(line); answer != "y" && answer != "Y" && answer != "yes")
    fail(kExitError, "canceled; nothing was changed");
}

}  // namespace fairlead::ctl
