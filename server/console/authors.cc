#include "server/console/authors.h"

#include <algorithm>
#include <map>
#include <memory>

#include "proto/serialize.h"
#include "server/audit/search.h"
#include "server/console/audit_logs.h"

namespace fairlead::console {
namespace {

using fairleadpb::AuthorsRequest;
using fairleadpb::AuthorsResponse;

// Merges the members' responses.
struct Query {
  AuthorsRequest request;
  bool is_admin = false;
  std::map<int64_t, AuthorsResponse::Author, std::greater<>> authors = {};
  AuthorsResponse response = {};

  void add(const std::string& member, const AuthorsResponse* found) {
    if (found == nullptr) return response.add_problems(member + ": no response");
    response.set_audited(response.audited() || found->audited());
    for (const std::string& problem : found->problems())
      response.add_problems(std::string(member).append(": ").append(problem));
    if (!request.key().empty() && found->audited() && !found->searched_key())
      response.add_problems(member + ": its release cannot search for a key");
    // Members that were started on older copies of their data create revisions again, so the newest line wins.
    for (const AuthorsResponse::Author& author : found->authors())
      if (AuthorsResponse::Author& known = authors[author.revision()]; known.time() <= author.time()) known = author;
  }

  const AuthorsResponse& finish() {
    for (auto& [revision, author] : authors) {
      if (response.authors_size() == kAuthorsMax) break;
      if (!is_admin) {
        author.clear_user();
        author.clear_address();
      }
      *response.add_authors() = std::move(author);
    }
    response.set_searched_key(!request.key().empty());
    if (request.revisions_size() > 0 && response.authors_size() >= request.revisions_size()) response.clear_problems();
    return response;
  }
};

audit::AuthorSearch search_for(const AuthorsRequest& request, Ancestry ancestry) {
  if (!request.key().empty())
    return {[ancestry = std::move(ancestry), before = request.before()](int64_t revision) {
              return revision < before ? std::optional(ancestry.writer_of(revision)) : std::nullopt;
            },
            kAuthorsMax, request.key()};
  std::map<int64_t, uint64_t> wanted;
  for (int i = 0; i < std::min(request.revisions_size(), request.timelines_size()); ++i)
    wanted[request.revisions(i)] = request.timelines(i);
  return {[wanted](int64_t revision) {
            return wanted.contains(revision) ? std::optional(wanted.at(revision)) : std::nullopt;
          },
          wanted.size()};
}

}  // namespace

AuthorsService::AuthorsService(const io::World& world, node::Node& node, api::AccessControl& access, audit::Log* log)
    : Service(world, node, access), log_(log) {
  node.peer_calls().set_handler(node::kCallAuthors, lifetime_.guard(search_handler<AuthorsResponse, AuthorsRequest>(
                                                        node, std::bind_front(&AuthorsService::search, this))));
}

void AuthorsService::add_routes(net::Router& router) {
  router.add_unary("/fairleadpb.Browse/Authors", [this](const net::CallRef& call, const Bytes& in) {
    if (const Status status = ask_members(call, in); !status.is_ok()) call->finish(status);
  });
}

Status AuthorsService::ask_members(const net::CallRef& call, const Bytes& in) {
  const auto query = std::make_shared<Query>();
  AuthorsRequest& request = query->request;
  RETURN_IF_ERROR(proto::parse(in, request));
  if (request.revisions_size() > kAuthorsMax)
    return invalid_argument("fairlead: ask for at most 100 revisions at a time");
  if (!request.key().empty()) {
    if (request.revisions_size() > 0)
      return invalid_argument("fairlead: ask for revisions or for a key, but not for both");
    ASSIGN_OR_RETURN(const state::Caller who, caller(call));
    RETURN_IF_ERROR(node_.state().check_read(who, request.key(), ""));
    // The log does not have the whole of a longer key.
    if (request.key().size() > audit::kTextBytesMax) request.mutable_key()->resize(audit::kTextBytesMax + 1);
  }
  request.clear_timelines();
  for (const int64_t revision : request.revisions())
    request.add_timelines(node_.state().provenance().ancestry.writer_of(revision));
  query->is_admin = access_.require_admin(call).is_ok();

  ask_all_members<AuthorsResponse>(
      *world_.loop, node_, node::kCallAuthors, request, audit::kSearchTime + io::kSecond,
      std::bind_front(&AuthorsService::search, this),
      lifetime_.guard([call, query](const std::string& member, const AuthorsResponse* found, bool is_last) {
        query->add(member, found);
        if (is_last) call->reply(proto::serialize(query->finish()));
      }));
  return {};
}

void AuthorsService::search(const AuthorsRequest& request, Found done) {
  if (log_ == nullptr || (log_->options().events & audit::kWrites) == 0) {
    AuthorsResponse response;
    response.add_problems("writes are not audited");
    return done(response);
  }
  const auto search = std::make_shared<audit::AuthorSearch>(search_for(request, node_.state().provenance().ancestry));
  log_->search([search](std::string_view line) { return search->limit > 0 && search->visit(line); }, audit::kSearchTime,
               lifetime_.guard([search, done = std::move(done)](const Status& status) {
                 AuthorsResponse response;
                 if (!status.is_ok()) response.add_problems(search_problem(status));
                 response.set_audited(true);
                 response.set_searched_key(!search->key.empty());
                 for (const auto& [revision, author] : search->found) {
                   AuthorsResponse::Author& added = *response.add_authors();
                   added.set_revision(revision);
                   added.set_time(author.time);
                   added.set_user(author.user);
                   added.set_address(author.address);
                   added.set_operation(author.operation);
                   added.set_effect(static_cast<AuthorsResponse::Effect>(author.effect));
                 }
                 done(response);
               }));
}

}  // namespace fairlead::console
