#include "server/config/options.h"
#include "base/url.h"

#include <gtest/gtest.h>

#include <unistd.h>

#include <fstream>
#include <set>
#include <sstream>

#include "server/config/config_file.h"
#include "server/config/flags.h"
#include "server/config/gates.h"
#include "server/config/values.h"

namespace fairlead::server {
namespace {

Environment no_environment() {
  return [](const std::string&) { return std::nullopt; };
}

TEST(Options, TakesBothDashesAndBothForms) {
  auto o = parse_options({"-name", "a", "--data-dir=/x", "--heartbeat-interval", "50", "-election-timeout=500"},
                         no_environment());
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name, "a");
  EXPECT_EQ(o->data_dir, "/x");
  EXPECT_EQ(o->heartbeat_interval_ms, 50);
  EXPECT_EQ(o->election_timeout_ms, 500);
}

TEST(Options, OnlyFairleadsOwnFlagsAcceptDays) {
  auto o = parse_options({"--fairlead-scrub-interval=7d"}, no_environment());
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->fairlead_scrub_interval_ms, 7 * 86'400'000);
  EXPECT_FALSE(parse_options({"--corrupt-check-time=7d"}, no_environment()).is_ok());
}

Environment environment_of(std::map<std::string, std::string> variables) {
  return [variables](const std::string& name) -> std::optional<std::string> {
    auto found = variables.find(name);
    return found == variables.end() ? std::nullopt : std::optional(found->second);
  };
}

TEST(Options, EveryFlagIsAVariableToo) {
  auto o = parse_options({"--name=flag"}, environment_of({{"ETCD_DATA_DIR", "/env"}, {"ETCD_LOGGER", ""}}));
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name, "flag");
  EXPECT_EQ(o->data_dir, "/env");
  EXPECT_EQ(o->given.at("data-dir"), "env");
  o = parse_options({}, environment_of({{"ETCD_HEARTBEAT_INTERVAL", "soon"}}));
  EXPECT_NE(o.status().message().find("invalid value \"soon\" for ETCD_HEARTBEAT_INTERVAL"), std::string::npos);
}

TEST(Options, AFlagWinsOverItsVariable) {
  auto o = parse_options({"--name=flag"}, environment_of({{"ETCD_NAME", "env"}}));
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name, "flag");
  EXPECT_EQ(o->warnings,
            std::vector<std::string>{"environment variable ETCD_NAME is shadowed by its command-line flag"});
}

TEST(Options, UnknownVariablesAreWarnedOf) {
  Options o;
  warn_unknown_environment({"ETCD_NAME=x", "ETCD_FOO=1", "PATH=/", "ETCD_UNSUPPORTED_ARCH=amd64"}, o);
  EXPECT_EQ(o.warnings, std::vector<std::string>{"unrecognized environment variable ETCD_FOO"});
}

TEST(Options, NotNeededFlagsWarnOnce) {
  std::vector<std::string> args;
  size_t not_needed = 0;
  for (const Flag& flag : all_flags()) {
    if (flag.state != FlagState::kNotNeeded) continue;
    ++not_needed;
    std::string value = flag.kind == Kind::kBool         ? (default_text(flag) == "true" ? "false" : "true")
                        : flag.kind == Kind::kDurationMs ? "3s"
                                                         : "3";
    for (int twice = 0; twice < 2; ++twice) args.push_back("--" + std::string(flag.name) + "=" + value);
    EXPECT_NE(std::string_view(flag.note), "") << flag.name;
  }
  EXPECT_LE(not_needed, kNotNeededMax);
  auto o = parse_options(args, no_environment());
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->warnings.size(), not_needed);
  EXPECT_TRUE(parse_options({"--pre-vote", "--pre-vote=true"}, no_environment())->warnings.empty());
  EXPECT_FALSE(parse_options({"--snapshot-count=many"}, no_environment()).is_ok());  // its form is checked all the same
}

TEST(Options, RefusedFlagsAreErrors) {
  for (const Flag& flag : all_flags()) {
    if (flag.state != FlagState::kRefused) continue;
    std::string name = "--" + std::string(flag.name);
    EXPECT_TRUE(parse_options({name + "=" + default_text(flag)}, no_environment()).is_ok()) << name;
    std::string other = name + (flag.kind == Kind::kBool ? "=true" : "=on");
    EXPECT_NE(parse_options({other}, no_environment()).status().message().find("is refused: " + std::string(flag.note)),
              std::string::npos)
        << other;
  }
}

TEST(Options, TheLogIsNotInTheDataDirectoryItself) {
  auto o = parse_options({"--data-dir=d", "--wal-dir=d"}, no_environment());
  ASSERT_TRUE(o.is_ok());
  EXPECT_NE(complete_options(*o).message().find("--wal-dir must not be the data directory itself"), std::string::npos);
  o = parse_options({"--data-dir=d", "--wal-dir=w"}, no_environment());
  EXPECT_TRUE(complete_options(*o).is_ok());
}

TEST(Options, LogFlags) {
  auto text = [](std::vector<std::string> args) {
    auto o = parse_options(args, no_environment());
    EXPECT_TRUE(o.is_ok()) << o.status().to_string();
    return std::string(complete_options(*o).message());
  };
  EXPECT_EQ(text({"--log-format=console", "--log-outputs=stderr,/tmp/x.log", "--log-level=panic"}), "");
  EXPECT_EQ(text({"--log-format=xml"}), "unknown log format: xml, supported values json, console");
  EXPECT_EQ(text({"--log-outputs=default,stdout"}), "multi logoutput for \"default\" is not supported yet");
  EXPECT_NE(text({"--log-outputs=systemd/journal"}).find("journal"), std::string::npos);
  EXPECT_NE(text({"--log-level=loud"}).find("unrecognized log level"), std::string::npos);
  EXPECT_NE(text({"--logger=capnslog"}).find("unknown logger option"), std::string::npos);
  for (const char* level : {"INFO", "Warning", "warning", "ERROR"})
    EXPECT_EQ(text({"--log-level=" + std::string(level)}), "") << level;
  for (const char* outputs : {"/tmp/x.log", "stderr,/tmp/x.log"})
    EXPECT_EQ(text({"--enable-log-rotation", "--log-outputs=" + std::string(outputs)}), "") << outputs;
  for (const char* outputs : {"default", "/tmp/x.log,/tmp/y.log"})
    EXPECT_EQ(text({"--enable-log-rotation", "--log-outputs=" + std::string(outputs)}),
              "--log-outputs requires a single file path when --log-rotate-config-json is defined");
  auto r = parse_log_rotation(R"({"maxsize": 2, "maxage": 3, "maxbackups": 4, "localtime": true, "compress": true})");
  ASSERT_TRUE(r.is_ok()) << r.status().to_string();
  EXPECT_EQ(r->size_mb_max, 2);
  EXPECT_EQ(r->age_days_max, 3);
  EXPECT_EQ(r->backups_max, 4);
  EXPECT_TRUE(r->local_time && r->compress);
  EXPECT_EQ(parse_log_rotation("{}")->size_mb_max, 100);
  EXPECT_EQ(parse_log_rotation(R"({"MaxSize": 10, "MaxBackups": 3})")->size_mb_max, 10);
  for (const char* bad :
       {"", "{", "[]", R"({"maxsize": "2"})", R"({"maxsize": 2.5})", R"({"size": 2})", R"({"compress": 1})"})
    EXPECT_FALSE(parse_log_rotation(bad).is_ok()) << bad;
}

TEST(Options, NamesOfEtcd35) {
  auto o =
      parse_options({"--experimental-watch-progress-notify-interval=5s", "--experimental-compaction-batch-limit", "9"},
                    no_environment());
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->watch_progress_notify_interval_ms, 5000);
  EXPECT_EQ(o->warnings.size(), 3u);  // two old names, one flag that is not needed
  o = parse_options({}, environment_of({{"ETCD_EXPERIMENTAL_WARNING_APPLY_DURATION", "2s"}}));
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->warning_apply_duration_ms, 2000);
  for (const RenamedFlag& r : renamed_flags()) {
    std::string_view now = r.new_name;
    EXPECT_NE(find_flag(now.substr(0, now.find('='))), nullptr) << now;
  }
}

TEST(Options, NamesAreUnique) {
  std::set<std::string_view> names;
  for (const Flag& flag : all_flags()) EXPECT_TRUE(names.insert(flag.name).second) << flag.name;
}

TEST(Options, IgnoresWhatEtcdIgnores) {
  auto o = parse_options({"--peer-heartbeat-interval", "5", "-vv=1", "--name=x"}, no_environment());
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name, "x");
  EXPECT_EQ(o->warnings.size(), 2u);
}

TEST(Options, SaysWhatIsWrong) {
  auto text = [](std::vector<std::string> args) {
    auto o = parse_options(args, no_environment());
    Status s = o.is_ok() ? complete_options(*o) : o.status();
    return std::string(s.message());
  };
  EXPECT_EQ(text({"--data-dri=/x"}),
            "flag provided but not defined: -data-dri; the nearest known flag is --data-dir (see --help)");
  EXPECT_EQ(text({"--experimental-foo"}), "flag provided but not defined: -experimental-foo (see --help)");
  EXPECT_EQ(text({"--experimental-max-learner"}),
            "flag provided but not defined: -experimental-max-learner; the nearest known flag is --max-learners "
            "(see --help)");
  EXPECT_EQ(text({"--name"}), "flag needs an argument: -name");
  EXPECT_EQ(text({"--heartbeat-interval=soon"}),
            "invalid value \"soon\" for flag -heartbeat-interval: expected a non-negative integer");
  EXPECT_EQ(text({"serve"}), "\"serve\" is not a valid flag; the server accepts no positional arguments (see --help)");
  EXPECT_NE(text({"--election-timeout=200"}).find("at least as 5 times"), std::string::npos);
  EXPECT_EQ(text({"--listen-peer-urls=localhost:1"}),
            "--listen-peer-urls: URL scheme must be http, https, unix, or unixs: localhost:1");
  EXPECT_EQ(text({"--listen-peer-urls=https://localhost:1"}), "");
  for (const char* flag : {"--advertise-client-urls", "--initial-advertise-peer-urls", "--listen-peer-urls",
                           "--listen-client-urls", "--listen-metrics-urls", "--listen-client-http-urls"})
    EXPECT_EQ(text({std::string(flag) + "=http://fd00::2:2380"}),
              std::string(flag) + ": URL address does not have the form \"host:port\": http://fd00::2:2380 (an IPv6 " +
                  "address needs brackets: [fd00::2]:2380)");
  EXPECT_NE(text({"--listen-client-urls=http://0.0.0.0:2379"}).find("--advertise-client-urls is required"),
            std::string::npos);
  EXPECT_NE(text({"--grpc-keepalive-min-time=5"}).find("expected a duration"), std::string::npos);
  EXPECT_NE(text({"--initial-cluster-state=old"}).find("expected new or existing"), std::string::npos);
}

TEST(Options, DurationsAndBytes) {
  auto o = parse_options(
      {"--grpc-keepalive-interval=1h30m", "--watch-progress-notify-interval=500ms", "--fairlead-memory-limit=2GiB"},
      no_environment());
  ASSERT_TRUE(o.is_ok());
  EXPECT_EQ(o->grpc_keepalive_interval_ms, 90 * 60 * 1000);
  EXPECT_EQ(o->watch_progress_notify_interval_ms, 500);
  EXPECT_EQ(o->fairlead_memory_limit_bytes, int64_t{2} << 30);
}

TEST(Options, InitialClusterGroupsUrlsByName) {
  auto c = parse_initial_cluster("a=http://h2:1,b=http://h3:1,a=http://h1:1");
  ASSERT_TRUE(c.is_ok());
  EXPECT_EQ((*c)["a"], (std::vector<std::string>{"http://h1:1", "http://h2:1"}));
  EXPECT_EQ(*parse_initial_cluster(" a = HTTP://h2:1/ ,\n b=http://h3:1, a=http://h1:1,"), *c);
  for (const char* bad : {"http://h2:1", "a=http://fd00::2:2380", "a", "=http://h:1", "a=http://h:1;b=http://h:2"})
    EXPECT_FALSE(parse_initial_cluster(bad).is_ok()) << bad;
}

// As pipelines and templates join them.
TEST(Options, ListsMayHaveSpacesAndACommaTooMany) {
  auto o = parse_options({"--listen-client-urls=http://127.0.0.1:1, HTTP://127.0.0.1:2,",
                          "--advertise-client-urls=http://h:1 ", "--cors= a, b ,"},
                         no_environment());
  ASSERT_TRUE(o.is_ok());
  ASSERT_TRUE(complete_options(*o).is_ok());
  EXPECT_EQ(*split_urls("x", o->listen_client_urls),
            (std::vector<std::string>{"http://127.0.0.1:1", "http://127.0.0.1:2"}));
  EXPECT_EQ(split_items(o->cors), (std::vector<std::string>{"a", "b"}));
}

TEST(Options, DiscoveryFlagsFitTogether) {
  auto text = [](std::vector<std::string> args) {
    auto o = parse_options(args, no_environment());
    EXPECT_TRUE(o.is_ok()) << o.status().to_string();
    return std::string(complete_options(*o).message());
  };
  EXPECT_EQ(text({"--discovery-token=t", "--discovery-endpoints=http://x:1"}), "");
  EXPECT_EQ(text({"--discovery-srv=example.com"}), "");
  EXPECT_EQ(text({"--discovery-srv=example.com", "--fairlead-discovery-srv-size=3"}), "");
  EXPECT_NE(text({"--fairlead-discovery-srv-size=3"}).find("requires --discovery-srv"), std::string::npos);
  EXPECT_EQ(text({"--discovery-token=t"}), "both --discovery-token and --discovery-endpoints must be set");
  EXPECT_EQ(text({"--discovery-endpoints=http://x:1"}), "both --discovery-token and --discovery-endpoints must be set");
  EXPECT_NE(text({"--discovery-token=t", "--discovery-endpoints=a,,b"}).find("must not contain empty"),
            std::string::npos);
  EXPECT_NE(text({"--discovery-srv=x", "--initial-cluster=default=http://localhost:2380"}).find("Choose one of"),
            std::string::npos);
  EXPECT_NE(text({"--discovery-fallback=wait"}).find("expected exit or proxy"), std::string::npos);
  EXPECT_NE(text({"--discovery=http://x/t", "--discovery-srv=x"}).find("Choose one of"), std::string::npos);
  EXPECT_NE(text({"--discovery-proxy=http://x:1"}).find("requires --discovery"), std::string::npos);
}

TEST(Options, FeatureGates) {
  EXPECT_TRUE(gate_enabled("", "FastLeaseKeepAlive"));
  EXPECT_FALSE(gate_enabled("", "LeaseCheckpoint"));
  EXPECT_TRUE(gate_enabled("LeaseCheckpoint=false, LeaseCheckpoint=true", "LeaseCheckpoint"));
  EXPECT_TRUE(gate_enabled("AllAlpha=true,InitialCorruptCheck=false", "CompactHashCheck"));
  EXPECT_FALSE(gate_enabled("AllAlpha=true,InitialCorruptCheck=false", "InitialCorruptCheck"));
  EXPECT_FALSE(gate_enabled("AllBeta=0", "FastLeaseKeepAlive"));
  std::vector<std::string> warnings;
  EXPECT_TRUE(check_gates("TxnModeWriteWithSharedBuffer=true", warnings).is_ok());
  EXPECT_TRUE(warnings.empty());
  EXPECT_TRUE(check_gates("TxnModeWriteWithSharedBuffer=false", warnings).is_ok());
  EXPECT_EQ(warnings.size(), 1u);
  auto error = [&](std::string_view text) { return std::string(check_gates(text, warnings).message()); };
  EXPECT_NE(error("Nothing=true").find("unrecognized feature gate: Nothing"), std::string::npos);
  EXPECT_NE(error("LeaseCheckpoint").find("missing bool value for LeaseCheckpoint"), std::string::npos);
  EXPECT_NE(error("LeaseCheckpoint=maybe").find("invalid value of LeaseCheckpoint=maybe"), std::string::npos);
  EXPECT_NE(error("LeaseCheckpointPersist=true").find("requires enabling feature gate LeaseCheckpoint"),
            std::string::npos);
  auto o = parse_options({"--experimental-initial-corrupt-check", "--experimental-enable-lease-checkpoint=true"},
                         no_environment());
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->feature_gates, "InitialCorruptCheck=true,LeaseCheckpoint=true");
}

TEST(Options, ValuesHaveGosForms) {
  int64_t n = 0;
  for (auto [text, value] : std::map<std::string, int64_t>{{"10", 10},
                                                           {"-3", -3},
                                                           {"+3", 3},
                                                           {"0x1F", 31},
                                                           {"0b11", 3},
                                                           {"0o17", 15},
                                                           {"017", 15},
                                                           {"1_000", 1000},
                                                           {"0", 0}}) {
    EXPECT_TRUE(parse_integer(text, n)) << text;
    EXPECT_EQ(n, value) << text;
  }
  for (const char* text : {"", "-", "x", "1__0", "_1", "1_", "08", "0x", "1.5", " 1", "9223372036854775808"})
    EXPECT_FALSE(parse_integer(text, n)) << text;
  for (auto [text, ms] : std::map<std::string, int64_t>{{"0", 0},
                                                        {"300ms", 300},
                                                        {"1h30m", 5400'000},
                                                        {"1.5s", 1500},
                                                        {"-2m", -120'000},
                                                        {"5000000ns", 5},
                                                        {"100us", 0}}) {
    EXPECT_TRUE(parse_duration_ms(text, n)) << text;
    EXPECT_EQ(n, ms) << text;
  }
  for (const char* text : {"", "5", "s", "1 s", "1d", "--1s", "1e3s"}) EXPECT_FALSE(parse_duration_ms(text, n)) << text;
}

TEST(ConfigFile, YamlAndJsonHaveTheKeysOfEtcd) {
  auto o = options_from_text(
      "name: m1\nheartbeat-interval: 50\nwatch-progress-notify-interval: 600000000000\n"
      "log-outputs: [stderr]\npre-vote: true\nclient-transport-security:\n  auto-tls: false\n");
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name, "m1");
  EXPECT_EQ(o->heartbeat_interval_ms, 50);
  EXPECT_EQ(o->watch_progress_notify_interval_ms, 600'000);
  EXPECT_EQ(o->log_outputs, "stderr");
  EXPECT_EQ(o->given.at("name"), "file");
  EXPECT_TRUE(o->warnings.empty());
  o = options_from_text(R"({"name": "m2", "election-timeout": 700, "experimental-warning-apply-duration": 1000000})");
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name, "m2");
  EXPECT_EQ(o->election_timeout_ms, 700);
  EXPECT_EQ(o->warning_apply_duration_ms, 1);
}

TEST(ConfigFile, AnEmptyFileIsReported) {
  const std::string path = testing::TempDir() + "empty-" + std::to_string(getpid()) + ".yaml";
  std::ofstream(path) << "# to be filled in\n";
  const auto o = parse_options({"--config-file", path}, no_environment());
  std::remove(path.c_str());
  ASSERT_TRUE(o.is_ok() && o->warnings.size() == 1);
  EXPECT_NE(o->warnings[0].find("has no settings"), std::string::npos);
}

TEST(ConfigFile, AWrongKindEndsTheStart) {
  for (auto [text, why] : std::map<std::string, std::string>{
           {"name: 5", "cannot unmarshal number into field name of type string"},
           {"heartbeat-interval: \"50\"", "cannot unmarshal string into field heartbeat-interval of type uint"},
           {"watch-progress-notify-interval: 10m", "integer nanoseconds"},
           {"pre-vote: 1", "cannot unmarshal number into field pre-vote of type bool"},
           {"peer-transport-security: yes", "invalid peer-transport-security"},
           {"- a", "must be a mapping"},
           {"{", "neither YAML nor JSON"}}) {
    auto o = options_from_text(text);
    EXPECT_NE(o.status().message().find(why), std::string::npos) << text << ": " << o.status().to_string();
  }
}

// What templates, scripts and people write; each line says the same to etcd.
TEST(ConfigFile, WordsAndNumbersOfYaml) {
  for (const char* yes : {"true", "True", "TRUE", "yes", "Yes", "on", "ON", "y"}) {
    auto o = options_from_text("enable-pprof: " + std::string(yes));
    ASSERT_TRUE(o.is_ok()) << yes << ": " << o.status().to_string();
    EXPECT_TRUE(o->enable_pprof) << yes;
  }
  for (const char* no : {"false", "False", "FALSE", "no", "off", "N"}) {
    auto o = options_from_text("strict-reconfig-check: " + std::string(no));
    ASSERT_TRUE(o.is_ok()) << no << ": " << o.status().to_string();
    EXPECT_FALSE(o->strict_reconfig_check) << no;
  }
  for (const char* text : {"8589934592", "8.589934592e+09", "8589934592.0", "0x200000000", "8_589_934_592"}) {
    auto o = options_from_text("quota-backend-bytes: " + std::string(text));
    ASSERT_TRUE(o.is_ok()) << text << ": " << o.status().to_string();
    EXPECT_EQ(o->quota_backend_bytes, int64_t{8} << 30) << text;
  }
  EXPECT_EQ(options_from_text("grpc-keepalive-interval: 6e+11")->grpc_keepalive_interval_ms, 600'000);
  for (const char* bad :
       {"quota-backend-bytes: 1.5", "enable-pprof: \"yes\"", "enable-pprof: yEs", "snapshot-count: 1e400"})
    EXPECT_FALSE(options_from_text(bad).is_ok()) << bad;
  auto o = options_from_text("Name: m1\nLISTEN-CLIENT-URLS: http://127.0.0.1:1\nSocket-Options: {Reuse-Port: True}\n");
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->name + o->listen_client_urls, "m1http://127.0.0.1:1");
  EXPECT_TRUE(o->socket_reuse_port && o->warnings.empty());
}

TEST(ConfigFile, HoweverItWasSaved) {
  const std::string plain = "name: m1\nenable-pprof: true\n";
  std::string windows = "\xef\xbb\xbfname: m1  \r\nenable-pprof: true\t\r\n", wide = "\xff\xfe";
  for (char c : plain) wide += {c, '\0'};
  for (const std::string& text : {plain, windows, wide, std::string("name: “m1”\nenable-pprof: true")}) {
    auto o = options_from_text(text);
    ASSERT_TRUE(o.is_ok()) << o.status().to_string();
    EXPECT_EQ(o->name, "m1");
    EXPECT_TRUE(o->enable_pprof);
  }
}

TEST(ConfigFile, IoThreadsMayBeANumber) {
  EXPECT_EQ(options_from_text("fairlead-io-threads: 2")->fairlead_io_threads, "2");
}

TEST(ConfigFile, UnknownKeysAreWarnedOf) {
  auto o = options_from_text("name: a\nsize: 3\nconfig-file: b\nsocket-options: {reuse-everything: true}\n");
  ASSERT_TRUE(o.is_ok()) << o.status().to_string();
  EXPECT_EQ(o->warnings.size(), 3u);
}

TEST(ConfigFile, TakesThePlaceOfFlagsAndVariables) {
  std::string path = testing::TempDir() + "fairlead-options-" + std::to_string(getpid()) + ".yaml";
  std::ofstream(path) << "name: file\n";
  for (bool by_variable : {false, true}) {
    std::map<std::string, std::string> variables = {{"ETCD_DATA_DIR", "/env"}};
    std::vector<std::string> args = {"--name=flag"};
    if (by_variable)
      variables["ETCD_CONFIG_FILE"] = path;
    else
      args.push_back("--config-file=" + path);
    auto o = parse_options(args, environment_of(variables));
    ASSERT_TRUE(o.is_ok()) << o.status().to_string();
    EXPECT_EQ(o->name, "file");
    EXPECT_EQ(o->data_dir, "");
  }
  unlink(path.c_str());
  EXPECT_FALSE(parse_options({"--config-file=" + path}, no_environment()).is_ok());
}

// Returns the table rows without their descriptions: the name, default and state of a flag, the name and default of a
// feature gate, and both names of a renamed flag.
std::vector<std::string> rows_without_descriptions(std::istream& page) {
  std::vector<std::string> rows;
  for (std::string line; std::getline(page, line);) {
    if (!line.starts_with("| `")) continue;
    size_t end = 0;
    for (int cells = line.starts_with("| `--") ? 3 : 2; cells > 0 && end != std::string::npos; --cells)
      end = line.find(" | ", end + 1);
    rows.push_back(line.substr(0, end));
  }
  return rows;
}

TEST(Options, ThePageInDocsIsTheTable) {
  std::ifstream page("docs/flags.md");
  std::istringstream table(flags_markdown());
  const std::vector<std::string> documented = rows_without_descriptions(page);
  const std::vector<std::string> actual = rows_without_descriptions(table);
  for (size_t i = 0; i < documented.size() && i < actual.size(); ++i)
    ASSERT_EQ(documented[i], actual[i]) << "copy the row from fairlead --fairlead-help-markdown to docs/flags.md";
  EXPECT_EQ(documented.size(), actual.size());
}

TEST(Options, HelpNamesEveryFlag) {
  for (const Flag& flag : all_flags())
    EXPECT_EQ(help_text().find("\n  --" + std::string(flag.name) + " '") == std::string::npos,
              flag.state == FlagState::kRefused)
        << flag.name;
  EXPECT_NE(help_text().find("--initial-cluster-token 'etcd-cluster'"), std::string::npos);
  EXPECT_NE(help_text("fairlead").find("\n  fairlead gateway start [flags]\n"), std::string::npos);
}

TEST(MergeKeys, ApplyInsideASectionAndCannotLoop) {
  const Result<Options> merged =
      options_from_text("peer-transport-security: &tls {client-cert-auth: true}\nclient-transport-security: {<<: *tls}");
  ASSERT_TRUE(merged.is_ok());
  EXPECT_TRUE(merged->client_cert_auth);
  for (const char* text : {"&a {<<: *a}", "<<: 1", "<<: [[]]"}) EXPECT_FALSE(options_from_text(text).is_ok()) << text;
}

}  // namespace
}  // namespace fairlead::server
