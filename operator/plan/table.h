// A cell of a decision table: the values of one input that a row applies to. The first row that applies decides.
#pragma once

#include <cstdint>
#include <initializer_list>

namespace fairlead::plan {

struct AnyValue {};
inline constexpr AnyValue kAny;

template <typename Enum>
class OneOf {
 public:
  constexpr OneOf(AnyValue) : bits_(UINT32_MAX) {}    // NOLINT(google-explicit-constructor)
  constexpr OneOf(Enum value) : bits_(bit(value)) {}  // NOLINT(google-explicit-constructor)
  constexpr OneOf(std::initializer_list<OneOf> values) {
    for (const OneOf value : values) bits_ |= value.bits_;
  }
  constexpr bool has(Enum value) const { return (bits_ & bit(value)) != 0; }

 private:
  static constexpr uint32_t bit(Enum value) { return uint32_t{1} << static_cast<uint32_t>(value); }

  uint32_t bits_ = 0;
};

}  // namespace fairlead::plan
