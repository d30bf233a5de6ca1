#include "base/text_file.h"

#include <cstdint>

#include "base/text.h"

namespace fairlead {
namespace {

constexpr std::string_view kMarkUtf8 = "\xef\xbb\xbf", kMarkLittle = "\xff\xfe", kMarkBig = "\xfe\xff";

std::string from_utf16(std::string_view in, bool big) {
  auto unit = [&](size_t at) {
    auto first = static_cast<unsigned char>(in[at]), second = static_cast<unsigned char>(in[at + 1]);
    return static_cast<uint32_t>(big ? first << 8 | second : second << 8 | first);
  };
  std::string out;
  for (size_t at = 0; at + 1 < in.size(); at += 2) {
    uint32_t rune = unit(at);
    uint32_t low = at + 3 < in.size() ? unit(at + 2) : 0;
    if (rune >> 10 == 0xd800 >> 10 && low >> 10 == 0xdc00 >> 10) {
      rune = 0x10000 + ((rune & 0x3ff) << 10 | (low & 0x3ff));
      at += 2;
    }
    append_rune(out, rune >= 0xd800 && rune < 0xe000 ? 0xfffd : rune);
  }
  return out;
}

}  // namespace

std::string plain_text(std::string_view file) {
  bool marked = file.starts_with(kMarkLittle) || file.starts_with(kMarkBig);
  bool little = file.size() > 1 && file[0] != 0 && file[1] == 0, big = file.size() > 1 && file[0] == 0 && file[1] != 0;
  std::string text;
  if (marked)
    text = from_utf16(file.substr(kMarkBig.size()), file.starts_with(kMarkBig));
  else if (little || big)
    text = from_utf16(file, big);
  else
    text = file.substr(file.starts_with(kMarkUtf8) ? kMarkUtf8.size() : 0);
  std::string out;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '\r')
      out += text[i];
    else if (i + 1 == text.size() || text[i + 1] != '\n')
      out += '\n';
  }
  return out;
}

std::string_view without_typographic_quotes(std::string_view text) {
  constexpr std::string_view kPairs[][2] = {{"“", "”"}, {"”", "”"}, {"„", "“"}, {"„", "”"}, {"«", "»"}, {"»", "«"}};
  for (const auto& [open, close] : kPairs)
    if (text.size() >= open.size() + close.size() && text.starts_with(open) && text.ends_with(close))
      return text.substr(open.size(), text.size() - open.size() - close.size());
  return text;
}

}  // namespace fairlead
