// --discovery-srv: endpoints from DNS SRV records, _etcd-client-ssl._tcp and _etcd-client._tcp of a domain.

#include <algorithm>
#include <cstdio>

#include "base/dns/srv.h"
#include "ctl/cli/exit.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {
namespace {

// "scheme://host:port" for each record, best priority first. False: the name has none.
bool look_up(const std::string& name, const std::string& scheme, std::vector<std::string>& out) {
  Result<std::vector<dns::SrvRecord>> records = dns::look_up_srv(name);
  if (!records.is_ok()) return false;
  std::ranges::stable_sort(*records, {}, &dns::SrvRecord::priority);
  for (const dns::SrvRecord& record : *records)
    out.push_back(scheme + "://" + record.target + ":" + std::to_string(record.port));
  return !records->empty();
}

}  // namespace

std::vector<std::string> discover_endpoints(const std::string& domain, const std::string& service, bool insecure) {
  std::string suffix = service.empty() ? "" : "-" + service;
  std::vector<std::string> all;
  bool any = look_up("_etcd-client-ssl" + suffix + "._tcp." + domain, "https", all);
  any |= look_up("_etcd-client" + suffix + "._tcp." + domain, "http", all);
  if (!any) fail(kExitError, "error querying DNS SRV records for _etcd-client" + suffix + " of " + domain);
  if (insecure) return all;
  std::vector<std::string> secure;
  for (const std::string& endpoint : all) {
    if (endpoint.starts_with("http://"))
      fprintf(stderr, "ignoring discovered insecure endpoint \"%s\"\n", endpoint.c_str());
    else
      secure.push_back(endpoint);
  }
  return secure;
}

}  // namespace fairlead::ctl
