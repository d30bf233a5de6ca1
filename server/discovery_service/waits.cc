#include "server/discovery_service/waits.h"

#include <utility>

namespace fairlead::discovery_service {

Waits::~Waits() {
  for (const auto& [id, wait] : waits_) loop_.cancel_timer(wait.timer);
}

std::optional<Rejection> Waits::check_capacity(std::string_view token) const {
  auto rejection = [](size_t limit, const char* what) {
    return Rejection{Reason::kWaitsLimit, std::string("too many waiting requests ") + what + " (limit " +
                                              std::to_string(limit) + "): try again later"};
  };
  if (waits_.size() >= options_.waits_max) return rejection(options_.waits_max, "on this server");
  if (by_token_.count(token) >= options_.waits_per_token_max)
    return rejection(options_.waits_per_token_max, "for this token");
  return std::nullopt;
}

Waits::Id Waits::add(std::string_view token, Callbacks callbacks) {
  const Id id = next_id_++;
  const io::TimerId timer = loop_.add_timer(loop_.now() + options_.wait_time_max, [this, id] { end(id); });
  waits_.emplace(id, Wait{std::move(callbacks), by_token_.emplace(token, id), timer});
  return id;
}

void Waits::remove(Id id) {
  const auto wait = waits_.extract(id);
  if (!wait) return;
  loop_.cancel_timer(wait.mapped().timer);
  by_token_.erase(wait.mapped().in_index);
}

void Waits::notify(std::string_view token, const v2::Event& event) {
  for (const Id id : ids_of(token)) {
    const auto at = waits_.find(id);
    if (at == waits_.end()) continue;
    const auto on_event = at->second.callbacks.on_event;  // it may remove its own wait
    on_event(event);
  }
}

void Waits::end_for_token(std::string_view token) {
  for (const Id id : ids_of(token)) end(id);
}

void Waits::end_all() {
  const Id first_new = next_id_;
  while (!waits_.empty() && waits_.begin()->first < first_new) end(waits_.begin()->first);
}

std::vector<Waits::Id> Waits::ids_of(std::string_view token) const {
  std::vector<Id> ids;
  for (auto [at, last] = by_token_.equal_range(token); at != last; ++at) ids.push_back(at->second);
  return ids;
}

void Waits::end(Id id) {
  const auto at = waits_.find(id);
  if (at == waits_.end()) return;
  const auto on_end = std::move(at->second.callbacks.on_end);
  remove(id);
  on_end();
}

}  // namespace fairlead::discovery_service
