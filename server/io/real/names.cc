#include "server/io/real/names.h"

namespace fairlead::io {

Names::Names(Loop* loop, Workers* workers, Resolve resolve)
    : loop_(loop), workers_(workers), resolve_(std::move(resolve)) {}

Names::Ticket Names::find(const std::string& host, Found found) {
  Ticket ticket{host, ++last_number_};
  waiting_.emplace(ticket, std::move(found));
  forget_old();
  auto known = names_.find(host);
  if (known != names_.end()) {
    // The lookup is in progress or its result is cached.
    if (known->second.unheard)
      loop_->post([this, alive = alive_, host, answer = *std::exchange(known->second.unheard, std::nullopt)] {
        if (*alive) answered(host, answer);
      });
    return ticket;
  }
  if (names_.size() >= kNamesMax) {
    loop_->post([this, alive = alive_, ticket] {
      if (*alive) tell(ticket, unavailable("resolve " + ticket.first + ": too many concurrent DNS lookups"));
    });
    return ticket;
  }
  names_.emplace(host, Name());
  auto answer = std::make_shared<std::optional<Addresses>>();
  workers_->run([answer, host, resolve = resolve_] { *answer = resolve(host); },
                [this, alive = alive_, answer, host] {
                  if (*alive) answered(host, **answer);
                });
  return ticket;
}

void Names::answered(const std::string& host, const Addresses& answer) {
  std::vector<Ticket> here;
  for (auto it = waiting_.lower_bound({host, 0}); it != waiting_.end() && it->first.first == host; ++it)
    here.push_back(it->first);
  if (here.empty() && answer.is_ok())
    names_[host] = {answer, loop_->now()};
  else
    names_.erase(host);
  std::shared_ptr<bool> alive = alive_;
  for (const Ticket& ticket : here)
    if (*alive) tell(ticket, answer);
}

void Names::tell(const Ticket& ticket, const Addresses& answer) {
  auto it = waiting_.find(ticket);
  if (it == waiting_.end()) return;  // canceled
  Found found = std::move(it->second);
  waiting_.erase(it);
  found(answer);
}

void Names::forget_old() {
  std::erase_if(names_, [now = loop_->now()](const auto& entry) {
    return entry.second.unheard && now - entry.second.answered_at > kUnheardAnswerKept;
  });
}

}  // namespace fairlead::io
