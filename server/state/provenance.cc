#include "server/state/provenance.h"

#include <algorithm>

#include "base/codec.h"

namespace fairlead::state {

std::string encode_provenance(const Provenance& provenance) {
  std::string out;
  put_varints(out, provenance.restored_hash, provenance.restored_revision, provenance.imported);
  return out + provenance.ancestry.encode();
}

Result<Provenance> decode_provenance(std::string_view bytes) {
  Provenance provenance;
  Reader in(bytes);
  in.varints(provenance.restored_hash, provenance.restored_revision, provenance.imported);
  if (!in.ok()) return data_loss("the record of the cluster's ancestry is malformed");
  ASSIGN_OR_RETURN(provenance.ancestry, Ancestry::decode(in.rest()));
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
