#include "operator/controller/pod_check.h"

#include <map>

#include "base/text.h"
#include "operator/controller/objects.h"
#include "operator/controller/outcome.h"
#include "operator/plan/view.h"

namespace fairlead::ops {
namespace {

using kube::at;

// Parses one part of "exceeded quota: q, requested: pods=1,cpu=100m, used: pods=3,cpu=1, limited: pods=3,cpu=1".
std::map<std::string, double> quota_amounts(const std::string& text, const std::string& part) {
  std::map<std::string, double> amounts;
  const size_t found = text.find(part);
  if (found == std::string::npos) return amounts;
  const size_t begin = found + part.size();
  for (const std::string& item : split(text.substr(begin, text.find(' ', begin) - begin), ','))
    if (const size_t equals = item.find('='); equals != std::string::npos)
      amounts[item.substr(0, equals)] = thousandths(item.substr(equals + 1));
  return amounts;
}

double quota_usage(const Json& pod, std::string resource) {
  if (resource.ends_with("pods")) return thousandths("1");
  const std::string kind = resource.starts_with("limits.") ? "limits" : "requests";
  if (resource.starts_with(kind + ".")) resource.erase(0, kind.size() + 1);
  const auto of = [&](const Json& container) {
    return thousandths(kube::string_at(container, {"resources", kind, resource}));
  };
  double sum = 0, largest_init = 0;
  for (const Json& container : at(pod, {"spec", "containers"})) sum += of(container);
  for (const Json& container : at(pod, {"spec", "initContainers"})) {
    if (container.contains("restartPolicy")) sum += of(container);
    largest_init = std::max(largest_init, of(container));
  }
  return std::max(sum, largest_init) + thousandths(kube::string_at(pod, {"spec", "overhead", resource}));
}

std::string dropped_field(const Json& wanted, const Json& live, const std::string& path) {
  if (wanted == Json(wanted.type())) return "";  // Kubernetes omits empty values
  if (live.is_null()) return path;
  // If admission changed the length of a list, its elements cannot be compared by position.
  if (!wanted.is_structured() || wanted.type() != live.type() || (wanted.is_array() && wanted.size() != live.size()))
    return "";
  size_t index = 0;
  for (const auto& item : wanted.items()) {
    const Json& other = wanted.is_array() ? live[index++] : at(live, {item.key()});
    if (std::string found = dropped_field(item.value(), other, path + "." + item.key()); !found.empty()) return found;
  }
  return "";
}

Status dry_run(kube::Api& api, const Json& old_pod, View* view) {
  plan::Journal journal = view->parsed.status.journal;
  for (plan::JournalMember& m : journal.members) m.updating = true;
  PodSettings settings;
  settings.pull_secrets = view->defaults.image_pull_secrets;
  const Json pod = pod_object(view->cluster, view->members.at(kube::name_of(old_pod)), journal, settings);
  // The name is checked last, so "already exists" means that all else is accepted.
  Status status = api.create(kube::gvr::kPods, pod, {kFieldManager, "", false, true}).status();
  const std::string message(status.message());
  if (status.is_ok() || status.code() == Code::kAlreadyExists || fits_quota_without(message, old_pod)) return {};
  // An admission webhook that is down is an internal error. It would keep the new pod from being created as well.
  if (!is_permanent_rejection(status) && status.code() != Code::kInternal) return status;
  view->observed.pod_rejection = message;
  return {};
}

}  // namespace

double thousandths(std::string quantity) {
  const bool milli = quantity.ends_with('m');
  if (milli) quantity.pop_back();
  const Result<int64_t> value = crd::parse_quantity(quantity);
  return value.is_ok() ? static_cast<double>(*value) * (milli ? 1 : 1000) : 0;
}

bool fits_quota_without(const std::string& rejection, const Json& old_pod) {
  if (rejection.find("exceeded quota: ") == std::string::npos) return false;
  auto used = quota_amounts(rejection, " used: "), limited = quota_amounts(rejection, " limited: ");
  for (const auto& [resource, requested] : quota_amounts(rejection, " requested: "))
    if (used[resource] - quota_usage(old_pod, resource) + requested > limited[resource]) return false;
  return true;
}

Status check_pods(kube::Api& api, const std::vector<Json>& pods, View* view) {
  plan::Observed& o = view->observed;
  const Json* outdated = nullptr;
  for (size_t i = 0; i < pods.size(); ++i) {
    const plan::JournalMember* m = plan::find_journal_member(o.cluster.journal, o.pods[i].name);
    if (m == nullptr || plan::own_pod(o, *m) == nullptr || o.pods[i].terminating || !view->members.contains(m->name))
      continue;
    if (plan::is_outdated(o, *m)) {
      outdated = &pods[i];
    } else if (!m->left_behind) {
      o.pods[i].unknown_field = dropped_field(crd::json_of(view->parsed.status.journal.target.scheduling),
                                              at(pods[i], {"spec"}), "spec.scheduling");
    }
  }
  return outdated == nullptr || o.cluster.terminating || o.cluster.paused ? Status() : dry_run(api, *outdated, view);
}

}  // namespace fairlead::ops
