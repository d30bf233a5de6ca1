// check migration: reports what would be refused, or behave differently, if a running etcd were replaced in place.
#include <algorithm>
#include <cstdio>
#include <fstream>
#include <map>
#include <set>
#include <sstream>
#include <thread>

#include "base/text.h"
#include "base/units.h"
#include "ctl/client/http_get.h"
#include "ctl/doctor/etcd_settings.h"
#include "ctl/doctor/screen.h"
#include "ctl/doctor/verbs.h"

namespace fairlead::ctl {
namespace {

constexpr size_t kLeasesSampled = 200;
constexpr int64_t kShortLeaseSeconds = 10;
constexpr std::chrono::minutes kHashTimeout{5};
constexpr std::chrono::milliseconds kHashRetryPause{200};

bool is_future_revision(const grpc::Status& status) { return status.error_message().ends_with("is a future revision"); }

class MigrationCheck {
 public:
  explicit MigrationCheck(Context& context)
      : context_(context), options_(client_options(context)), client_(options_, Client::Unconnected()) {}

  Findings run() {
    const EtcdSettings given = given_settings();
    std::string token;
    survey_ = take_survey(options_, {}, token);
    client_.set_token(options_.token.empty() ? token : options_.token);
    // This reports members that are down, a missing quorum and alarms.
    for (Finding& finding : judge_service(survey_, Limits()))
      if (finding.level != Level::kOk) add_service_finding(std::move(finding));
    if (survey_.have_list) {
      check_members();
      check_hashes();
      check_users();
      check_space();
      check_leases();
    }
    check_settings(given);
    const auto runs_etcd = [](const MemberView& member) { return member.answers && !member.fairlead(); };
    if (!has_read_settings_ && std::ranges::any_of(survey_.members, runs_etcd))
      add("settings", Level::kFail, "", "the settings of no member could be read",
          "pass a member's flags after --, or its variables with --env-file");
    return std::move(findings_);
  }

 private:
  template <typename Service, typename Request, typename Reply>
  grpc::Status ask(const MemberView& member,
                   grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
                   const Request& request, Reply* reply, std::chrono::nanoseconds timeout) {
    return client_.call_member(member.endpoint, {timeout}, [&](const auto& channel, auto* context) {
      return (*Service::NewStub(channel).*method)(context, request, reply);
    });
  }
  std::chrono::nanoseconds timeout() const { return std::chrono::nanoseconds(options_.command_timeout_nanos); }

  void add(const char* check, Level level, std::string member, std::string text, std::string advice = "") {
    findings_.push_back({check, level, std::move(member), std::move(text), std::move(advice)});
  }

  void add_service_finding(Finding finding) {
    // A full quota does not prevent the migration.
    const bool is_space_alarm = finding.text.find("NOSPACE") != std::string::npos;
    if (is_space_alarm || finding.check == "quota") finding.level = std::min(finding.level, Level::kWarn);
    if (is_space_alarm)
      finding.advice = "the alarm is imported, and Fairlead clears it once the data is below the quota again";
    findings_.push_back(std::move(finding));
  }

  void check_members() {
    std::set<std::string> versions;
    for (const MemberView& member : survey_.members) {
      if (member.member.name().empty())
        add("members", Level::kWarn, member.name(), "was added but has never started, so it has no data to import",
            "start it with etcd first, or remove it");
      if (!member.answers) continue;
      const std::string& version = member.status.version();
      if (member.fairlead())
        add("versions", Level::kOk, member.name(), "already runs Fairlead");
      else
        versions.insert(version.substr(0, version.find('.', version.find('.') + 1)));
      if (member.status.downgradeinfo().enabled())
        add("versions", Level::kWarn, member.name(), "has a downgrade in progress", "finish or cancel the downgrade");
    }
    for (const std::string& version : versions) check_version(version);
    if (versions.size() > 1)
      add("versions", Level::kWarn, "", "the members run different versions of etcd", "finish the upgrade first");
    if (survey_.voters() % 2 == 0)
      add("members", Level::kWarn, "", "the number of voters is even, so neither half would have a quorum half-way",
          "replace all members at once");
  }

  void check_version(const std::string& version) {
    if (version == "3.5" || version == "3.6" || version == "3.7")
      add("versions", Level::kOk, "", "Fairlead imports the data directories of etcd " + version);
    else if (version == "3.4")
      add("versions", Level::kWarn, "", "etcd 3.4 cannot be replaced one member at a time",
          "shut all members down gracefully before you start Fairlead");
    else
      add("versions", Level::kFail, "", "Fairlead does not import the data directories of etcd " + version,
          "it imports those of etcd 3.4 to 3.7; migrate by a snapshot instead");
  }

  // A member that lags behind gets some time to reach the revision.
  grpc::Status hash(const MemberView& member, const pb::HashKVRequest& request, pb::HashKVResponse* reply) {
    const auto deadline = std::chrono::steady_clock::now() + timeout();
    while (true) {
      grpc::Status status = ask<pb::Maintenance>(member, &pb::Maintenance::Stub::HashKV, request, reply, kHashTimeout);
      if (!is_future_revision(status) || std::chrono::steady_clock::now() >= deadline) return status;
      std::this_thread::sleep_for(kHashRetryPause);
    }
  }

  // The highest revision is compared, because a member that has lost the last writes is equal at its own.
  void check_hashes() {
    std::vector<const MemberView*> voters;
    for (const MemberView& member : survey_.members)
      if (member.answers && !member.status.islearner()) voters.push_back(&member);
    if (voters.size() < 2) return;
    pb::HashKVRequest request;
    for (const MemberView* member : voters)
      request.set_revision(std::max(request.revision(), member->status.header().revision()));
    const std::string revision = "revision " + std::to_string(request.revision());
    std::map<uint32_t, std::string> names_by_hash;
    std::set<int64_t> compact_revisions;
    for (const MemberView* member : voters) {
      pb::HashKVResponse reply;
      const grpc::Status status = hash(*member, request, &reply);
      if (is_future_revision(status))
        return add("hashes", Level::kFail, member->name(), "does not have " + revision + ", which another member has",
                   "if the member is catching up, run this command again; otherwise the members have different keys, "
                   "and you must replace the one that differs first");
      if (!status.ok())
        return add("hashes", Level::kFail, member->name(), "cannot hash its keys: " + short_error(status),
                   "run this command again, as a user with the role root");
      compact_revisions.insert(reply.compact_revision());
      std::string& names = names_by_hash[reply.hash()];
      names += (names.empty() ? "" : ", ") + member->name();
    }
    if (compact_revisions.size() > 1)
      return add("hashes", Level::kFail, "", "a compaction ran during the check", "run this command again");
    if (names_by_hash.size() == 1)
      return add("hashes", Level::kOk, "", format_count(voters.size(), "member") + " have equal keys at " + revision);
    std::string groups;
    for (const auto& [hash, names] : names_by_hash) groups += (groups.empty() ? "" : " versus ") + names;
    add("hashes", Level::kFail, "", "the members have different keys at " + revision + ": " + groups,
        "replace the member that differs first, or Fairlead will raise a CORRUPT alarm");
  }

  // Members that disagree about the users accept different writes, and the hashes cover only the keys.
  void check_users() {
    if (survey_.voters() < 2) return;
    // The request goes through the log, where it would crash a member of etcd 3.4.
    const auto may_be_too_old = [](const MemberView& m) {
      return !m.answers || m.status.version().starts_with("3.4.");
    };
    if (std::ranges::any_of(survey_.members, may_be_too_old))
      return add("users", Level::kUnknown, "",
                 "the users were not compared, because a member is down or runs etcd 3.4");
    std::set<std::pair<bool, uint64_t>> states;
    std::string revisions;
    for (const MemberView& member : survey_.members) {
      if (member.status.islearner()) continue;
      pb::AuthStatusResponse reply;
      const grpc::Status status =
          ask<pb::Auth>(member, &pb::Auth::Stub::AuthStatus, pb::AuthStatusRequest(), &reply, timeout());
      if (!status.ok())
        return add("users", Level::kFail, member.name(), "cannot read its auth status: " + short_error(status),
                   "run this command again, as a user with the role root");
      states.emplace(reply.enabled(), reply.authrevision());
      revisions += (revisions.empty() ? "" : ", ") + member.name() + " is at " + std::to_string(reply.authrevision()) +
                   (reply.enabled() ? "" : " (disabled)");
    }
    if (states.size() < 2) return add("users", Level::kOk, "", "the members have the same auth revision");
    const bool is_enabled = states.rbegin()->first;
    add("users", is_enabled ? Level::kFail : Level::kWarn, "",
        "the members have different auth revisions: " + revisions,
        "unless users or roles were just changed, replace the member that differs; with authentication, it loses "
        "writes");
  }

  void check_space() {
    constexpr uint64_t kReserveBytes = 128 << 20;  // for the log, and for the floor below which NOSPACE is raised
    int64_t bytes = 0;
    for (const MemberView& member : survey_.members) bytes = std::max(bytes, member.status.dbsizeinuse());
    add("disk", Level::kOk, "",
        "each member needs up to " + format_bytes(static_cast<uint64_t>(bytes) + kReserveBytes) +
            " of free disk space, because etcd's files are kept; the free space was not checked");
  }

  void check_leases() {
    const MemberView* leader = survey_.leader();
    if (leader == nullptr) return;
    pb::LeaseLeasesResponse all;
    if (const grpc::Status status =
            ask<pb::Lease>(*leader, &pb::Lease::Stub::LeaseLeases, pb::LeaseLeasesRequest(), &all, timeout());
        !status.ok())
      return add("leases", Level::kUnknown, "", "cannot list the leases: " + short_error(status));
    int64_t shortest = INT64_MAX;
    // etcd lists the leases that expire soonest first.
    for (int i = 0; i < std::min<int>(all.leases_size(), kLeasesSampled); ++i) {
      pb::LeaseTimeToLiveRequest request;
      request.set_id(all.leases(i).id());
      pb::LeaseTimeToLiveResponse reply;
      if (ask<pb::Lease>(*leader, &pb::Lease::Stub::LeaseTimeToLive, request, &reply, timeout()).ok() &&
          reply.grantedttl() > 0)
        shortest = std::min(shortest, reply.grantedttl());
    }
    if (shortest == INT64_MAX) return;
    const bool is_short = shortest <= kShortLeaseSeconds;
    add("leases", is_short ? Level::kWarn : Level::kOk, "",
        "the shortest lease that was seen has a TTL of " + std::to_string(shortest) + " s",
        is_short ? "leases are kept, but clients give up a lease or lock whose TTL is shorter than the pause" : "");
  }

  EtcdSettings given_settings() const {
    EtcdSettings settings;
    if (!context_.args().empty() && context_.behind_separator() != 0)
      fail(kExitBadArgs, "etcd's flags must follow --, as in `check migration -- --data-dir=/var/lib/etcd`");
    settings.flags = context_.args();
    if (!settings.flags.empty() && !settings.flags[0].starts_with('-'))
      settings.flags.erase(settings.flags.begin());  // the name of the program
    if (!context_.given("env-file")) return settings;
    const std::string path = context_.text("env-file");
    const std::ifstream file(path);
    if (!file) fail(kExitBadArgs, "--env-file: cannot read " + path + ": " + errno_text());
    std::ostringstream text;
    text << file.rdbuf();
    settings.variables = parse_environment_file(text.str());
    if (const std::string name = find_skipped_variable(text.str()); !name.empty())
      fail(kExitBadArgs,
           "--env-file: cannot read " + name +
               "; write each variable as NAME=value on a line of its own, or pass /proc/PID/environ of etcd");
    return settings;
  }

  // etcd publishes its command line, but not its environment.
  std::optional<std::vector<std::string>> fetch_flags(const MemberView& member) const {
    const http::Response page = http_get(member.endpoint, "/debug/vars", options_.tls, timeout());
    const nlohmann::json vars = nlohmann::json::parse(page.body, nullptr, false);
    if (!vars.contains("cmdline") || !vars["cmdline"].is_array() || vars["cmdline"].empty()) return std::nullopt;
    std::vector<std::string> flags;
    for (const nlohmann::json& word : vars["cmdline"]) flags.push_back(word.is_string() ? word.get<std::string>() : "");
    flags.erase(flags.begin());
    return flags;
  }

  void add_settings_findings(const EtcdSettings& settings, const std::string& member) {
    Findings found = check_etcd_settings(settings, member);
    has_read_settings_ |= count_findings(found, Level::kUnknown) == 0;
    for (Finding& finding : found) {
      const auto same = std::ranges::find(findings_, finding.text, &Finding::text);
      if (same == findings_.end())
        findings_.push_back(std::move(finding));
      else if (same->member != member)
        same->member += ", " + member;
    }
  }

  void check_settings(const EtcdSettings& given) {
    if (!context_.args().empty()) return add_settings_findings(given, "");
    const bool has_variables = context_.given("env-file");
    const auto owner = given.variables.find("ETCD_NAME");
    bool checked = false;
    for (const MemberView& member : survey_.members) {
      if (!member.answers || member.fairlead()) continue;
      const std::optional<std::vector<std::string>> flags = fetch_flags(member);
      if (!flags) {
        add("settings", Level::kUnknown, member.name(), "does not show its flags at /debug/vars",
            "pass the member's flags after --");
      } else if (owner != given.variables.end() && owner->second != member.name()) {
        if (!flags->empty()) add_settings_findings({*flags, {}}, member.name());
        add("settings", Level::kUnknown, member.name(),
            "its environment variables were not checked, because --env-file belongs to the member " + owner->second,
            "run this command again with this member's file");
      } else if (!flags->empty() || has_variables) {
        add_settings_findings({*flags, given.variables}, member.name());
        checked = true;
      }
    }
    if (has_variables && !checked) add_settings_findings(given, "");
    if (has_variables && owner == given.variables.end() && survey_.members.size() > 1)
      add("settings", Level::kOk, "", "--env-file has no ETCD_NAME, so it was assumed to apply to every member",
          "if the members' files differ, run this command with each of them");
    if (!has_variables)
      add("settings", checked ? Level::kOk : Level::kUnknown, "", "environment variables were not checked",
          "if etcd has any ETCD_ variables, pass them with --env-file");
  }

  Context& context_;
  ClientOptions options_;
  Client client_;
  Survey survey_;
  Findings findings_;
  bool has_read_settings_ = false;
};

void check_migration(Context& context) {
  const Format format = screen_format(context);
  const Findings findings = MigrationCheck(context).run();
  print_report(findings, format);
  if (count_findings(findings, Level::kFail) > 0) leave(kExitError);
}

}  // namespace

void add_check_migration_verb(Command& check) {
  check
      .add("migration [options] [-- ETCD_FLAG...]", "Checks whether Fairlead can replace a running etcd in place",
           check_migration)
      .describe(
          "Reports what Fairlead would refuse, or do differently, if it were started in place of the etcd members: "
          "their versions, health, hashes, users, leases and settings. The command reads each member's flags from the "
          "member "
          "itself, unless you pass flags after --.\n\nThe cluster's data is not changed. Exits with 1 if there is an "
          "error, and with 0 otherwise.")
      .flag(Kind::kString, "env-file", "", "a file with etcd's environment variables, such as /etc/default/etcd");
}

}  // namespace fairlead::ctl
