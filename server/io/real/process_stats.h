// What the operating system says of this process, for the metrics page.
#pragma once

#include <cstdint>
#include <string>

namespace fairlead::io {

struct ProcessStats {
  double cpu_seconds = 0;  // user and system
  uint64_t resident_bytes = 0;
  uint64_t virtual_bytes = 0;
  uint64_t virtual_bytes_max = 0;  // UINT64_MAX: no limit
  uint64_t files_open = 0;
  uint64_t files_max = 0;                                       // open descriptors allowed
  uint64_t memory_max_bytes = 0;                                // of the control group, or the machine's memory
  double start_unix_seconds = 0;                                // of the process
  uint64_t network_received_bytes = 0, network_sent_bytes = 0;  // of all interfaces of the process's network
};

// What cannot be read is 0. Costs a few microseconds.
ProcessStats process_stats();
// Resident memory that no file backs, and which the kernel therefore cannot drop.
uint64_t anonymous_memory_bytes();
// The smallest limit of the process's control group and those above it (cgroups(7), version 2 and 1), or the machine's
// memory. A container sees its own group at the root, whatever its path says.
uint64_t memory_max_bytes();
// The same for what /proc/self/cgroup says and groups that are mounted there.
uint64_t memory_max_bytes(const std::string& own_groups, const std::string& mounted_at, uint64_t machine);
// Connections must leave file descriptors for the data files, and those of clients must also leave some for peers.
struct DescriptorLimits {
  uint64_t clients = 0;   // the most client connections
  uint64_t accepted = 0;  // No listener accepts a connection while this many descriptors are open.
};
DescriptorLimits descriptor_limits();
// How many CPUs the process may use: the smallest of its affinity mask and the CPU quotas of its control groups.
double cpus_max();
double cpus_max(const std::string& own_groups, const std::string& mounted_at, double affinity);

}  // namespace fairlead::io
