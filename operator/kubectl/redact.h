// Removes credentials from the contents of a support bundle. docs/kubernetes/kubectl.md lists the rules.
#pragma once

#include <set>
#include <string>

#include "operator/kubectl/target.h"

namespace fairlead::kubectl {

// Returns false for injected sidecars, whose arguments and logs may contain unknown secrets.
bool is_fairlead_container(const Json& container);

class Redactor {
 public:
  // The FairleadCluster's bootstrap and discovery tokens are removed wherever they appear.
  explicit Redactor(const Json& cluster);

  std::string text(std::string text) const;  // returns the text with credentials masked
  void object(Json& value) const;            // masks the credentials in a Kubernetes object

 private:
  // In descending order, so that a token is masked before any token that is its prefix.
  std::set<std::string, std::greater<>> tokens_;
};

}  // namespace fairlead::kubectl
