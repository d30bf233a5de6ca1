#include "base/crc32c.h"

#include <array>
#include <cstring>

#ifdef __SSE4_2__
#include <nmmintrin.h>
#define FAIRLEAD_CRC32C_BYTE _mm_crc32_u8
#define FAIRLEAD_CRC32C_WORD _mm_crc32_u64
#elif defined(__ARM_FEATURE_CRC32)
#include <arm_acle.h>
#define FAIRLEAD_CRC32C_BYTE __crc32cb
#define FAIRLEAD_CRC32C_WORD __crc32cd
#endif

namespace fairlead {
namespace {

constexpr std::array<uint32_t, 256> make_table() {
  std::array<uint32_t, 256> table{};
  for (uint32_t i = 0; i < 256; ++i) {
    uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) ? 0x82F63B78u : 0);
    table[i] = crc;
  }
  return table;
}
constexpr auto kTable = make_table();

#ifdef FAIRLEAD_CRC32C_WORD
// The instruction takes three cycles, and one can begin in each. So three lanes are computed side by side.
constexpr size_t kLaneBytes = 256;

// A lane of zeroes changes the register by a linear function. This is its value for each byte of the register.
constexpr std::array<std::array<uint32_t, 256>, 4> make_lane_tables() {
  std::array<std::array<uint32_t, 256>, 4> tables{};
  for (size_t bit = 0; bit < 32; ++bit) {
    uint32_t crc = 1u << bit;
    for (size_t i = 0; i < kLaneBytes; ++i) crc = kTable[crc & 0xff] ^ (crc >> 8);
    const size_t mask = size_t{1} << bit % 8;
    for (size_t lower = 0; lower < mask; ++lower) tables[bit / 8][mask | lower] = tables[bit / 8][lower] ^ crc;
  }
  return tables;
}
constexpr auto kLaneTables = make_lane_tables();

uint64_t skip_lane(uint64_t crc) {
  return kLaneTables[0][crc & 0xff] ^ kLaneTables[1][(crc >> 8) & 0xff] ^ kLaneTables[2][(crc >> 16) & 0xff] ^
         kLaneTables[3][(crc >> 24) & 0xff];
}

uint64_t add_word(uint64_t crc, const char* at) {
  uint64_t word;
  std::memcpy(&word, at, sizeof word);
  return FAIRLEAD_CRC32C_WORD(crc, word);
}
#endif

}  // namespace

namespace crc32c_internal {
uint32_t extend_portable(uint32_t seed, std::string_view data) {
  uint32_t crc = ~seed;
  for (unsigned char c : data) crc = kTable[(crc ^ c) & 0xff] ^ (crc >> 8);
  return ~crc;
}
}  // namespace crc32c_internal

uint32_t crc32c_extend(uint32_t seed, std::string_view data) {
#ifdef FAIRLEAD_CRC32C_WORD
  const char* p = data.data();
  size_t n = data.size();
  uint64_t crc = static_cast<uint32_t>(~seed);
  for (; n >= 3 * kLaneBytes; n -= 3 * kLaneBytes, p += 3 * kLaneBytes) {
    uint64_t second = 0, third = 0;
    for (size_t i = 0; i < kLaneBytes; i += 8) {
      crc = add_word(crc, p + i);
      second = add_word(second, p + kLaneBytes + i);
      third = add_word(third, p + 2 * kLaneBytes + i);
    }
    crc = skip_lane(skip_lane(crc) ^ second) ^ third;
  }
  for (; n >= 8; n -= 8, p += 8) crc = add_word(crc, p);
  auto crc32 = static_cast<uint32_t>(crc);
  for (; n > 0; --n, ++p) crc32 = FAIRLEAD_CRC32C_BYTE(crc32, static_cast<unsigned char>(*p));
  return ~crc32;
#else
  return crc32c_internal::extend_portable(seed, data);
#endif
}

}  // namespace fairlead
