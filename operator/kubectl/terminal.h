// Tables and questions for the person at the terminal.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::kubectl {

using Rows = std::vector<std::vector<std::string>>;

// Aligned columns. An empty cell is "-".
std::string table(const Rows& rows);

// Shows the warning and has the cluster's name typed. An error: another answer, or no terminal.
Status confirm(const std::string& warning, const std::string& cluster);

}  // namespace fairlead::kubectl
