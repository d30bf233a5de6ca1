#include "ctl/stream/source.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/crc32c.h"
#include "server/state/batch.h"

namespace fairlead::replicator {
namespace {

using fairleadpb::ReadChangesResponse;

// Reads once, and advances the request.
Result<ReadChangesResponse> read_changes(Connection& cluster, fairleadpb::ReadChangesRequest& request) {
  constexpr uint64_t kBytesMin = 512 << 10, kBytesMax = 4 << 20;
  request.set_bytes(std::clamp(2 * request.bytes(), kBytesMin, kBytesMax));
  ASSIGN_OR_RETURN(ReadChangesResponse response,
                   cluster.call<ReadChangesResponse>("/fairleadpb.Replication/ReadChanges", request));
  request.set_revision(response.next_revision());
  request.set_sub_revision(response.next_sub_revision());
  return response;
}

Status check_same_source(const ClusterStatus& expected, const ClusterStatus& now) {
  if (now.instance() == expected.instance() && timeline_of(now) == timeline_of(expected)) return {};
  return {Code::kAborted, "the source has changed its timeline"};
}

Result<uint32_t> checksum_from(Connection& cluster, int64_t revision) {
  fairleadpb::ReadChangesRequest request;
  request.set_revision(revision);
  request.set_skip_limited_keys(true);
  for (uint32_t checksum = 0;;) {
    ASSIGN_OR_RETURN(const ReadChangesResponse response, read_changes(cluster, request));
    checksum = crc32c_extend(checksum, response.records());
    if (response.caught_up()) return checksum;
  }
}

}  // namespace

// The pages belong to different indexes. Returns the first: adding the changes since then makes the copy consistent.
// Returns 0 if the consumer has asked to stop.
Result<uint64_t> FairleadSource::copy_metadata(const ClusterStatus& source, const Consumer& consumer,
                                               std::string& out) {
  fairleadpb::ReadMetadataRequest request;
  request.set_reader(reader_);
  for (uint64_t index = 0;;) {
    ASSIGN_OR_RETURN(const auto page, connection_.call<fairleadpb::ReadMetadataResponse>(
                                          "/fairleadpb.Replication/ReadMetadata", request));
    RETURN_IF_ERROR(check_same_source(source, page.status()));
    if (index == 0) index = page.status().applied_index();
    out += page.metadata();
    if (page.next_page().empty()) return index;
    request.set_page(page.next_page());
    ASSIGN_OR_RETURN(const bool more, consumer({}));
    if (!more) return uint64_t{0};
  }
}

Status FairleadSource::stream(const ClusterStatus& source, const ClusterStatus& target, int64_t from,
                              const Consumer& consumer) {
  fairleadpb::ReadChangesRequest request;
  request.set_reader(reader_);
  request.set_name(name_);
  request.set_revision(from);
  request.set_base_revision(from == 0 ? std::max<int64_t>(source.compact_revision(), 0) : target.base_revision());
  request.set_keys_only_to(from == 0 ? target.revision() : 0);
  request.set_metadata_since(from == 0 ? 0 : target.source_index());
  std::optional<std::string> all_metadata;
  for (;;) {
    Chunk chunk;
    chunk.time_ms = env_.now_ms();
    ASSIGN_OR_RETURN(ReadChangesResponse response, read_changes(connection_, request));
    RETURN_IF_ERROR(check_same_source(source, response.status()));
    chunk.records = std::move(*response.mutable_records());
    chunk.complete_revision = response.next_revision() - 1;
    chunk.compact_revision = response.status().compact_revision();
    chunk.base_revision = request.base_revision();
    chunk.source_revision = response.status().revision();
    chunk.superseded = response.status().target() != 0 && response.status().target() != target.instance();
    chunk.demoted = response.status().role() == ClusterStatus::DEMOTED;
    chunk.keys = response.status().keys();
    chunk.users = response.status().users();
    chunk.has_v2_writes = response.status().has_v2_writes();
    if (response.consistent()) {
      chunk.source_index = response.status().applied_index();
      chunk.replaced_kinds = all_metadata ? state::kAllMetadataKinds : 0;
      chunk.metadata = std::exchange(all_metadata, std::nullopt).value_or("") + response.metadata();
      request.set_metadata_since(chunk.source_index);
    }
    ASSIGN_OR_RETURN(const bool more, consumer(chunk));
    if (!more) return {};
    if (response.caught_up() && !response.consistent()) {
      ASSIGN_OR_RETURN(const uint64_t index, copy_metadata(source, consumer, all_metadata.emplace()));
      if (index == 0) return {};
      request.set_metadata_since(index);
    }
  }
}

Status FairleadSource::compare(Connection& target, int64_t hashed) {
  ASSIGN_OR_RETURN(const ClusterStatus original, status_of(connection_, true));
  ASSIGN_OR_RETURN(const ClusterStatus copy, status_of(target, true));
  if (original.metadata_hash() != copy.metadata_hash())
    return data_loss("the leases, users, roles or v2 keys of the source and the target differ");
  if (hashed == 0) return compare_keys(target).status();
  const int64_t from = std::max(hashed + 1, original.compact_revision());
  ASSIGN_OR_RETURN(const uint32_t expected, checksum_from(connection_, from));
  ASSIGN_OR_RETURN(const uint32_t actual, checksum_from(target, from));
  if (expected == actual) return {};
  return data_loss("the keys of the source and the target differ after revision " + std::to_string(hashed));
}

}  // namespace fairlead::replicator
