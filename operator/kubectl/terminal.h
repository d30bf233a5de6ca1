// Formats tables and prompts for confirmation on the terminal.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::kubectl {

using Rows = std::vector<std::vector<std::string>>;

// Aligns the columns. An empty cell is printed as "-".
std::string table(const Rows& rows);

// Prints the warning and prompts for the cluster's name. Fails on any other input, or if there is no terminal.
Status confirm(const std::string& warning, const std::string& cluster);

}  // namespace fairlead::kubectl
