#include "server/console/authors.h"

#include <algorithm>
#include <memory>
#include <set>

#include "base/text.h"
#include "proto/serialize.h"

namespace fairlead::console {
namespace {

using fairleadpb::AuthorsRequest;
using fairleadpb::AuthorsResponse;

constexpr io::Nanos kResponseTimeout = audit::kSearchTime + io::kSecond;

// Returns the timeline on which the revision was written.
uint64_t timeline_at(const state::Ancestry& ancestry, int64_t revision) {
  for (size_t i = ancestry.size(); i-- > 0;)
    if (i == 0 || revision > ancestry[i].branch_revision) return ancestry[i].id;
  return 0;
}

AuthorsResponse problem(std::string_view text) {
  AuthorsResponse response;
  response.add_problems(std::string(text));
  return response;
}

}  // namespace

struct AuthorsService::Query {
  net::CallRef call;
  bool is_admin = false;
  int revisions = 0;
  std::set<MemberId> awaited = {};
  AuthorsResponse response = {};
};

AuthorsService::AuthorsService(const io::World& world, node::Node& node, api::AccessControl& access, audit::Log* log)
    : Service(world, node, access), log_(log) {
  node.peer_calls().set_handler(node::kCallAuthors,
                                lifetime_.guard([this](const node::PeerCall& call, std::string_view payload) {
                                  AuthorsRequest request;
                                  if (!request.ParseFromArray(payload.data(), static_cast<int>(payload.size()))) return;
                                  search(request, [this, call](const AuthorsResponse& response) {
                                    node_.peer_calls().reply(call, {}, response.SerializeAsString());
                                  });
                                }));
}

void AuthorsService::add_routes(net::Router& router) {
  router.add_unary("/fairleadpb.Browse/Authors", std::bind_front(&AuthorsService::ask_members, this));
}

void AuthorsService::ask_members(const net::CallRef& call, const Bytes& in) {
  AuthorsRequest request;
  if (const Status status = proto::parse(in, request); !status.is_ok()) return call->finish(status);
  if (request.revisions_size() > kAuthorsMax)
    return call->finish(invalid_argument("fairlead: ask for at most 100 revisions at a time"));
  request.clear_timelines();
  for (const int64_t revision : request.revisions())
    request.add_timelines(timeline_at(node_.state().provenance().ancestry, revision));

  const auto query =
      std::make_shared<Query>(Query{call, access_.require_admin(call).is_ok(), request.revisions_size()});
  query->awaited.insert(node_.member_id());
  for (const auto& [id, member] : node_.members()) query->awaited.insert(id);
  for (const MemberId id : std::set(query->awaited)) {
    const Found add =
        lifetime_.guard([this, query, id](const AuthorsResponse& found) { add_response(*query, id, found); });
    if (id == node_.member_id()) {
      world_.loop->add_timer(world_.loop->now() + kResponseTimeout, [add] { add(problem("no response")); });
      search(request, add);
      continue;
    }
    node_.peer_calls().call(id, node::kCallAuthors, request.SerializeAsString(), kResponseTimeout,
                            [add](const Status& status, std::string_view payload) {
                              AuthorsResponse found;
                              const bool responded = status.is_ok() && found.ParseFromString(std::string(payload));
                              add(responded ? found : problem("no response"));
                            });
  }
}

void AuthorsService::add_response(Query& query, MemberId member, const AuthorsResponse& response) {
  if (query.awaited.erase(member) == 0) return;
  AuthorsResponse& all = query.response;
  all.set_audited(all.audited() || response.audited());
  const auto listed = node_.members().find(member);
  const std::string name = listed == node_.members().end() ? "" : listed->second.name;
  for (const std::string& text : response.problems())
    all.add_problems((name.empty() || !is_utf8(name) ? hex(member.value) : name) + ": " + text);
  for (const AuthorsResponse::Author& author : response.authors()) {
    // Members that were started on older copies of their data create revisions again, so the newest line wins.
    auto& authors = *all.mutable_authors();
    const auto known = std::find_if(authors.begin(), authors.end(),
                                    [&](const auto& other) { return other.revision() == author.revision(); });
    if (known != authors.end() && known->time() >= author.time()) continue;
    AuthorsResponse::Author& added = (known != authors.end() ? *known : *authors.Add()) = author;
    if (query.is_admin) continue;
    added.clear_user();
    added.clear_address();
  }
  if (!query.awaited.empty()) return;
  if (query.revisions > 0 && all.authors_size() >= query.revisions) all.clear_problems();
  query.call->reply(proto::serialize(all));
}

void AuthorsService::search(const AuthorsRequest& request, Found done) {
  if (log_ == nullptr || (log_->options().events & audit::kWrites) == 0) return done(problem("writes are not audited"));
  audit::Search search;
  for (int i = 0; i < std::min(request.revisions_size(), request.timelines_size()); ++i)
    search.wanted[request.revisions(i)] = request.timelines(i);
  log_->find_authors(std::move(search), lifetime_.guard([done = std::move(done)](const audit::Search& result) {
    AuthorsResponse response;
    // A read error would name a path, which not every user should see.
    if (!result.status.is_ok())
      response =
          problem(result.status.code() == Code::kDeadlineExceeded || result.status.code() == Code::kResourceExhausted
                      ? result.status.message()
                      : "the audit log cannot be read");
    response.set_audited(true);
    for (const audit::Author& author : result.found) {
      AuthorsResponse::Author& added = *response.add_authors();
      added.set_revision(author.revision);
      added.set_time(author.time);
      added.set_user(author.user);
      added.set_address(author.address);
      added.set_operation(author.operation);
    }
    done(response);
  }));
}

}  // namespace fairlead::console
