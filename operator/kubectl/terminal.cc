#include "operator/kubectl/terminal.h"

#include <unistd.h>

#include <algorithm>
#include <iostream>

#include "base/url.h"

namespace fairlead::kubectl {

std::string table(const Rows& rows) {
  std::vector<size_t> widths;
  for (const auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()), 1);
    for (size_t i = 0; i < row.size(); i++) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); i++) {
      std::string cell = row[i].empty() ? "-" : row[i];
      std::replace_if(cell.begin(), cell.end(), [](unsigned char c) { return c < ' '; }, ' ');
      if (i + 1 < row.size()) cell.resize(widths[i] + 2, ' ');
      text += cell;
    }
    text += '\n';
  }
  return text;
}

Status confirm(const std::string& warning, const std::string& cluster) {
  std::cerr << warning << "\n";
  if (::isatty(STDIN_FILENO) != 1)
    return failed_precondition("nothing was changed: without a terminal, confirm with --yes");
  std::cerr << "Type the name of the cluster to continue: ";
  std::string answer;
  std::getline(std::cin, answer);
  if (trimmed(answer) != cluster)
    return failed_precondition("nothing was changed: the input did not match '" + cluster + "'");
  return {};
}

}  // namespace fairlead::kubectl
