#include "ctl/doctor/etcd_settings.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/text.h"
#include "base/url.h"
#include "server/config/flags.h"
#include "server/config/gates.h"
#include "server/config/options.h"

namespace fairlead::ctl {
namespace {

using diagnosis::Findings;
using diagnosis::Level;
using Variables = std::map<std::string, std::string>;

Result<server::Options> parse(const std::vector<std::string>& flags, const Variables& variables) {
  return server::parse_options(flags, [&](const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  });
}

// Keeps each flag together with its value. A negative number is a value.
std::vector<std::vector<std::string>> group_flags(const std::vector<std::string>& words) {
  std::vector<std::vector<std::string>> groups;
  for (const std::string& word : words) {
    const bool is_flag = word.size() > 1 && word[0] == '-' && (word[1] < '0' || word[1] > '9');
    if (groups.empty() || is_flag) groups.emplace_back();
    groups.back().push_back(word);
  }
  return groups;
}

class SettingsCheck {
 public:
  explicit SettingsCheck(std::string member) : member_(std::move(member)) {}

  Findings run(const EtcdSettings& settings) {
    EtcdSettings accepted;
    for (const std::vector<std::string>& group : group_flags(settings.flags))
      if (accepts(parse(group, {}))) accepted.flags.insert(accepted.flags.end(), group.begin(), group.end());
    for (const auto& variable : settings.variables)
      if (accepts(parse({}, {variable}))) accepted.variables.insert(variable);
    const auto is_unreadable_file = [](const diagnosis::Finding& finding) { return finding.level == Level::kUnknown; };
    if (std::ranges::any_of(findings_, is_unreadable_file)) return findings_;  // The file overrides all else.
    Result<server::Options> options = parse(accepted.flags, accepted.variables);
    if (!accepts(options)) return findings_;
    // The members usually keep their own files at the same path.
    if (!options->config_file.empty() && !member_.empty() && options->name != member_) {
      findings_.clear();
      add(Level::kUnknown, "the configuration file on this machine belongs to the member " + options->name,
          "run this command on each member's machine, or pass a copy of its file after --, with --config-file");
      return findings_;
    }
    if (const Status complete = server::complete_options(*options); !complete.is_ok()) refuse(complete);
    note_differences(*options, settings.variables);
    if (diagnosis::worst(findings_) == Level::kOk) add(Level::kOk, "Fairlead accepts all settings", "");
    return findings_;
  }

 private:
  bool accepts(const Result<server::Options>& options) {
    if (!options.is_ok()) refuse(options.status());
    return options.is_ok();
  }

  void refuse(const Status& why) {
    const std::string text(why.message());
    if (text.starts_with("open "))
      return add(Level::kUnknown, "cannot read the configuration file: " + text,
                 "run this command on the member's machine, or pass a copy after --, with --config-file");
    add(Level::kFail, "Fairlead would not start: " + text, "remove or correct this setting before the migration");
  }

  void note_differences(const server::Options& options, const Variables& variables) {
    for (const std::string& warning : std::set(options.warnings.begin(), options.warnings.end())) {
      const auto mentions = [text = lower_case(warning)](const char* word) {
        return text.find(word) != std::string::npos;
      };
      // etcd also reads the names of its Go fields, such as ClientTLSInfo.CRLFile.
      if (mentions("is unknown") && (mentions("transport-security") || mentions("tlsinfo")))
        add(Level::kFail, warning,
            "etcd may restrict access with this key; remove it, or use a flag with the same effect");
      else
        add(mentions("is unknown") ? Level::kWarn : Level::kOk, warning, "");
    }
    if (options.force_new_cluster)
      add(Level::kFail, "--force-new-cluster is set, so this member would remove all others when it starts",
          "remove the flag before the migration");
    if (const std::string type = options.auth_token.substr(0, options.auth_token.find(','));
        type != "simple" && type != "jwt")
      refuse(invalid_argument("--auth-token must start with simple or jwt"));
    if (options.auto_compaction_mode != "periodic" && options.auto_compaction_mode != "revision")
      refuse(invalid_argument("--auto-compaction-mode must be periodic or revision"));
    if (options.auto_compaction_retention.starts_with('-'))
      refuse(invalid_argument("--auto-compaction-retention must not be negative"));
    // etcd ignores this flag once the member has data.
    if (!options.initial_cluster.empty())
      if (const auto members = server::parse_initial_cluster(options.initial_cluster); !members.is_ok())
        refuse(members.status());
    if (options.proxy != "off")
      add(Level::kFail, "proxy is set, which etcd 3.6 and later ignore, but Fairlead would not run as a member",
          "remove --proxy or ETCD_PROXY");
    if (const auto v2v3 = variables.find("ETCD_EXPERIMENTAL_ENABLE_V2V3");
        v2v3 != variables.end() && !v2v3->second.empty())
      add(Level::kFail,
          v2v3->first + " is set, but Fairlead's v2 API would not find the keys that etcd stored as v3 keys",
          "move these clients to the v3 API, and remove the variable");
    if (server::gate_enabled(options.feature_gates, "SetMemberLocalAddr")) {
      const bool peers_check = (options.peer_client_cert_auth || !options.peer_trusted_ca_file.empty()) &&
                               !options.peer_skip_client_san_verification;
      add(peers_check ? Level::kFail : Level::kWarn,
          "SetMemberLocalAddr has no effect, so peers may see another source address, which their certificate checks "
          "or firewalls can reject",
          "make the peer address the source of the route to the other members, and turn the feature gate off");
    }
    if (!options.wal_dir.empty())
      add(Level::kOk, "Fairlead keeps its log in " + options.wal_dir + ", so its user must be able to write there", "");
    if (variables.contains("ETCD_ROOT_PASSWORD") || variables.contains("ETCD_ROOT_PASSWORD_FILE"))
      add(Level::kWarn, "only the image fairlead-bitnami applies ETCD_ROOT_PASSWORD", "use that image");
    if (!options.given.contains("data-dir"))
      add(Level::kWarn, "no data directory is set, so it depends on the image and the working directory",
          "set --data-dir or ETCD_DATA_DIR to the directory that contains member/, or Fairlead may start empty");
    if (!options.given.contains("enable-v2"))
      add(Level::kOk,
          "without v3 authentication, Fairlead also serves the v2 API, with any v2 keys that are left in etcd's data; "
          "--enable-v2=false turns it "
          "off, and an explicit value is required if v2 authentication was left enabled",
          "");
    else if (options.enable_v2)
      add(Level::kWarn,
          "enable-v2 is set, so Fairlead serves the v2 API without v3 authentication, whereas etcd 3.6 and later "
          "ignore the setting",
          "remove --enable-v2 or ETCD_ENABLE_V2, unless clients use the v2 API");
    if (!options.given.contains("fairlead-console"))
      add(Level::kOk, "Fairlead also serves a web console at /ui/; --fairlead-console=false turns it off", "");
  }

  void add(Level level, std::string text, std::string advice) {
    findings_.push_back({"settings", level, member_, std::move(text), std::move(advice)});
  }

  std::string member_;
  Findings findings_;
};

}  // namespace

Variables parse_environment_file(std::string_view text) {
  const char separator = text.find('\0') == std::string_view::npos ? '\n' : '\0';
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);  // a byte order mark
  Variables variables;
  while (!text.empty()) {
    const size_t end = std::min(text.find(separator), text.size());
    std::string_view line = trimmed(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
    if (line.starts_with("export ")) line = trimmed(line.substr(line.find(' ')));
    const size_t equals = line.find('=');
    if (!line.starts_with("ETCD_") || equals == std::string_view::npos) continue;
    std::string_view value = trimmed(line.substr(equals + 1));
    if (value.size() >= 2 && (value.front() == '"' || value.front() == '\'') && value.back() == value.front())
      value = value.substr(1, value.size() - 2);
    variables[std::string(trimmed(line.substr(0, equals)))] = value;
  }
  return variables;
}

std::string find_skipped_variable(std::string_view text) {
  if (text.find('\0') != std::string_view::npos) return "";
  const Variables parsed = parse_environment_file(text);
  const auto is_separator = [](char c) { return std::string_view("\t\r\"'=:;,[").find(c) != std::string_view::npos; };
  for (std::string line : split(text, '\n')) {
    if (trimmed(line).starts_with('#')) continue;
    std::ranges::replace_if(line, is_separator, ' ');
    for (const std::string& word : split(line, ' ')) {
      const auto has_name = [&](const server::Flag& flag) { return server::environment_name(flag.name) == word; };
      if (word.starts_with("ETCD_") && !parsed.contains(word) && std::ranges::any_of(server::all_flags(), has_name))
        return word;
    }
  }
  return "";
}

Findings check_etcd_settings(const EtcdSettings& settings, const std::string& member) {
  return SettingsCheck(member).run(settings);
}

}  // namespace fairlead::ctl
