// Encodes v2 nodes and events as JSON in etcd's field order. Each result is one line that ends with a newline.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/state/v2_tree.h"

namespace fairlead::api_v2 {

// Formats like Go's time.RFC3339Nano, in UTC and without quotes.
std::string format_time(int64_t unix_ns);

// TTLs are relative to the time of the event.
std::string event_json(const state::v2::Event& event);
// Returns the response for a request with noValueOnSuccess.
std::string action_json(state::v2::Action action);
// Returns the response to a GET, with the node and its non-hidden children, or nullopt if it exceeds `bytes_max`.
std::optional<std::string> listing_json(const state::v2::Tree& tree, const state::v2::Node& top, bool recursive,
                                        int64_t now, size_t bytes_max);

}  // namespace fairlead::api_v2
