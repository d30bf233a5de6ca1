// Nodes and events as JSON, with etcd's order of fields. Each result is one line, with its line feed.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/state/v2_tree.h"

namespace fairlead::api_v2 {

// As Go's time.RFC3339Nano, in UTC, without quotes.
std::string format_time(int64_t unix_ns);

// TTLs are those at the time of the event.
std::string event_json(const state::v2::Event& event);
// Of noValueOnSuccess.
std::string action_json(state::v2::Action action);
// The answer to a GET: the node, and what is visible in it. Nothing once that takes more than `bytes_max`.
std::optional<std::string> listing_json(const state::v2::Tree& tree, const state::v2::Node& top, bool recursive,
                                        int64_t now, size_t bytes_max);

}  // namespace fairlead::api_v2
