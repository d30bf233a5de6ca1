// The feature level in force, and who raises it. What it is for: feature_level.h.
#include "server/state/feature_level.h"

#include "server/node/node.h"

namespace fairlead::node {

Status Node::load_feature_level(uint32_t level) {
  if (level > feature_level_.own())
    return failed_precondition("the data directory " + config_.data_dir + " is at feature level " +
                               std::to_string(level) + ", and this program knows levels up to " +
                               std::to_string(feature_level_.own()) +
                               ": start the later release that was running here");
  feature_level_.load(level);
  return {};
}

void Node::apply_feature_level(std::string_view payload) {
  std::optional<uint32_t> level = state::decode_feature_level(payload);
  CHECK(level, "a committed change of the feature level is malformed");
  if (*level <= feature_level_.in_force()) return;
  CHECK(*level <= feature_level_.own(), "a later release raised the feature level while this program was not asked");
  feature_level_.apply(*level);
  checkpoint_wanted_ = true;  // from now on the manifest tells an older program
  world_.log->info("raised the feature level: members cannot go back to an older release",
                   {{"feature-level", *level}});
}

void Node::raise_feature_level() {
  if (!raft_->is_leader() || stopping_ || level_proposed_ || feature_level_.in_force() >= feature_level_.own()) return;
  if (!members_pending_.empty()) return;  // a newcomer counts too
  std::optional<uint32_t> level =
      feature_level_.next(members_, member_id(), [this](MemberId id) { return transport_->connected(id); });
  if (!level) return;
  level_proposed_ = true;
  propose_entry(state::kEntryFeatureLevel, state::encode_feature_level(*level), true,
                [this, alive = alive_](const Status&, const mvcc::ApplyResult*) {
                  if (*alive) level_proposed_ = false;  // if it failed, the next look or the next leader sees to it
                });
}

}  // namespace fairlead::node
