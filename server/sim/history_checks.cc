#include "server/sim/history_checks.h"

#include <algorithm>

#include "base/point_in_time.h"
#include "base/text.h"

namespace fairlead::sim {

using archive::Contents;
using archive::Generation;
using Restored = HistoryWorld::Restored;

namespace {

bool is_from(const Restored& restored, const ModelCluster& history) {
  return restored.revision <= history.revision() && restored.writes == history.writes_until(restored.revision);
}

// Returns the words of each choice that a refusal lists after this text.
std::vector<std::vector<std::string>> choices_after(const Status& refusal, std::string_view text) {
  const size_t at = refusal.message().find(text);
  if (at == std::string_view::npos) return {};
  const std::vector<std::string> lines = split(std::string(refusal.message().substr(at)), '\n');
  std::vector<std::vector<std::string>> choices;
  for (size_t i = 1; i < lines.size() && lines[i].starts_with("  "); ++i)
    choices.push_back(split(replace_all(lines[i].substr(2), ",", ""), ' '));
  return choices;
}

}  // namespace

bool HistoryChecker::expect_point(const Restored& restored, const ModelCluster& history, const std::string& what) {
  ++counters_.restores_checked;
  if (is_from(restored, history)) return true;
  if (std::ranges::none_of(truth_.twins, [&](const ModelCluster* twin) { return is_from(restored, *twin); }))
    world_.fail(what + " returned revision " + std::to_string(restored.revision) + " of another history");
  return false;
}

int64_t HistoryChecker::stored_write() {
  const ModelCluster::Writes writes = truth_.intended->writes_until(truth_.stored_revision);
  return writes.empty() ? 1 : writes[prng_.below(writes.size())].revision;
}

void HistoryChecker::check_store() {
  const Contents contents = world_.contents();
  check_latest(contents);
  if (const auto restored = world_.restore(contents, {{.revision = stored_write()}}); restored.is_ok())
    expect_point(*restored, *truth_.intended, "a restore to a revision");
  if (const ModelCluster::Writes own = truth_.production->writes_until(INT64_MAX); !own.empty()) {
    const archive::Recovery rollback{
        {.revision = own[prng_.below(own.size())].revision}, {}, truth_.production->ancestry()};
    if (const auto restored = world_.restore(contents, rollback); restored.is_ok())
      expect_point(*restored, *truth_.production, "a rollback");
  }
  check_time(contents);
  if (!contents.archive.generations.empty())
    check_listing(contents, contents.generation(prng_.below(contents.archive.generations.size())));
}

void HistoryChecker::expect_refusal(const std::string& why) {
  if (world_.restore(world_.contents(), {}).is_ok()) world_.fail("the default restore did not ask, although " + why);
}

void HistoryChecker::check_latest(const Contents& contents) {
  const Result<Restored> restored = world_.restore(contents, {{.skip_damaged = prng_.chance(0.5)}});
  if (restored.is_ok() && truth_.has_unrelated_data)
    return world_.fail("the default restore did not ask, although an unrelated cluster has data");
  if (restored.is_ok()) return expect_latest(*restored, "the default restore");
  ++counters_.restores_refused;
  if (!truth_.may_refuse && !truth_.has_empty_rival && !truth_.has_unrelated_data)
    return world_.fail("the default restore was refused: " + restored.status().to_string());
  if (world_.bucket.unreadable.empty()) follow_advice_on_latest(contents, restored.status());
}

void HistoryChecker::expect_latest(const Restored& restored, const std::string& what) {
  ++counters_.restores_checked;
  const std::string returned = what + " returned revision " + std::to_string(restored.revision);
  if (!is_from(restored, *truth_.intended)) return world_.fail(returned + " of another history");
  if (restored.writes.size() < truth_.intended->writes_until(truth_.stored_revision).size())
    world_.fail(returned + ", although revision " + std::to_string(truth_.stored_revision) + " was stored");
}

// The administrator knows production's timeline. Among URLs, it has the last one, or, if the dates are wrong, the highest
// revision.
void HistoryChecker::follow_advice_on_latest(const Contents& contents, Status refusal) {
  uint64_t timeline = truth_.intended_timeline;
  Result<Restored> restored = std::move(refusal);
  // The backup of a drill may have announced a switchover, before the new primary has a backup of its own.
  for (const uint64_t known : {truth_.intended_timeline, truth_.production->timeline()}) {
    const auto is_known = [&](const std::vector<std::string>& words) { return words[0] == hex(known); };
    if (std::ranges::any_of(choices_after(restored.status(), "--timeline"), is_known))
      restored = world_.restore(contents, {{.timeline = timeline = known}});
  }
  if (const auto urls = choices_after(restored.status(), "pass the URL of one of these"); !urls.empty()) {
    if (!truth_.twins.empty() && truth_.twins[0]->timeline() != timeline) return;  // Only an ancestor has backups.
    const auto revision = [](const std::vector<std::string>& words) { return std::stoll(words[2]); };
    restored = world_.restore_url((truth_.clock_was_wrong ? std::ranges::max(urls, {}, revision) : urls.back())[0]);
  }
  if (restored.is_ok()) return expect_latest(*restored, "the restore that a refusal advised");
  world_.fail("the advice does not lead to the data: " + restored.status().to_string());
}

// Retention removes the evidence of which cluster was in service at a time.
void HistoryChecker::check_time(const Contents& contents) {
  if (truth_.clock_was_wrong || truth_.pruned) return;
  const int64_t near_ms =
      std::next(truth_.written_at.begin(), prng_.between(0, std::ssize(truth_.written_at) - 1))->second;
  const int64_t time_ms = std::clamp(near_ms + prng_.between(-3000, 3000), kUnixStartMs, world_.bucket.unix_ms());
  const Result<Restored> restored = world_.restore(contents, {{.time_ms = time_ms}});
  const auto era = std::ranges::upper_bound(truth_.eras, time_ms, {}, &std::pair<int64_t, ModelCluster*>::first);
  if (restored.is_ok())
    expect_point(*restored, *std::prev(era)->second, "a restore to a time");
  else if (world_.bucket.unreadable.empty())
    follow_advice_on_time(restored.status(), time_ms, *std::prev(era)->second);
}

// A single choice is taken without thought. Among several, the administrator knows the timeline.
void HistoryChecker::follow_advice_on_time(const Status& refusal, int64_t time_ms, const ModelCluster& history) {
  std::vector<std::vector<std::string>> choices = choices_after(refusal, "the last point before it");
  if (choices.size() > 1)
    std::erase_if(choices, [&](const auto& words) { return words.back() != hex(history.timeline()); });
  if (choices.empty()) return;
  const std::vector<std::string>& words = choices[0];
  archive::Goal goal;
  if (words[1] == "--to-time") goal.time_ms = parse_point_in_time(words[2], 0);
  if (words[1] == "--to-rev") goal.revision = parse_integer<int64_t>(words[2]);
  const Result<Restored> restored = world_.restore_url(words[0], goal);
  if (!restored.is_ok()) return world_.fail("the advised point cannot be restored: " + restored.status().to_string());
  expect_point(*restored, history, "the restore of an advised point");
  if (!restored->writes.empty() && truth_.written_at.at(restored->writes.back().value) > time_ms)
    world_.fail("the advised point has a write from after the requested time");
}

void HistoryChecker::check_listing(const Contents& contents, const Generation& g) {
  const std::vector<Generation>& all = contents.archive.generations;
  if (g.base() == nullptr || !world_.bucket.unreadable.empty() || !truth_.twins.empty()) return;
  if (truth_.was_copied && truth_.clock_was_wrong) return;  // Together they look like a reverted disk.
  const int64_t revision = prng_.between(g.first_revision(), g.last_revision());
  const Result<Restored> restored = world_.restore(contents, {{.revision = revision, .timeline = g.timeline}});
  if (!restored.is_ok() || restored->revision != revision)
    return world_.fail("revision " + std::to_string(revision) + " is listed, but: " + restored.status().to_string());
  if (std::ranges::any_of(all, [&](const Generation& other) { return archive::handover_to(contents, other).is_gap; }))
    return;
  // Without a gap, every write after the first one that can be restored can be restored too.
  bool began = false;
  for (const ModelCluster::Write& write : restored->writes) {
    const bool restorable = world_.restore(contents, {{.revision = write.revision, .timeline = g.timeline}}).is_ok();
    if (began && !restorable)
      return world_.fail("revision " + std::to_string(write.revision) + " cannot be restored, and no gap is listed");
    began = restorable;
  }
}

}  // namespace fairlead::sim
