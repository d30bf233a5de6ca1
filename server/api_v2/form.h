// Parses request parameters like Go's Request.ParseForm(): first a form in the body, then the query string. Errors are
// kInvalidArgument with Go's messages, which clients see as the cause of v2 error 210.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "server/net/http.h"

namespace fairlead::api_v2 {

constexpr size_t kParametersMax = 10'000;  // for the body and the query separately, as in Go

class Form {
 public:
  static Result<Form> parse(const net::HttpRequest& request);
  // Returns the first parameter with this name, or null.
  std::string* find(std::string_view name);

 private:
  Status add(std::string_view encoded);

  std::vector<std::pair<std::string, std::string>> parameters_;
};

// Decodes %XX. In a query '+' is a space.
Result<std::string> unescape(std::string_view text, bool query);

}  // namespace fairlead::api_v2
