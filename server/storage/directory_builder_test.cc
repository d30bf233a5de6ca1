#include "server/storage/directory_builder.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <utility>

#include "base/codec.h"

namespace fairlead::storage {
namespace {

// The keys repeat, are prefixes of each other and contain the byte that the sort uses for padding.
TEST(DirectoryBuilder, SortsByKeyAndThenByRevision) {
  std::mt19937_64 random(1);
  for (size_t count : {0u, 1u, 2u, 50u, 20000u}) {
    DirectoryBuilder directory;
    std::vector<std::pair<std::string, uint64_t>> expected, sorted;
    for (uint64_t i = 0; i < count; ++i) {
      std::string key(random() % 30, 'k');
      for (size_t left = random() % 10; left > 0; --left) key.push_back("\0\1\xff"[random() % 3]);
      mvcc::KeyRecord record;
      record.key = key;
      record.position.main = static_cast<int64_t>(100 + i);
      directory.add(record, 100);
      expected.emplace_back(key, i);
    }
    std::sort(expected.begin(), expected.end());
    directory.sort();
    for (size_t i = 0; i < directory.size(); ++i)
      sorted.emplace_back(directory[i].key, Reader(directory[i].fields.substr(1)).varint());
    EXPECT_EQ(sorted, expected);
  }
}

}  // namespace
}  // namespace fairlead::storage
