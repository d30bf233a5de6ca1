#include "server/sim/v2_checker.h"

#include <algorithm>
#include <set>

#include "server/sim/v2_model.h"

namespace fairlead::sim::v2 {
namespace {

constexpr Nanos kStampGrain = io::kMillisecond * 11 / 10;  // a stamp is rounded down, by a clock that may be slow

std::string at_index(uint64_t index) { return "v2 index " + std::to_string(index); }

class Checker {
 public:
  explicit Checker(const Evidence& evidence)
      : evidence_(evidence),
        last_(evidence.last_index()),
        answered_(last_ + 1),
        known_at_(last_ + 2, kNever),
        gone_(last_ + 1),
        candidates_(last_ + 1) {}

  std::string run() {
    for (const Op& op : evidence_.ops) sort_in(op);
    find_when_known();
    check_answers();
    while (failure_.empty() && model_.index() < last_) {
      replay(model_.index() + 1);
      check_answers();
    }
    for (const Watch& watch : evidence_.watches)
      if (failure_.empty()) check_watch(watch);
    for (const auto& [path, node] : model_.nodes())
      if (node.expiration != 0) fail("the v2 node " + path + " never expires");
    return failure_;
  }

 private:
  enum class Due { kNo, kMaybe, kYes };

  void fail(std::string what) {
    if (failure_.empty()) failure_ = std::move(what);
  }
  const Applied& applied(uint64_t index) const { return evidence_.applied[index - kEmptyIndex - 1]; }

  void sort_in(const Op& op) {
    if (op.request.writes()) check_level(op);
    if (op.outcome == Op::Outcome::kUnknown && op.request.writes()) unknown_.push_back(&op);
    if (op.outcome != Op::Outcome::kExecuted) return;
    if (op.index > last_ || op.index < kEmptyIndex + (op.reply.change ? 1 : 0))
      return fail("no member has the index of " + describe(op));
    if (op.last_read && op.index != last_) fail("a member stays behind " + at_index(last_) + ": " + describe(op));
    answered_[op.index].push_back(&op);
  }

  void check_level(const Op& op) {
    const bool named = op.reply.cause.starts_with(kLevelRefusal);
    if (named && op.member_had_level) fail("refused by a member that has the feature level: " + describe(op));
    if (op.returned >= evidence_.level_proposed) return;
    const bool other_error = op.reply.error == kInternal && !named && !op.reply.cause.ends_with("server stopped");
    if (op.outcome == Op::Outcome::kExecuted || other_error) fail("expected a feature level error: " + describe(op));
  }

  // Observing an index implies that all earlier changes have happened.
  void find_when_known() {
    for (uint64_t index = last_; index > kEmptyIndex; --index) {
      known_at_[index] = std::min(known_at_[index + 1], applied(index).first_seen);
      for (const Op* op : answered_[index]) known_at_[index] = std::min(known_at_[index], op->returned);
    }
  }

  // Checks the responses at the model's current index that changed nothing.
  void check_answers() {
    for (const Op* op : answered_[model_.index()]) {
      if (op->reply.change) continue;
      if (const Reply expected = model_.preview(op->request, 0); expected != op->reply)
        fail(describe(*op) + "; the model expects " + describe(expected));
      if ((op->request.writes() || op->request.quorum) && known_at_[op->index + 1] < op->invoked)
        fail("stale: " + describe(*op) + "; a later index was known before the request was sent");
    }
  }

  void replay(uint64_t index) {
    const Applied& here = applied(index);
    const std::string what = at_index(index) + ", " + describe(here.change);
    std::vector<const Op*> owners;
    for (const Op* op : answered_[index])
      if (op->reply.change) owners.push_back(op);
    if (owners.size() > 1)
      fail(at_index(index) + " was assigned twice: " + describe(*owners[0]) + "; " + describe(*owners[1]));
    else if (!owners.empty())
      check_owner(*owners[0], index);
    else if (here.change.action != "expire")
      find_unknown_owner(index, what);
    else if (model_.expiry(here.change.node.path, here.stamp) != here.change || !stamped_since(0, index))
      fail("expired too early: " + what);
    gone_[index] = model_.commit(here.change);
  }

  void check_owner(const Op& op, uint64_t index) {
    const Applied& here = applied(index);
    if (const Reply expected = model_.preview(op.request, here.stamp); expected != op.reply)
      fail(describe(op) + "; the model expects " + describe(expected));
    if (op.reply.change != here.change || op.request.refresh != here.refresh)
      fail(describe(op) + "; the members have " + describe(here.change));
    if (known_at_[index] < op.invoked) fail("its index was known before the request was sent: " + describe(op));
    if (!stamped_since(op.invoked, index)) fail("the timestamp is not from the leader's clock: " + describe(op));
  }

  bool stamped_since(Nanos since, uint64_t index) const {
    const auto [first, end] = evidence_.stamps.equal_range(applied(index).stamp);
    return std::any_of(first, end, [&](const auto& stamp) {
      return stamp.second >= since - kStampGrain && stamp.second <= known_at_[index];
    });
  }

  void find_unknown_owner(uint64_t index, const std::string& what) {
    const Applied& here = applied(index);
    for (const Op* op : unknown_) {
      if (op->invoked <= known_at_[index] && op->request.refresh == here.refresh &&
          model_.preview(op->request, here.stamp).change == here.change && stamped_since(op->invoked, index))
        candidates_[index].push_back(op->id);
    }
    std::set<uint64_t> tried;
    if (!assign(index, tried)) fail("no operation is left to explain " + what);
  }

  // Deletes and refreshes have no unique value, so one operation may explain several changes. This is a bipartite
  // matching: an earlier change releases its operation if another one also explains it.
  bool assign(uint64_t index, std::set<uint64_t>& tried) {
    for (const uint64_t op : candidates_[index]) {
      if (!tried.insert(op).second) continue;
      if (const auto it = assigned_.find(op); it != assigned_.end() && !assign(it->second, tried)) continue;
      assigned_[op] = index;
      return true;
    }
    return false;
  }

  // As in etcd, the removal of a directory above a path that did not exist is reported from history only.
  Due due(const Request& watched, uint64_t index) const {
    const Applied& here = applied(index);
    const std::string& path = here.change.node.path;
    if (here.refresh) return Due::kNo;
    if (path == watched.path || (watched.recursive && is_below(path, watched.path))) return Due::kYes;
    if (!here.change.removes() || !here.change.node.dir || !is_below(watched.path, path)) return Due::kNo;
    return std::ranges::count(gone_[index], watched.path) > 0 ? Due::kYes : Due::kMaybe;
  }

  void check_watch(const Watch& watch) {
    const std::string who = "the watcher of " + target_of(watch.request) + " at m" + std::to_string(watch.member + 1);
    if (watch.cleared_at != 0 && (watch.cleared_at > last_ || watch.cleared_at < watch.from + kEventsKept))
      fail(who + " was wrongly notified at " + at_index(watch.cleared_at) + " that its history is cleared");
    if (!watch.request.stream && watch.seen.size() > 1) fail(who + " gets more than one event");
    uint64_t next = std::max(watch.from, kEmptyIndex + 1);
    auto skip_to = [&](uint64_t end) {
      for (; next < end; ++next)
        if (due(watch.request, next) == Due::kYes) fail(who + " misses " + describe(applied(next).change));
    };
    for (const Change& change : watch.seen) {
      if (change.index() < next) return fail(who + " received the out-of-order event " + describe(change));
      if (change.index() > last_ || change != applied(change.index()).change ||
          due(watch.request, change.index()) == Due::kNo)
        return fail(who + " must not see " + describe(change));
      skip_to(change.index());
      ++next;
    }
    if (watch.open_at_end) skip_to(last_ + 1);
  }

  const Evidence& evidence_;
  uint64_t last_;
  Model model_;
  std::vector<const Op*> unknown_;
  // By index:
  std::vector<std::vector<const Op*>> answered_;
  std::vector<Nanos> known_at_;
  std::vector<std::vector<std::string>> gone_;
  std::vector<std::vector<uint64_t>> candidates_;  // ids of the unknown operations that fit
  std::map<uint64_t, uint64_t> assigned_;          // the index of each unknown operation that has one
  std::string failure_;
};

}  // namespace

std::string check_evidence(const Evidence& evidence) { return Checker(evidence).run(); }

}  // namespace fairlead::sim::v2
