#include "operator/crd/bootstrap.h"

#include "operator/plan/discovery_url.h"

namespace fairlead::crd {
namespace {

constexpr const char* kOneWayToMeet = ": want one of url, endpoints and embedded: true";

void check(const Reader& in, const Bootstrap& b) {
  if (b.mode != "Static" && b.mode != "Discovery" && b.mode != "DNSSRV" && b.mode != "JoinExisting" &&
      b.mode != "Restore") {
    in.note(in.child("mode") + ": want Static, Discovery, DNSSRV, JoinExisting or Restore, got \"" + b.mode + "\"");
  }
  if (b.mode == "JoinExisting" && b.endpoints.empty()) {
    in.note(in.child("joinExisting.endpoints") + ": want the client URLs of the running members, got nothing");
  }
  if (b.mode == "Discovery" && b.endpoints.empty() != b.embedded) in.note(in.child("discovery") + kOneWayToMeet);
}

// After the other fields of `discovery`.
void read_url(const Reader& in, Bootstrap* out) {
  std::string url;
  in.object("discovery").read("url", &url);
  if (plan::is_discovery_url(out->token)) in.note(in.child("discovery.token") + ": want no URL; that is the field url");
  if (url.empty()) return;
  if (!out->endpoints.empty() || !out->token.empty()) in.note(in.child("discovery") + kOneWayToMeet);
  if (!plan::is_discovery_url(url))
    in.note(in.child("discovery.url") + ": want http://HOST/TOKEN or https://HOST/TOKEN");
  out->endpoints = {url};
  out->token = url;
}

}  // namespace

void read_bootstrap(const Reader& in, Bootstrap* out) {
  in.read("mode", &out->mode);
  const Reader discovery = in.object("discovery");
  discovery.strings("endpoints", &out->endpoints);
  in.object("joinExisting").strings("endpoints", &out->endpoints);
  discovery.read("token", &out->token);
  discovery.read("embedded", &out->embedded);
  read_url(in, out);
  const Reader dns = in.object("dnsSRV");
  dns.read("domain", &out->domain);
  dns.read("serviceName", &out->service_name);
  in.read("clusterDomain", &out->cluster_domain);
  check(in, *out);
}

json to_json(const Bootstrap& b) {
  json object = {{"mode", b.mode}};
  if (b.mode == "Static") object["static"] = json::object();
  if (b.mode == "Discovery" && plan::is_discovery_url(b.token)) {
    object["discovery"]["url"] = b.token;
  } else if (b.mode == "Discovery") {
    json& discovery = object["discovery"] = json::object();
    if (!b.endpoints.empty()) discovery["endpoints"] = b.endpoints;
    if (b.embedded) discovery["embedded"] = true;
    put(discovery, "token", b.token);
  }
  if (b.mode == "JoinExisting") object["joinExisting"]["endpoints"] = b.endpoints;
  if (b.mode == "DNSSRV") {
    json& dns = object["dnsSRV"] = json::object();
    put(dns, "domain", b.domain);
    put(dns, "serviceName", b.service_name);
  }
  put(object, "clusterDomain", b.cluster_domain);
  return object;
}

}  // namespace fairlead::crd
