#include "operator/crd/tls.h"

#include <optional>

#include "base/time.h"

namespace fairlead::crd {
namespace {

// "90s", "5m", "24h": as the schema lets them in.
void read_duration(const Reader& in, const char* key, int64_t* out_ms) {
  std::string text;
  in.read(key, &text);
  if (text.empty()) return;
  constexpr int64_t kNanosPerMs = 1'000'000;
  const std::optional<int64_t> nanos = parse_duration(text);
  if (!nanos || *nanos < kNanosPerMs) {
    return in.note(in.child(key) + ": want a time such as 90s, 5m or 24h, got \"" + text + "\"");
  }
  *out_ms = *nanos / kNanosPerMs;
}

std::string duration_text(int64_t ms) {
  for (const auto& [unit, factor] : {std::pair{'h', int64_t{3'600'000}}, std::pair{'m', int64_t{60'000}}}) {
    if (ms % factor == 0) return std::to_string(ms / factor) + unit;
  }
  return std::to_string(ms / 1000) + 's';
}

}  // namespace

void read_tls(const Reader& in, Tls* out) {
  in.read("mode", &out->mode);
  in.read("secretName", &out->secret_name);
  const Reader issuer = in.object("issuerRef");
  issuer.read("name", &out->issuer.name);
  issuer.read("kind", &out->issuer.kind);
  issuer.read("group", &out->issuer.group);
  in.strings("names", &out->names);
  in.read("allowHTTP", &out->allow_http);
  read_duration(in, "lifetime", &out->lifetime_ms);
  read_duration(in, "overlap", &out->overlap_ms);
  const std::string& mode = out->mode;
  if (mode != "Off" && mode != "Auto" && mode != "Secret" && mode != "CertManager") {
    in.note(in.child("mode") + ": want Off, Auto, Secret or CertManager, got \"" + mode + "\"");
  }
  if (mode == "Secret" && out->secret_name.empty()) in.note(in.child("secretName") + ": mode Secret needs it");
  if (mode == "CertManager" && out->issuer.name.empty()) in.note(in.child("issuerRef") + ": mode CertManager needs it");
}

json to_json(const Tls& tls) {
  const Tls defaults;
  json object = {{"mode", tls.mode}};
  put(object, "secretName", tls.secret_name);
  if (!tls.issuer.name.empty()) {
    object["issuerRef"] = {{"name", tls.issuer.name}, {"kind", tls.issuer.kind}, {"group", tls.issuer.group}};
  }
  if (!tls.names.empty()) object["names"] = tls.names;
  if (tls.allow_http) object["allowHTTP"] = true;
  if (tls.lifetime_ms != defaults.lifetime_ms) object["lifetime"] = duration_text(tls.lifetime_ms);
  if (tls.overlap_ms != defaults.overlap_ms) object["overlap"] = duration_text(tls.overlap_ms);
  return object;
}

}  // namespace fairlead::crd
