#include "base/timeline/ancestry.h"

#include <algorithm>
#include <array>

#include "base/codec.h"
#include "base/planted.h"

namespace fairlead {
namespace {

constexpr std::array<std::string_view, 8> kOriginNames = {
    "unknown", "created", "restore", "switchover", "forced promotion", "drill", "quorum recovery", "import"};

}  // namespace

std::string_view origin_name(Origin origin) {
  const auto index = static_cast<size_t>(origin);
  return kOriginNames[index < kOriginNames.size() ? index : 0];
}

Origin parse_origin(std::string_view name) {
  const auto* const found = std::ranges::find(kOriginNames, name);
  return found == kOriginNames.end() ? Origin::kUnknown : static_cast<Origin>(found - kOriginNames.begin());
}

Result<Ancestry> Ancestry::decode(std::string_view bytes) {
  Ancestry ancestry;
  Reader in(bytes);
  while (!in.at_end() && ancestry.branches_.size() < kBranchesMax) {
    Branch& b = ancestry.branches_.emplace_back();
    in.varints(b.id, b.origin, b.branch_revision, b.start_revision, b.began_ms);
  }
  if (!in.ok() || !in.at_end()) return data_loss("the list of timelines is malformed");
  return ancestry;
}

std::string Ancestry::encode() const {
  std::string out;
  for (const Branch& b : branches_) put_varints(out, b.id, b.origin, b.branch_revision, b.start_revision, b.began_ms);
  return out;
}

void Ancestry::add(const Branch& branch) {
  if (branches_.size() >= kBranchesMax) branches_.erase(branches_.begin());
  branches_.push_back(branch);
}

Ancestry Ancestry::of_parent() const {
  Ancestry ancestry = *this;
  if (!empty()) ancestry.branches_.pop_back();
  return ancestry;
}

bool Ancestry::is_test_data() const {
  bool test_data = false;
  for (const Branch& branch : branches_) {
    if (branch.origin == Origin::kRestore || branch.origin == Origin::kImport || PLANTED(kOperatorFailoverEndsDrill))
      test_data = false;
    if (branch.origin == Origin::kDrill) test_data = true;
  }
  return test_data;
}

bool Ancestry::includes(uint64_t timeline) const { return std::ranges::count(branches_, timeline, &Branch::id) > 0; }

bool Ancestry::shares_a_timeline_with(const Ancestry& other) const {
  return std::ranges::any_of(branches_, [&](const Branch& branch) { return other.includes(branch.id); });
}

const Branch* Ancestry::replacement_of(uint64_t ancestor) const {
  const auto parent = std::ranges::find(branches_, ancestor, &Branch::id);
  return branches_.end() - parent < 2 || parent[1].origin == Origin::kDrill ? nullptr : &parent[1];
}

// A later restore may have gone back further than the timeline's own child.
int64_t Ancestry::last_revision_of(uint64_t timeline) const {
  int64_t limit = kNoLimit;
  for (auto branch = branches_.rbegin(); branch != branches_.rend(); ++branch) {
    if (branch->id == timeline) return limit;
    if (!PLANTED(kAncestorBeyondBranch)) limit = std::min(limit, branch->branch_revision);
  }
  return 0;
}

uint64_t Ancestry::writer_of(int64_t revision) const {
  if (empty()) return 0;
  auto branch = branches_.rbegin();
  while (std::next(branch) != branches_.rend() && revision <= branch->branch_revision) ++branch;
  return branch->branch_revision < revision && revision < branch->start_revision ? 0 : branch->id;
}

}  // namespace fairlead
