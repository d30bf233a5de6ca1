// Maps a condition's reason to a runbook and a diagnostic command, for condition messages and `kubectl fairlead why`.
#pragma once

#include <string>
#include <string_view>

namespace fairlead::crd {

struct Advice {
  std::string runbook;  // documentation path with an anchor; empty if there is no runbook
  std::string command;  // arguments of kubectl, with {cluster}, {member} and {node} to fill in
};
Advice advice_for(std::string_view reason);

inline constexpr std::string_view kRunbookPrefix = ". Runbook: ";  // precedes the runbook at the end of a message

}  // namespace fairlead::crd
