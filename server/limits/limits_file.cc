#include "server/limits/limits_file.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "server/io/files.h"
#include "server/node/node.h"

namespace fairlead::limits {
namespace {

constexpr io::Nanos kReadInterval = io::kSecond;
constexpr io::Nanos kCompactionOverdue = 3600 * io::kSecond;

Result<std::string> read_file(io::Disk& disk, const std::string& path) {
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file, disk.open(path, io::OpenMode::kRead));
  ASSIGN_OR_RETURN(const uint64_t size, file->size());
  return io::read_head(disk, path, std::min<uint64_t>(size, kFileBytesMax) + 1);
}

}  // namespace

Result<Limits> read_limits_file(io::Disk& disk, const std::string& path) {
  const Result<std::string> text = read_file(disk, path);
  if (!text.is_ok()) return invalid_argument("--fairlead-limits-file: " + std::string(text.status().message()));
  Result<Limits> limits = parse_limits(*text);
  if (limits.is_ok()) return limits;
  return invalid_argument("--fairlead-limits-file: " + path + ": " + std::string(limits.status().message()));
}

Status LimitsFile::open() {
  const Result<Limits> limits = read_limits_file(*world_.disk, options_.path);
  RETURN_IF_ERROR(limits.status());
  apply(limits);
  node_.quotas().count_some(SIZE_MAX);
  check_compaction();
  schedule_read();
  return {};
}

void LimitsFile::schedule_read() {
  world_.loop->add_timer(world_.loop->now() + kReadInterval, lifetime_.guard([this] {
    const auto text = std::make_shared<Result<std::string>>(std::string());
    workers_.run([text, disk = world_.disk, path = options_.path] { *text = read_file(*disk, path); },
                 lifetime_.guard([this, text] { on_read(*text); }));
  }));
}

// A half-written file may be valid, so new contents count only once two reads in a row have returned them.
void LimitsFile::on_read(const Result<std::string>& text) {
  check_compaction();
  const std::string seen = text.is_ok() ? "text " + *text : text.status().to_string();
  if (std::exchange(last_read_, seen) != seen || std::exchange(handled_, seen) == seen) return schedule_read();
  const auto limits = std::make_shared<Result<Limits>>(Limits());
  workers_.run([limits, text] { *limits = text.is_ok() ? parse_limits(*text) : text.status(); },
               lifetime_.guard([this, limits] {
                 apply(*limits);
                 schedule_read();
               }));
}

void LimitsFile::apply(const Result<Limits>& limits) {
  const bool was_valid = std::exchange(is_valid_, limits.is_ok());
  if (!is_valid_)
    return world_.log->error("cannot use the limits file; the previous limits stay in force",
                             {{"path", options_.path}, {"error", limits.status().message()}});
  if (std::exchange(hash_, limits->hash()) == limits->hash() && was_valid) return;
  node_.quotas().set_rules(limits->quotas);
  rates_.set_rates(limits->rates);
  world_.log->info("loaded the limits file",
                   {{"path", options_.path}, {"quotas", limits->quotas.size()}, {"rate-limits", limits->rates.size()}});
}

// Clients such as kube-apiserver compact by themselves, so the flag alone does not tell.
void LimitsFile::check_compaction() {
  const int64_t revision = node_.keyspace().compact_revision();
  if (std::exchange(compact_revision_, revision) != revision) compacted_at_ = world_.loop->now();
  const auto& rules = node_.quotas().rules();
  const bool lacks = !options_.compacts_automatically && node_.state().replication().primary() &&
                     std::ranges::any_of(rules, [](const node::QuotaRule& rule) { return rule.bytes != INT64_MAX; }) &&
                     (revision <= 0 || world_.loop->now() - compacted_at_ > kCompactionOverdue);
  if (!std::exchange(lacks_compaction_, lacks) && lacks)
    world_.log->warn(
        "quotas count the history, but nothing has compacted it recently, so deleting keys frees no bytes; set "
        "--auto-compaction-retention");
}

void LimitsFile::add_metrics(telemetry::Page& page) const {
  page.gauge("fairlead_limits_file_valid", "Whether the limits file could be used when it was last read.",
             is_valid_ ? 1 : 0);
  page.gauge("fairlead_limits_hash", "A hash of the limits in force. It is equal on members with equal limits.", hash_);
  page.gauge("fairlead_limits_compaction_missing",
             "Whether there are quotas on bytes, although the history has not been compacted for an hour.",
             lacks_compaction_ ? 1 : 0);
  page.counter("fairlead_rate_limit_exceeded_total", "Requests above the rate limit of their user, in either mode.",
               static_cast<double>(rates_.exceeded()));
  page.gauge("fairlead_limits_throttled_users",
             "Users that have exceeded their rate limit in the last ten minutes, in either mode.",
             static_cast<double>(rates_.throttled().size()));
  page.gauge("fairlead_quota_total_limit_bytes",
             "The sum of the quotas of all prefixes. A pattern counts once for each prefix that has data, and a quota "
             "within another does not count.",
             node_.quotas().total_bytes_limit());
  add_quota_metrics(page);
}

// A pattern can match any number of prefixes, so only the largest usage is exported.
void LimitsFile::add_quota_metrics(telemetry::Page& page) const {
  const std::vector<node::Quotas::Rule>& rules = node_.quotas().rules();
  std::vector<mvcc::PrefixUsage::Usage> largest(rules.size());
  node_.quotas().for_each_prefix([&](const std::string&, const mvcc::PrefixUsage::Usage& usage) {
    largest[usage.pattern].bytes = std::max(largest[usage.pattern].bytes, usage.bytes);
    largest[usage.pattern].keys = std::max(largest[usage.pattern].keys, usage.keys);
  });
  const auto labels = [&](size_t i) -> telemetry::Labels {
    return {{"quota", rules[i].pattern}, {"mode", rules[i].enforced ? "enforce" : "report"}};
  };
  const auto gauges = [&](std::string_view name, const char* help, const auto& from, auto field) {
    for (size_t i = 0; i < rules.size(); ++i)
      if (from[i].*field != INT64_MAX) page.gauge(name, help, static_cast<double>(from[i].*field), labels(i));
  };
  gauges("fairlead_quota_used_bytes", "Bytes of the largest prefix under a quota, including its history.", largest,
         &mvcc::PrefixUsage::Usage::bytes);
  gauges("fairlead_quota_used_keys", "Keys of the prefix that has the most keys under a quota.", largest,
         &mvcc::PrefixUsage::Usage::keys);
  gauges("fairlead_quota_limit_bytes", "Bytes that each prefix under a quota may have.", rules,
         &node::QuotaRule::bytes);
  gauges("fairlead_quota_limit_keys", "Keys that each prefix under a quota may have.", rules, &node::QuotaRule::keys);
  for (size_t i = 0; i < rules.size(); ++i)
    page.counter("fairlead_quota_exceeded_total", "Writes above a quota. They were rejected unless the mode is report.",
                 static_cast<double>(rules[i].exceeded), labels(i));
}

}  // namespace fairlead::limits
