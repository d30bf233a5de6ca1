#include "server/sim/history_world.h"

#include <algorithm>

#include "base/text.h"
#include "ctl/backup/archiver/follower.h"
#include "ctl/backup/contents/pruning.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/replication/standby/replicator.h"
#include "server/mvcc/mix.h"

namespace fairlead::sim {

class HistoryWorld::Link final : public replicator::Connection {
 public:
  Link(Program& program, ModelCluster& cluster) : program_(program), cluster_(cluster) {}
  Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite& response) override {
    RETURN_IF_ERROR(program_.sleep(0));
    return cluster_.invoke(method, request, response);
  }

 private:
  Program& program_;
  ModelCluster& cluster_;
};

class HistoryWorld::Reader final : public archive::Restorer, backup::Sink {
 public:
  Reader(HistoryWorld& world, std::optional<backup::Key> key) : world_(world), key_(std::move(key)) {}

  Status restore(const backup::Candidate& snapshot, const Limits& limits) override {
    RETURN_IF_ERROR(backup::read_candidate(*world_.store_, snapshot, key_, *this));
    restored = world_.snapshots_.at(std::stoul(file_));
    return archive::check_revision({.revision = restored.revision}, limits);
  }
  Status restore(const archive::Replay& replay, const Limits& limits) override {
    const archive::KeyVisitor collect = [this](const mvcc::KeyRecord& record) {
      restored.writes.push_back({record.position.main, std::string(record.value)});
      return Status();
    };
    ASSIGN_OR_RETURN(const archive::Point point, replay.read(collect));
    restored.revision = point.revision;
    restored.parent = limits.parent;
    return archive::check_revision(point, limits);
  }
  void log(const std::string& message) override { warnings += message + "\n"; }

  Restored restored;
  std::string warnings;

 private:
  Status write(std::string_view bytes) override {
    file_ += bytes;
    return {};
  }
  Status finish() override { return {}; }

  HistoryWorld& world_;
  const std::optional<backup::Key> key_;
  std::string file_;
};

bool HistoryWorld::run_for(int64_t ms, const std::function<bool()>& condition) {
  for (const int64_t end = now_ms_ + ms; !(condition && condition()); ++result_.events) {
    if (now_ms_ >= end || !ok()) return false;
    int64_t next = end;
    for (const Program& program : programs_) next = std::min(next, program.next_timeout_ms());
    now_ms_ = std::max(now_ms_, next);
    for (Program& program : programs_) program.step();
    if (invariant) invariant();
  }
  return true;
}

void HistoryWorld::log(const std::string& who, const std::string& message) {
  result_.hash = mvcc::mix_bytes(mvcc::mix(result_.hash, static_cast<uint64_t>(now_ms_)), message);
  if (trace_) std::printf("%8.3f %s: %s\n", static_cast<double>(now_ms_) / 1000, who.c_str(), message.c_str());
}

void HistoryWorld::fail(const std::string& what) {
  if (ok()) result_.wrong = "histories, at " + std::to_string(now_ms_) + " ms: " + what;
}

ModelCluster& HistoryWorld::create_cluster() { return start_restored({}, 0, Origin::kCreated); }

ModelCluster& HistoryWorld::start_restored(const Restored& restored, int64_t bump, Origin origin,
                                           int64_t clock_error_ms) {
  Ancestry ancestry = restored.parent;
  ancestry.add(
      {prng.next() | 1, origin, restored.revision, restored.revision + bump, bucket.unix_ms() + clock_error_ms});
  log("cluster",
      "started on timeline " + hex(ancestry.timeline()) + " from revision " + std::to_string(restored.revision));
  ModelCluster& cluster = clusters_.emplace_back(ancestry, restored.writes, [this] { return bucket.unix_ms(); });
  cluster.clock_error_ms = clock_error_ms;
  return cluster;
}

Program& HistoryWorld::start(const std::string& name, Program::Main main) {
  stop(name);
  const Program::Machine machine{[this] { return now_ms_; }, std::bind_front(&HistoryWorld::log, this)};
  return programs_.emplace_back(name, machine, prng.next(), std::move(main));
}

Program* HistoryWorld::find(const std::string& name) {
  const auto it = std::ranges::find(programs_, name, &Program::name);
  return it == programs_.end() ? nullptr : &*it;
}

void HistoryWorld::stop(const std::string& name) {
  programs_.remove_if([&](const Program& program) { return program.name() == name; });
}

Program& HistoryWorld::start_pair(const std::string& name, ModelCluster& from, ModelCluster& to, const PairMain& main) {
  return start(name, [&from, &to, main](Program& program) {
    Link source_link(program, from), target(program, to);
    replicator::FairleadSource source(program, source_link, "");
    return main(program, source, target);
  });
}

Status HistoryWorld::run(ModelCluster& from, ModelCluster& to, const PairMain& main) {
  constexpr int64_t kPatienceMs = 8000;
  const Program& program = start_pair("command", from, to, main);
  run_for(kPatienceMs, [&] { return program.result().has_value(); });
  Status result = program.result().value_or(Status(Code::kCancelled, "it was still running"));
  stop("command");
  return result;
}

Program& HistoryWorld::start_follower(const std::string& name, ModelCluster& to) {
  return start(name, [this, &to](Program& program) {
    const std::unique_ptr<backup::Store> store = bucket.open(&program);
    archive::ArchiveSource source(program, *store,
                                  {"", "", [this] { return key(); }, [this] { return bucket.unix_ms(); }});
    Link target(program, to);
    return replicator::Replicator(program, source, target, {}).run();
  });
}

Program& HistoryWorld::start_archiver(const std::string& name, ModelCluster& cluster, int64_t window_ms) {
  constexpr int64_t kBaseIntervalMs = 9000;
  return start(name, [=, this, &cluster](Program& program) {
    return run_archiver(program, bucket,
                        {.connect = [&] { return std::make_shared<Link>(program, cluster); },
                         .unix_ms = [&cluster] { return cluster.unix_ms(); },
                         .options = {kArchiveRoot, window_ms, {kBaseIntervalMs, [this] { return key(); }}},
                         .on_session = [&](const archive::Session* session) { sessions_[name] = session; }});
  });
}

bool HistoryWorld::wait_until_archived(const std::string& archiver) {
  constexpr int64_t kPatienceMs = 6000;
  const int64_t since = now_ms_;
  return sessions_[archiver] != nullptr &&
         run_for(kPatienceMs, [&] { return sessions_[archiver] != nullptr && sessions_[archiver]->safe_at > since; });
}

std::string HistoryWorld::save(const ModelCluster& cluster, std::vector<history::MemberState> members) {
  constexpr size_t kSectorBytes = 512;
  if (members.empty()) members.push_back({true, cluster.replication().primary(), cluster.revision()});
  const history::MemberState member = members[history::best_member(members)];
  std::string file = std::to_string(snapshots_.size());
  snapshots_.push_back({cluster.writes_until(member.revision), member.revision, cluster.ancestry()});
  file.resize(kSectorBytes, ' ');
  backup::Sha256 checksum;
  checksum.add(file);
  file += checksum.digest();
  backup::Manifest manifest;
  manifest.name = "prod";
  manifest.revision = member.revision;
  manifest.users = cluster.users;
  manifest.has_v2_writes = cluster.has_v2_writes;
  manifest.created = cluster.unix_ms() / 1000;
  manifest.created_millis = cluster.unix_ms() % 1000;
  manifest.ancestry = cluster.ancestry();
  manifest.confirmed = history::is_confirmed(member);
  const auto saved =
      backup::save_backup(*store_, "", manifest, key(), [&](backup::Sink& to) { return to.write(file); });
  log("save", saved.is_ok() ? saved->object + " of timeline " + hex(cluster.timeline()) : saved.status().to_string());
  if (saved.code() != Code::kAlreadyExists || !ok()) return saved.is_ok() ? saved->object : "";
  run_for(1000);  // The name has the time in seconds.
  return save(cluster, std::move(members));
}

void HistoryWorld::prune(const backup::Retention& rules) {
  const backup::KeptBy by_line = archive::retention_by_line(*store_, contents().archive, rules, bucket.unix_ms());
  const Result<backup::PruneResult> pruned =
      backup::prune_backups(*store_, "", "prod", by_line, bucket.unix_ms() / 1000, false);
  if (!pruned.is_ok()) fail("prune: " + pruned.status().to_string());
}

void HistoryWorld::rotate_key() {
  keys_.emplace_back(backup::Key{std::string(backup::kKeyBytes, static_cast<char>(keys_.size()))});
}

archive::Contents HistoryWorld::contents() {
  archive::Catalog catalog(*store_);
  return archive::read_contents(catalog, {bucket.open(), ""}, "", bucket.unix_ms()).value();
}

Result<HistoryWorld::Restored> HistoryWorld::restore(const archive::Contents& contents, archive::Recovery recovery) {
  Status status;
  for (auto key = keys_.rbegin(); key != keys_.rend(); ++key) {
    archive::Catalog catalog(*store_);
    Reader reader(*this, recovery.key = *key);
    status = archive::recover(catalog, contents, recovery, reader);
    reader.restored.warnings = reader.warnings;
    if (status.is_ok()) return reader.restored;
    if (backup::reason_of(status) != backup::Reason::kWrongKey) break;
  }
  return status;
}

Result<HistoryWorld::Restored> HistoryWorld::restore_url(std::string url, const archive::Goal& goal) {
  if (url.ends_with('/')) url.pop_back();
  const backup::Location location{bucket.open(), url};
  archive::Catalog catalog(*store_);
  ASSIGN_OR_RETURN(const archive::Contents contents, archive::read_contents(catalog, location, "", bucket.unix_ms()));
  archive::Recovery recovery{goal};
  archive::choose_named_item(location, contents, recovery);
  return restore(contents, recovery);
}

}  // namespace fairlead::sim
