#include "server/io/real/names.h"

namespace fairlead::io {

NameResolver::NameResolver(Loop* loop, Workers* workers, Resolve resolve)
    : loop_(loop), workers_(workers), resolve_(std::move(resolve)) {}

NameResolver::Ticket NameResolver::find(const std::string& host, Found found) {
  Ticket ticket{host, ++last_number_};
  waiting_.emplace(ticket, std::move(found));
  drop_expired();
  auto known = names_.find(host);
  if (known != names_.end()) {
    // The lookup is in progress or its result is cached.
    if (known->second.unclaimed)
      loop_->post([this, alive = alive_, host, result = *std::exchange(known->second.unclaimed, std::nullopt)] {
        if (*alive) on_resolved(host, result);
      });
    return ticket;
  }
  if (names_.size() >= kNamesMax) {
    loop_->post([this, alive = alive_, ticket] {
      if (*alive) notify(ticket, unavailable("resolve " + ticket.first + ": too many concurrent DNS lookups"));
    });
    return ticket;
  }
  names_.emplace(host, Name());
  auto result = std::make_shared<std::optional<Addresses>>();
  workers_->run([result, host, resolve = resolve_] { *result = resolve(host); },
                [this, alive = alive_, result, host] {
                  if (*alive) on_resolved(host, **result);
                });
  return ticket;
}

void NameResolver::on_resolved(const std::string& host, const Addresses& result) {
  std::vector<Ticket> here;
  for (auto it = waiting_.lower_bound({host, 0}); it != waiting_.end() && it->first.first == host; ++it)
    here.push_back(it->first);
  if (here.empty() && result.is_ok())
    names_[host] = {result, loop_->now()};
  else
    names_.erase(host);
  std::shared_ptr<bool> alive = alive_;
  for (const Ticket& ticket : here)
    if (*alive) notify(ticket, result);
}

void NameResolver::notify(const Ticket& ticket, const Addresses& result) {
  auto it = waiting_.find(ticket);
  if (it == waiting_.end()) return;  // canceled
  Found found = std::move(it->second);
  waiting_.erase(it);
  found(result);
}

void NameResolver::drop_expired() {
  std::erase_if(names_, [now = loop_->now()](const auto& entry) {
    return entry.second.unclaimed && now - entry.second.resolved_at > kUnclaimedResultTtl;
  });
}

}  // namespace fairlead::io
