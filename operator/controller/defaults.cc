#include "operator/controller/defaults.h"

#include <sstream>

namespace fairlead::ops {

std::string cluster_domain_of(const std::string& resolv_conf) {
  constexpr std::string_view kServices = "svc.";
  std::istringstream lines(resolv_conf);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string word;
    if (!(words >> word) || word != "search") continue;
    while (words >> word) {
      if (word.starts_with(kServices)) return word.substr(kServices.size());
    }
  }
  return "cluster.local";
}

}  // namespace fairlead::ops
