#include "server/mvcc/checkpoint.h"

#include "server/mvcc/chunks.h"
#include "server/mvcc/slots.h"

namespace fairlead::mvcc {

Status for_each_record(const FrozenTail& tail, const std::function<Status(Position, std::string_view record)>& visit) {
  const auto visit_run = [&](const FrozenTail::Ref& run) -> Status {
    RETURN_IF_ERROR(visit(run.position, run.record.view()));
    for (std::string_view entries = run.following; !entries.empty();) {
      const std::string_view record = Chunks::take_record(entries);
      RETURN_IF_ERROR(visit(trusted_key_record(record).position, record));
    }
    return {};
  };
  auto next = tail.records.begin();
  std::string encoded;
  KeyBuffer buffer;
  for (const FrozenTail::Tombstones& run : tail.tombstones) {
    for (; next != tail.records.end() && next->position < run.first; ++next) RETURN_IF_ERROR(visit_run(*next));
    Position position = run.first;
    for (const StoredKey* key : run.keys) {
      const KeyParts parts = KeyStore::read(tail.index->directory, *key);
      encoded.clear();
      append_key_record(encoded, tombstone_record(position, parts.join(buffer)));
      RETURN_IF_ERROR(visit(position, encoded));
      ++position.sub;
    }
  }
  for (; next != tail.records.end(); ++next) RETURN_IF_ERROR(visit_run(*next));
  return {};
}

}  // namespace fairlead::mvcc
