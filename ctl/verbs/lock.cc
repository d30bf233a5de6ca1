// lock and elect. They use keys, leases and watches, as etcdctl does, so the namespace of a proxy applies to them.
#include <signal.h>

#include <cstdio>
#include <cstdlib>

#include "ctl/client/session.h"
#include "ctl/verbs/process_group.h"
#include "ctl/verbs/verbs.h"

namespace fairlead::ctl {
namespace {

constexpr int64_t kTtlSeconds = 60;  // of an election's session, and where a lock's --ttl is none
constexpr std::chrono::milliseconds kOwnerPoll{10};
constexpr std::chrono::nanoseconds kStopGrace = std::chrono::seconds(5);  // from SIGTERM to SIGKILL, at most
constexpr std::chrono::milliseconds kKillMargin{100};  // SIGKILL comes this long before expiry, or after a revocation

std::atomic<bool> interrupted{false};

// From where there is something to give up. The second signal ends the program, whatever it waits for.
void catch_signals() {
  struct sigaction action {};
  action.sa_flags = static_cast<int>(SA_RESETHAND);
  action.sa_handler = [](int) { interrupted = true; };
  sigaction(SIGINT, &action, nullptr);
  sigaction(SIGTERM, &action, nullptr);
  if (signal(SIGHUP, SIG_IGN) != SIG_IGN) sigaction(SIGHUP, &action, nullptr);  // except under nohup
}

pb::RangeResponse acquire_or_exit(Session& session, const std::string& name, const std::string& value,
                                  const char* if_lost) {
  catch_signals();
  const std::optional<pb::RangeResponse> key = session.acquire(name, value, [] { return interrupted.load(); });
  if (!interrupted && key) return *key;
  if (!interrupted) fail(kExitError, if_lost);
  (void)session.release();
  fail(kExitError, "context canceled");
}

[[noreturn]] void hold_until_signal(Session& session, const char* if_lost) {
  flush_output();
  while (!interrupted && !session.lost()) std::this_thread::sleep_for(kOwnerPoll);
  if (!interrupted) fail(kExitError, if_lost);
  must(session.release());
  leave(0);
}

// Waits until all processes have exited, and terminates them when it must. Returns false if the lock was lost.
bool supervise(ProcessGroup& group, const Session& session) {
  const auto notice = std::min(session.ttl() / 5, kStopGrace);
  Deadline kill_at = Deadline::max();
  bool lost = false, terminating = false;
  for (;; std::this_thread::sleep_for(kOwnerPoll)) {
    const bool running = group.poll();
    const Deadline now = Deadline::clock::now();
    lost = lost || session.lost() || now >= session.expiry() - notice;
    if (!running) return !lost;
    if ((lost || interrupted || group.exit_code()) && !std::exchange(terminating, true)) group.send(SIGTERM);
    if (lost || group.exit_code()) kill_at = std::min(kill_at, now + (session.lost() ? kKillMargin : kStopGrace));
    group.set_deadline(session.expiry() - kKillMargin);
    if (now >= kill_at) group.send(SIGKILL);
    if (lost && now - kStopGrace >= kill_at) {
      fprintf(stderr, "some processes of the command could not be killed\n");
      return false;
    }
  }
}

[[noreturn]] void run_command(Session& session, const std::vector<std::string>& words) {
  std::optional<ProcessGroup> group(std::in_place);
  const int error = group->start(words, session.expiry() - kKillMargin);
  const bool lost = error == 0 && !supervise(*group, session);
  const int code = group->exit_code().value_or(0);
  group.reset();
  if (lost) fail(kExitError, "session expired: the lock was lost while the command ran");
  must(session.release());
  if (error != 0) fail(kExitError, spawn_error_text(words[0], error));
  if (code != 0) fail(code, "exit status " + std::to_string(code));
  leave(0);
}

// If a rate limit ended the command, its key would stay, and block others until its lease expires.
Client make_patient_client(Context& c) {
  ClientOptions options = client_options(c);
  options.waits_for_rate_limit = true;
  return Client(std::move(options));
}

[[noreturn]] void lock(Context& c) {
  if (c.args().empty()) fail(kExitBadArgs, "lock takes a lock name argument and an optional command to execute");
  Client client = make_patient_client(c);
  Printer printer(c);
  int64_t ttl = c.number("ttl");
  if (ttl <= 0) {
    fprintf(stderr, "--ttl %lld is not positive: using %lld seconds\n", static_cast<long long>(ttl),
            static_cast<long long>(kTtlSeconds));
    ttl = kTtlSeconds;
  }
  Session session(client, ttl);
  const pb::RangeResponse key = acquire_or_exit(session, c.args()[0], "", "mutex: session is expired");
  if (c.args().size() > 1) {
    setenv("ETCD_LOCK_KEY", key.kvs(0).key().c_str(), 1);
    setenv("ETCD_LOCK_REV", std::to_string(key.header().revision()).c_str(), 1);
    run_command(session, {c.args().begin() + 1, c.args().end()});
  }
  printer.get(key);
  hold_until_signal(session, "session expired");
}

// Prints each leader and each value that it proclaims.
[[noreturn]] void follow_leaders(Client& client, Printer& printer, const std::string& name) {
  const pb::RangeRequest owner = owner_request(name);
  mvccpb::KeyValue last;
  const auto show = [&](const pb::ResponseHeader& header, const mvccpb::KeyValue& kv) {
    if (kv.key() == last.key() && kv.mod_revision() == last.mod_revision()) return;
    pb::RangeResponse shown;
    *shown.mutable_header() = header;
    *shown.add_kvs() = last = kv;
    printer.get(shown);
    flush_output();
  };
  for (Deadline until = client.command_deadline();; until = Deadline::max()) {
    pb::RangeResponse found;
    must(client.noted(client.retry(until, [&](const auto& channel, auto* context) {
      return pb::KV::NewStub(channel)->Range(context, owner, &found);
    })));
    bool has_leader = !found.kvs().empty();
    if (has_leader) show(found.header(), found.kvs(0));
    pb::WatchCreateRequest request;
    request.set_key(owner.key());
    request.set_range_end(owner.range_end());
    request.set_start_revision(found.header().revision() + 1);
    WatchStream stream(client);
    stream.add(request, [&](const pb::WatchResponse& response) {
      if (response.canceled() && response.compact_revision() == 0)
        fail(kExitError, "elect: observer lost: " + response.cancel_reason());
      for (const mvccpb::Event& event : response.events()) {
        if (std::exchange(has_leader, true) && event.kv().key() != last.key()) continue;
        if (event.type() == mvccpb::Event::DELETE) return false;
        show(response.header(), event.kv());
      }
      return true;
    });
    must(stream.run());
  }
}

[[noreturn]] void observe(Client& client, Printer& printer, const std::string& name) {
  catch_signals();
  std::thread([&] { follow_leaders(client, printer, name); }).detach();
  while (!interrupted) std::this_thread::sleep_for(kOwnerPoll);
  leave(0);
}

[[noreturn]] void campaign(Client& client, Printer& printer, const std::string& name, const std::string& proposal) {
  Session session(client, kTtlSeconds);
  printer.get(acquire_or_exit(session, name, proposal, "elect: session expired"));
  hold_until_signal(session, "elect: session expired");
}

void elect(Context& c) {
  if (c.args().size() != 1 && c.args().size() != 2)
    fail(kExitBadArgs, "elect takes one election name argument and an optional proposal argument");
  bool listen = c.on("listen");
  if (c.args().size() == 1 && !listen) fail(kExitBadArgs, "no proposal argument but -l not set");
  if (c.args().size() == 2 && listen) fail(kExitBadArgs, "proposal given but -l is set");
  Client client = make_patient_client(c);
  Printer printer(c);
  if (listen) return observe(client, printer, c.args()[0]);
  campaign(client, printer, c.args()[0], c.args()[1]);
}

}  // namespace

void add_lock_verbs(Command& root) {
  root.add("lock <lockname> [exec-command arg1 arg2 ...]", "Acquires a named lock", lock)
      .flag(Kind::kInt, "ttl", "10", "timeout for session");
  root.add("elect <election-name> [proposal]", "Observes and participates in leader election", elect)
      .flag(Kind::kBool, "listen", "false", "observation mode", 'l');
}

}  // namespace fairlead::ctl
