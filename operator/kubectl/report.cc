// Implements the report command, which writes a support bundle. It never requests a Secret or a ConfigMap.

#include <ctime>
#include <iostream>

#include "base/version.h"
#include "operator/kubectl/redact.h"
#include "operator/kubectl/tar.h"

namespace fairlead::kubectl {

namespace {

const Gvr kJobs{"batch", "v1", "jobs"};

// A bundle is needed when things are broken, so objects that cannot be read are recorded and skipped.
class Bundle {
 public:
  Bundle(const Target& target, const ReportOptions& options, TarWriter& tar, std::string folder)
      : target_(target), options_(options), tar_(tar), folder_(std::move(folder)), redactor_(target.cluster) {}

  void collect() {
    add_objects(kClusters.resource, Objects(1, target_.cluster));
    for (const Gvr& gvr :
         {kMembers, kOperations, kBackups, kSchedules, kRestores, kube::gvr::kPods, kube::gvr::kPersistentVolumeClaims,
          kube::gvr::kServices, kube::gvr::kPodDisruptionBudgets}) {
      add_objects(gvr.resource, target_.list(gvr));
    }
    add_objects("jobs", target_.list(kJobs, "fairlead.io/job-of"));
    add_objects("job-pods", target_.list(kube::gvr::kPods, "fairlead.io/job-of"));
    add_objects("events", target_.events(objects_));
    add_objects("operator-pods", operator_pods());
    for (const Json& object : objects_) {
      if (options_.tail_lines > 0 && string_at(object, {"kind"}) == "Pod") add_logs(object);
    }
    add_text("version.txt", "kubectl-fairlead " + std::string(kFairleadVersion) + "\n");
    if (!missing_.empty()) add_text("missing.txt", missing_);
  }

 private:
  Result<Objects> operator_pods() const {
    const kube::ListOptions where{.ns = options_.operator_namespace,
                                  .label_selector = "app.kubernetes.io/name=fairlead-operator"};
    ASSIGN_OR_RETURN(kube::ObjectList pods, target_.api.list(kube::gvr::kPods, where));
    if (pods.items.empty()) return not_found("no operator pod in namespace " + where.ns + "; see --operator-namespace");
    return std::move(pods.items);
  }

  void add_objects(const std::string& name, const Result<Objects>& objects) {
    if (!objects.is_ok()) return note_missing(name, objects.status());
    objects_.insert(objects_.end(), objects->begin(), objects->end());
    Json list = {{"apiVersion", "v1"}, {"kind", "List"}, {"items", *objects}};
    redactor_.object(list);
    tar_.add(folder_ + "/" + name + ".json", list.dump(2, ' ', false, Json::error_handler_t::replace) + "\n");
  }

  void add_logs(const Json& pod) {
    for (const auto& [specs, statuses] :
         {std::pair("initContainers", "initContainerStatuses"), {"containers", "containerStatuses"}}) {
      for (const Json& container : at(pod, {"spec", specs})) {
        if (!is_fairlead_container(container)) continue;
        const std::string name = string_at(container, {"name"});
        add_log(pod, name, false);
        for (const Json& state : at(pod, {"status", statuses})) {
          if (string_at(state, {"name"}) == name && int_at(state, {"restartCount"}) > 0) add_log(pod, name, true);
        }
      }
    }
  }

  void add_log(const Json& pod, const std::string& container, bool previous) {
    const std::string name = "logs/" + name_of(pod) + "/" + container + (previous ? ".previous.log" : ".log");
    const Json which = {{"container", container}, {"previous", previous}, {"tailLines", options_.tail_lines}};
    const Result<Json> log = target_.api.call({.gvr = kube::gvr::kPods,
                                               .key = kube::key_of(pod),
                                               .subresource = "log",
                                               .body = which,
                                               .timeout = std::chrono::seconds(30)});
    if (!log.is_ok()) return note_missing(name, log.status());
    add_text(name, string_at(*log, {}));
  }

  void add_text(const std::string& name, const std::string& text) {
    tar_.add(folder_ + "/" + name, redactor_.text(text));
  }

  void note_missing(const std::string& name, const Status& error) {
    const std::string line = name + ": " + std::string(error.message()) + "\n";
    std::cerr << "warning: skipped " << line;
    missing_ += line;
  }

  const Target& target_;
  const ReportOptions& options_;
  TarWriter& tar_;
  const std::string folder_;
  const Redactor redactor_;
  Objects objects_;
  std::string missing_;
};

}  // namespace

Result<Exit> report(const Target& target, const Options& options) {
  std::string now = kube::format_time(std::time(nullptr) * 1000);
  std::erase_if(now, [](char c) { return c == ':' || c == '-'; });  // tar takes a name with a colon for a host
  const std::string folder = target.name + "-report-" + now;
  const std::string path = options.report.output.empty() ? folder + ".tar.gz" : options.report.output;
  TarWriter tar;
  RETURN_IF_ERROR(tar.create(path));
  std::cerr << "collecting diagnostics from " << target.description() << "\n";
  Bundle(target, options.report, tar, folder).collect();
  RETURN_IF_ERROR(tar.finish());
  std::cout << path << "\n";
  return Exit::kOk;
}

}  // namespace fairlead::kubectl
