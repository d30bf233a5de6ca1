// The data of simulated members as a snapshot has it.
#include "operator/sim/raft_members_container.h"

namespace fairlead::apisim {

std::optional<RaftMembers::Contents> RaftMembers::read_volume(const std::string& claim_uid) const {
  const auto volume = volumes_.find(claim_uid);
  if (volume == volumes_.end()) return std::nullopt;
  const auto known = clients_.find(volume->second->token);
  const Clients clients = known == clients_.end() ? Clients() : known->second;
  const uint64_t writes = volume->second->state_with_log().writes;
  return Contents{writes, clients.revision_base + static_cast<int64_t>(writes), clients.root_password, clients.origin};
}

std::optional<RaftMembers::Contents> RaftMembers::take_snapshot(const ObjectKey& pod, bool by_tls) const {
  const auto it = containers_.find(pod);
  if (it == containers_.end() || it->second->process == nullptr || it->second->trouble.paused) return std::nullopt;
  const Speaks& speaks = it->second->settings.clients;
  return (by_tls ? speaks.https : speaks.http) ? read_volume(it->second->claim_uid) : std::nullopt;
}

Status RaftMembers::fill_volume(const std::string& claim_uid, const Json& arguments, const Contents& contents,
                                bool bumped) {
  if (volumes_.contains(claim_uid)) return {};  // --skip-existing
  Json pod;
  pod["spec"]["containers"][0]["args"] = arguments;
  ASSIGN_OR_RETURN(const MemberSettings settings, read_settings(pod));
  ASSIGN_OR_RETURN(MemberData data, form_cluster(settings));
  data.state.writes = contents.writes;
  data.store = StoreId(++stores_);
  if (!had_data_.insert(data.id).second) ++amnesiacs_;
  volumes_[claim_uid] = std::make_shared<MemberData>(std::move(data));
  Clients& clients = clients_[settings.token];
  clients.acknowledged = contents.writes;
  clients.root_password = contents.root_password;
  clients.revision_base = contents.revision - static_cast<int64_t>(contents.writes);
  clients.origin = contents.origin;
  clients.bumped = bumped;
  return {};
}

void RaftMembers::acknowledge(Clients& clients) {
  const int64_t revision = clients.revision_base + static_cast<int64_t>(++clients.acknowledged);
  revision_fell_ |= clients.bumped && revision <= revision_max_;
  revision_max_ = std::max(revision_max_, revision);
}

}  // namespace fairlead::apisim
