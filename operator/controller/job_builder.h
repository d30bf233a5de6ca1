// Builds a pod, or a Job around it, that runs fairleadctl from a cluster's image without an API token.
#pragma once

#include <string>
#include <vector>

#include "operator/controller/jobs.h"

namespace fairlead::ops {

inline constexpr const char* kStorePath = "/backup";  // where a store on a volume is mounted

// TLS is preferred when both protocols are served, because the pod authenticates as root with a certificate.
inline bool uses_client_tls(const crd::Cluster& cluster) {
  return cluster.status.journal.target.clients != plan::Transport::kPlain;
}

class JobBuilder {
 public:
  JobBuilder(const crd::Cluster& cluster, const Defaults& defaults, plan::Task task);

  void add(const std::vector<std::string>& arguments);
  void set_variable(const char* name, const std::string& value);
  void set_secret_variable(const char* name, const std::string& secret, const char* key, bool optional = false);
  void mount(const char* name, const std::string& path, kube::Json volume, bool read_only);
  void mount_claim(const char* name, const std::string& path, const std::string& claim, bool read_only);
  std::string mount_secret(const char* name, const std::string& secret);  // Returns the mount path.
  void fix_permissions(const char* volume, const std::string& path);
  // Passes the files of a TLS Secret in the flags PREFIXcacert, PREFIXcert and PREFIXkey.
  void use_certificates(const char* volume, const std::string& secret, const std::string& prefix);
  void use_store(const kube::Json& store);

  kube::Json pod_template() const;
  kube::Json finish(const std::string& name, const kube::Json& owner, int64_t timeout_seconds);  // Returns the Job.

 private:
  void place();
  void use_bucket(const kube::Json& s3);
  bool saves() const { return task_ == plan::Task::kSave || task_ == plan::Task::kArchive; }
  kube::Json labels() const;

  const crd::Cluster& cluster_;
  const plan::Target target_;
  const plan::Task task_;
  kube::Json pod_, container_;
};

}  // namespace fairlead::ops
