// The history command: the revisions of a key, and who created them.
#include <algorithm>
#include <cstdio>
#include <map>

#include "base/url.h"
#include "ctl/doctor/screen.h"
#include "ctl/doctor/verbs.h"
#include "proto/console.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using fairleadpb::AuthorsResponse;
using fairleadpb::Browse;
using Author = AuthorsResponse::Author;

struct History {
  std::vector<fairleadpb::HistoryResponse::Version> versions;  // newest first
  std::map<int64_t, Author> authors;                           // Those of compacted revisions have an effect.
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
  AuthorsResponse response;
  check(client.call<Browse>(&Browse::Stub::Authors, request, &response, true));
  for (const Author& author : response.authors()) history.authors[author.revision()] = author;
  if (response.authors_size() == request.revisions_size()) return;
  history.note = response.audited() ? "Unknown revisions are older than the audit log, came from an expired lease, a "
                                      "restore or replication, or their client gave up before the response."
                                    : "To record who changes keys, start all members with --fairlead-audit-log.";
  if (!response.audited()) return;
  for (const std::string& problem : response.problems()) history.note += "\nNot searched: " + problem;
}

// Returns the changes below a revision that the audit logs have, newest first. It tries to find more than `wanted`.
std::vector<Author> read_logged_changes(Client& client, const std::string& key, int64_t before, size_t wanted,
                                        History& history) {
  constexpr int kPageSize = 100, kIdlePagesMax = 10;
  fairleadpb::AuthorsRequest request;
  request.set_key(key);
  request.set_before(before);
  std::vector<Author> changes;
  // Of the deletions of ranges that follow each other, only the first can have found the key.
  const auto is_uncertain = [&] {
    return !changes.empty() && changes.back().effect() == AuthorsResponse::DELETE_IF_EXISTS;
  };
  for (int idle_pages = 0; (changes.size() <= wanted || is_uncertain()) && idle_pages < kIdlePagesMax;) {
    AuthorsResponse page;
    check(client.call<Browse>(&Browse::Stub::Authors, request, &page, true));
    if (page.audited() && !page.searched_key())
      history.note += "\nNot searched: the endpoint's release cannot search for a key";
    for (const std::string& problem : page.problems())
      if (const std::string line = "\nNot searched: " + problem;
          page.audited() && history.note.find(line) == std::string::npos)
        history.note += line;
    const size_t known = changes.size();
    for (const Author& author : page.authors()) {
      if (is_uncertain() && author.effect() != AuthorsResponse::PUT) changes.pop_back();
      changes.push_back(author);
    }
    if (page.authors_size() < kPageSize) break;
    if (changes.size() == known) ++idle_pages;
    request.set_before(changes.back().revision());
  }
  return changes;
}

void add_compacted_revisions(Context& c, Client& client, int64_t compact_revision, History& history) {
  if (compact_revision <= 1 || history.has_more) return;
  const int64_t before =
      std::min(compact_revision + 1, history.versions.empty() ? INT64_MAX : history.versions.back().revision());
  const auto wanted = static_cast<size_t>(c.number("limit")) - history.versions.size();
  std::vector<Author> changes = read_logged_changes(client, c.args()[0], before, wanted, history);
  history.has_more = changes.size() > wanted;
  changes.resize(std::min(changes.size(), wanted));
  for (const Author& author : changes) {
    auto& version = history.versions.emplace_back();
    version.set_revision(author.revision());
    version.set_deleted(author.effect() != AuthorsResponse::PUT);
    history.authors[author.revision()] = author;
  }
  if (changes.empty()) return;
  history.note +=
      "\nRevision " + std::to_string(changes.front().revision()) +
      " and older ones are compacted, and come from the audit logs. Those do not show that a lease has ended, "
      "or whether the key existed when a range was deleted (\"delete?\").";
}

AuthorsResponse::Effect effect_at(const History& history, int64_t revision) {
  const auto found = history.authors.find(revision);
  return found == history.authors.end() ? AuthorsResponse::UNSPECIFIED : found->second.effect();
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
  fairleadpb::HistoryResponse page;
  do {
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
  add_compacted_revisions(c, client, page.compact_revision(), history);
  if (history.note.starts_with('\n')) history.note.erase(0, 1);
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
    if (const AuthorsResponse::Effect effect = effect_at(history, version.revision());
        effect != AuthorsResponse::UNSPECIFIED)
      entry.update({{"compacted", true}, {"certain", effect != AuthorsResponse::DELETE_IF_EXISTS}});
    out["revisions"].push_back(std::move(entry));
  }
  if (!history.note.empty()) out["note"] = std::string(trimmed(history.note));  // It says what was not searched.
  puts(out.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace).c_str());
}

void print_history_table(const History& history) {
  std::vector<std::vector<std::string>> rows;
  for (const auto& version : history.versions) {
    auto& row = rows.emplace_back(
        std::vector<std::string>{std::to_string(version.revision()), version.deleted() ? "delete" : "put"});
    if (effect_at(history, version.revision()) == AuthorsResponse::DELETE_IF_EXISTS) row.back() += "?";
    const auto found = history.authors.find(version.revision());
    if (found == history.authors.end()) {
      row.resize(6, "unknown");
      continue;
    }
    const Author& author = found->second;
    for (const std::string* text : {&author.time(), &author.user(), &author.address(), &author.operation()})
      row.push_back(table_cell(*text));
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
    fail(kExitError, "the key does not exist, and has no history since the last compaction" +
                         (history.note.empty() ? "" : "\n" + history.note));
  print_history_table(history);
}

}  // namespace

void add_history_verb(Command& root) {
  root.add("history <key>", "Shows the revisions of a key, and who created them", show_history)
      .describe(
          "Lists the revisions, newest first. The time, user and address come from the audit logs of all members, and "
          "so do "
          "the revisions that have been compacted. Only users with the root role see users and addresses.")
      .flag(Kind::kInt, "limit", "20", "maximum number of revisions");
}

}  // namespace fairlead::ctl
