#include "operator/sim/snapshot_jobs.h"

#include <algorithm>

#include "base/text.h"
#include "operator/controller/results.h"

namespace fairlead::apisim {
namespace {

using kube::at;
using kube::string_at;

constexpr int kExitFinal = 1, kExitNoCluster = 5, kExitKilled = 137;

const Json& command_of(const Json& pod) { return at(at(pod, {"spec", "containers"})[0], {"command"}); }

int64_t number(const Json& pod, const std::string& name) { return std::stoll(flag(pod, name).value_or("0")); }

Json failure(const char* reason) { return {{"reason", reason}, {"message", "as simulated"}}; }

Json manifest(const std::string& url, const SnapshotJobs::StoredSnapshot& s) {
  return {{"location", url},
          {"name", s.name},
          {"note", s.note},
          {"created", kube::format_time(s.time_ms)},
          {"timeline", hex(s.timeline)},
          {"revision", s.contents.revision},
          {"snapshot", {{"bytes", 4096}, {"sha256", "5a"}}},
          {"object", {{"bytes", 512}}}};
}

bool is_on_line(const SnapshotJobs::StoredSnapshot& s, const std::optional<std::string>& ancestry) {
  if (!ancestry) return true;
  return std::ranges::any_of(split(*ancestry, ','), [&](const std::string& entry) {
    const std::vector<std::string> parts = split(entry, ':');
    return parts[0] == hex(s.timeline) && (parts.size() == 1 || s.contents.revision <= std::stoll(parts[1]));
  });
}

}  // namespace

std::optional<std::string> flag(const Json& pod, const std::string& name) {
  for (const Json& word : command_of(pod)) {
    const auto text = word.get<std::string>();
    if (text == name || text.starts_with(name + "=")) return text.substr(std::min(text.size(), name.size() + 1));
  }
  return std::nullopt;
}
void end_pod(Server& server, const Json& pod, int exit_code, const std::string& message) {
  Request r;
  r.verb = kube::Verb::kMergePatch;
  r.gvr = kube::gvr::kPods;
  r.key = kube::key_of(pod);
  r.subresource = "status";
  r.body["status"]["phase"] = exit_code == 0 ? "Succeeded" : "Failed";
  r.body["status"]["containerStatuses"][0]["state"]["terminated"] = {{"exitCode", exit_code}, {"message", message}};
  CHECK(server.call(r, "kubelet").is_ok(), "failed to update the pod status");
}

void SnapshotJobs::tick() {
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods)) {
    if (hangs || string_at(*pod, {"status", "phase"}) != "Running" || kube::is_terminating(*pod)) continue;
    if (flag(*pod, "snapshot")) flag(*pod, "archive") ? archive(*pod) : run(*pod);
  }
}

void SnapshotJobs::run(const Json& pod) {
  const bool killed = ++attempts_[string_at(kube::controller_of(pod), {"uid"})] == 1 && kill != Kill::kNever;
  const Json& command = command_of(pod);
  Json result;
  if (!killed || kill == Kill::kAfterWork) {
    result = command[2] == "save"      ? save(pod)
             : command[2] == "restore" ? restore(pod)
             : command[2] == "list"    ? list(command[3])
                                       : remove(command[3]);
  }
  const std::string reason = string_at(result, {"reason"});
  const int code = killed                           ? kExitKilled
                   : reason.empty()                 ? 0
                   : reason == "ClusterUnavailable" ? kExitNoCluster
                                                    : kExitFinal;
  end_pod(server_, pod, code, killed ? "" : result.dump());
}

Json SnapshotJobs::save(const Json& pod) {
  if (denies_saves) return failure("AccessDenied");
  for (const std::string& endpoint : split(*flag(pod, "--endpoints"), ',')) {
    const size_t host = endpoint.find("//") + 2;
    const ObjectKey member{kube::namespace_of(pod), endpoint.substr(host, endpoint.find('.') - host)};
    const auto contents = members_.take_snapshot(member, endpoint.starts_with("https:") && flag(pod, "--cert"));
    if (!contents) continue;
    const std::string name = *flag(pod, "--name");
    const std::string url = *flag(pod, "--to") + "/" + name + "/" + std::to_string(server_.resource_version()) + "-r" +
                            std::to_string(contents->revision);
    return manifest(url, stored[url] = {*contents, name, server_.time_ms(), damages_saves, 0,
                                        members_.replication.ancestry.timeline(), flag(pod, "--note").value_or("")});
  }
  return failure("ClusterUnavailable");
}

void SnapshotJobs::archive(const Json& pod) {
  const ObjectPtr secret = server_.find(kube::gvr::kSecrets, {kube::namespace_of(pod), "s3"});
  const Json credentials = secret == nullptr ? Json() : at(*secret, {"data"});
  if (credentials_.try_emplace(kube::uid_of(pod), credentials).first->second != credentials ||
      (ops::is_condition_true(pod, "ContainersReady") && !ops::is_condition_true(pod, "Ready")))
    return void(members_.archiver_statuses.erase(kube::uid_of(pod)));
  const std::string name = flag(pod, "--name").value_or("");
  for (const ObjectPtr& member : server_.all(kube::gvr::kPods))
    if (const auto contents = members_.take_snapshot(kube::key_of(*member), false))
      archived.push_back({*contents, name, server_.time_ms()});
  if (archived.empty()) return;
  const Json status = {{"location", flag(pod, "--to").value_or("") + "/" + name},
                       {"firstRecoverableTime", kube::format_time(archived.front().time_ms)},
                       {"lastRecoverableTime", kube::format_time(archived.back().time_ms)}};
  members_.archiver_statuses[kube::uid_of(pod)] = status.dump();
}

Json SnapshotJobs::read_archive(const Json& pod, RaftMembers::Contents* contents) const {
  for (auto point = archived.rbegin(); point != archived.rend(); ++point) {
    if (flag(pod, "--to-rev") && point->contents.revision != number(pod, "--to-rev")) continue;
    if (flag(pod, "--to-time") && kube::format_time(point->time_ms) > flag(pod, "--to-time")) continue;
    *contents = point->contents;
    contents->origin = "archive";
    return manifest(command_of(pod)[3], *point);
  }
  return failure("InvalidArgument");
}

std::string SnapshotJobs::claim_uid(const Json& pod, const std::string& volume) const {
  for (const Json& v : at(pod, {"spec", "volumes"})) {
    if (string_at(v, {"name"}) != volume) continue;
    const ObjectPtr claim =
        server_.find(kube::gvr::kPersistentVolumeClaims,
                     {kube::namespace_of(pod), string_at(v, {"persistentVolumeClaim", "claimName"})});
    if (claim != nullptr) return kube::uid_of(*claim);
  }
  return "";
}

Json SnapshotJobs::read_store(const Json& pod, RaftMembers::Contents* contents) const {
  // This is the worst case: the manifests show revision 1, and the snapshots cannot be read.
  if (denies_reads) return {{"reason", "AccessDenied"}, {"message", "as simulated"}, {"noData", true}};
  if (!archived.empty()) return read_archive(pod, contents);
  const auto source = command_of(pod)[3].get<std::string>();
  std::multimap<int64_t, std::string, std::greater<>> found;
  for (const auto& [url, s] : stored) {
    if ((url == source || url.starts_with(source + "/")) && is_on_line(s, flag(pod, "--ancestry")))
      found.emplace(s.time_ms, url);
  }
  int skipped = 0;
  for (const auto& [time, url] : found) {
    const StoredSnapshot& s = stored.at(url);
    if (!s.damaged) {
      *contents = s.contents;
      contents->origin = url;
      Json result = manifest(url, s);
      result["restored"]["skipped"] = skipped;
      if (s.v2_index > 0) result["restored"]["v2Index"] = s.v2_index;
      return result;
    }
    if (!flag(pod, "--skip-damaged")) break;
    ++skipped;
  }
  Json result = failure(found.empty() ? "NotFound" : "Damaged");
  result["noData"] = found.empty();
  return result;
}

Json SnapshotJobs::restore(const Json& pod) {
  RaftMembers::Contents contents;
  Json result;
  if (const auto kept = members_.read_volume(claim_uid(pod, "survivor"))) {
    contents = *kept;
    contents.origin = "volume";
  } else {
    result = read_store(pod, &contents);
  }
  if (result.contains("reason")) return result;
  if (flag(pod, "--reset-auth")) contents.root_password.clear();
  result["restored"].update({{"revision", contents.revision},
                             {"keys", contents.writes},
                             {"hash", 7 * contents.writes},
                             {"bytes", data_bytes},
                             {"authEnabled", !contents.root_password.empty()}});
  contents.revision = std::max(contents.revision + number(pod, "--bump-revision"), number(pod, "--min-revision"));
  const std::string volume = claim_uid(pod, "data");  // a drill has none
  const bool bumped = flag(pod, "--mark-compacted").has_value();
  const bool filled = volume.empty() || members_.fill_volume(volume, command_of(pod), contents, bumped).is_ok();
  return filled ? result : failure("InvalidArgument");
}

Json SnapshotJobs::list(const std::string& url) const {
  if (denies_reads) return failure("AccessDenied");
  std::multimap<int64_t, const StoredSnapshot*, std::greater<>> found;
  for (const auto& [location, s] : stored)
    if (location.starts_with(url + "/")) found.emplace(s.time_ms, &s);
  Json result = {{"histories", Json::array()}};
  for (const auto& [time_ms, s] : found) {
    if (!s->note.empty()) result.emplace("note", s->note);
    if (s->contents.revision > 1)
      result["histories"].push_back(
          {{"name", s->name}, {"timeline", hex(s->timeline)}, {"revision", s->contents.revision}});
  }
  return result;
}

Json SnapshotJobs::remove(const std::string& url) {
  if (denies_saves) return failure("AccessDenied");
  const std::string folder = url.substr(0, url.rfind('/') + 1);
  stored.erase(url);
  removed_last_good_ |= std::none_of(stored.begin(), stored.end(),
                                     [&](const auto& s) { return s.first.starts_with(folder) && !s.second.damaged; });
  return Json::object();
}

}  // namespace fairlead::apisim
