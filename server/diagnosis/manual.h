// Says which page of the manual explains a finding.
#pragma once

#include <string>

#include "server/diagnosis/findings.h"

namespace fairlead::diagnosis {

// Returns a path such as "docs/sizing.md#quota", or "" unless the finding is a warning or a failure.
std::string page_of(const Finding& finding);

}  // namespace fairlead::diagnosis
