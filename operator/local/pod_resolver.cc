// The cluster's DNS, as a library that is preloaded into the programs of pods. A name server would need root for port
// 53, and a mount namespace for resolv.conf; many machines and most containers allow a user neither.
//
// $FAIRLEAD_LOCAL_NAMES is a directory with one file for each name (services.h). Other names go to the C library.
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <resolv.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <string_view>

namespace {

std::string_view without_cluster_domain(std::string_view name) {
  for (const std::string_view suffix : {".", ".cluster.local"}) {
    if (name.ends_with(suffix)) name.remove_suffix(suffix.size());
  }
  return name;
}

bool is_of_cluster(const char* name) { return without_cluster_domain(name).ends_with(".svc"); }

// Applies a pod's DNS search list. Returns the size of the record, or -1.
ssize_t read_record(const char* full_name, void* record, size_t size) {
  const char* directory = std::getenv("FAIRLEAD_LOCAL_NAMES");
  const char* own_domain = std::getenv("FAIRLEAD_LOCAL_SEARCH");
  const std::string_view name = without_cluster_domain(full_name);
  if (directory == nullptr || own_domain == nullptr || name.find('/') != std::string_view::npos) return -1;
  for (const char* domain : {"", own_domain, ".svc"}) {
    char path[PATH_MAX];
    std::snprintf(path, sizeof path, "%s/%.*s%s", directory, static_cast<int>(name.size()), name.data(), domain);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) continue;
    const ssize_t got = read(fd, record, size);
    close(fd);
    return got;
  }
  return -1;
}

}  // namespace

extern "C" int getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found) {
  const auto next = reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  const bool numeric = name == nullptr || (hints != nullptr && (hints->ai_flags & AI_NUMERICHOST) != 0);
  if (numeric) return next(name, service, hints, found);
  char address[INET_ADDRSTRLEN] = {};
  if (read_record(name, address, sizeof address - 1) > 0) return next(address, service, hints, found);
  return is_of_cluster(name) ? EAI_NONAME : next(name, service, hints, found);
}

extern "C" int res_nsearch(res_state state, const char* name, int dns_class, int type, unsigned char* response,
                           int size) noexcept {
  const auto next = reinterpret_cast<decltype(&res_nsearch)>(dlsym(RTLD_NEXT, "res_nsearch"));
  const ssize_t got = type == ns_t_srv ? read_record(name, response, size) : -1;
  if (got > 0) return static_cast<int>(got);
  if (!is_of_cluster(name)) return next(state, name, dns_class, type, response, size);
  state->res_h_errno = HOST_NOT_FOUND;
  return -1;
}
