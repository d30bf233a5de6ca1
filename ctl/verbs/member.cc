// member add, remove, update, list, promote, replace.
#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <thread>

#include "ctl/cli/go_format.h"
#include "ctl/client/address.h"
#include "ctl/verbs/verbs.h"
#include "proto/fairlead.grpc.pb.h"

namespace fairlead::ctl {
namespace {

// As they were given; the program ends where one is none.
std::vector<std::string> checked(std::vector<std::string> urls) {
  peer_urls(urls);
  return urls;
}

uint64_t member_id(Context& c, size_t arguments = 1) {
  if (c.args().size() != arguments) fail(kExitBadArgs, "member ID is not provided");
  uint64_t id = 0;
  if (std::string e = go_parse_uint(c.args()[0], 16, id); !e.empty())
    fail(kExitBadArgs, "bad member ID arg (" + e + "), expecting ID in Hex");
  return id;
}

// The member that was added has no name yet in the answer.
void print_start_settings(const pb::MemberAddResponse& r, const std::string& name, const std::string& urls) {
  std::string cluster;
  for (const pb::Member& m : r.members())
    for (const std::string& url : m.peerurls())
      cluster += (cluster.empty() ? "" : ",") + (m.id() == r.member().id() ? name : m.name()) + "=" + url;
  printf(
      "\nETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\nETCD_INITIAL_ADVERTISE_PEER_URLS=%s\nETCD_INITIAL_CLUSTER_STATE="
      "\"existing\"\n",
      go_quote(name).c_str(), go_quote(cluster).c_str(), go_quote(urls).c_str());
}

void add(Context& c) {
  if (c.args().empty()) fail(kExitBadArgs, "member name not provided");
  if (c.args().size() > 1) {
    std::string text = "too many arguments";
    for (const std::string& arg : c.args())
      if (arg.starts_with("http") || arg.starts_with("HTTP")) text += ", did you mean --peer-urls=" + arg;
    fail(kExitBadArgs, text);
  }
  std::string urls = c.text("peer-urls");
  if (urls.empty()) fail(kExitBadArgs, "member peer urls not provided");
  pb::MemberAddRequest request;
  for (const std::string& url : checked(split(urls, ','))) request.add_peerurls(url);
  request.set_islearner(c.on("learner"));
  Client client = make_client(c);
  Printer printer(c);
  const auto response = must_call<pb::Cluster>(client, &pb::Cluster::Stub::MemberAdd, request, false);
  printer.member_add(response);
  if (printer.simple()) print_start_settings(response, c.args()[0], urls);
}

void remove(Context& c) {
  pb::MemberRemoveRequest request;
  request.set_id(member_id(c));
  Client client = make_client(c);
  Printer printer(c);
  printer.member_remove(request.id(), must_call<pb::Cluster>(client, &pb::Cluster::Stub::MemberRemove, request, false));
}

void update(Context& c) {
  pb::MemberUpdateRequest request;
  request.set_id(member_id(c));
  std::string urls = c.text("peer-urls");
  if (urls.empty()) fail(kExitBadArgs, "member peer urls not provided");
  for (const std::string& url : checked(split(urls, ','))) request.add_peerurls(url);
  Client client = make_client(c);
  Printer printer(c);
  printer.member_update(request.id(), must_call<pb::Cluster>(client, &pb::Cluster::Stub::MemberUpdate, request, false));
}

void list_members(Context& c) {
  std::string consistency = c.text("consistency");
  // etcdctl's text ends with its `get` flag's value; the flag's name is what helps.
  if (consistency != "l" && consistency != "s") fail(kExitBadFeature, "unknown consistency flag " + go_quote("l"));
  pb::MemberListRequest request;
  request.set_linearizable(consistency == "l");
  Client client = make_client(c);
  Printer printer(c);
  printer.member_list(must_call<pb::Cluster>(client, &pb::Cluster::Stub::MemberList, request, true));
}

void promote(Context& c) {
  pb::MemberPromoteRequest request;
  request.set_id(member_id(c));
  Client client = make_client(c);
  Printer printer(c);
  const auto response = must_call<pb::Cluster>(client, &pb::Cluster::Stub::MemberPromote, request, false);
  printer.member_promote(request.id(), response);
}

template <typename Response>
const pb::Member* find_member(const Response& r, uint64_t id) {
  for (const pb::Member& m : r.members())
    if (m.id() == id) return &m;
  return nullptr;
}

template <typename Response>
bool is_replaced(const Response& r, uint64_t replaced, uint64_t successor) {
  const pb::Member* m = find_member(r, successor);
  if (m == nullptr) fail(kExitError, "the replacement was canceled: the new member was removed");
  return !m->islearner() && find_member(r, replaced) == nullptr;
}

// Asks every member that it learns of, since the only one of --endpoints may be the one that leaves.
void wait_for_replacement(ClientOptions options, uint64_t replaced, uint64_t successor) {
  constexpr auto kPoll = std::chrono::milliseconds(200);
  constexpr auto kOutageMax = std::chrono::minutes(1);
  auto client = std::make_unique<Client>(options);
  pb::MemberListResponse list;  // the last one that came
  auto read_list = [&](bool linearizable) {
    pb::MemberListRequest request;
    request.set_linearizable(linearizable);
    pb::MemberListResponse response;
    grpc::Status status = client->call<pb::Cluster>(&pb::Cluster::Stub::MemberList, request, &response, true);
    if (status.ok()) list = std::move(response);
    return status;
  };
  for (auto answered = std::chrono::steady_clock::now();; std::this_thread::sleep_for(kPoll)) {
    // A removed member answers only this kind of read, until it stops. It may be too old to know the successor.
    if (read_list(false).ok() && find_member(list, successor) && is_replaced(list, replaced, successor)) return;
    const grpc::Status status = read_list(true);
    if (status.ok()) {
      answered = std::chrono::steady_clock::now();
      if (is_replaced(list, replaced, successor)) return;
    } else if (std::chrono::steady_clock::now() - answered > kOutageMax) {
      fail(kExitError, error_text(status) + "; the replacement continues when the cluster is available again");
    }
    // After a failed read the successor may be the only voter, although the list still calls it a learner.
    for (const pb::Member& m : list.members())
      for (const std::string& url : m.clienturls())
        if ((!m.islearner() || (!status.ok() && m.id() == successor)) &&
            std::count(options.endpoints.begin(), options.endpoints.end(), url) == 0)
          options.endpoints.push_back(url);
    if (options.endpoints != client->endpoints()) client = std::make_unique<Client>(options);
  }
}

// --initial-cluster would take two members of one name for one member with the URLs of both.
void check_name_is_free(Client& client, const std::string& name, const fairleadpb::ReplaceMemberRequest& request) {
  const auto list = must_call<pb::Cluster>(client, &pb::Cluster::Stub::MemberList, pb::MemberListRequest(), true);
  const std::vector<std::string> urls = peer_urls({request.peer_urls().begin(), request.peer_urls().end()});
  for (const pb::Member& m : list.members())
    if (m.name() == name &&
        std::find_first_of(urls.begin(), urls.end(), m.peerurls().begin(), m.peerurls().end()) == urls.end())
      fail(kExitBadArgs,
           "a member with another peer URL is already named " + go_quote(name) + ": choose a different name");
}

void replace(Context& c) {
  if (c.args().size() != 2) fail(kExitBadArgs, "member replace requires the old member's ID and the new member's name");
  const std::string& name = c.args()[1];
  const std::string urls = c.text("peer-urls");
  if (urls.empty()) fail(kExitBadArgs, "member peer urls not provided");
  fairleadpb::ReplaceMemberRequest request;
  request.set_id(member_id(c, 2));
  for (const std::string& url : checked(split(urls, ','))) request.add_peer_urls(url);
  Client client = make_client(c);
  Printer printer(c);
  if (printer.format() == Format::kTable || printer.format() == Format::kFields)
    fail(kExitBadFeature, "member replace supports only the output formats simple, json and protobuf");
  check_name_is_free(client, name, request);
  pb::MemberAddResponse response;
  const grpc::Status status =
      client.call<fairleadpb::Cluster>(&fairleadpb::Cluster::Stub::ReplaceMember, request, &response, true);
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
    fail(kExitError,
         "this endpoint cannot replace a member in one step: it is etcd, a gRPC proxy, or its cluster is not fully "
         "upgraded; use member remove and member add");
  must(status);
  const uint64_t replaced = request.id(), successor = response.member().id();
  // The cluster takes a removed ID with the URL of a voter for a repeated request.
  if (const std::string& known = response.member().name(); !known.empty() && known != name)
    fail(kExitError, "the member at --peer-urls is called " + go_quote(known) + ": check the new name and the URL");
  if (!printer.simple()) printer.member_add(response);
  if (!is_replaced(response, replaced, successor)) {
    if (printer.simple()) {
      printf("Member %" PRIx64 " will replace member %" PRIx64 " once it is in sync\n", successor, replaced);
      if (response.member().name().empty()) print_start_settings(response, name, urls);
    }
    if (!c.on("wait")) return;
    flush_output();
    wait_for_replacement(client.options(), replaced, successor);
  }
  if (printer.simple()) printf("Member %" PRIx64 " has replaced member %" PRIx64 "\n", successor, replaced);
}

}  // namespace

void add_member_verbs(Command& root) {
  Command& member =
      root.add("member <subcommand>", "Membership related commands. Use `etcdctl member --help` to see subcommands");
  member.describe("Membership related commands");
  member.add("add <memberName> [options]", "Adds a member into the cluster", add)
      .flag(Kind::kString, "peer-urls", "", "comma separated peer URLs for the new member.")
      .flag(Kind::kBool, "learner", "false", "indicates if the new member is raft learner");
  // Prefixes that etcdctl accepts, and that replace would make ambiguous.
  member.add("remove <memberID>", "Removes a member from the cluster", remove).alias("r").alias("re");
  member.add("update <memberID> [options]", "Updates a member in the cluster", update)
      .flag(Kind::kString, "peer-urls", "", "comma separated peer URLs for the updated member.");
  member.add("list", "Lists all members in the cluster", list_members)
      .flag(Kind::kString, "consistency", "l", "Linearizable(l) or Serializable(s)");
  member.add("promote <memberID>", "Promotes a non-voting member in the cluster", promote);
  member.add("replace <memberID> <newMemberName> [options]", "Replaces a voting member with a new one", replace)
      .describe(
          "Adds the new member as a learner. Once it is started and in sync, the cluster promotes it and removes the "
          "old member. The command may be repeated. To cancel, remove the new member.")
      .flag(Kind::kString, "peer-urls", "", "comma separated peer URLs for the new member.")
      .flag(Kind::kBool, "wait", "false", "wait until the old member is removed and the new one is promoted");
}

}  // namespace fairlead::ctl
