// Writes the subset of the Prometheus text format that /proxy/metrics needs.
#pragma once

#include <array>
#include <cstdio>
#include <string>

namespace fairlead::proxy {

constexpr const char* kMetricsType = "text/plain; version=0.0.4";

struct MetricsText {
  void add(const std::string& name, const char* type, const char* help, double value) {
    head(name, type, help);
    sample(name, "", value);
  }
  void head(const std::string& name, const char* type, const char* help) {
    text += "# HELP " + name + " " + help + "\n# TYPE " + name + " " + type + "\n";
  }
  void sample(const std::string& name, const std::string& labels, double value) {
    std::array<char, 32> number{};
    (void)snprintf(number.data(), number.size(), "%.17g", value);
    text += name + labels + " " + number.data() + "\n";
  }
  std::string text;
};

}  // namespace fairlead::proxy
