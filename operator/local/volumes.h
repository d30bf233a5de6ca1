// Provides directories for the volumes of a pod that runs as a local process against a simulated API server. Supports
// PersistentVolumeClaims, emptyDir, Secrets and ConfigMaps. Not thread-safe.
#pragma once

#include <map>
#include <string>

#include "operator/local/node.h"

namespace fairlead::local {

// The keys of a Secret or ConfigMap with their decoded values.
Files data_of(const Json& object);
Result<std::string> metadata_field(const Json& pod, const std::string& path);  // `path` is that of a fieldRef.

class Volumes {
 public:
  Volumes(const apisim::Server& server, const Node& node) : server_(server), node_(node) {}

  // Creates the directories, and updates those of Secrets and ConfigMaps.
  Status sync(const Json& pod);

  struct Volume {
    Path path;
    bool writable = false;
    Files files;              // the contents of a Secret or ConfigMap
    uint64_t generation = 0;  // counts the updates of `files`; each one gets a new directory
  };
  const Volume* find(const std::string& name) const;  // null if there is no such volume

 private:
  Status sync_one(const Json& pod, const Json& spec);
  // Writes the keys of a Secret or ConfigMap as files. `source` is the volume's `secret` or `configMap` field.
  Status project(const kube::Gvr& gvr, const kube::ObjectKey& key, const Json& source, Volume& volume) const;

  const apisim::Server& server_;
  const Node& node_;
  std::map<std::string, Volume> volumes_;
};

}  // namespace fairlead::local
