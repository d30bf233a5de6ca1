// Prints every cell of the decision tables to testdata/tables. `plan_test --rewrite` writes those files again.
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "operator/plan/data/data_table.h"
#include "operator/plan/pairs/pair_table.h"

namespace fairlead::plan {
namespace {

// The names are in the order of each enumeration.
using Names = std::vector<std::string>;

std::string line(const Names& cells) {
  std::string text;
  for (const std::string& cell : cells)
    text += cell + std::string(std::max<size_t>(cell.size() + 1, 17) - cell.size(), ' ');
  return text.substr(0, text.find_last_not_of(' ') + 1) + "\n";
}

Names operator+(Names a, const Names& b) {
  a.insert(a.end(), b.begin(), b.end());
  return a;
}

void expect_file(const std::string& name, const std::string& actual) {
  const std::string path = "operator/plan/testdata/tables/" + name;
  if (std::ranges::count(testing::internal::GetArgvs(), "--rewrite") != 0) std::ofstream(path) << actual;
  std::ifstream in(path);
  EXPECT_EQ(actual, std::string(std::istreambuf_iterator<char>(in), {}))
      << "read the difference, then run plan_test --rewrite";
}

TEST(Tables, Pairs) {
  const Names owns = {"New",     "Unchecked", "Recreated", "Restorable", "AwaitsCopy", "Empty",
                      "Primary", "Standby",   "TestData",  "Lost",       "Serving"};
  const Names sources = {"Unreachable", "Empty", "EmptyGated", "Primary", "TestData", "Copy", "NoCopy", "Archive"};
  const Names positions = {"", "/Behind", "/Replaced"}, wishes = {"Primary", "Standby", "Confirmed"};
  const Names actions = {"serve",          "follow",           "await primary", "keep role",     "demote",
                         "wait for store", "ask: unreachable", "ask: primary",  "ask: has copy", "ask: test data"};
  std::string text =
      "# What a cluster does, by its state, the user's wish and its source. pairs/pair_table.h explains the names.\n"
      "# A dash marks what is never looked up. A cluster whose position is not shown acts the same in every "
      "position.\n\n" +
      line(Names{"cluster", "wish"} + sources);
  for (size_t own = 0; own < owns.size(); ++own) {
    for (size_t position = 0; position < positions.size(); ++position) {
      std::string rows = "\n";
      bool differs = position == 0;
      for (size_t wish = 0; wish < wishes.size(); ++wish) {
        Names cells = {owns[own] + positions[position], wishes[wish]};
        for (size_t source = 0; source < sources.size(); ++source) {
          PairCase pair{Own(own), Source(source), Position(position), Wish(wish)};
          const PairAction action = decide_pair(pair);
          const bool has_no_position = pair.source < Source::kPrimary || pair.source == Source::kArchive;
          const bool follows_archive = pair.own == Own::kAwaitsCopy || pair.own == Own::kStandby;
          const bool occurs =
              (position == 0 || !has_no_position) && (pair.source != Source::kArchive || follows_archive);
          cells.push_back(occurs ? actions[size_t(action)] : "-");
          pair.position = Position::kCurrent;
          differs |= action != decide_pair(pair);
        }
        rows += line(cells);
      }
      if (differs) text += rows;
    }
  }
  expect_file("pairs.txt", text);
}

TEST(Tables, Data) {
  const Names needs = {"Nothing", "EarlierData", "Bootstrap", "BootstrapDone", "Loss", "LossWithRepair"};
  const Names volumes = {"None", "Changing", "Quorum", "Minority", "SeveralClusters", "Unclaimed"};
  const Names upstreams = {"None", "Primary", "Archive"};
  const Names choices = {"resume", "follow", "restore", "start empty", "wait", "ask: volumes", "ask: restore"};
  std::string text =
      "# Where a cluster gets its data. The last six columns are its retained volumes. data/data_table.h explains the "
      "names.\n\n" +
      line(Names{"need", "upstream", "backups"} + volumes);
  for (size_t need = 0; need < needs.size(); ++need) {
    text += "\n";
    for (size_t upstream = 0; upstream < upstreams.size(); ++upstream) {
      for (const bool has_backups : {false, true}) {
        Names cells = {needs[need], upstreams[upstream], has_backups ? "yes" : "no"};
        for (size_t v = 0; v < volumes.size(); ++v)
          cells.push_back(
              choices[size_t(choose_data({Need(need), RetainedVolumes(v), Upstream(upstream), has_backups}))]);
        text += line(cells);
      }
    }
  }
  expect_file("data.txt", text);
}

}  // namespace
}  // namespace fairlead::plan
