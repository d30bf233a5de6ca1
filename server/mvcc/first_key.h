// Finds the first key of an encoded command without decoding the command. command.cc defines the encoding.
#pragma once

#include <string_view>

namespace fairlead::mvcc {

// Returns the key of a put or a delete, or that of a transaction's first comparison. Returns "" for other commands.
std::string_view first_key(std::string_view command);

}  // namespace fairlead::mvcc
