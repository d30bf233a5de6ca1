#include "server/sim/standbys.h"

#include <algorithm>
#include <deque>
#include <list>

#include "ctl/backup/contents/recovery.h"
#include "ctl/replication/standby/promotion.h"
#include "ctl/replication/standby/switchover.h"
#include "server/sim/bucket.h"
#include "server/sim/site_clients.h"
#include "server/sim/site_link.h"

namespace fairlead::sim {
namespace {

using io::kMillisecond;
using io::kSecond;
using replicator::Connection;
using replicator::Environment;
using replicator::Source;
using state::ClusterRole;

constexpr int64_t kPatienceMs = 90'000;  // Without faults, everything finishes in this time.

Status replicate(Environment& env, Source& source, Connection& target) {
  return replicator::Replicator(env, source, target, {}).run();
}

Status switch_over(Environment& env, Source& source, Connection& target) {
  return replicator::Switchover(env, source, target, {}).run(kPatienceMs);
}

Status abort_switchover(Environment& env, Source& source, Connection& target) {
  return replicator::Switchover(env, source, target, {}).abort(kPatienceMs);
}

Status switch_or_roll_back(Environment& env, Source& source, Connection& target) {
  replicator::Switchover switchover(env, source, target, {});
  Status status = switchover.run(static_cast<int64_t>(env.random() % 6000));
  return replicator::is_retryable(status) && switchover.started() ? switchover.abort(5000) : status;
}

Status promote(Environment& env, Source&, Connection& target) {
  return replicator::retry_for(env, kPatienceMs, [&] {
    return replicator::force_promote(env, target, replicator::RoleRequest::FORCE_PROMOTE,
                                     replicator::kRevisionBumpDefault);
  });
}

Status fence(Environment& env, Source& source, Connection& target) {
  return replicator::Replicator(env, source, target, {}).fence();
}

Status enable_auth(Environment& env, Source&, Connection& cluster) {
  etcdserverpb::AuthUserAddRequest user;
  user.set_name("root");
  user.set_password("root");
  etcdserverpb::AuthUserGrantRoleRequest grant;
  grant.set_user("root");
  grant.set_role("root");
  return replicator::retry_for(env, kPatienceMs, [&] {
    std::ignore = cluster.call<etcdserverpb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", user);  // It may exist.
    RETURN_IF_ERROR(
        cluster.call<etcdserverpb::AuthUserGrantRoleResponse>("/etcdserverpb.Auth/UserGrantRole", grant).status());
    return cluster
        .call<etcdserverpb::AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable", etcdserverpb::AuthEnableRequest())
        .status();
  });
}

// Collects the mod revisions of the keys at the latest point of an archive.
struct KeyCollector final : archive::Restorer {
  Status restore(const backup::Candidate&, const Limits&) override { return internal_error("no snapshot was saved"); }
  Status restore(const archive::Replay& replay, const Limits&) override {
    const archive::KeyVisitor visit = [this](const mvcc::KeyRecord& record) {
      keys[std::string(record.key)] = record.position.main;
      if (record.tombstone()) keys.erase(std::string(record.key));
      return Status();
    };
    ASSIGN_OR_RETURN(point, replay.read(visit));
    return {};
  }
  void log(const std::string&) override {}

  archive::Point point;
  std::map<std::string, int64_t> keys;
};

class Standbys {
 public:
  Standbys(uint64_t seed, bool trace, SeedResult& result)
      : result_(result),
        prng_(seed ^ 0x57A2DB),
        disaster_(seed % 5 < 2),
        with_auth_(seed % 3 == 0),
        clients_(seed, &result.counters, std::bind_front(&Standbys::fail, this)) {
    for (size_t count = seed % 5 == 2 ? 3 : 2; sites_.size() < count;) {
      Site& site = sites_.emplace_back(prng_.next(), trace, &result.counters, std::bind_front(&Standbys::fail, this));
      site.observer = [this, &site, reseeding = false](const node::Node& node) mutable {
        clients_.check_state(node, site.cluster().now());
        const bool before = std::exchange(reseeding, site.replication().standby.complete_revision != 0);
        if (reseeding && !before) ++result_.counters.reseeds;
      };
    }
  }

  void run() {
    expect("the clusters to form", [this] { return std::ranges::all_of(sites_, is_healthy); });
    if (with_auth_) expect_success(start("enable auth", 0, 0, enable_auth));
    loaded_ = true;
    wait(prng_.between(0, 5 * kSecond));
    for (Site& site : sites_) site.start_faults();
    for (const io::Nanos end = now() + (disaster_ ? 12 : 25) * kSecond; now() < end && ok();
         wait(prng_.between(0, 500 * kMillisecond)))
      act(true);
    if (disaster_) force_promotion();
    programs_.clear();
    for (Site& site : sites_) site.stop_faults();
    wait(5 * kSecond);  // for delayed requests
    expect("the clusters to recover", [this] { return std::ranges::all_of(sites_, is_healthy); });
    forced_ ? settle_forced() : settle();
    programs_.clear();
    for (Site& site : sites_) {
      result_.hash = result_.hash * 31 + site.cluster().world().scheduler().trace_hash();
      result_.events += site.cluster().world().scheduler().events_run();
    }
  }

 private:
  bool ok() const { return result_.wrong.empty(); }
  io::Nanos now() { return sites_.front().cluster().now(); }
  const state::Replication& role(size_t site) const { return sites_[site].replication(); }
  void fail(const std::string& what) {
    if (ok()) result_.wrong = "replication, at " + std::to_string(static_cast<double>(now()) / 1e9) + " s: " + what;
  }

  static bool is_healthy(Site& site) {
    for (size_t m = 0; m < kMembers; ++m) {
      const node::Node* node = site.cluster().node(m);
      if (node == nullptr || !node->published() || node->installing() ||
          node->state().feature_level() < state::kLevelReplication ||
          node->state().alarms().any(state::AlarmType::kNoSpace) ||
          node->raft().durable_index() != site.cluster().node(0)->applied())
        return false;
    }
    return site.cluster().leader() >= 0 && site.has_only_founders();
  }

  // The site that has been the primary most recently.
  size_t source() const {
    size_t found = 0, longest = 0;
    for (size_t i = 0; i < sites_.size(); ++i) {
      if (role(i).role == ClusterRole::kStandby || role(i).timelines.size() <= longest) continue;
      found = i;
      longest = role(i).timelines.size();
    }
    return found;
  }

  void step() {
    int primaries = 0;
    for (Site& site : sites_) {
      site.cluster().world().run_for(5 * kMillisecond);
      site.observe();
      if (now() % kSecond == 0) site.compare_members();
      if (&site != &sites_.front() && site.replication().timelines.empty()) continue;  // It must stay empty.
      primaries += site.replication().primary() ? 1 : 0;
      if (loaded_ && prng_.chance(site.replication().primary() ? 0.12 : 0.04)) clients_.send_request(site);
    }
    if (primaries > 1 && !forced_) fail("two clusters are primaries");
    for (Program& program : programs_) {
      program.step();
      const Status status = program.result().value_or(Status());
      if (status.code() == Code::kDataLoss || status.code() == Code::kInvalidArgument ||
          status.message().starts_with("the source was restored"))
        fail(program.name() + ": " + status.to_string());
    }
  }

  bool wait(io::Nanos limit, const std::function<bool()>& condition = [] { return false; }) {
    for (const io::Nanos end = now() + limit; !condition(); step())
      if (now() >= end || !ok()) return false;
    return true;
  }

  void expect(const std::string& what, const std::function<bool()>& condition) {
    if (!wait(2 * kPatienceMs * kMillisecond, condition)) fail("timed out waiting for " + what);
  }

  static std::string label(const std::string& verb, size_t from, size_t to) {
    return verb + " " + std::to_string(from) + " to " + std::to_string(to);
  }

  Program& start(const std::string& name, Program::Main main) {
    Cluster& clock = sites_.front().cluster();
    const Program::Machine machine{[&clock] { return clock.now() / kMillisecond; },
                                   [&clock](const std::string& program, const std::string& text) {
                                     clock.record_step(program.c_str(), text, clock.trace);
                                   }};
    return programs_.emplace_back(name, machine, prng_.next(), std::move(main));
  }

  Program& start(const std::string& verb, size_t from, size_t to, Status (*main)(Environment&, Source&, Connection&)) {
    return start(label(verb, from, to), [this, from, to, main](Program& program) {
      SiteLink source_link(program, sites_[from]), target(program, sites_[to]);
      replicator::FairleadSource source(program, source_link, "standby " + std::to_string(to));
      return main(program, source, target);
    });
  }

  void start_archiver(size_t site) {
    start(label("archive", site, site), [this, site](Program& program) {
      return run_archiver(program, bucket_,
                          {.connect = [&] { return std::make_shared<SiteLink>(program, sites_[site]); },
                           .unix_ms = [this] { return bucket_.unix_ms(); },
                           .options = {kArchiveRoot, 10'000, {5000}}});
    });
  }

  Status result_of(const Program& program) {
    expect(program.name(), [&] { return program.result().has_value(); });
    return program.result().value_or(Status());
  }

  void expect_success(const Program& program) {
    if (const Status status = result_of(program); !status.is_ok()) fail(program.name() + ": " + status.to_string());
  }

  void act(bool switchovers) {
    programs_.remove_if([this](const Program& program) { return program.result() || prng_.chance(0.04); });
    const size_t from = source(), to = (from + 1 + prng_.below(sites_.size() - 1)) % sites_.size();
    const bool replicating = std::ranges::count(programs_, label("replicate", from, to), &Program::name) > 0;
    if (prng_.chance(replicating ? 0.02 : 0.25)) start("replicate", from, to, replicate);
    const bool archiving = std::ranges::count(programs_, label("archive", from, from), &Program::name) > 0;
    if (prng_.chance(archiving ? 0.01 : 0.2)) start_archiver(from);
    if (prng_.chance(0.05)) bucket_.rejects_changes = prng_.chance(0.3);
    if (prng_.chance(0.01)) sites_[prng_.chance(0.5) ? from : to].partition(4 * kSecond);
    if (!switchovers) return;
    if (prng_.chance(role(from).primary() ? 0.07 : 0.2)) start("switchover", from, to, switch_or_roll_back);
    if (prng_.chance(role(from).primary() ? 0.01 : 0.15)) start("abort", from, to, abort_switchover);
  }

  // Prefers the moment when the standby has part of a new copy.
  void force_promotion() {
    programs_.clear();
    const io::Nanos earliest = now() + 6 * kSecond;
    const auto reseeding = [&] { return now() > earliest && role(1 - source()).standby.base_revision != 0; };
    while (now() < earliest + 6 * kSecond && ok() && !wait(300 * kMillisecond, reseeding)) act(false);
    const size_t standby = 1 - source();
    if (role(standby).role != ClusterRole::kStandby ||
        (role(standby).standby.seeding && role(standby).standby.complete_revision == 0))
      return;
    forced_ = standby;
    clients_.allow_two_primaries();
    if (prng_.chance(0.5)) sites_[1 - standby].partition(4 * kSecond);
    start("promote", standby, standby, promote);
    wait(prng_.between(0, 3 * kSecond));
  }

  void settle_forced() {
    const size_t promoted = *forced_, old = 1 - promoted;
    expect_success(start("promote", promoted, promoted, promote));
    if (!ok() || !role(promoted).timelines.back().forced) return;  // A delayed switchover came first.
    ++result_.counters.forced_promotions;
    if (result_of(start("replicate", promoted, old, replicate)).is_ok()) fail("the old primary became a standby");
    if (!result_of(start("fence", old, promoted, fence)).is_ok() || role(old).role != ClusterRole::kDemoted)
      fail("the old primary is not demoted after a forced promotion");
    check_primary(promoted);
  }

  // Resolves an unfinished switchover, and then makes each site the primary in turn.
  void settle() {
    const size_t first = source();
    for (size_t to = 0; to < sites_.size(); ++to) {
      if (role(first).role != ClusterRole::kDemoted || role(first).target != role(to).instance) continue;
      expect_success(start("resolve", first, to, prng_.chance(0.5) ? abort_switchover : switch_over));
    }
    for (size_t round = 0; round < sites_.size() && ok(); ++round) {
      const size_t from = source(), to = (from + 1) % sites_.size();
      start("replicate", from, to, replicate);
      expect("the standby to catch up",
             [&] { return role(to).standby.consistent && role(to).timeline() == role(from).timeline(); });
      expect_success(start("switchover", from, to, switch_over));
      programs_.clear();
    }
    result_.counters.switchovers += role(source()).timelines.size() - 1;
    check_primary(source());
  }

  void check_primary(size_t site) {
    loaded_ = false;
    wait(kSecond);
    expect("the primary to become idle", [&] { return is_healthy(sites_[site]); });
    if (ok()) clients_.check_no_write_lost(*sites_[site].cluster().node(0));
    if (ok()) check_archive(site);
  }

  // Leases and v2 keys may still expire, so this waits for a moment at which the archive is current.
  void check_archive(size_t site) {
    bucket_.rejects_changes = false;
    start_archiver(site);
    const backup::Location location{bucket_.open(), ""};
    archive::Catalog catalog(*location.store);
    KeyCollector archived;
    const node::Node* primary = nullptr;
    expect("the archive to be current", [&] {
      primary = sites_[site].cluster().node(0);
      if (now() % kSecond != 0 || primary == nullptr || primary->keyspace().applying()) return false;
      archived = {};
      const archive::Recovery latest{{.timeline = role(site).timeline()}};
      const archive::Contents contents = archive::read_contents(catalog, location, "", bucket_.unix_ms()).value();
      return archive::recover(catalog, contents, latest, archived).is_ok() &&
             archived.point.revision == primary->keyspace().revision();
    });
    if (!ok()) return;
    ++result_.counters.archives_checked;
    const mvcc::Keyspace& keyspace = primary->keyspace();
    if (archived.keys.size() != keyspace.stats().keys) return fail("the archive and the primary have different keys");
    for (const auto& [key, revision] : archived.keys)
      if (keyspace.position_at(key, keyspace.revision()).value_or(mvcc::Position()).main != revision)
        fail("the archive has the wrong revision of " + key);
  }

  SeedResult& result_;
  io::sim::Prng prng_;
  const bool disaster_, with_auth_;
  SiteClients clients_;
  std::deque<Site> sites_;
  Bucket bucket_{[this] { return now() / kMillisecond; }};
  std::list<Program> programs_;
  bool loaded_ = false;
  std::optional<size_t> forced_;  // the site that is promoted by force
};

}  // namespace

void run_standby_scenario(uint64_t seed, bool trace, SeedResult& result) { Standbys(seed, trace, result).run(); }

}  // namespace fairlead::sim
