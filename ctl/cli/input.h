// Standard input, line by line, however a file was saved: with a byte-order mark, in UTF-16, with Windows' line ends.
// Values of keys are not read here: they are bytes.
#pragma once

#include <istream>
#include <string>

namespace fairlead::ctl {

class LineReader {
 public:
  explicit LineReader(std::istream& in) : in_(in) {}

  // The next line without its end; false where there is none.
  bool next(std::string& line);
  bool cut_short() const { return cut_short_; }  // the last line had no end

 private:
  enum class Encoding { kUnknown, kUtf8, kUtf16Little, kUtf16Big };
  void look_at_mark();
  bool next_wide(std::string& line);

  std::istream& in_;
  Encoding encoding_ = Encoding::kUnknown;
  bool cut_short_ = false;
};

LineReader& standard_input();

}  // namespace fairlead::ctl
