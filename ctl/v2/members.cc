// Implements the v2 commands member and cluster-health.
#include <unistd.h>

#include <cstdio>

#include "base/join.h"
#include "base/text.h"
#include "ctl/cli/exit.h"
#include "ctl/client/address.h"
#include "ctl/v2/cluster.h"
#include "ctl/v2/documents.h"
#include "ctl/v2/terminal.h"
#include "ctl/v2/verbs.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr const char* kMembers = "/v2/members";
constexpr const char* kInvalidJson = "client: response is invalid json";
constexpr unsigned kHealthPauseSeconds = 10;

// Returns "" if the reply has the expected status.
std::string error_of(const Reply& reply, int status) {
  if (reply.failed()) return reply.error;
  if (reply.status == status) return "";
  std::string message = parse_message(reply.body).value_or("");
  if (!message.empty() && (reply.status == 404 || reply.status == 409)) return message;
  if (!message.empty()) explain_error([message] { return "The server responded: " + message + "\n"; });
  return "unexpected status code " + std::to_string(reply.status);
}

void expect(const Reply& reply, int status, const std::string& before = "") {
  if (const std::string error = error_of(reply, status); !error.empty()) fail_plain(before + error);
}

std::vector<Member> members_of(Cluster& cluster) {
  const Reply reply = cluster.send(plain_request("GET", kMembers));
  expect(reply, 200);
  const auto members = parse_members(reply.body);
  if (!members) fail_plain(kInvalidJson);
  return *members;
}

Member member_in(const Reply& reply) {
  const auto member = parse_member(reply.body);
  if (!member) fail_plain(kInvalidJson);
  return *member;
}

std::string peer_urls_json(const std::vector<std::string>& urls) {
  return "{\"peerURLs\":" + json_list(peer_urls(urls)) + "}";
}

void list_members(Context& c) {
  if (!c.args().empty()) fail_plain("No arguments accepted");
  Cluster cluster(c);
  const std::vector<Member> members = members_of(cluster);
  const Reply reply = cluster.send(plain_request("GET", std::string(kMembers) + "/leader"));
  expect(reply, 200, "Failed to get leader:  ");
  const std::string leader = member_in(reply).id;
  for (const Member& m : members) {
    const std::string peers = "peerURLs=" + join(m.peer_urls, ",");
    if (m.name.empty())
      print(m.id + "[unstarted]: " + peers + "\n");
    else
      print(m.id + ": name=" + m.name + " " + peers + " clientURLs=" + join(m.client_urls, ",") +
            " isLeader=" + (m.id == leader ? "true" : "false") + "\n");
  }
}

void add(Context& c) {
  if (c.args().size() != 2) fail_plain("Provide a name and a single member peerURL");
  Cluster cluster(c);
  const std::string& name = c.args()[0];
  Request request = json_request("POST", kMembers, peer_urls_json({c.args()[1]}));
  request.at_most_once = true;
  const Reply reply = cluster.send(request);
  expect(reply, 201);
  const std::string id = member_in(reply).id;
  print("Added member named " + name + " with ID " + id + " to cluster\n");
  std::vector<std::string> initial;
  for (const Member& m : members_of(cluster))
    for (const std::string& url : m.peer_urls) initial.push_back((m.id == id ? name : m.name) + "=" + url);
  print("\nETCD_NAME=" + json_string(name) + "\nETCD_INITIAL_CLUSTER=" + json_string(join(initial, ",")) +
        "\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n");
}

void remove_member(Context& c) {
  if (c.args().size() != 1) fail_plain("Provide a single member ID");
  Cluster cluster(c);
  const std::string& id = c.args()[0];
  bool found = false;
  for (const Member& m : members_of(cluster)) {
    found = found || m.id == id;
    if (m.name == id && m.id != id)
      fprintf(stderr, "%s is a name. That member's ID is %s.\n", id.c_str(), m.id.c_str());
  }
  if (!found) fail_plain("Couldn't find a member in the cluster with an ID of " + id + ".");
  const Reply reply = cluster.send(plain_request("DELETE", std::string(kMembers) + "/" + id));
  expect(reply, reply.status == 410 ? 410 : 204, "Received an error trying to remove member " + id + ": ");
  print("Removed member " + id + " from cluster\n");
}

void update(Context& c) {
  if (c.args().size() != 2) fail_plain("Provide an ID and a list of comma separated peerURL");
  Cluster cluster(c);
  const std::string& id = c.args()[0];
  expect(cluster.send(json_request("PUT", std::string(kMembers) + "/" + id, peer_urls_json(split(c.args()[1], ',')))),
         204);
  print("Updated member with ID " + id + " in cluster\n");
}

// Also prints the result.
bool check_health(Cluster& cluster, const Member& m) {
  for (const std::string& url : m.client_urls) {
    const Reply reply = cluster.send_to(url, plain_request("GET", "/health"));
    if (const auto healthy = reply.failed() ? std::nullopt : parse_health(reply.body)) {
      const std::string word = *healthy ? "healthy" : "unhealthy";
      print("member " + m.id + " is " + word + ": got " + word + " result from " + url + "\n");
      return *healthy;
    }
    print("failed to check the health of member " + m.id + " on " + url + ": " +
          (reply.failed() ? "Get \"" + url + "/health\": " + reply.error : kInvalidJson) + "\n");
  }
  print("member " + m.id + " is unreachable: " +
        (m.client_urls.empty() ? "no available published client urls"
                               : "[" + join(m.client_urls, " ") + "] are all unreachable") +
        "\n");
  return false;
}

void cluster_health(Context& c) {
  warn_extra_arguments(c, 0);
  Cluster cluster(c, Cluster::Sync::kNo);
  if (c.on("forever")) succeed_on_interrupt();
  const Reply reply = cluster.send(plain_request("GET", kMembers));
  const std::string error = error_of(reply, 200);
  const auto members = error.empty() ? parse_members(reply.body) : std::nullopt;
  if (!members) {
    print("cluster may be unhealthy: failed to list members\n");
    fail_with(kExitServerError, error.empty() ? kInvalidJson : error);
  }
  while (true) {
    size_t healthy = 0;
    for (const Member& m : *members) healthy += check_health(cluster, m) ? 1 : 0;
    const bool all = healthy == members->size();
    print(all ? "cluster is healthy\n" : healthy == 0 ? "cluster is unavailable\n" : "cluster is degraded\n");
    if (!c.on("forever")) leave(all ? 0 : kExitNotHealthy);
    print("\nnext check after " + std::to_string(kHealthPauseSeconds) + " second...\n\n");
    flush_output();
    sleep(kHealthPauseSeconds);
  }
}

}  // namespace

void add_member_verbs(Command& root) {
  root.add("cluster-health", "Checks the health of each member", cluster_health)
      .flag(Kind::kBool, "forever", "false", "repeat the check every 10 seconds until Ctrl-C", 'f');
  Command& member = root.add("member <subcommand>", "Lists and changes the members");
  member.add("list", "Lists the members", list_members);
  member.add("add <name> <peerURL>", "Adds a member", add);
  member.add("remove <memberID>", "Removes a member", remove_member);
  member.add("update <memberID> <peerURLs>", "Changes the peer URLs of a member", update);
}

}  // namespace fairlead::ctl::v2
