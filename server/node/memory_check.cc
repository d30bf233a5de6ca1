#include "server/node/memory_check.h"

#include <string>

#include "base/units.h"
#include "server/mvcc/index_estimate.h"
#include "server/node/memory_plan.h"

namespace fairlead::node {
namespace {

bool data_fits(const Config& config, const state::DataMemory& data) {
  return config.skip_memory_check || data.resident() <= MemoryPlan{config.memory_bytes}.loadable();
}

// Passes the data on to `target`, if there is one, while it fits.
class MeasuringLoader final : public mvcc::IndexLoader {
 public:
  MeasuringLoader(const Config& config, const storage::PinReader& reader, mvcc::IndexLoader* target)
      : config_(config), reader_(reader), target_(target), index_(reader.manifest().compact_revision) {}

  void add_key(std::string_view key, std::span<const mvcc::RecordMeta> revisions) override {
    index_.add_key(key, revisions);
    if (may_load()) target_->add_key(key, revisions);
  }
  void add_side(const mvcc::SideRecord& record) override {
    metadata_.add(record.kind, record.id, record.payload);
    if (may_load()) target_->add_side(record);
  }
  state::DataMemory data() const { return state::data_memory(index_.stats(), metadata_); }

 private:
  // The log, which may have been written with more memory, is in memory too. So loading up to the limit could get the
  // process killed before it can report it. Halfway there, a second pass measures all of the data.
  bool may_load() {
    if (target_ == nullptr) return false;
    if (measured_all_ || data().resident() <= MemoryPlan{config_.memory_bytes}.loadable() / 2) return true;
    measured_all_ = true;
    MeasuringLoader all(config_, reader_, nullptr);
    if (reader_.load(all, true).is_ok() && !data_fits(config_, all.data())) target_ = nullptr;
    return target_ != nullptr;
  }

  const Config& config_;
  const storage::PinReader& reader_;
  mvcc::IndexLoader* target_;
  bool measured_all_ = config_.skip_memory_check;
  mvcc::IndexEstimate index_;
  mvcc::SideTotals metadata_;
};

}  // namespace

Status check_data_fits(const Config& config, const state::DataMemory& data) {
  if (data_fits(config, data)) return {};
  MemoryPlan needed;
  while (needed.data_max() / 5 * 4 < data.total()) needed.total += 32 * MemoryPlan::kMiB;  // below the warning at 80 %
  // The requirement is exact, so that it can be used as a memory limit. format_bytes() could round it down.
  return failed_precondition("not enough memory for the data in " + config.data_dir + ": this member needs " +
                             std::to_string(needed.total / MemoryPlan::kMiB) + " MiB, but its cgroup or machine has " +
                             format_bytes(config.memory_bytes) +
                             "; give it more memory, or set --fairlead-skip-memory-check to start anyway");
}

Result<std::unique_ptr<mvcc::Keyspace>> load_keyspace(const Config& config, const storage::PinReader& reader) {
  auto keyspace = std::make_unique<mvcc::Keyspace>(
      mvcc::KeyspaceOptions{config.value_cache_bytes, config.tombstone_bytes_max, config.value_cache_initial_bytes});
  const auto loader = keyspace->load(reader.manifest().revision, reader.manifest().compact_revision);
  MeasuringLoader measuring(config, reader, loader.get());
  RETURN_IF_ERROR(reader.load(measuring, true));
  const Status loaded = loader->finish();
  RETURN_IF_ERROR(check_data_fits(config, measuring.data()));
  RETURN_IF_ERROR(loaded);
  return keyspace;
}

}  // namespace fairlead::node
