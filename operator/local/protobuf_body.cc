#include "operator/local/protobuf_body.h"

#include <map>

#include "base/proto_message.h"
#include "base/text.h"

namespace fairlead::local {
namespace {

// Field numbers, from generated.proto of k8s.io/apimachinery and k8s.io/api.
constexpr int kTypeMeta = 1, kRaw = 2;                                                        // runtime.Unknown
constexpr int kKind = 2;                                                                      // TypeMeta
constexpr int kMetadata = 1, kData = 2, kSecretType = 3, kBinaryData = 3;                     // Secret, ConfigMap
constexpr int kName = 1, kGenerateName = 2, kNamespace = 3, kLabels = 11, kAnnotations = 12;  // ObjectMeta
constexpr int kKey = 1, kValue = 2;                                                           // an entry of a map

using Message = std::multimap<uint64_t, std::string_view>;  // by field number; without those that are empty or 0

Status unsupported() {
  return invalid_argument(
      "local mode reads Protobuf only from `kubectl create secret`, `configmap` and `namespace`: "
      "send JSON, as `kubectl apply` does");
}

// A field that is not in `known` is an error, because its value would be lost.
Result<Message> parse(std::string_view bytes, std::initializer_list<uint64_t> known) {
  Message message;
  bool supported = true;
  const bool valid = for_each_field(bytes, [&](const ProtoField& f) {
    if (f.varint == 0 && f.bytes.empty()) return;
    supported = supported && f.is_bytes && std::count(known.begin(), known.end(), f.number) != 0;
    message.emplace(f.number, f.bytes);
  });
  if (!valid || !supported) return unsupported();
  return message;
}

std::string_view field(const Message& message, int number) {
  return message.contains(number) ? message.find(number)->second : "";
}

Status read_map(const Message& message, int number, bool binary, Json& parent, const char* name) {
  for (auto [it, end] = message.equal_range(number); it != end; ++it) {
    ASSIGN_OR_RETURN(const Message entry, parse(it->second, {kKey, kValue}));
    const std::string_view value = field(entry, kValue);
    parent[name][valid_utf8(field(entry, kKey))] = binary ? base64(value) : valid_utf8(value);
  }
  return {};
}

Result<Json> read_metadata(std::string_view bytes) {
  ASSIGN_OR_RETURN(const Message message, parse(bytes, {kName, kGenerateName, kNamespace, kLabels, kAnnotations}));
  Json metadata = Json::object();
  for (const auto& [number, name] :
       {std::pair{kName, "name"}, {kGenerateName, "generateName"}, {kNamespace, "namespace"}}) {
    if (message.contains(number)) metadata[name] = valid_utf8(field(message, number));
  }
  RETURN_IF_ERROR(read_map(message, kLabels, false, metadata, "labels"));
  RETURN_IF_ERROR(read_map(message, kAnnotations, false, metadata, "annotations"));
  return metadata;
}

}  // namespace

Result<Json> parse_protobuf_body(std::string_view body) {
  constexpr std::string_view kMagic("k8s\0", 4);
  if (!body.starts_with(kMagic)) return unsupported();
  ASSIGN_OR_RETURN(const Message envelope, parse(body.substr(kMagic.size()), {kTypeMeta, kRaw}));
  ASSIGN_OR_RETURN(const Message type, parse(field(envelope, kTypeMeta), {/*apiVersion*/ 1, kKind}));
  const std::string_view kind = field(type, kKind);
  if (kind != "Secret" && kind != "ConfigMap" && kind != "Namespace") return unsupported();
  ASSIGN_OR_RETURN(const Message message, parse(field(envelope, kRaw), {kMetadata, kData, kBinaryData}));
  Json object = {{"apiVersion", "v1"}, {"kind", kind}};
  ASSIGN_OR_RETURN(object["metadata"], read_metadata(field(message, kMetadata)));
  if (kind != "Namespace") RETURN_IF_ERROR(read_map(message, kData, kind == "Secret", object, "data"));
  if (kind == "ConfigMap") RETURN_IF_ERROR(read_map(message, kBinaryData, true, object, "binaryData"));
  if (kind == "Secret" && message.contains(kSecretType)) object["type"] = valid_utf8(field(message, kSecretType));
  return object;
}

}  // namespace fairlead::local
