// Removes credentials from the contents of a support bundle. docs/kubernetes/kubectl.md lists the rules.
#pragma once

#include <set>
#include <string>

#include "operator/kubectl/target.h"

namespace fairlead::kubectl {

// Returns false for injected sidecars, whose arguments and logs may contain unknown secrets.
bool is_own_container(const Json& container);

class Redactor {
 public:
  // The cluster's tokens are removed wherever they appear.
  explicit Redactor(const Json& cluster);

  std::string text(std::string text) const;
  void object(Json& value) const;

 private:
  std::set<std::string, std::greater<>> tokens_;  // a token comes before its prefixes
};

}  // namespace fairlead::kubectl
