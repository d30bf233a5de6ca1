#include "ctl/v2/import.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/units.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"
#include "ctl/client/bulk.h"
#include "ctl/v2/dump.h"
#include "ctl/v2/nodes.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr const char* kHowToDump = "To create a dump: curl 'http://HOST:2379/v2/keys/?recursive=true' > dump.json\n";

std::string read_all(int file, const std::string& name) {
  std::string text;
  std::array<char, 1 << 16> buffer{};
  while (const ssize_t size = read(file, buffer.data(), buffer.size())) {
    if (size < 0) fail(kExitIo, "read " + name + ": " + strerror(errno));
    text.append(buffer.data(), static_cast<size_t>(size));
    if (text.size() > kDocumentBytesMax)
      fail(kExitInvalidInput, name + " is larger than 1 GiB: dump and import its directories one by one");
  }
  return text;
}

bool names_no_file(const Context& c) { return c.args().empty() || c.args()[0] == "-"; }

// Also detects paths such as /dev/stdin.
bool dump_is_input(const Context& c) {
  if (names_no_file(c)) return true;
  struct stat named = {}, input = {};
  return stat(c.args()[0].c_str(), &named) == 0 && fstat(STDIN_FILENO, &input) == 0 && named.st_dev == input.st_dev &&
         named.st_ino == input.st_ino;
}

// Environment variables are applied only when the client is created, which already prompts for the password.
std::string variable_or_flag(const Context& c, const char* flag) {
  const char* variable = getenv(environment_name("ETCDCTL", *c.command().find(flag)).c_str());
  return variable && *variable ? variable : c.text(flag);
}

void check_password_source(const Context& c) {
  const std::string user = variable_or_flag(c, "user");
  const bool asks = !user.empty() && user.find(':') == std::string::npos && variable_or_flag(c, "password").empty() &&
                    variable_or_flag(c, "auth-jwt-token").empty();
  if (asks && dump_is_input(c) && !isatty(STDIN_FILENO))
    fail(kExitBadArgs,
         "cannot read both the password and the dump from standard input: set ETCDCTL_PASSWORD, or pass a file");
}

Dump load(const Context& c) {
  const bool from_input = names_no_file(c);
  const std::string name = from_input ? "standard input" : c.args()[0];
  explain_error([] { return kHowToDump; });
  if (c.args().empty() && isatty(STDIN_FILENO))
    fail(kExitBadArgs, "specify a dump file, or pipe the dump to standard input");
  const int file = from_input ? STDIN_FILENO : open(name.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) fail(kExitIo, "open " + name + ": " + strerror(errno));
  Result<Dump> dump = read_dump(read_all(file, name), c.text("prefix"));
  if (!from_input) close(file);
  if (!dump.is_ok()) fail(kExitInvalidInput, name + " is not a valid v2 dump: " + std::string(dump.status().message()));
  explain_error(nullptr);
  return std::move(*dump);
}

struct Plan {
  std::vector<Change> puts;
  size_t unchanged = 0;
  std::vector<std::string> differing;  // keys that exist in v3 with different content
};

// Moves the puts out of `dump`.
Plan compare_with_store(Bulk& bulk, Dump& dump, bool overwrite) {
  Plan plan;
  for (std::span<Change> left = dump.puts; !left.empty();) {
    std::vector<std::string> keys;
    for (const Change& put : left.first(std::min(left.size(), Bulk::kReadKeysMax))) keys.push_back(put.key);
    for (const Bulk::Found& present : bulk.read(keys, 0)) {
      Change& put = left.front();
      left = left.subspan(1);
      if (present && present->value() == put.value && (present->lease() != 0) == (put.lease != 0)) {
        ++plan.unchanged;
        continue;
      }
      if (present) plan.differing.push_back(put.key);
      put.mod_revision = present ? present->mod_revision() : 0;
      if (!present || overwrite) plan.puts.push_back(std::move(put));
    }
  }
  return plan;
}

// Grants each lease just before its first key, so that a long import does not use up short TTLs.
grpc::Status grant_missing(Client& client, std::map<int64_t, int64_t>& missing, std::span<const Change> batch) {
  for (const Change& put : batch) {
    const auto lease = missing.extract(put.lease);
    if (lease.empty()) continue;
    pb::LeaseGrantRequest request;
    request.set_id(lease.key());
    request.set_ttl(lease.mapped());
    pb::LeaseGrantResponse reply;
    grpc::Status status = client.call<pb::Lease>(&pb::Lease::Stub::LeaseGrant, request, &reply, true);
    if (!status.ok() && !is_etcd_error(status, "lease already exists")) return status;
  }
  return {};
}

WriteOutcome dry_run(const Plan& plan, const Dump& dump, bool json) {
  WriteOutcome outcome;
  outcome.put = plan.puts.size();
  if (json) return outcome;
  for (const Change& put : plan.puts) {
    const std::string ttl = put.lease ? " (TTL " + std::to_string(dump.leases.at(put.lease)) + " s)" : "";
    printf("%s %s%s\n", put.mod_revision ? "overwrite" : "put", go_quote(put.key).c_str(), ttl.c_str());
  }
  return outcome;
}

void report_json(const Context& c, const Dump& dump, const Plan& plan, const WriteOutcome& outcome) {
  printf(
      "{\"dryRun\":%s,\"put\":%zu,\"unchanged\":%zu,\"differing\":%zu,\"expired\":%zu,\"leases\":%zu,"
      "\"emptyDirectories\":%zu,\"mangled\":%zu,%s}\n",
      c.on("dry-run") ? "true" : "false", outcome.put, plan.unchanged, plan.differing.size(),
      dump.expired + outcome.lease_gone.size(), dump.leases.size(), dump.empty_directories.size(), dump.mangled.size(),
      outcome.json_fields().c_str());
}

void report(const Context& c, const Dump& dump, const Plan& plan, const WriteOutcome& outcome) {
  printf("%s: %zu put, %zu unchanged, %zu expired; %s.\n",
         c.on("dry-run")      ? "Would import"
         : outcome.complete() ? "Imported"
                              : "Partially imported",
         outcome.put, plan.unchanged, dump.expired + outcome.lease_gone.size(),
         format_count(dump.leases.size(), "lease").c_str());
  if (!plan.differing.empty())
    printf("Already in v3 with different content (%s): %s.\n", c.on("overwrite") ? "overwritten" : "kept",
           summarize_keys(plan.differing).c_str());
  if (!dump.empty_directories.empty())
    printf("Skipped empty directories: %s. Without recursive=true, all directories in a dump are empty.\n",
           summarize_keys(dump.empty_directories).c_str());
  if (!dump.mangled.empty())
    printf("The dump may have replaced invalid UTF-8 with U+FFFD in %s.\n", summarize_keys(dump.mangled).c_str());
  puts("Hidden keys (_name) do not appear in directory listings: dump and import each separately.");
}

void import_dump(Context& c) {
  if (c.args().size() > 1) fail(kExitBadArgs, "import v2 takes one file");
  if (c.on("overwrite") && c.on("skip-existing"))
    fail(kExitBadArgs, "--overwrite and --skip-existing are mutually exclusive");
  check_password_source(c);
  Client client = make_bulk_client(c);
  const bool json = wants_json(c);
  Dump dump = load(c);
  Bulk bulk(client);
  Plan plan = compare_with_store(bulk, dump, c.on("overwrite"));
  if (!plan.differing.empty() && !c.on("overwrite") && !c.on("skip-existing"))
    fail(kExitError, "v3 has different content for " + summarize_keys(plan.differing) +
                         "\nNothing was written. Use another --prefix, --overwrite or --skip-existing.");
  WriteOutcome outcome;
  if (c.on("dry-run")) {
    outcome = dry_run(plan, dump, json);
  } else {
    std::map<int64_t, int64_t> missing = dump.leases;
    outcome =
        bulk.write(plan.puts, [&](std::span<const Change> batch) { return grant_missing(client, missing, batch); });
  }
  (json ? report_json : report)(c, dump, plan, outcome);
  outcome.report_failures();
  if (!outcome.complete()) leave(kExitError);
}

}  // namespace

void add_import_verb(Command& root) {
  root.add("import <subcommand>", "Imports data from another format into the keyspace")
      .add("v2 [file]", "Writes a dump of the v2 API into the v3 keyspace", import_dump)
      .describe(std::string("Writes a dump of the v2 API, from a file or standard input, into the v3 keyspace.\n") +
                kHowToDump + "TTLs become leases. After an interruption, run it again.")
      .flag(Kind::kString, "prefix", "", "prepend this to each key: with /old, /a/b becomes /old/a/b")
      .flag(Kind::kBool, "overwrite", "false", "overwrite existing v3 keys whose content differs")
      .flag(Kind::kBool, "skip-existing", "false", "keep existing v3 keys whose content differs")
      .flag(Kind::kBool, "dry-run", "false", "list the puts without writing anything");
}

}  // namespace fairlead::ctl::v2
