// Where each file hangs its verbs into the tree.
#pragma once

#include <atomic>
#include <thread>

#include "base/text.h"
#include "ctl/cli/command.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/print.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {

void add_kv_verbs(Command& root);  // get put del compaction
void add_txn_verb(Command& root);
void add_watch_verb(Command& root);
void add_lease_verbs(Command& root);
void add_member_verbs(Command& root);
void add_endpoint_verbs(Command& root);  // endpoint, defrag, alarm, move-leader, downgrade, snapshot save
void add_auth_verbs(Command& root);      // auth, user, role
void add_lock_verbs(Command& root);      // lock, elect
void add_mirror_verb(Command& root);
void add_check_verbs(Command& root);
void add_completion_verb(Command& root);
void add_v2_to_completion(Command& root, const Command& v2);  // its verbs, behind the word "v2"

// Like Client::call(), but returns the response and exits on failure.
template <typename Service, typename Request, typename Response>
Response must_call(Client& client,
                   grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                   const Request& request, bool idempotent, bool timed = true) {
  Response response;
  must(client.call<Service>(method, request, &response, idempotent, timed));
  return response;
}

// Requests from a line's flags and arguments; also used by txn.
pb::RangeRequest range_request(Context& context);
pb::PutRequest put_request(Context& context);
pb::DeleteRangeRequest delete_request(Context& context);

// Of `get`, `put` and `del` alone, for lines of a txn.
Command& add_get(Command& parent, Command::Run run);
Command& add_put(Command& parent, Command::Run run);
Command& add_del(Command& parent, Command::Run run);

int64_t lease_id(const std::string& text);  // hexadecimal; ends the program where it is none
// A line in words: quotes and escapes as etcdctl's interactive verbs read them.
std::vector<std::string> split_line(const std::string& line);

}  // namespace fairlead::ctl
