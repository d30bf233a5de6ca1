// Converts error texts that members send to each other. On the wire they keep the wording of the first releases, so that
// peer messages, and the simulator's hashes of them, do not change when a log message is improved.
#pragma once

#include <string>

namespace fairlead::peer {

// These swap known phrases between the current wording and the wire wording, and leave all other text unchanged.
std::string to_wire_text(std::string text);
std::string from_wire_text(std::string text);

}  // namespace fairlead::peer
