#include "base/bytes.h"

#include <cstdlib>
#include <cstring>
#include <memory>
#include <new>

#include "base/check.h"

namespace fairlead {
namespace {

std::string* string_at(char* memory) { return std::launder(reinterpret_cast<std::string*>(memory)); }

}  // namespace

Bytes::Block* Bytes::allocate(size_t capacity) {
  void* memory = std::allocator<char>().allocate(sizeof(Block) + capacity);
  auto* block = new (memory) Block;
  block->capacity = capacity;
  return block;
}

void Bytes::unref(Block* block) {
  // No other thread can add a reference while this is the only one, so the atomic decrement can be skipped.
  if (block->refs.load(std::memory_order_acquire) != 1 && block->refs.fetch_sub(1, std::memory_order_acq_rel) != 1)
    return;
  if (block->holds_string) std::destroy_at(string_at(chars(block)));
  std::allocator<char>().deallocate(reinterpret_cast<char*>(block), sizeof(Block) + block->capacity);
}

Bytes Bytes::copy(std::string_view s) {
  if (s.empty()) return {};
  Block* block = allocate(s.size());
  std::memcpy(chars(block), s.data(), s.size());
  return {block, chars(block), s.size()};
}

Bytes Bytes::take(std::string s) {
  if (s.empty()) return {};
  Block* block = allocate(sizeof(std::string));
  block->holds_string = true;
  const auto* owned = new (chars(block)) std::string(std::move(s));
  return {block, owned->data(), owned->size()};
}

Bytes Bytes::literal(std::string_view s) { return {nullptr, s.data(), s.size()}; }

Bytes Bytes::slice_of(std::string_view part) const {
  if (part.empty()) return {};
  CHECK(part.data() >= data_ && part.data() + part.size() <= data_ + size_);
  return slice(static_cast<size_t>(part.data() - data_), part.size());
}

size_t Bytes::block_size() const {
  if (!block_) return size_;
  return sizeof(Block) + block_->capacity + (block_->holds_string ? string_at(chars(block_))->capacity() : 0);
}

BytesBuilder::BytesBuilder(size_t capacity) : block_(Bytes::allocate(capacity)), capacity_(capacity) {}

BytesBuilder::~BytesBuilder() {
  if (block_) Bytes(block_, nullptr, 0);  // takes the reference and drops it
}

Bytes BytesBuilder::finish(size_t size) && {
  CHECK(block_ && size <= capacity_);
  Bytes::Block* block = std::exchange(block_, nullptr);
  return {block, Bytes::chars(block), size};
}

}  // namespace fairlead
