#include "operator/plan/round.h"

#include <algorithm>

#include "base/check.h"

namespace fairlead::plan {

void Round::act(Change change, std::string reason, std::string text, std::vector<int> rules) {
  CHECK(!acted(), "the planner must choose at most one action per reconciliation");
  const std::string described = describe(change);
  for (const Refusal& refusal : o.refusals) {
    if (refusal.action == described) return block("", "ActionRefused", refusal.text, {rule::kIntentBeforeEffect}, true);
  }
  decision_.action = Action{std::move(change), std::move(reason), std::move(text), std::move(rules)};
}

void Round::write(Journal next, std::string reason, std::string text, std::vector<int> rules) {
  act(WriteJournal{ref(cluster), std::move(next), {}}, std::move(reason), std::move(text), std::move(rules));
}

void Round::block(std::string member, std::string reason, std::string text, std::vector<int> rules, bool stalled) {
  blocks_.push_back({std::move(member), std::move(reason), std::move(text), std::move(rules), stalled});
}

void Round::wake_at(TimeMs time) {
  decision_.wake_at_ms = decision_.wake_at_ms == 0 ? time : std::min(decision_.wake_at_ms, time);
}

// Describes the cluster's state when there is neither an action nor a Block.
std::string Round::summary() const {
  std::string text;
  for (const Condition& c : decision_.report.conditions) {
    if (c.type == "Ready") text = (c.status == Truth::kTrue ? "" : "waiting: ") + c.message;
    if (c.type == "FaultTolerant" && c.status == Truth::kTrue) text += "; " + c.message;
  }
  return text;
}

Decision Round::finish() {
  if (acted()) {
    decision_.why = decision_.action->text;
  } else {
    for (const Block& b : blocks_) {
      if (!decision_.why.empty()) decision_.why += "; ";
      decision_.why += (b.member.empty() ? "" : b.member + ": ") + b.text;
      for (const int rule : b.rules) {
        if (std::find(decision_.rules.begin(), decision_.rules.end(), rule) == decision_.rules.end()) {
          decision_.rules.push_back(rule);
        }
      }
    }
    if (decision_.why.empty()) decision_.why = cluster.terminating ? "all owned objects are deleted" : "nothing to do";
  }
  decision_.report = make_report(o, decision_, blocks_);
  decision_.report.restores = std::move(restores_);
  report_agents(o, decision_.report);
  if (!acted() && blocks_.empty() && !cluster.terminating) decision_.why = summary();
  return std::move(decision_);
}

}  // namespace fairlead::plan
