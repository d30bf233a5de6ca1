// The rules of `status`: does it serve, and will it go on?
#include "server/diagnosis/findings.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>

#include "base/text.h"
#include "base/units.h"
#include "server/diagnosis/limits.h"
#include "server/diagnosis/replication.h"

namespace fairlead::diagnosis {
namespace {

constexpr const char* kSplitAdvice =
    "if this persists, the cluster has split, for example through --force-new-cluster, and both parts accept writes: "
    "stop the clients, save a snapshot of each part, and keep only one of them (docs/recovery.md)";

constexpr std::string_view kDamagedData = "damaged data: ";  // so begins what a member of ours says of its files

constexpr double kQuotaWarnShare = 0.8;
constexpr double kQuotaFailShare = 0.95;
constexpr uint64_t kDiskFreeWarnBytes = 512ull << 20;

std::string cluster_id_text(uint64_t id) { return std::string(16 - hex(id).size(), '0') + hex(id); }

bool asks_who(const std::string& error) {
  return error.find("user name is empty") != std::string::npos ||
         error.find("permission denied") != std::string::npos || error.find("invalid auth token") != std::string::npos;
}

// A quorum agreed on the list of members a moment ago, and yet too few answer: they run, but not where we can see them.
bool is_far(const Survey& s) { return s.have_list && !s.list_may_be_old && s.voters_answering() < s.quorum(); }

void judge_answers(const Survey& s, Findings& out) {
  size_t fine = 0;
  for (const MemberView& v : s.members) {
    if (v.answers) {
      ++fine;
    } else if (v.listed && v.member.name().empty()) {
      out.push_back(
          {"members", Level::kWarn, v.name(),
           "was added with the peer URL " + (v.member.peerurls_size() > 0 ? v.member.peerurls(0) : "(none)") +
               " and has never started" + (v.member.islearner() ? "" : "; it already counts toward the quorum size"),
           "start it with --initial-cluster-state=existing, or remove it: member remove " + hex(v.member.id())});
    } else if (asks_who(v.error)) {
      out.push_back({"members", Level::kFail, v.name(), "rejected the status request: " + v.error,
                     "authentication is enabled: pass a user with the root role in --user"});
    } else {
      out.push_back({"members", is_far(s) ? Level::kWarn : Level::kFail, v.name(),
                     "is unreachable at " + v.endpoint + ": " + v.error,
                     "check its process and its log, and that the address is correct and reachable from here"});
    }
  }
  for (const std::string& proxy : s.have_list ? std::vector<std::string>() : s.proxies)
    out.push_back({"members", Level::kWarn, proxy,
                   "is a gRPC proxy, which hides the members; only one of them was checked",
                   "pass the members' client URLs in --endpoints"});
  for (const MemberView& v : s.strangers) {
    if (!v.same_ids_as.empty())
      out.push_back({"cluster-id", Level::kFail, v.endpoint,
                     "is a separate cluster from " + v.same_ids_as + ", although both have the same IDs",
                     "if they should be one cluster, stop the clients, and restore every member from the same snapshot "
                     "with its own --name and --initial-advertise-peer-urls and the full --initial-cluster"});
    else if (v.answers && v.status.header().cluster_id() == s.cluster_id && v.status.leader() != 0 &&
             s.by_id(v.status.leader()) == nullptr)
      out.push_back({"leader", Level::kFail, v.endpoint,
                     "has the same cluster ID, but neither it nor its leader is in the list of members", kSplitAdvice});
    else if (v.answers && v.status.header().cluster_id() == s.cluster_id)
      out.push_back({"members", Level::kWarn, v.endpoint, "is not in the cluster's list of members",
                     "if it was removed, stop it and drop it from --endpoints"});
    else if (v.answers)
      out.push_back({"cluster-id", Level::kFail, v.endpoint,
                     "belongs to the cluster " + cluster_id_text(v.status.header().cluster_id()) + ", not to " +
                         cluster_id_text(s.cluster_id),
                     "drop it from --endpoints; if both should be one cluster, a member was started with "
                     "--initial-cluster-state=new instead of joining: remove it, delete its data and add it again"});
    else if (asks_who(v.error))
      out.push_back({"members", Level::kFail, v.endpoint, "rejected the status request: " + v.error,
                     "authentication is enabled: pass a user with the root role in --user"});
    else
      out.push_back({"members", Level::kFail, v.endpoint, "is unreachable: " + v.error,
                     s.members.empty()
                         ? "check that a member is running there and that the address and TLS flags are correct; a "
                           "member opens its client port only after it has joined a quorum"
                         : "no member advertises this address: correct --endpoints, or check that machine"});
  }
  if (s.members.empty())
    out.push_back({"members", Level::kFail, "", "no member is reachable", "fix the errors above and retry"});
  else if (fine == s.members.size() && (s.have_list || s.proxies.empty()))
    out.push_back(
        {"members", Level::kOk, "",
         fine == 1 ? "the only member is reachable" : "all " + std::to_string(fine) + " members are reachable", ""});
}

void judge_quorum(const Survey& s, Findings& out) {
  if (s.members.empty() || !s.have_list) return;
  size_t up = s.voters_answering();
  std::string of = std::to_string(up) + " of " + format_count(s.voters(), "voting member") + " reachable";
  if (is_far(s))
    out.push_back({"quorum", Level::kWarn, "", "the cluster has a quorum; only " + of + " from here",
                   "run this where the members' client URLs can be reached; in Kubernetes: kubectl exec POD -- "
                   "fairleadctl status"});
  else if (up < s.quorum())
    out.push_back({"quorum", Level::kFail, "",
                   of + ", but a quorum needs " + std::to_string(s.quorum()) + ": writes fail",
                   "restart the missing members; if their data is permanently lost, save a snapshot of a surviving "
                   "member and restore the cluster from it (docs/recovery.md)"});
  else if (up == s.quorum() && up < s.voters())
    out.push_back({"quorum", Level::kWarn, "", of + ": one more failure loses the quorum",
                   "restart the missing members before any maintenance"});
  else
    out.push_back({"quorum", Level::kOk, "", of, ""});
}

void judge_leader(const Survey& s, Findings& out) {
  if (s.voters_answering() == 0) return;
  const MemberView* leader = s.leader();
  std::set<uint64_t> said;
  bool none = false;
  for (const MemberView& v : s.members) {
    if (!v.answers) continue;
    if (v.status.leader() == 0) {
      none = true;
      out.push_back({"leader", Level::kFail, v.name(), "has no leader",
                     "check the network between members (peer URLs, firewall, certificates) and their logs"});
    } else {
      said.insert(v.status.leader());
    }
  }
  if (std::ranges::count_if(s.members, &MemberView::is_leader) > 1) {
    out.push_back({"leader", Level::kFail, "", "more than one member claims to be the leader", kSplitAdvice});
  } else if (said.size() > 1) {
    out.push_back({"leader", Level::kWarn, "", "members report different leaders",
                   "an election may be in progress; if this persists, check the network between members"});
  } else if (!none && !leader && !said.empty() && (s.have_list || s.proxies.empty())) {
    out.push_back({"leader", Level::kWarn, "",
                   "the leader is " + s.name_of(*said.begin()) + ", which is unreachable from here",
                   "check the leader's process and its client URL"});
  } else if (leader && !none) {
    out.push_back({"leader", Level::kOk, "",
                   leader->name() + " is the leader in term " + std::to_string(leader->status.raftterm()), ""});
  }
}

void judge_reads(const Survey& s, Findings& out) {
  for (const MemberView& v : s.members)
    if (v.answers && v.is_rate_limited())
      out.push_back({"reads", Level::kWarn, v.name(), "reads were not checked: " + v.read_error,
                     "try again later, or as a user with a higher rate limit"});
    else if (v.answers && !v.read_error.empty())
      out.push_back({"reads", Level::kFail, v.name(), "linearizable read failed: " + v.read_error,
                     "it cannot reach the leader or a quorum: check its log and the network between members"});
}

void check_stalled_writes(const Survey& s, Findings& out) {
  for (const MemberView& v : s.members)
    for (const std::string& error : v.status.errors())
      if (is_stall_error(error))
        out.push_back(
            {"writes", Level::kFail, v.name(), error, "check the members' disks, and the network between them"});
}

void judge_alarms(const Survey& s, Findings& out) {
  // Listing the alarms commits an entry, so its timeout can be the only sign of a stalled disk.
  const bool reads_work = std::ranges::all_of(s.members, [](const MemberView& v) { return v.read_error.empty(); });
  if (reads_work && s.alarms_error.find("timed out") != std::string::npos)
    out.push_back({"alarms", Level::kFail, "", "cannot commit the entry that lists the alarms: " + s.alarms_error,
                   "writes may be stalled: check the members' disks, and run the command again"});
  else if (!s.alarms_error.empty() && s.alarms.empty())
    out.push_back({"alarms", Level::kWarn, "", "cannot list alarms: " + s.alarms_error, "run the command again"});
  for (const pb::AlarmMember& a : s.alarms) {
    bool full = a.alarm() == pb::NOSPACE;
    const MemberView* v = s.by_id(a.memberid());
    bool fairlead = v && v->fairlead();
    // A switchover fences etcd with an alarm for an ID that no member has. The data is intact then.
    if (a.alarm() == pb::CORRUPT && a.memberid() != 0 && !v && s.have_list) {
      out.push_back({"alarms", Level::kFail, s.name_of(a.memberid()),
                     "CORRUPT alarm is active for an ID that is not a member: a switchover from etcd blocks writes in "
                     "this way, and a removed member can leave such an alarm behind",
                     "delete no data. Finish the switchover or cancel it with `switchover --abort`; if it has already "
                     "promoted its target, stop this cluster. Without a switchover, run `alarm disarm`"});
      continue;
    }
    out.push_back(
        {"alarms", Level::kFail, s.name_of(a.memberid()),
         full                       ? "NOSPACE alarm is active: only reads, deletes and compactions are accepted"
         : a.alarm() == pb::CORRUPT ? "CORRUPT alarm is active: its data differs from the other members'"
                                    : "an unknown alarm is active",
         full ? (fairlead
                     ? "delete keys and compact, or raise --quota-backend-bytes (add disk space or memory if that ran "
                       "out); the alarm clears automatically soon after space is available, or with `alarm disarm`"
                     : "delete keys, compact, `defrag`, then `alarm disarm`; or raise --quota-backend-bytes")
              : "remove the member (member remove), find the cause of the corruption, delete its data and add it "
                "again; then run `alarm disarm`"});
  }
}

void judge_damage(const Survey& s, Findings& out) {
  for (const MemberView& v : s.members) {
    if (!v.answers) continue;
    for (const std::string& error : v.status.errors()) {
      if (!error.starts_with(kDamagedData)) continue;
      out.push_back({"damage", Level::kFail, v.name(), error,
                     s.voters() > 1 ? "the member repairs itself from another member's snapshot; check its disk, and "
                                      "its log if this persists"
                                    : "the affected keys are unreadable: restore the last good backup into a new data "
                                      "directory (snapshot restore) and check the disk"});
    }
  }
}

void judge_quota(const Survey& s, Findings& out) {
  const MemberView* fullest = nullptr;
  double most = 0;
  for (const MemberView& v : s.members) {
    if (!v.answers || v.status.dbsizequota() <= 0) continue;
    double share = static_cast<double>(v.quota_bytes_used()) / static_cast<double>(v.status.dbsizequota());
    if (!fullest || share > most) fullest = &v, most = share;
  }
  if (!fullest) return;
  auto bytes = [](int64_t n) { return format_bytes(static_cast<uint64_t>(n)); };
  std::string text = bytes(fullest->quota_bytes_used()) + " of the " + bytes(fullest->status.dbsizequota()) +
                     " quota used (" + std::to_string(static_cast<int>(most * 100)) + "%)";
  Level level = most >= kQuotaFailShare ? Level::kFail : most >= kQuotaWarnShare ? Level::kWarn : Level::kOk;
  if (const std::string compaction = fullest->compaction_advice(); level != Level::kOk && !compaction.empty())
    return out.push_back(
        {"quota", level, fullest->name(), text,
         "writes fail at the quota: " + compaction + "; `fairleadctl usage` shows which keys take the space"});
  out.push_back({"quota", level, fullest->name(), text,
                 level == Level::kOk ? ""
                 : fullest->fairlead()
                     ? "writes fail at the quota: delete unneeded keys and compact, or raise --quota-backend-bytes"
                     : "writes fail at the quota: compact and `defrag`, or raise --quota-backend-bytes"});
}

void judge_lag(const Survey& s, const Limits& limits, Findings& out) {
  const MemberView* leader = s.leader();
  if (!leader) return;
  for (const MemberView& v : s.members) {
    if (!v.answers || v.status.islearner() || v.status.raftappliedindex() >= leader->status.raftappliedindex())
      continue;
    uint64_t behind = leader->status.raftappliedindex() - v.status.raftappliedindex();
    if (behind > limits.lag_entries)
      out.push_back({"lag", Level::kFail, v.name(),
                     "is " + format_count(behind, "entry", "entries") + " behind the leader",
                     "it is catching up, or its disk, CPU or network is slow; if it lasts, run fairleadctl doctor"});
  }
}

// Members that were restored from different points share a Raft log, but not their data. Only a standby and etcd can
// report a revision from the middle of an entry.
void check_revisions(const Survey& s, Findings& out) {
  if (const auto replication = replication_of(s); replication && replication->role != "primary") return;
  std::map<uint64_t, const MemberView*> by_applied_index;
  for (const MemberView& v : s.members) {
    if (!v.answers || !v.fairlead()) continue;
    const MemberView& other = *by_applied_index.try_emplace(v.status.raftappliedindex(), &v).first->second;
    if (other.status.header().revision() == v.status.header().revision()) continue;
    out.push_back({"revisions", Level::kFail, v.name(),
                   "is at revision " + std::to_string(v.status.header().revision()) + ", but " + other.name() +
                       " is at revision " + std::to_string(other.status.header().revision()) +
                       " after the same Raft entry: their data differs",
                   "stop the clients; if the members were restored from different backups or times, restore all of "
                   "them from the same one, and otherwise save a snapshot of each member before you replace any"});
  }
}

void judge_learners(const Survey& s, const Limits& limits, Findings& out) {
  const MemberView* leader = s.leader();
  for (const MemberView& v : s.members) {
    if (!v.listed || !v.member.islearner() || v.member.name().empty() || !v.answers || !leader) continue;
    uint64_t ahead = leader->status.raftappliedindex(), own = v.status.raftappliedindex();
    if (ahead > own + limits.lag_entries)
      out.push_back({"learners", Level::kWarn, v.name(),
                     "is a learner, " + format_count(ahead - own, "entry", "entries") + " behind the leader",
                     "promote it after it has caught up"});
    else
      out.push_back({"learners", Level::kWarn, v.name(), "is a learner that has caught up but was not promoted",
                     "member promote " + hex(v.member.id()) + ", or member remove"});
  }
}

void judge_clock(const Survey& s, const Limits& limits, Findings& out) {
  const MemberView *low = nullptr, *high = nullptr;
  for (const MemberView& v : s.members) {
    if (!v.clock_ahead_seconds) continue;
    if (!low || *v.clock_ahead_seconds < *low->clock_ahead_seconds) low = &v;
    if (!high || *v.clock_ahead_seconds > *high->clock_ahead_seconds) high = &v;
  }
  if (!low || low == high) return;
  double apart = *high->clock_ahead_seconds - *low->clock_ahead_seconds;
  double surely = apart - high->clock_error_seconds - low->clock_error_seconds;
  Level level = surely > 10 * limits.clock_seconds ? Level::kFail
                : surely > limits.clock_seconds    ? Level::kWarn
                                                   : Level::kOk;
  if (level == Level::kOk)
    return out.push_back(
        {"clock", level, "", "clock skew between members is " + milliseconds(std::max(apart, 0.0)), ""});
  out.push_back({"clock", level, high->name(),
                 "its clock is " + milliseconds(apart) + " ahead of that of " + low->name(),
                 "check time synchronization (chrony, systemd-timesyncd): certificates, tokens and logs depend on it"});
}

void judge_free_disk(const Survey& s, Findings& out) {
  for (const MemberView& v : s.members) {
    if (!v.metrics || !v.metrics->has("fairlead_disk_free_bytes")) continue;
    auto bytes = static_cast<uint64_t>(v.metrics->value("fairlead_disk_free_bytes"));
    if (bytes > 0 && bytes < kDiskFreeWarnBytes)
      out.push_back({"free-disk", Level::kWarn, v.name(), "its disk has " + format_bytes(bytes) + " left",
                     "free space on the disk of its data directory, or move the directory to a larger disk"});
  }
}

}  // namespace

const char* level_name(Level level) {
  switch (level) {
    case Level::kOk:
      return "ok";
    case Level::kUnknown:
      return "unknown";
    case Level::kWarn:
      return "warn";
    case Level::kFail:
      return "fail";
  }
  return "";
}

std::string milliseconds(double seconds) {
  char text[32];
  double ms = seconds * 1e3;
  if (std::abs(ms) >= 10'000)
    snprintf(text, sizeof text, "%.1f s", seconds);
  else
    snprintf(text, sizeof text, std::abs(ms) >= 10 ? "%.0f ms" : "%.1f ms", ms);
  return text;
}

Level worst(const Findings& findings) {
  Level level = Level::kOk;
  for (const Finding& f : findings) level = std::max(level, f.level);
  return level;
}

size_t count_findings(const Findings& findings, Level level) {
  return static_cast<size_t>(std::ranges::count(findings, level, &Finding::level));
}

std::string findings_summary(const Findings& findings) {
  const size_t unknown = count_findings(findings, Level::kUnknown);
  return format_count(count_findings(findings, Level::kFail), "error") + ", " +
         format_count(count_findings(findings, Level::kWarn), "warning") + ", " +
         std::to_string(count_findings(findings, Level::kOk)) + " OK" +
         (unknown > 0 ? ", " + std::to_string(unknown) + " unknown" : "");
}

Findings judge_service(const Survey& s, const Limits& limits) {
  Findings out;
  judge_answers(s, out);
  judge_quorum(s, out);
  judge_leader(s, out);
  judge_reads(s, out);
  check_stalled_writes(s, out);
  check_failing_audit_logs(s, out);
  check_replication(s, out);
  judge_alarms(s, out);
  judge_damage(s, out);
  judge_quota(s, out);
  judge_lag(s, limits, out);
  check_revisions(s, out);
  judge_learners(s, limits, out);
  judge_clock(s, limits, out);
  judge_free_disk(s, out);
  return out;
}

}  // namespace fairlead::diagnosis
