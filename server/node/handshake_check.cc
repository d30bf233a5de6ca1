#include "server/node/handshake_check.h"

#include "base/planted.h"
#include "base/text.h"

namespace fairlead::node {
namespace {

using peer::Hello;
using peer::Refusal;

peer::Verdict check_data_directory(const Hello& remote, const PeerRecord& record) {
  const std::string member = "member " + hex(remote.from.value);
  // A member that has run only as etcd has no store ID yet.
  if (record.ran_only_as_etcd && DataOrigin::of(remote).kind == DataOrigin::Kind::kEmpty)
    return {Refusal::kAmnesia, member +
                                   " has already been bootstrapped by etcd, but has started empty: set --data-dir to "
                                   "etcd's data directory, or remove the member and add it again"};
  const auto differs = [&](StoreId known) { return known.value != 0 && known != remote.store; };
  if (differs(record.applied_store) || differs(record.logged_store))
    return {Refusal::kAmnesia, member +
                                   " has already been bootstrapped: it previously used another data directory, so it "
                                   "cannot rejoin without its Raft log; remove it and add it again as a new member"};
  return {};
}

// Restored members start with equal Raft logs, so Raft itself cannot notice that their data differs.
peer::Verdict check_restored_data(const Hello& own, const Hello& remote) {
  const DataOrigin local = DataOrigin::of(own), other = DataOrigin::of(remote);
  if (local.kind != DataOrigin::Kind::kRestored || other.kind != local.kind || other.hash == local.hash) return {};
  // A peer whose cluster has run rejects this member itself, and can tell whether it has lost its data.
  if (!remote.history.terms.empty() && own.history.terms.empty()) return {};
  return {Refusal::kRestore,
          "members " + hex(own.from.value) + " and " + hex(remote.from.value) +
              " were restored from different data, at revisions " + std::to_string(local.revision) + " and " +
              std::to_string(other.revision) +
              ": restore every member from the same snapshot, or from the same --to-rev or --to-time of the archive, "
              "with the same --bump-revision and --test-copy"};
}

// The connected process keeps its place for as long as it responds.
peer::Verdict check_process(const Hello& remote, const PeerRecord& record) {
  if (record.connected != PeerRecord::OtherProcess::kNone && !PLANTED(kTwinsRun)) {
    const std::string other = "another process of member " + hex(remote.from.value);
    // kOldStart eventually stops the new process, so it needs evidence that the connected one is alive.
    if (record.connected == PeerRecord::OtherProcess::kResponsive)
      return {Refusal::kOldStart, other + " is running and connected"};
    return {Refusal::kUnknown, "the connection to " + other + " has not timed out yet"};
  }
  // Release 0aa57c2 sends only a counter. A delayed handshake of a process that has exited must be refused here, or its
  // successor would be taken for a stale copy.
  if (remote.starts.own.empty() && remote.start_counter < record.newest_start)
    return {Refusal::kOldStart,
            "the same data directory was started again elsewhere: two processes must not share it, nor may a copy of "
            "it run alongside the original"};
  return {};
}

bool lacks_restored_data(const DataOrigin& local, const DataOrigin& other) {
  using enum DataOrigin::Kind;
  return local.kind == kRestored && (other.kind == kEmpty || other.kind == kWritten) && other.revision < local.revision;
}

}  // namespace

DataOrigin DataOrigin::of(const Hello& hello) {
  if (hello.restored_hash != 0) return {Kind::kRestored, hello.restored_revision, hello.restored_hash};
  if (hello.restored_revision == 0) return {};
  constexpr int64_t kFirstRevision = 1;
  return {hello.restored_revision == kFirstRevision ? Kind::kEmpty : Kind::kWritten, hello.restored_revision};
}

HandshakeResult check_handshake(const Hello& own, const Hello& remote, const PeerRecord& record) {
  for (const peer::Verdict& reply :
       {check_data_directory(remote, record), check_restored_data(own, remote), check_process(remote, record)})
    if (reply.refusal != Refusal::kNone) return {reply};
  HandshakeResult result{.reply = {},
                         .lacks_restored_data = lacks_restored_data(DataOrigin::of(own), DataOrigin::of(remote)),
                         .divergence = state::TermHistory::contradiction(own.history, remote.history),
                         .adopts_starts = true};
  // This member continued from a stale copy, in a majority that could not detect it. The peer's additional entries may
  // have been acknowledged. The missing start is not adopted, so that both sides detect the divergence.
  if (!result.divergence && record.knows_missing_start && record.overruled_term) {
    result.divergence = record.overruled_term;
    result.adopts_starts = false;
  }
  return result;
}

}  // namespace fairlead::node
