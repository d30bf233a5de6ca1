// Reads text input line by line, accepting a byte-order mark, UTF-16 and CRLF. It is not used for the values of keys,
// which are arbitrary bytes.
#pragma once

#include <istream>
#include <string>

namespace fairlead::ctl {

class LineReader {
 public:
  explicit LineReader(std::istream& in) : in_(in) {}

  // Reads the next line without its terminator. Returns false at the end of the input.
  bool next(std::string& line);
  bool unterminated() const { return unterminated_; }  // whether the last line lacked a newline

 private:
  enum class Encoding { kUnknown, kUtf8, kUtf16Little, kUtf16Big };
  void detect_encoding();
  bool next_utf16(std::string& line);

  std::istream& in_;
  Encoding encoding_ = Encoding::kUnknown;
  bool unterminated_ = false;
};

LineReader& standard_input();

void confirm();  // Asks whether to continue, and exits unless the answer is yes.

}  // namespace fairlead::ctl
