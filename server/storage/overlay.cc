#include "server/storage/overlay.h"

#include <algorithm>
#include <utility>

namespace fairlead::storage {

// A file's content, independent of its name: the first size_ bytes of the underlying file, or a modified copy.
class Overlay::Content {
 public:
  explicit Content(std::unique_ptr<io::File> base = nullptr, uint64_t size = 0) : base_(std::move(base)), size_(size) {}

  Result<size_t> read_at(uint64_t offset, std::span<char> into) const {
    std::lock_guard lock(mutex_);
    if (offset >= size_) return size_t{0};
    into = into.first(std::min<uint64_t>(into.size(), size_ - offset));
    if (base_) return base_->read_at(offset, into);
    return own_.copy(into.data(), into.size(), offset);
  }
  Status write_at(uint64_t offset, std::string_view data) {
    std::lock_guard lock(mutex_);
    RETURN_IF_ERROR(copy());
    if (offset + data.size() > size_) own_.resize(size_ = offset + data.size());
    own_.replace(offset, data.size(), data);
    return {};
  }
  Status resize(uint64_t size) {
    std::lock_guard lock(mutex_);
    if (size > size_) RETURN_IF_ERROR(copy());
    size_ = size;
    if (!base_) own_.resize(size);
    return {};
  }
  uint64_t size() const {
    std::lock_guard lock(mutex_);
    return size_;
  }

 private:
  Status copy() {
    if (!base_) return {};
    own_.resize(size_);
    ASSIGN_OR_RETURN(size_t got, base_->read_at(0, own_));
    if (got != size_) return data_loss("a file became shorter while it was read");
    base_ = nullptr;
    return {};
  }

  mutable std::mutex mutex_;
  std::unique_ptr<io::File> base_;
  uint64_t size_;
  std::string own_;
};

class Overlay::Handle final : public io::File {
 public:
  Handle(std::shared_ptr<Content> content, io::Loop& loop) : content_(std::move(content)), loop_(loop) {}
  Result<size_t> read_at(uint64_t offset, std::span<char> into) const override {
    return content_->read_at(offset, into);
  }
  Status write_at(uint64_t offset, std::string_view data) override { return content_->write_at(offset, data); }
  Status sync() override { return {}; }
  Status reserve(uint64_t size) override { return content_->resize(size); }
  Status truncate(uint64_t size) override { return content_->resize(size); }
  Result<uint64_t> size() const override { return content_->size(); }
  void write_durable(uint64_t offset, std::shared_ptr<io::AlignedBuffer> data, size_t size,
                     std::function<void(Status)> done) override {
    loop_.post([done = std::move(done), status = content_->write_at(offset, {data->data(), size})] { done(status); });
  }

 private:
  std::shared_ptr<Content> content_;
  io::Loop& loop_;
};

Result<std::shared_ptr<Overlay::Content>> Overlay::find(const std::string& path) {
  if (auto known = files_.find(path); known != files_.end()) {
    if (!known->second) return not_found("open " + path + ": no such file");
    return known->second;
  }
  ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, base_.open(path, io::OpenMode::kRead));
  ASSIGN_OR_RETURN(uint64_t size, file->size());
  return files_[path] = std::make_shared<Content>(std::move(file), size);
}

Result<std::unique_ptr<io::File>> Overlay::open(const std::string& path, io::OpenMode mode) {
  std::lock_guard lock(mutex_);
  const bool creates = mode == io::OpenMode::kCreate || mode == io::OpenMode::kLog;
  auto known = files_.find(path);
  const bool there = known != files_.end() ? known->second != nullptr : base_.exists(path);
  if (there && mode == io::OpenMode::kCreate) return Status(Code::kAlreadyExists, "open " + path + ": file exists");
  if (!there && creates) files_[path] = std::make_shared<Content>();
  ASSIGN_OR_RETURN(std::shared_ptr<Content> content, find(path));
  return std::unique_ptr<io::File>(new Handle(std::move(content), loop_));
}

Status Overlay::make_dirs(const std::string& path) {
  std::lock_guard lock(mutex_);
  dirs_.insert(path);
  return {};
}

Status Overlay::rename(const std::string& from, const std::string& to) {
  std::lock_guard lock(mutex_);
  ASSIGN_OR_RETURN(files_[to], find(from));
  files_[from] = nullptr;
  return {};
}

Status Overlay::remove(const std::string& path) {
  if (!exists(path)) return not_found("remove " + path + ": no such file");
  std::lock_guard lock(mutex_);
  dirs_.erase(path);
  files_[path] = nullptr;
  return {};
}

bool Overlay::exists(const std::string& path) {
  std::lock_guard lock(mutex_);
  if (dirs_.contains(path)) return true;
  auto known = files_.find(path);
  return known != files_.end() ? known->second != nullptr : base_.exists(path);
}

Result<std::vector<std::string>> Overlay::list(const std::string& path) {
  std::lock_guard lock(mutex_);
  std::set<std::string> names;
  if (!dirs_.contains(path) || base_.exists(path)) {
    ASSIGN_OR_RETURN(std::vector<std::string> present, base_.list(path));
    names.insert(present.begin(), present.end());
  }
  for (const auto& [file, content] : files_) {
    if (file.size() <= path.size() + 1 || !file.starts_with(path + "/")) continue;
    const std::string name = file.substr(path.size() + 1);
    if (name.find('/') != std::string::npos) continue;
    if (content)
      names.insert(name);
    else
      names.erase(name);
  }
  return std::vector<std::string>(names.begin(), names.end());
}

}  // namespace fairlead::storage
