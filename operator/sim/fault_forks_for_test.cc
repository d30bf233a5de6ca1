#include "operator/sim/fault_forks_for_test.h"

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

#include "base/check.h"

namespace fairlead::apisim {
namespace {

constexpr size_t kReportBytesMax = 4096;  // fits into the pipe buffer
constexpr std::string_view kSame = "\n";  // the report of a duplicate run
constexpr size_t kNumbersMax = size_t{1} << 16;
constexpr size_t kNumbersBytes = kNumbersMax * sizeof(std::atomic<uint64_t>);

std::atomic<uint64_t>* map_numbers() {
  void* shared = ::mmap(nullptr, kNumbersBytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  CHECK(shared != MAP_FAILED, "half a megabyte can be shared");
  return static_cast<std::atomic<uint64_t>*>(shared);
}

}  // namespace

void FaultForks::Unmap::operator()(std::atomic<uint64_t>* hashes) const { ::munmap(hashes, kNumbersBytes); }

FaultForks::FaultForks(int every) : visited_(map_numbers()), every_(every) {}

bool FaultForks::is_first_visit(uint64_t hash) {
  for (size_t i = 0; i < kNumbersMax; ++i) {
    uint64_t there = 0;
    if (visited_[(hash + i) % kNumbersMax].compare_exchange_strong(there, hash)) return true;
    if (there == hash) return false;
  }
  return true;  // The table is full, so duplicates are not detected.
}

std::optional<Fault> FaultForks::choose(const std::vector<Fault>& faults, const char* prefix) {
  if (in_child()) return std::nullopt;
  for (const Fault& fault : faults) {
    if (faults_seen_++ % every_ != 0 || testing::Test::HasFailure()) continue;
    if (children_.size() >= std::max(1u, std::thread::hardware_concurrency())) collect();
    int ends[2];
    EXPECT_EQ(::pipe(ends), 0);
    const pid_t child = ::fork();
    EXPECT_GE(child, 0);
    if (child == 0) {
      ::close(ends[0]);
      pipe_ = ends[1];
      children_.clear();
      return fault;
    }
    ::close(ends[1]);
    children_.push_back({child, ends[0], prefix + fault.to_string()});
  }
  return std::nullopt;
}

void FaultForks::report(const std::string& errors) const {
  const size_t size = std::min(errors.size(), kReportBytesMax);
  ::_exit(::write(pipe_, errors.data(), size) == static_cast<ssize_t>(size) ? 0 : 1);
}

void FaultForks::report_duplicate() const { report(std::string(kSame)); }

void FaultForks::collect() {
  const Child child = children_.front();
  children_.pop_front();
  std::string output(kReportBytesMax, '\0');
  size_t size = 0;
  for (ssize_t n; (n = ::read(child.pipe, output.data() + size, output.size() - size)) > 0;)
    size += static_cast<size_t>(n);
  output.resize(size);
  ::close(child.pipe);
  int status = 0;
  ::waitpid(child.pid, &status, 0);
  if (output == kSame)
    ++duplicates_;
  else if (!output.empty())
    ADD_FAILURE() << "with " << child.fault << ": " << output;
  EXPECT_EQ(status, 0) << "with " << child.fault;
  ++done_;
}

void FaultForks::collect_all() {
  while (!children_.empty()) collect();
}

}  // namespace fairlead::apisim
