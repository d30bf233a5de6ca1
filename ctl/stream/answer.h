// The result of a check that a dangerous step depends on. A missing response is neither a yes nor a no.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

namespace fairlead::replicator {

struct Answer {
  enum Kind : uint8_t { kYes, kNo, kUnknown };

  static Answer yes(std::string detail = "") { return {kYes, std::move(detail)}; }
  static Answer no(std::string detail) { return {kNo, std::move(detail)}; }
  static Answer unknown(std::string tried) { return {kUnknown, std::move(tried)}; }
  bool is_yes() const { return kind == kYes; }
  bool operator==(const Answer&) const = default;

  Kind kind = kUnknown;
  std::string detail;  // what was observed, or what was tried in vain
};

}  // namespace fairlead::replicator
