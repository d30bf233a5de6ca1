#include "server/discovery/rendezvous.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"

namespace fairlead::discovery {

Rendezvous::Rendezvous(const io::World& world, std::unique_ptr<Registry> registry, std::optional<Candidate> candidate,
                       PeersFound done)
    : world_(world), registry_(std::move(registry)), candidate_(std::move(candidate)), done_(std::move(done)) {
  at(world_.loop->now(), [this] { begin(); });
}

Rendezvous::~Rendezvous() { world_.loop->cancel_timer(timer_); }

void Rendezvous::begin() {
  if (candidate_) {
    // Such an entry would make the token unusable for all members.
    if (candidate_->name.find_first_of(",=") != std::string::npos)
      return finish(failed_precondition("discovery: --name must contain neither ',' nor '='"));
    claim_.emplace(*world_.disk, candidate_->data_dir, candidate_->entry().id);
  }
  world_.log->info("contacting the discovery service", {{"discovery-token", registry_->token()}});
  read();
}

void Rendezvous::read() {
  world_.loop->cancel_timer(timer_);
  registry_->read([this](Result<Listing> listing) {
    if (!listing.is_ok()) return failed(Step::kRead, listing.status());
    succeeded(Step::kRead);
    if (Status s = process_listing(*listing); !s.is_ok()) finish(std::move(s));
  });
}

Status Rendezvous::process_listing(const Listing& listing) {
  if (seen_ && !listing.size)
    return failed_precondition("discovery: token not found: " + registry_->token() +
                               " has expired or was deleted while this server waited for its peers. Start all "
                               "members with a new token");
  ASSIGN_OR_RETURN(const Slots slots, slots_of(listing, *registry_));
  log_new_entries(slots);
  if (std::exchange(seen_, slots.taken) != slots.taken) waiting_logged_.reset();
  if (candidate_) {
    const bool claimed = claim_->exists();
    ASSIGN_OR_RETURN(const bool placed, check_candidate(slots, *candidate_, claimed, *registry_));
    if (!placed) return register_self();
    if (!claimed && !registered_)
      world_.log->warn(
          "reusing a discovery registration that was not made from this data directory; make sure that no other server "
          "has the same --name and --initial-advertise-peer-urls",
          {{"memberInfo", candidate_->entry().contents}});
    if (!std::exchange(registered_, true) || !claimed) RETURN_IF_ERROR(claim_->make());
  }
  if (!slots.complete()) return wait(slots, listing.index), Status();
  ASSIGN_OR_RETURN(PeerMap members, members_of(slots.taken, *registry_));
  if (const Entry& first = slots.taken.front(); first.created < listing.size_written)
    possible_founder_ = first.contents.substr(0, first.contents.find('='));
  std::string text;
  for (const Entry& entry : slots.taken) text += (text.empty() ? "" : ",") + entry.contents;
  world_.log->info(candidate_ ? "discovery joined cluster successfully" : "discovery found the cluster",
                   {{"cluster", text}});
  finish(std::move(members));
  return {};
}

Status Rendezvous::register_self() {
  RETURN_IF_ERROR(register_error_);
  if (registered_)
    return failed_precondition("discovery: the entry of this server was removed from " + registry_->token() +
                               " while it waited for its peers. Restart the server to register again");
  const bool first_attempt = !claim_->exists();
  RETURN_IF_ERROR(claim_->make());
  registry_->create(candidate_->entry(),
                    [this, first_attempt](const Status& status) { registered(status, first_attempt); });
  return {};
}

void Rendezvous::registered(const Status& status, bool first_attempt) {
  if (status.code() == Code::kUnavailable) return failed(Step::kRegister, status);
  succeeded(Step::kRegister);
  register_error_ = status;
  if (status.is_ok()) {
    registered_ = true;
    const Entry own = candidate_->entry();
    world_.log->info("register member itself successfully", {{"memberKey", own.id}, {"memberInfo", own.contents}});
  } else if (status.code() == Code::kAlreadyExists && first_attempt) {
    // Another server with the same peer URLs registered first. After a retry, the entry may be this server's own.
    if (Status s = claim_->remove(); !s.is_ok()) return finish(std::move(s));
  }
  read();
}

void Rendezvous::wait(const Slots& slots, uint64_t index) {
  const io::Nanos now = world_.loop->now();
  const bool changed = !waiting_logged_;
  if (changed || now - *waiting_logged_ >= kWaitingInterval) {
    waiting_logged_ = now;
    std::string names;
    for (const Entry& entry : slots.taken)
      names += (names.empty() ? "" : ",") + entry.contents.substr(0, entry.contents.find('='));
    world_.log->info("waiting for peers from discovery service",
                     {{"discovery-token", registry_->token()},
                      {"clusterSize", uint64_t{slots.size}},
                      {"found-peers", uint64_t{slots.taken.size()}},
                      {"needed-peers", uint64_t{slots.size - slots.taken.size()}},
                      {"names", names}});
  }
  wait_began_ = changed ? now : std::max(now, wait_began_ + kIdleWaitMin);
  at(wait_began_, [this, index] {
    auto ended = [this](const Status& status) {
      if (!status.is_ok()) return failed(Step::kWait, status);
      succeeded(Step::kWait);
      read();
    };
    registry_->wait(index, ended);
    // Poll as well, because no event reports a changed size or an unresponsive service.
    at(*waiting_logged_ + kWaitingInterval, [ended] { ended({}); });
  });
}

void Rendezvous::log_new_entries(const Slots& slots) {
  for (const Entry& entry : slots.taken)
    if (!seen_ || std::find(seen_->begin(), seen_->end(), entry) == seen_->end())
      world_.log->info("found peer from discovery service", {{"memberKey", entry.id}, {"memberInfo", entry.contents}});
}

void Rendezvous::succeeded(Step step) {
  if (step == failed_step_) failures_ = 0;
}

// Tries the next endpoint immediately, and backs off after all have failed.
void Rendezvous::failed(Step step, const Status& error) {
  if (error.code() != Code::kUnavailable) return finish(error);
  registry_->close();
  failed_step_ = step;
  ++failures_;
  io::Nanos pause = 0;
  if (failures_ % registry_->endpoints() == 0) {
    Backoff backoff(kBackoffMin, kBackoffMax);
    for (size_t rounds = failures_ / registry_->endpoints(); rounds > 0 && pause < kBackoffMax; --rounds)
      pause = backoff.next();
  }
  const char* reason = step == Step::kRead       ? "cluster status check"
                       : step == Step::kRegister ? "register member itself"
                                                 : "waiting for other nodes";
  world_.log->warn("retry connecting to discovery service", {{"discovery-token", registry_->token()},
                                                             {"reason", reason},
                                                             {"error", error.message()},
                                                             {"backoff-ms", pause / io::kMillisecond}});
  at(world_.loop->now() + pause, [this] { read(); });
}

void Rendezvous::at(io::Nanos time, std::function<void()> action) {
  world_.loop->cancel_timer(timer_);
  timer_ = world_.loop->add_timer(std::max(time, world_.loop->now()), std::move(action));
}

// Calls `done` from a timer, so that it may destroy this object.
void Rendezvous::finish(Result<PeerMap> result) {
  registry_->close();
  if (const Status error = result.status(); !error.is_ok())
    world_.log->log(is_cluster_full(error) ? io::LogLevel::kWarn : io::LogLevel::kError,
                    "discovery failed to join cluster",
                    {{"discovery-token", registry_->token()}, {"error", error.message()}});
  at(world_.loop->now(), [done = std::move(done_), result = std::move(result)] { done(result); });
}

}  // namespace fairlead::discovery
