// The parameters of a request: those of a form in its body, then those of its query, as Go's Request.ParseForm() reads
// them. Errors are kInvalidArgument, in Go's words: they are the cause of error 210.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"
#include "server/net/http.h"

namespace fairlead::api_v2 {

constexpr size_t kParametersMax = 10'000;  // of the body, and of the query; as in Go

class Form {
 public:
  static Result<Form> parse(const net::HttpRequest& request);
  // The first of that name; null if there is none.
  std::string* find(std::string_view name);

 private:
  Status add(std::string_view encoded);

  std::vector<std::pair<std::string, std::string>> parameters_;
};

// Decodes %XX. In a query '+' is a space.
Result<std::string> unescape(std::string_view text, bool query);

}  // namespace fairlead::api_v2
