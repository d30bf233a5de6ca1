// Normalizes text files that were saved by Windows programs or word processors.
#pragma once

#include <string>
#include <string_view>

namespace fairlead {

// Converts to UTF-8 with "\n" line endings and no byte-order mark. UTF-16 is detected by its byte-order mark, or by a
// zero byte in the first character.
std::string plain_text(std::string_view file);

// Removes typographic quotes that enclose the text: “a”, „a“, «a».
std::string_view without_typographic_quotes(std::string_view text);

}  // namespace fairlead
