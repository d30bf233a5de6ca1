#include "server/state/ancestry.h"

#include <algorithm>
#include <array>

#include "base/codec.h"

namespace fairlead::state {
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

bool is_drill(const Ancestry& ancestry) {
  const auto last = std::find_if(ancestry.rbegin(), ancestry.rend(), [](const Branch& branch) {
    return branch.origin == Origin::kDrill || branch.origin == Origin::kRestore || branch.origin == Origin::kImport;
  });
  return last != ancestry.rend() && last->origin == Origin::kDrill;
}

void add_branch(Ancestry& ancestry, const Branch& branch) {
  if (ancestry.size() >= kAncestryMax) ancestry.erase(ancestry.begin());
  ancestry.push_back(branch);
}

std::string encode_ancestry(const Ancestry& ancestry) {
  std::string out;
  for (const Branch& b : ancestry) put_varints(out, b.id, b.origin, b.branch_revision, b.start_revision, b.began_ms);
  return out;
}

Result<Ancestry> decode_ancestry(std::string_view bytes) {
  Ancestry ancestry;
  Reader in(bytes);
  while (!in.at_end() && ancestry.size() < kAncestryMax) {
    Branch& b = ancestry.emplace_back();
    in.varints(b.id, b.origin, b.branch_revision, b.start_revision, b.began_ms);
  }
  if (!in.ok() || !in.at_end()) return data_loss("the list of timelines is malformed");
  return ancestry;
}

std::string encode_provenance(const Provenance& provenance) {
  std::string out;
  put_varints(out, provenance.restored_hash, provenance.restored_revision, provenance.imported);
  return out + encode_ancestry(provenance.ancestry);
}

Result<Provenance> decode_provenance(std::string_view bytes) {
  Provenance provenance;
  Reader in(bytes);
  in.varints(provenance.restored_hash, provenance.restored_revision, provenance.imported);
  if (!in.ok()) return data_loss("the record of the cluster's ancestry is malformed");
  ASSIGN_OR_RETURN(provenance.ancestry, decode_ancestry(in.rest()));
  return provenance;
}

void add_reader(Readers& readers, const std::string& name, int64_t seen_ms) {
  std::erase_if(readers, [&](const auto& r) { return r.first == name || r.second < seen_ms - kReaderRetentionMs; });
  if (readers.size() >= kReadersMax) readers.erase(std::ranges::min_element(readers, {}, &Readers::value_type::second));
  readers[name] = seen_ms;
}

std::string encode_readers(const Readers& readers) {
  std::string out;
  for (const auto& [name, seen_ms] : readers) {
    put_lengthed(out, name);
    put_varints(out, seen_ms);
  }
  return out;
}

Result<Readers> decode_readers(std::string_view bytes) {
  Readers readers;
  Reader in(bytes);
  while (!in.at_end()) {
    const std::string name(in.lengthed());
    in.varints(readers[name]);
  }
  if (!in.ok()) return data_loss("the list of standbys and archivers is malformed");
  return readers;
}

}  // namespace fairlead::state
