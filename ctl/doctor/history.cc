// The history command: the revisions of a key, and who created them.
#include <algorithm>
#include <cstdio>
#include <map>

#include "base/text.h"
#include "ctl/doctor/screen.h"
#include "ctl/doctor/verbs.h"
#include "proto/console.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using fairleadpb::Browse;
using Author = fairleadpb::AuthorsResponse::Author;

struct History {
  std::vector<fairleadpb::HistoryResponse::Version> versions;  // newest first
  std::map<int64_t, Author> authors;
  bool has_more = false;
  std::string note;  // why authors are unknown
};

void check(const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
    fail(kExitError,
         "the endpoint does not report histories; connect directly to a member that runs Fairlead 0.3 or later");
  if (is_etcd_error(status, "user name is empty")) fail(kExitError, "authentication is enabled: pass --user");
  must(status);
}

void add_authors(Client& client, const fairleadpb::AuthorsRequest& request, History& history) {
  fairleadpb::AuthorsResponse response;
  check(client.call<Browse>(&Browse::Stub::Authors, request, &response, true));
  for (const Author& author : response.authors()) history.authors[author.revision()] = author;
  if (response.authors_size() == request.revisions_size()) return;
  history.note = response.audited() ? "Unknown revisions are older than the audit log, came from an expired lease, a "
                                      "restore or replication, or their client gave up before the response."
                                    : "To record who changes keys, start all members with --fairlead-audit-log.";
  if (!response.audited()) return;
  for (const std::string& problem : response.problems()) history.note += "\nNot searched: " + problem;
}

History read_history(Context& c) {
  Client client = make_client(c);
  // The history comes from one member's index. A linearizable read first brings that up to date, if it can.
  pb::RangeRequest barrier;
  barrier.set_key(c.args()[0]);
  barrier.set_count_only(true);
  pb::RangeResponse unused;
  check(client.call<pb::KV>(&pb::KV::Stub::Range, barrier, &unused, true));

  History history;
  fairleadpb::HistoryRequest request;
  request.set_key(c.args()[0]);
  do {
    fairleadpb::HistoryResponse page;
    check(client.call<Browse>(&Browse::Stub::History, request, &page, true));
    const int taken =
        static_cast<int>(std::min(int64_t{page.versions_size()}, c.number("limit") - std::ssize(history.versions)));
    history.has_more = page.more() || taken < page.versions_size();
    if (taken == 0) break;
    fairleadpb::AuthorsRequest revisions;
    for (int i = 0; i < taken; ++i) revisions.add_revisions(history.versions.emplace_back(page.versions(i)).revision());
    add_authors(client, revisions, history);
    request.set_before(history.versions.back().revision());
  } while (history.has_more && std::ssize(history.versions) < c.number("limit"));
  return history;
}

void print_history_json(const History& history) {
  nlohmann::ordered_json out = {{"revisions", nlohmann::ordered_json::array()}, {"more", history.has_more}};
  for (const auto& version : history.versions) {
    nlohmann::ordered_json entry = {{"revision", version.revision()}, {"event", version.deleted() ? "delete" : "put"}};
    if (const auto found = history.authors.find(version.revision()); found != history.authors.end()) {
      const Author& author = found->second;
      entry.update({{"time", author.time()}, {"operation", author.operation()}});
      if (!author.address().empty()) entry.update({{"user", author.user()}, {"address", author.address()}});
    }
    out["revisions"].push_back(std::move(entry));
  }
  puts(out.dump().c_str());
}

void print_history_table(const History& history) {
  // A name may contain spaces and control characters.
  const auto cell = [](const std::string& text) {
    const bool is_plain = std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~' && c != '"'; });
    return text.empty() ? "-" : is_plain ? text : go_quote(text);
  };
  std::vector<std::vector<std::string>> rows;
  for (const auto& version : history.versions) {
    auto& row = rows.emplace_back(
        std::vector<std::string>{std::to_string(version.revision()), version.deleted() ? "delete" : "put"});
    const auto found = history.authors.find(version.revision());
    if (found == history.authors.end()) {
      row.resize(6, "unknown");
      continue;
    }
    const Author& author = found->second;
    for (const std::string* text : {&author.time(), &author.user(), &author.address(), &author.operation()})
      row.push_back(cell(*text));
  }
  fputs(columns({"REVISION", "EVENT", "TIME", "USER", "ADDRESS", "OPERATION"}, rows).c_str(), stdout);
  fflush(stdout);
  if (history.has_more) fputs("\nThere are older revisions: raise --limit.\n", stderr);
  if (!history.note.empty()) fprintf(stderr, "\n%s\n", history.note.c_str());
}

void show_history(Context& c) {
  const Format format = screen_format(c);
  if (c.args().size() != 1) fail(kExitBadArgs, "history needs exactly one key");
  if (c.number("limit") < 1) fail(kExitBadArgs, "--limit must be positive");
  const History history = read_history(c);
  if (format == Format::kJson) return print_history_json(history);
  if (history.versions.empty())
    fail(kExitError, "the key does not exist, and has no history since the last compaction");
  print_history_table(history);
}

}  // namespace

void add_history_verb(Command& root) {
  root.add("history <key>", "Shows the revisions of a key, and who created them", show_history)
      .describe(
          "Lists the revisions that have not been compacted, newest first. The time, user and address come from the "
          "audit logs of all members. Only users with the root role see users and addresses.")
      .flag(Kind::kInt, "limit", "20", "maximum number of revisions");
}

}  // namespace fairlead::ctl
