#include "operator/kubectl/tar.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>
#include <utility>

namespace fairlead::kubectl {

namespace {

constexpr size_t kBlockBytes = 512;
constexpr size_t kNameBytes = 100;

std::string octal(uint64_t value, size_t width) {
  std::string field(width, '\0');
  for (size_t i = width - 1; i-- > 0; value /= 8) field[i] = static_cast<char>('0' + value % 8);
  return field;
}

std::string header(const std::string& name, size_t size, char type) {
  std::string block = name;
  block.resize(kNameBytes);
  block += octal(0644, 8) + octal(0, 8) + octal(0, 8);  // mode, user, group
  block += octal(size, 12) + octal(std::time(nullptr), 12);
  const size_t checksum_at = block.size();
  block += std::string(8, ' ') + type + std::string(kNameBytes, '\0') + "ustar" + '\0' + "00";
  uint64_t checksum = 0;
  for (const unsigned char byte : block) checksum += byte;
  return block.replace(checksum_at, 7, octal(checksum, 7));
}

// The length in front counts its own digits.
std::string path_record(const std::string& name) {
  const std::string rest = " path=" + name + "\n";
  size_t length = rest.size();
  while (length != rest.size() + std::to_string(length).size()) length++;
  return std::to_string(length) + rest;
}

}  // namespace

TarWriter::~TarWriter() {
  if (file_ == nullptr) return;
  gzclose(file_);
  ::unlink(path_.c_str());
}

Status TarWriter::create(const std::string& path) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return io_error("cannot create " + path, errno);
  path_ = path;
  file_ = gzdopen(fd, "wb");
  CHECK(file_ != nullptr, "out of memory");
  return {};
}

void TarWriter::write_padded(std::string_view data) {
  const std::string padding((kBlockBytes - data.size() % kBlockBytes) % kBlockBytes, '\0');
  for (const std::string_view part : {data, std::string_view(padding)}) {
    if (error_.is_ok() && gzfwrite(part.data(), 1, part.size(), file_) != part.size())
      error_ = io_error("cannot write " + path_, errno);
  }
}

void TarWriter::add(const std::string& name, std::string_view content) {
  if (name.size() > kNameBytes) {
    const std::string record = path_record(name);
    write_padded(header("PaxHeader", record.size(), 'x'));
    write_padded(record);
  }
  write_padded(header(name, content.size(), '0'));
  write_padded(content);
}

Status TarWriter::finish() {
  write_padded(std::string(2 * kBlockBytes, '\0'));
  if (gzclose(std::exchange(file_, nullptr)) != Z_OK && error_.is_ok())
    error_ = io_error("cannot write " + path_, errno);
  if (!error_.is_ok()) ::unlink(path_.c_str());
  return error_;
}

}  // namespace fairlead::kubectl
