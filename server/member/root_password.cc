#include "server/member/root_password.h"

#include <array>
#include <utility>

namespace fairlead::server_member {
namespace {

using Kind = state::AuthChange::Kind;
constexpr std::array kSteps = {Kind::kRoleAdd, Kind::kUserAdd, Kind::kUserPassword, Kind::kUserGrant, Kind::kEnable};
constexpr char kRoot[] = "root";

}  // namespace

RootPassword::RootPassword(const io::World& world, node::Node& node, int bcrypt_cost, std::string password,
                           std::function<void()> done)
    : world_(world),
      node_(node),
      passwords_(world, bcrypt_cost),
      password_(std::move(password)),
      done_(std::move(done)) {
  world_.loop->post(lifetime_.guard([this] { check(); }));
}

// The member has just applied an entry of its own, so its state is recent.
void RootPassword::check() {
  if (node_.state().auth().enabled() || !node_.state().replication().primary()) return done_();
  if (!hash_.empty()) return propose(0);
  passwords_.hash(password_, [this](Result<std::string> hash) {
    if (!hash.is_ok()) return retry_later(hash.status());
    hash_ = *std::move(hash);
    check();
  });
}

// The caller is anonymous, so every step is refused once another member has enabled authentication.
void RootPassword::propose(size_t step) {
  state::AuthChange change;
  change.kind = kSteps[step];
  if (change.kind != Kind::kEnable) change.name = kRoot;
  if (change.kind == Kind::kUserGrant) change.role = kRoot;
  if (change.kind == Kind::kUserAdd || change.kind == Kind::kUserPassword) change.password = hash_;
  node_.users().change(state::Caller(), change, lifetime_.guard([this, step](const Status& status, Index) {
    if (status.is_ok() && kSteps[step] == Kind::kEnable)
      world_.log->info("enabled authentication with the root password");
    const bool may_exist = kSteps[step] == Kind::kRoleAdd || kSteps[step] == Kind::kUserAdd;
    const bool enabled = node_.state().auth().enabled();
    if (!enabled && !status.is_ok() && !may_exist) return retry_later(status);
    world_.loop->post(
        lifetime_.guard([this, step, enabled] { enabled || step + 1 == kSteps.size() ? check() : propose(step + 1); }));
  }));
}

void RootPassword::retry_later(const Status& why) {
  world_.log->warn("cannot apply the root password; clients are not served until that succeeds",
                   {{"error", why.message()}});
  world_.loop->add_timer(world_.loop->now() + io::kSecond, lifetime_.guard([this] { check(); }));
}

}  // namespace fairlead::server_member
