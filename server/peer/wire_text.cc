#include "server/peer/wire_text.h"

#include <array>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace fairlead::peer {
namespace {

// Each pair is the phrase that users see and the phrase on the wire.
constexpr auto kPhrases = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"was started with --force-new-cluster and is now a separate cluster",
     "was forced to go on alone: it is a cluster of its own now"},
    {"is not yet in the peer's member list", "is not known here (yet)"},
    {", but the binary of member ", ", and the program of member "},
    {" supports protocol versions (feature levels) up to ", " knows levels up to "},
    {"it previously used another data directory", "it was known with another data directory"},
    {"cannot rejoin without its Raft log; remove", "lost what it acknowledged; remove"},
    {"it run alongside the original", "it come back beside the original"},
    {"repeatedly received damaged files; check the sender's disk: ",
     "what arrives is damaged, again and again; is the sender's disk? "},
    {"the receiver applied newer entries during the transfer", "this member has gone on meanwhile"},
    {"not enough space on the disk of", "no room on the disk of"},
    {"; the other log has ", "; there "},
    {"this log has term ", "here term "},
    {"this log has no such term", "here no such term"},
    {" after a different restart", ", another start of it"},
});

}  // namespace

std::string to_wire_text(std::string text) {
  for (const auto& [shown, wire] : kPhrases) text = replace_all(std::move(text), shown, wire);
  return text;
}

std::string from_wire_text(std::string text) {
  for (const auto& [shown, wire] : kPhrases) text = replace_all(std::move(text), wire, shown);
  return text;
}

}  // namespace fairlead::peer
