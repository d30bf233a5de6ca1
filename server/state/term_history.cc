#include "server/state/term_history.h"

#include <algorithm>

#include "base/codec.h"
#include "base/text.h"

namespace fairlead::state {
namespace {

std::string text(const TermLeader& t) {
  return "term " + std::to_string(t.term.value) + " from entry " + std::to_string(t.index.value) + " on, led by " +
         hex(t.leader.value);
}

// Returns the index below which a full history has dropped its terms.
Index floor_of(const History& h) { return h.terms.size() >= kTermsMax ? h.terms.front().index : Index(); }

}  // namespace

std::string encode_history(const History& h) {
  std::string out;
  put_varint(out, h.applied.value);
  put_varint(out, h.terms.size());
  for (const TermLeader& t : h.terms) {
    put_varint(out, t.term.value);
    put_varint(out, t.index.value);
    put_fixed(out, t.leader.value);
    put_fixed(out, t.start);
  }
  return out;
}

Result<History> decode_history(std::string_view bytes) {
  Reader in(bytes);
  History h;
  h.applied = Index(in.varint());
  uint64_t terms = in.varint();
  for (uint64_t i = 0; in.ok() && terms <= kTermsMax && i < terms; ++i) {
    TermLeader t;
    t.term = Term(in.varint());
    t.index = Index(in.varint());
    t.leader = MemberId(in.fixed<uint64_t>());
    t.start = in.fixed<uint64_t>();
    h.terms.push_back(t);
  }
  if (!in.ok() || terms > kTermsMax) return invalid_argument("a peer's term history is malformed");
  return h;
}

bool TermHistory::add(const TermLeader& term) {
  if (!terms_.empty() && terms_.back().term >= term.term) return false;
  terms_.push_back(term);
  if (terms_.size() > kTermsMax) terms_.erase(terms_.begin());
  return true;
}

Status TermHistory::load(std::string_view record) {
  terms_.clear();
  if (record.empty()) return {};
  ASSIGN_OR_RETURN(History history, decode_history(record));
  terms_ = std::move(history.terms);
  return {};
}

std::optional<std::string> TermHistory::contradiction(const History& local, const History& remote) {
  for (const TermLeader& a : local.terms)
    for (const TermLeader& b : remote.terms)
      if (a.term == b.term && (a.leader != b.leader || a.start != b.start))
        return "this log has " + text(a) + "; the other log has " + text(b) +
               (a.leader == b.leader ? " after a different restart" : "");
  Index from = std::max(floor_of(local), floor_of(remote));
  Index upto = std::min(local.applied, remote.applied);
  auto common = [&](const History& h) {
    std::vector<TermLeader> out;
    for (const TermLeader& t : h.terms)
      if (t.index >= from && t.index <= upto) out.push_back(t);
    return out;
  };
  std::vector<TermLeader> a = common(local), b = common(remote);
  auto [x, y] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  if (x == a.end() && y == b.end()) return std::nullopt;
  return "this log has " + (x == a.end() ? "no such term" : text(*x)) + "; the other log has " +
         (y == b.end() ? "no such term" : text(*y));
}

std::optional<std::string> TermHistory::overruled(const History& local, const History& remote) {
  for (const TermLeader& t : remote.terms) {
    if (t.index <= remote.applied || t.index > local.applied || t.index <= floor_of(local)) continue;
    if (std::none_of(local.terms.begin(), local.terms.end(), [&](const auto& own) { return own.term == t.term; }))
      return "this log has no such term; the other log has " + text(t);
  }
  return std::nullopt;
}

}  // namespace fairlead::state
