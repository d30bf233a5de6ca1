#include "operator/local/services.h"

#include "base/text.h"

namespace fairlead::local {
namespace {

std::string ip_of(const Json& pod) { return string_at(pod, {"status", "podIP"}); }
std::string dns_name(const Json& service) {
  return kube::name_of(service) + "." + kube::namespace_of(service) + ".svc";
}

bool selects(const Json& service, const Json& pod) {
  const Json& selector = at(service, {"spec", "selector"});
  for (const auto& label : selector.items()) {
    if (at(pod, {"metadata", "labels", label.key()}) != label.value()) return false;
  }
  return !selector.empty();
}

uint16_t target_port(const Json& port, const Json& pod) {
  const Json& target = at(port, {port.contains("targetPort") ? "targetPort" : "port"});
  for (const Json& container : at(pod, {"spec", "containers"})) {
    if (const int number = port_number(container, target); number != 0) return number;
  }
  return 0;
}

std::string wire_numbers(std::initializer_list<size_t> numbers) {
  std::string bytes;
  for (const size_t number : numbers) bytes += {static_cast<char>(number >> 8), static_cast<char>(number)};
  return bytes;
}

std::string wire_name(const std::string& name) {
  std::string bytes;
  for (const std::string& label : split(name + ".cluster.local.", '.'))
    bytes += static_cast<char>(label.size()) + label;
  return bytes;
}

// RFC 1035, 4.1 and RFC 2782.
std::string srv_response(const std::string& name, const Json& port, const std::map<std::string, ObjectPtr>& hosts) {
  constexpr size_t kResponse = 0x8400, kSrv = 33, kInternet = 1;
  const std::string question = wire_name(name) + wire_numbers({kSrv, kInternet});
  std::string message = wire_numbers({/*ID*/ 0, kResponse, /*questions*/ 1, hosts.size(), 0, 0}) + question;
  for (const auto& [host, pod] : hosts) {
    const std::string data = wire_numbers({/*priority*/ 0, /*weight*/ 1, target_port(port, *pod)}) + wire_name(host);
    message += question + wire_numbers({/*TTL*/ 0, 0, data.size()}) + data;
  }
  return message;
}

void add_headless_records(const Json& service, const std::vector<ObjectPtr>& pods, Files& records) {
  std::map<std::string, ObjectPtr> hosts;
  for (const ObjectPtr& pod : pods) {
    records.emplace(dns_name(service), ip_of(*pod));
    if (string_at(*pod, {"spec", "subdomain"}) != kube::name_of(service)) continue;
    const std::string host = string_at(*pod, {"spec", "hostname"}) + "." + dns_name(service);
    records[host] = ip_of(*pod);
    hosts[host] = pod;
  }
  for (const Json& port : at(service, {"spec", "ports"})) {
    const std::string name = "_" + string_at(port, {"name"}) + "._tcp." + dns_name(service);
    if (!hosts.empty()) records[name] = srv_response(name, port, hosts);
  }
}

void add_routes(const Json& service, const std::vector<ObjectPtr>& pods, Routes& routes) {
  for (const Json& port : at(service, {"spec", "ports"})) {
    auto& endpoints =
        routes[{string_at(service, {"spec", "clusterIP"}), static_cast<uint16_t>(int_at(port, {"port"}))}];
    for (const ObjectPtr& pod : pods) endpoints.push_back({ip_of(*pod), target_port(port, *pod)});
  }
}

}  // namespace

std::vector<ObjectPtr> Services::endpoints_of(const Json& service) const {
  const bool also_unready = bool_at(service, {"spec", "publishNotReadyAddresses"});
  std::vector<ObjectPtr> pods = server_.all(kube::gvr::kPods, kube::namespace_of(service));
  std::erase_if(pods, [&](const ObjectPtr& pod) {
    if (!selects(service, *pod) || !ip_of(*pod).starts_with(node_.network) || has_terminated(*pod)) return true;
    return !also_unready && (!is_ready(*pod) || kube::is_terminating(*pod));
  });
  return pods;
}

Status Services::step() {
  Files records;
  Routes routes;
  Status refused;
  for (const ObjectPtr& service : server_.all(kube::gvr::kServices)) {
    const std::string ip = string_at(*service, {"spec", "clusterIP"});
    if (ip == "None") {
      add_headless_records(*service, endpoints_of(*service), records);
    } else if (ip.starts_with(node_.network + "0.")) {
      records[dns_name(*service)] = ip;
      add_routes(*service, endpoints_of(*service), routes);
    } else {
      refused = invalid_argument("cannot route to Service " + dns_name(*service) + ": its clusterIP is not in " +
                                 node_.network + "0.0/24");
    }
  }
  std::erase_if(records, [](const auto& record) { return !is_file_name(record.first); });
  RETURN_IF_ERROR(sync_files(node_.dns_dir(), records_, records));
  RETURN_IF_ERROR(proxy_.set_routes(routes));
  return refused;
}

}  // namespace fairlead::local
