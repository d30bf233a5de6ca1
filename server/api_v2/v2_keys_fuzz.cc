// Fuzzes /v2/keys with input lines of the form METHOD PATH?QUERY. Every response must be valid JSON, and reloading the
// records must produce the same tree.
#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <string>

#include "base/check.h"
#include "base/text.h"
#include "server/api_v2/json.h"
#include "server/api_v2/key_request.h"

namespace fairlead::api_v2 {
namespace {

namespace v2 = state::v2;

net::HttpRequest request_of(const std::string& line) {
  const size_t space = std::min(line.find(' '), line.size()), question = std::min(line.find('?', space), line.size());
  net::HttpRequest request;
  request.method = line.substr(0, space);
  request.path = std::string(kKeysPrefix) + "/" + line.substr(space, question - space).erase(0, 1);
  request.query = line.substr(question).erase(0, 1);
  return request;
}

void check_json(const std::string& text) { CHECK(nlohmann::json::accept(text), "the response is not valid JSON"); }

void run(std::string_view input) {
  constexpr int64_t kSecond = 1'000'000'000;
  mvcc::Keyspace keyspace;
  v2::Tree tree, loaded;
  CHECK(tree.load(keyspace).is_ok(), "failed to load an empty v2 tree");
  v2::Outcome outcome;
  uint64_t entries = 0;
  int64_t now = 1'800'000'000 * kSecond;
  for (const std::string& line : split(input, '\n')) {
    KeyRequest request;
    if (request.parse(request_of(line))) continue;
    if (const std::optional<v2::Node> node = tree.find(request.path))
      check_json(*listing_json(tree, *node, request.recursive, now, SIZE_MAX));
    v2::Command command;
    command.method = v2::Method::kExpire;
    if (request.method) command = request.command();
    command.time = now += kSecond;
    command.quota_bytes = 1 << 20;
    const std::string payload = v2::encode_command(command);
    tree.apply(v2::decode_command(payload).value(), Index(++entries), outcome);
    for (const v2::Change& change : outcome.changes) check_json(event_json(change.event()));
  }
  CHECK(loaded.load(keyspace).is_ok() && loaded.hash() == tree.hash(),
        "the v2 tree differs after reloading its records");
}

}  // namespace
}  // namespace fairlead::api_v2

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  fairlead::api_v2::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
