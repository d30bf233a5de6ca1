#include "operator/local/volumes.h"

#include "base/text.h"

namespace fairlead::local {
namespace {

Result<Files> chosen_items(const Files& all, const Json& source) {
  if (at(source, {"items"}).empty()) return all;
  Files chosen;
  for (const Json& item : at(source, {"items"})) {
    const std::string key = string_at(item, {"key"});
    if (all.contains(key)) {
      chosen[string_at(item, {"path"})] = all.at(key);
    } else if (!bool_at(source, {"optional"})) {
      return not_found("the Secret or ConfigMap volume references non-existent key: " + key);
    }
  }
  return chosen;
}

// All files change atomically, as on Kubernetes, so that a certificate always matches its key.
Status replace_files(Volumes::Volume& volume, const Files& files) {
  const auto directory_of = [&](uint64_t generation) { return Path(volume.path) += "@" + std::to_string(generation); };
  const Path next = directory_of(volume.generation + 1);
  remove_tree(next);
  RETURN_IF_ERROR(make_directories(next));
  for (const auto& [name, content] : files) {
    if (!is_file_name(name)) return invalid_argument("\"" + name + "\" is not a valid file name");
    RETURN_IF_ERROR(write_file(next / name, content));
  }
  RETURN_IF_ERROR(write_link(volume.path, next));
  remove_tree(directory_of(volume.generation++));
  volume.files = files;
  return {};
}

}  // namespace

Files data_of(const Json& object) {
  const bool secret = string_at(object, {"kind"}) == "Secret";
  Files files;
  for (const auto& item : at(object, {secret ? "data" : "binaryData"}).items()) {
    files[item.key()] = decode_base64(text_of(item.value())).value_or("");
  }
  if (secret) return files;
  for (const auto& item : at(object, {"data"}).items()) files[item.key()] = text_of(item.value());
  return files;
}

Result<std::string> metadata_field(const Json& pod, const std::string& path) {
  const Json& metadata = at(pod, {"metadata"});
  for (const std::string field : {"name", "namespace", "uid"}) {
    if (path == "metadata." + field) return string_at(metadata, {field});
  }
  const std::vector<std::string> parts = split(path, '\'');
  for (const std::string map : {"labels", "annotations"}) {
    if (parts.size() == 3 && parts[0] == "metadata." + map + "[") return string_at(metadata, {map, parts[1]});
  }
  return Status(Code::kUnimplemented, "local mode does not support fieldRef " + path);
}

Status Volumes::sync(const Json& pod) {
  for (const Json& spec : at(pod, {"spec", "volumes"})) {
    if (const Status status = sync_one(pod, spec); !status.is_ok()) {
      return {status.code(), "volume " + string_at(spec, {"name"}) + ": " + std::string(status.message())};
    }
  }
  return {};
}

const Volumes::Volume* Volumes::find(const std::string& name) const {
  return volumes_.contains(name) ? &volumes_.at(name) : nullptr;
}

Status Volumes::sync_one(const Json& pod, const Json& spec) {
  const std::string name = string_at(spec, {"name"}), ns = kube::namespace_of(pod);
  if (!is_file_name(name)) return invalid_argument("invalid volume name: use only letters, digits, '-', '_' and '.'");
  Volume& volume = volumes_[name];
  volume.path = node_.pod_dir(pod) / "volumes" / name;
  if (const Json& secret = at(spec, {"secret"}); secret.is_object()) {
    return project(kube::gvr::kSecrets, {ns, string_at(secret, {"secretName"})}, secret, volume);
  }
  if (const Json& map = at(spec, {"configMap"}); map.is_object()) {
    return project(kube::gvr::kConfigMaps, {ns, string_at(map, {"name"})}, map, volume);
  }
  if (spec.contains("downwardAPI")) {
    Files files;
    for (const Json& item : at(spec, {"downwardAPI", "items"})) {
      ASSIGN_OR_RETURN(files[string_at(item, {"path"})],
                       metadata_field(pod, string_at(item, {"fieldRef", "fieldPath"})));
    }
    return volume.generation > 0 && files == volume.files ? Status() : replace_files(volume, files);
  }
  volume.writable = !bool_at(spec, {"persistentVolumeClaim", "readOnly"});
  if (spec.contains("emptyDir")) return make_directories(volume.path);
  const std::string claim_name = string_at(spec, {"persistentVolumeClaim", "claimName"});
  if (claim_name.empty()) {
    return {Code::kUnimplemented,
            "local mode supports only persistentVolumeClaim, emptyDir, secret, configMap and downwardAPI"};
  }
  const ObjectPtr claim = server_.find(kube::gvr::kPersistentVolumeClaims, {ns, claim_name});
  if (!claim) return not_found("persistentvolumeclaim \"" + claim_name + "\" not found");
  volume.path = node_.volume_dir(kube::uid_of(*claim));
  return make_directories(volume.path);
}

Status Volumes::project(const kube::Gvr& gvr, const kube::ObjectKey& key, const Json& source, Volume& volume) const {
  const ObjectPtr object = server_.find(gvr, key);
  if (!object && !bool_at(source, {"optional"})) return not_found(gvr.resource + " \"" + key.name + "\" not found");
  ASSIGN_OR_RETURN(const Files files, chosen_items(object ? data_of(*object) : Files(), source));
  return volume.generation > 0 && files == volume.files ? Status() : replace_files(volume, files);
}

}  // namespace fairlead::local
