#include "server/io/real/process_stats.h"

#include <dirent.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <sstream>
#include <vector>

namespace fairlead::io {

namespace {

uint64_t count_files() {
  struct stat folder_stat {};  // Linux 6.2 and later have the number here
  if (stat("/proc/self/fd", &folder_stat) == 0 && folder_stat.st_size > 0)
    return static_cast<uint64_t>(folder_stat.st_size);
  DIR* folder = opendir("/proc/self/fd");
  if (!folder) return 0;
  uint64_t count = 0;
  while (const dirent* entry = readdir(folder)) count += entry->d_name[0] != '.';
  closedir(folder);
  return count - 1;  // the folder itself
}

// Seconds since 1970: the machine's start and the ticks from there to the process's.
double start_of_process() {
  double boot = 0;
  if (FILE* f = fopen("/proc/stat", "r")) {
    char line[4096];
    while (fgets(line, sizeof line, f))
      if (sscanf(line, "btime %lf", &boot) == 1) break;
    fclose(f);
  }
  FILE* f = fopen("/proc/self/stat", "r");
  if (!f || boot == 0) return 0;
  char line[1024];
  size_t n = fread(line, 1, sizeof line - 1, f);
  fclose(f);
  line[n] = '\0';
  const char* field = strrchr(line, ')');  // the name before it may hold anything
  for (int skip = 0; field && skip < 20; ++skip) field = strchr(field + 1, ' ');
  return field ? boot + static_cast<double>(strtoull(field, nullptr, 10)) / static_cast<double>(sysconf(_SC_CLK_TCK))
               : 0;
}

void read_network(ProcessStats& out) {
  FILE* f = fopen("/proc/self/net/netstat", "r");
  if (!f) return;
  // Pairs of lines: names, then numbers. IpExt has the bytes of all interfaces, the loopback included.
  char names[8192], numbers[8192];
  while (fgets(names, sizeof names, f) && fgets(numbers, sizeof numbers, f)) {
    if (strncmp(names, "IpExt:", 6) != 0) continue;
    char *name_next = nullptr, *number_next = nullptr;
    char* name = strtok_r(names, " \n", &name_next);
    char* number = strtok_r(numbers, " \n", &number_next);
    for (; name && number;
         name = strtok_r(nullptr, " \n", &name_next), number = strtok_r(nullptr, " \n", &number_next)) {
      if (strcmp(name, "InOctets") == 0) out.network_received_bytes = strtoull(number, nullptr, 10);
      if (strcmp(name, "OutOctets") == 0) out.network_sent_bytes = strtoull(number, nullptr, 10);
    }
  }
  fclose(f);
}

// The first number of a file; 0 where there is none ("max").
uint64_t read_number(const char* path) {
  unsigned long long value = 0;
  if (FILE* f = fopen(path, "r")) {
    if (fscanf(f, "%llu", &value) != 1) value = 0;
    fclose(f);
  }
  return value;
}

// The directories of the process's control groups for one controller, and those above them.
std::vector<std::string> group_directories(const std::string& own_groups, const std::string& mounted_at,
                                           const std::string& controller) {
  std::vector<std::string> directories;
  std::istringstream lines(own_groups);
  for (std::string line; std::getline(lines, line);) {  // "NUMBER:CONTROLLERS:PATH"
    size_t first = line.find(':'), second = line.find(':', first + 1);
    if (second == std::string::npos) continue;
    std::string controllers = "," + line.substr(first + 1, second - first - 1) + ",", path = line.substr(second + 1);
    bool version2 = controllers == ",,";
    if (!version2 && controllers.find("," + controller + ",") == std::string::npos) continue;
    std::string top = mounted_at + (version2 ? "" : "/" + controller);
    while (true) {
      while (path.ends_with('/')) path.pop_back();
      directories.push_back(top + path);
      if (path.empty()) break;
      path.resize(path.rfind('/') == std::string::npos ? 0 : path.rfind('/'));
    }
  }
  return directories;
}

std::string read_own_groups() {
  std::ifstream file("/proc/self/cgroup");
  return {std::istreambuf_iterator<char>(file), {}};
}

}  // namespace

double cpus_max(const std::string& own_groups, const std::string& mounted_at, double affinity) {
  double smallest = affinity;
  for (const std::string& directory : group_directories(own_groups, mounted_at, "cpu")) {
    double quota = 0, period = 0;  // Without a limit the quota is "max" in version 2, and -1 in version 1.
    if (!(std::ifstream(directory + "/cpu.max") >> quota >> period)) {
      std::ifstream(directory + "/cpu.cfs_quota_us") >> quota;
      std::ifstream(directory + "/cpu.cfs_period_us") >> period;
    }
    if (quota > 0 && period > 0) smallest = std::min(smallest, quota / period);
  }
  return smallest;
}

double cpus_max() {
  cpu_set_t set;
  const long affinity = sched_getaffinity(0, sizeof set, &set) == 0 ? CPU_COUNT(&set) : sysconf(_SC_NPROCESSORS_ONLN);
  return cpus_max(read_own_groups(), "/sys/fs/cgroup", static_cast<double>(affinity));
}

uint64_t memory_max_bytes(const std::string& own_groups, const std::string& mounted_at, uint64_t machine) {
  uint64_t smallest = machine;
  for (const std::string& directory : group_directories(own_groups, mounted_at, "memory")) {
    for (const char* file : {"/memory.max", "/memory.high", "/memory.limit_in_bytes"})
      if (uint64_t limit = read_number((directory + file).c_str()); limit > 0) smallest = std::min(smallest, limit);
  }
  return smallest;
}

DescriptorLimits descriptor_limits() {
  constexpr uint64_t kReserveMax = 4096;
  rlimit limit{};
  const uint64_t all =
      getrlimit(RLIMIT_NOFILE, &limit) == 0 ? std::min<uint64_t>(limit.rlim_cur, INT32_MAX) : INT32_MAX;
  const uint64_t reserve = std::min(all / 4, kReserveMax);
  return {.clients = all - reserve, .accepted = all - reserve / 2};
}

uint64_t memory_max_bytes() {
  auto page_bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return memory_max_bytes(read_own_groups(), "/sys/fs/cgroup",
                          static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * page_bytes);
}

uint64_t anonymous_memory_bytes() {
  uint64_t pages = 0, resident = 0, shared = 0;
  std::ifstream("/proc/self/statm") >> pages >> resident >> shared;
  return (resident - shared) * static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
}

ProcessStats process_stats() {
  ProcessStats out;
  rusage usage{};
  if (getrusage(RUSAGE_SELF, &usage) == 0) {
    auto seconds = [](const timeval& t) {
      return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_usec) / 1e6;
    };
    out.cpu_seconds = seconds(usage.ru_utime) + seconds(usage.ru_stime);
  }
  auto page_bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  if (FILE* f = fopen("/proc/self/statm", "r")) {
    unsigned long long pages = 0, resident = 0;
    if (fscanf(f, "%llu %llu", &pages, &resident) == 2) {
      out.virtual_bytes = pages * page_bytes;
      out.resident_bytes = resident * page_bytes;
    }
    fclose(f);
  }
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) == 0) out.files_max = limit.rlim_cur;
  if (getrlimit(RLIMIT_AS, &limit) == 0) out.virtual_bytes_max = limit.rlim_cur;
  out.memory_max_bytes = memory_max_bytes();
  out.files_open = count_files();
  static const double start = start_of_process();
  out.start_unix_seconds = start;
  read_network(out);
  return out;
}

}  // namespace fairlead::io
