// lease grant, revoke, timetolive, list, keep-alive.
#include <chrono>
#include <cstdio>

#include "ctl/cli/go_format.h"
#include "ctl/client/session.h"
#include "ctl/verbs/verbs.h"

namespace fairlead::ctl {
namespace {

void grant(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "lease grant command needs TTL argument");
  int64_t ttl = 0;
  if (std::string e = go_parse_int(c.args()[0], 10, ttl); !e.empty()) fail(kExitBadArgs, "bad TTL (" + e + ")");
  Client client = make_client(c);
  Printer printer(c);
  pb::LeaseGrantRequest request;
  request.set_ttl(ttl);
  pb::LeaseGrantResponse response;
  must(client.call<pb::Lease>(&pb::Lease::Stub::LeaseGrant, request, &response, false), kExitError,
       "failed to grant lease");
  printer.grant(response);
}

void revoke(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "lease revoke command needs 1 argument");
  int64_t id = lease_id(c.args()[0]);
  Client client = make_client(c);
  Printer printer(c);
  pb::LeaseRevokeRequest request;
  request.set_id(id);
  pb::LeaseRevokeResponse response;
  must(client.call<pb::Lease>(&pb::Lease::Stub::LeaseRevoke, request, &response, false), kExitError,
       "failed to revoke lease");
  printer.revoke(id, response);
}

void time_to_live(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "lease timetolive command needs lease ID as argument");
  Client client = make_client(c);
  Printer printer(c);
  pb::LeaseTimeToLiveRequest request;
  request.set_id(lease_id(c.args()[0]));
  request.set_keys(c.on("keys"));
  pb::LeaseTimeToLiveResponse response;
  must(client.call<pb::Lease>(&pb::Lease::Stub::LeaseTimeToLive, request, &response, true, false), kExitBadConnection);
  printer.time_to_live(response, c.on("keys"));
}

void list(Context& c) {
  Client client = make_client(c);
  Printer printer(c);
  pb::LeaseLeasesResponse response;
  must(client.call<pb::Lease>(&pb::Lease::Stub::LeaseLeases, pb::LeaseLeasesRequest(), &response, true, false),
       kExitBadConnection);
  printer.leases(response);
}

using Steady = std::chrono::steady_clock;

void keep_alive(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "lease keep-alive command needs lease ID as argument");
  int64_t id = lease_id(c.args()[0]);
  Client client = make_client(c);
  Printer printer(c);
  const bool once = c.on("once");
  // Until the first answer nobody knows how much is left: etcdctl's limit.
  auto until =
      once ? Steady::time_point::max()
           : Steady::now() + std::chrono::nanoseconds(client.options().dial_timeout_nanos) + std::chrono::seconds(1);
  while (true) {
    Renewal renewal;
    const grpc::Status status = client.noted(renew_lease(client, id, until, renewal));
    const pb::LeaseKeepAliveResponse& response = renewal.response;
    if (!once && is_transient(status)) break;
    must(status, kExitBadConnection);
    if (response.ttl() <= 0) {
      if (once) fail(kExitBadConnection, "etcdserver: requested lease not found");
      break;
    }
    printer.keep_alive(response);
    if (once) return;
    until = Steady::now() + lease_duration(response.ttl());
    std::this_thread::sleep_for(lease_duration(response.ttl()) / 3);
  }
  if (printer.simple()) printf("lease %s expired or revoked.\n", go_hex16(static_cast<uint64_t>(id)).c_str());
  flush_output();
  fputs(take_explanation().c_str(), stderr);  // the exit code is 0, as etcdctl's
}

}  // namespace

void add_lease_verbs(Command& root) {
  Command& lease =
      root.add("lease <subcommand>", "Lease related commands. Use `etcdctl lease --help` to see subcommands");
  lease.describe("Lease related commands");
  lease.add("grant <ttl>", "Creates leases", grant);
  lease.add("revoke <leaseID>", "Revokes leases", revoke);
  lease.add("timetolive <leaseID> [options]", "Get lease information", time_to_live)
      .flag(Kind::kBool, "keys", "false", "Get keys attached to this lease");
  lease.add("list", "List all active leases", list);
  lease.add("keep-alive [options] <leaseID>", "Keeps leases alive (renew)", keep_alive)
      .flag(Kind::kBool, "once", "false", "Resets the keep-alive time to its original value and exits immediately");
}

}  // namespace fairlead::ctl
