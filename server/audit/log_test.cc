#include "server/audit/log.h"

#include <gtest/gtest.h>

#include <deque>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "server/audit/search.h"
#include "server/io/files.h"
#include "server/io/sim/world.h"

namespace fairlead::audit {
namespace {

// Holds its jobs while it is stalled, like a thread that waits for a disk.
struct StallingWorkers final : io::Workers {
  void run(std::function<void()> work, std::function<void()> done) override {
    held.emplace_back(std::move(work), std::move(done));
    if (!stalled) resume();
  }
  void resume() {
    stalled = false;
    for (auto& [work, done] : std::exchange(held, {})) inner->run(std::move(work), std::move(done));
  }

  io::Workers* inner = nullptr;
  bool stalled = false;
  std::deque<std::pair<std::function<void()>, std::function<void()>>> held;
};

class AuditLog : public testing::Test {
 protected:
  void open(Options options = {}) {
    options.path = "/audit/log";
    workers_.inner = world_.workers;
    log_.emplace(world_, workers_, options);
    run([&] { ASSERT_EQ(log_->open(), Status()); });
  }
  void run(const std::function<void()>& action, io::Nanos time = io::kSecond) {
    sim_.post(host_, action);
    sim_.run_for(time);
  }
  void append(int64_t from, int64_t count, uint64_t timeline = 1) {
    run([&] {
      for (int64_t revision = from; revision < from + count; ++revision) {
        line_.begin(0, "user" + std::to_string(revision), "address", "KV/Put");
        line_.key("put", std::string(1000, 'k'), "");
        line_.changed(revision, timeline);
        log_->append(line_.finish());
      }
    });
  }
  // Returns the lines of all files, oldest first.
  std::vector<nlohmann::json> lines() {
    std::string text;
    run([&] {
      for (int age = kFiles; age >= 0; --age) {
        const auto file =
            io::read_head(*world_.disk, "/audit/log" + (age > 0 ? "." + std::to_string(age) : ""), 33 << 20);
        if (file.is_ok()) text += *file;
      }
    });
    bytes_ = text.size();
    std::vector<nlohmann::json> parsed;
    for (const std::string& line : split(text, '\n'))
      if (!line.empty()) parsed.push_back(nlohmann::json::parse(line, nullptr, false));
    return parsed;
  }
  // Returns the users that have created the revisions. `wanted` has their timelines.
  std::map<int64_t, std::string> find(const std::map<int64_t, uint64_t>& wanted) {
    const auto search = std::make_shared<AuthorSearch>(AuthorSearch{[wanted](int64_t revision) {
                                                                      return wanted.contains(revision)
                                                                                 ? std::optional(wanted.at(revision))
                                                                                 : std::nullopt;
                                                                    },
                                                                    wanted.size()});
    run([&] {
      log_->search([search](std::string_view line) { return search->visit(line); }, kSearchTime,
                   [this](const Status& status) { search_status_ = status; });
    });
    std::map<int64_t, std::string> users;
    for (const auto& [revision, author] : search->found) users[revision] = author.user;
    return users;
  }
  void reject(const std::string& group, int count, io::Nanos then_wait) {
    run(
        [&] {
          for (int i = 0; i < count; ++i) {
            line_.begin(i, group, "address", "KV/Put");
            log_->append_rejection(group, line_.finish());
          }
        },
        then_wait);
  }

  io::sim::SimWorld sim_{1};
  io::sim::HostId host_ = sim_.add_host("10.0.0.1");
  io::World world_ = sim_.start_process(host_);
  StallingWorkers workers_;
  std::optional<Log> log_;
  Line line_;
  size_t bytes_ = 0;
  Status search_status_;
};

TEST_F(AuditLog, AnyKeyStaysOneLineOfJson) {
  line_.begin(1500, "a\"b", "", "KV/Txn");
  line_.key("put", "new\nline,\"changed\":true", "");
  line_.key("delete", "\xff", std::string(5000, 'e'));
  for (int i = 0; i < 100; ++i) line_.key("put", std::string(1000, 'k'), "");
  line_.outcome(Outcome::kUnknown);
  const std::string text(line_.finish());
  EXPECT_EQ(text.find('\n'), text.size() - 1);
  EXPECT_EQ(text.find(kChangedField), std::string::npos);
  const auto line = nlohmann::json::parse(text);
  EXPECT_EQ(line["time"], "1970-01-01T00:00:01.500Z");
  EXPECT_EQ(line["keys"][0]["key"], "new\nline,\"changed\":true");
  EXPECT_EQ(line["keys"][1]["key_base64"], "/w==");
  EXPECT_EQ(line["keys"][1]["range_end_bytes"], 5000);
  EXPECT_EQ(line["keys"].size() + line["keys_omitted"].get<size_t>(), 102U);
}

TEST_F(AuditLog, RotatesWithinItsSize) {
  open({.path = "", .bytes_max = 1 << 20});
  append(1, 3000);
  const auto kept = lines();
  EXPECT_LE(bytes_, 1U << 20);
  EXPECT_GT(bytes_, 800U << 10);
  for (size_t i = 0; i < kept.size(); ++i) ASSERT_EQ(kept[i]["revision"], 3001 - kept.size() + i);
}

TEST_F(AuditLog, FindsAuthorsOnTheirTimeline) {
  open({.path = "", .bytes_max = 24 << 20});
  append(1, 5000);
  append(10, 1, 2);
  std::map<int64_t, uint64_t> all;
  for (int64_t revision = 1; revision <= 5001; ++revision) all[revision] = 1;
  const auto found = find(all);
  EXPECT_EQ(found.size(), 5000U);
  EXPECT_FALSE(found.contains(5001));
  EXPECT_EQ(find({{10, 2}}).at(10), "user10");
  EXPECT_TRUE(find({{11, 2}}).empty());
}

TEST_F(AuditLog, SearchesAreBounded) {
  open();
  append(1, 1);
  workers_.stalled = true;
  for (size_t i = 0; i < kSearchesMax; ++i) find({{1, 1}});
  find({{1, 1}});
  EXPECT_EQ(search_status_.code(), Code::kResourceExhausted);
  const Files files{world_.disk, "/audit/log"};
  run([&] { search_status_ = files.scan("", [] { return true; }, [](std::string_view) { return true; }); });
  EXPECT_EQ(search_status_.code(), Code::kDeadlineExceeded);
}

TEST_F(AuditLog, ALineThatIsWrittenDuringAScanIsVisitedOnce) {
  open();
  const Files files{world_.disk, "/audit/log"};
  std::string visited;
  run([&] {
    ASSERT_EQ(io::write_synced(*world_.disk, "/audit/log", "a\nb\nd\n"), Status());
    search_status_ =
        files.scan("b\nc\n", [] { return false; }, [&](std::string_view line) { return !(visited += line).empty(); });
  });
  EXPECT_EQ(visited, "cbda");
}

TEST_F(AuditLog, ARetryLoopCostsOneLineInEachInterval) {
  open();
  for (int round = 0; round < 30; ++round) reject("retrying", 1000, io::kSecond);
  reject("other", 2, 3 * kSummaryInterval);
  std::map<std::string, int64_t> calls;
  for (const nlohmann::json& line : lines()) calls[line["user"]] += line.value("count", 1);
  EXPECT_EQ(calls, (std::map<std::string, int64_t>{{"other", 2}, {"retrying", 30'000}}));
  const size_t before = lines().size();
  EXPECT_LE(before, kRepeatsLogged + 4 + 2);
  reject("retrying", 5, io::kSecond);
  EXPECT_EQ(lines().size(), before + 5) << "after a pause, each rejection has its line again";
}

TEST_F(AuditLog, GroupsOfRejectionsAreBounded) {
  open();
  for (size_t group = 0; group < 2 * kRepeatGroupsMax; ++group) reject(std::to_string(group), 1, io::kMillisecond);
  sim_.run_for(2 * kSummaryInterval);
  EXPECT_EQ(lines().size(), kRepeatGroupsMax + kRepeatsLogged + 1);
  EXPECT_EQ(log_->stats().summarized_calls, kRepeatGroupsMax - kRepeatsLogged);
}

TEST_F(AuditLog, AFilterByPrefixSelectsKeysAndOverlappingRanges) {
  const auto selects = [&](const std::string& prefix, const std::string& key, const std::string& range_end = "") {
    line_.begin(0, "user", "address", "KV/DeleteRange");
    line_.key("delete", key, range_end);
    LineSearch search({.prefix = prefix}, 1, 1 << 20);
    search.visit(line_.finish());
    return !search.lines().empty();
  };
  EXPECT_TRUE(selects("b/", "b/1") && selects("b/", "a", "c") && selects("b/", "a", std::string(1, '\0')));
  EXPECT_TRUE(selects("\xff\n", "\xff\n1") && selects(std::string(2000, 'k'), std::string(3000, 'k')));
  EXPECT_FALSE(selects("b/", "b") || selects("b/", "a", "b/") || selects("b/", "b0", "c") || selects("\xff", "\xfe"));
}

TEST_F(AuditLog, LosesNothingToAShortFullDisk) {
  open();
  append(1, 10);
  sim_.disk(host_).faults.capacity_bytes = 20 << 10;
  append(11, 100);
  EXPECT_TRUE(log_->is_failing());
  sim_.disk(host_).faults.capacity_bytes = 1 << 30;
  sim_.run_for(2 * io::kSecond);
  EXPECT_FALSE(log_->is_failing());
  const auto all = lines();
  ASSERT_EQ(all.size(), 110U);
  for (size_t i = 0; i < all.size(); ++i) EXPECT_EQ(all[i]["revision"], i + 1);
}

TEST_F(AuditLog, TheNextProcessCountsWhatAFullDiskDidNotTake) {
  open();
  sim_.disk(host_).faults.capacity_bytes = 100;
  append(1, 7);
  log_.reset();
  open();
  EXPECT_TRUE(log_->is_failing());
  log_.reset();
  sim_.disk(host_).faults.capacity_bytes = 1 << 30;
  open();
  EXPECT_FALSE(log_->is_failing());
  EXPECT_EQ(log_->stats().dropped_lines, 7U);
  log_.reset();
  open();
  EXPECT_EQ(log_->stats().dropped_lines, 0U);
  ASSERT_EQ(lines().size(), 1U);
  EXPECT_EQ(lines().front()["dropped_lines"], 7);
}

TEST_F(AuditLog, TheNewestLineOfARevisionWins) {
  open();
  append(1, 2);
  line_.begin(0, "later", "address", "KV/Put");
  line_.changed(1, 1);
  run([&] { log_->append(line_.finish()); });
  EXPECT_EQ(find({{1, 1}}).at(1), "later");
}

TEST_F(AuditLog, CountsWhatAStalledDiskMakesItDrop) {
  open();
  workers_.stalled = true;
  append(1, 1);
  EXPECT_FALSE(log_->is_failing());
  sim_.run_for(kStallTime);
  EXPECT_TRUE(log_->is_failing());
  append(2, 9999);
  EXPECT_LE(log_->buffered_bytes(), kBufferBytesMax);
  run([&] { workers_.resume(); });
  EXPECT_FALSE(log_->is_failing());
  const auto all = lines();
  EXPECT_EQ(all.back()["dropped_lines"], log_->stats().dropped_lines);
  EXPECT_EQ(all.size() - 1 + log_->stats().dropped_lines, 10'000U);
}

TEST_F(AuditLog, ContinuesAfterHalfALine) {
  open();
  run([&] { ASSERT_EQ(io::write_synced(*world_.disk, "/audit/log", R"({"time":)"), Status()); });
  append(1, 1);
  EXPECT_EQ(lines().at(1)["revision"], 1);
}

}  // namespace
}  // namespace fairlead::audit
