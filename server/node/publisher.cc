#include "server/node/publisher.h"

#include <utility>

#include "base/failpoint.h"
#include "base/planted.h"
#include "base/text.h"

namespace fairlead::node {
namespace {
constexpr io::Nanos kPublishRetry = 100 * io::kMillisecond;
}

void Publisher::publish() {
  if (replica_.stopping || published_ || replica_.leaving) return;
  auto known = replica_.state().members().find(replica_.id());
  if (known == replica_.state().members().end()) {  // a new member that has not applied its own addition
    replica_.after(kPublishRetry, [this] { publish(); });
    return;
  }
  FAILPOINT(beforePublishing);
  state::Member self = known->second;
  self.name = replica_.config.name_given || self.name.empty() ? replica_.config.name : self.name;
  self.client_urls = replica_.config.advertise_client_urls;
  self.store = replica_.store->identity().store;
  self.incarnation = replica_.start_guard->counter();
  proposals_.propose_entry(state::kEntryAttributes, state::encode_member(self), OnFollower::kForward,
                           [this](const Status& status, const mvcc::ApplyResult*) {
                             if (replica_.stopping || PLANTED(kPublishedOnce)) return;
                             if (!status.is_ok()) {
                               replica_.logger().warn("failed to publish this member's name and client URLs; retrying",
                                                      {{"error", status.message()}});
                               replica_.after(kPublishRetry, [this] { publish(); });
                               return;
                             }
                             check_published();
                             if (!published_) publish();  // the start counter changed meanwhile; see StartGuard
                           });
}

void Publisher::on_applied(const state::Member& member) {
  replica_.logger().info(
      "published a member's attributes",
      {{"member-id", hex(member.id.value)}, {"name", member.name}, {"start-counter", member.incarnation}});
  if (member.id == replica_.id()) check_published();
}

// The member is published once its attributes are in the applied state, through either the log or a snapshot.
void Publisher::check_published() {
  auto self = replica_.state().members().find(replica_.id());
  if (published_ || replica_.stopping || self == replica_.state().members().end() ||
      self->second.store != replica_.store->identity().store ||
      self->second.incarnation != replica_.start_guard->counter())
    return;
  published_ = true;
  replica_.start_guard->caught_up();
  for (const auto& callback : std::exchange(callbacks_, {})) callback();
}

}  // namespace fairlead::node
