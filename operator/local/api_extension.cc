#include "operator/local/api_extension.h"

#include "base/text.h"
#include "operator/local/access.h"
#include "operator/local/admission.h"
#include "operator/local/discovery.h"
#include "operator/local/pod_logs.h"
#include "operator/local/table.h"

namespace fairlead::local {

using apisim::HttpAnswer;
using apisim::HttpRequest;

namespace {

std::vector<std::string> field_requirements(const HttpRequest& request) {
  std::vector<std::string> requirements = split(request.param("fieldSelector"), ',');
  std::erase(requirements, "");
  return requirements;
}

Status check_read(const HttpRequest& request) {
  // Clients fall back to a list and a watch.
  if (request.params.contains("sendInitialEvents"))
    return invalid_argument("local mode does not support sendInitialEvents");
  for (const std::string& requirement : field_requirements(request)) {
    if (requirement.find('=') == std::string::npos) return invalid_argument("invalid field selector: " + requirement);
  }
  return {};
}

}  // namespace

Result<std::optional<HttpAnswer>> ApiExtension::intercept(HttpRequest& request) {
  RETURN_IF_ERROR(check_access(request, token_));
  const bool reads = request.method == "GET";
  if (!request.target) return reads ? discover(server_, request.path) : std::nullopt;
  const std::string of_pod = request.target->gvr == kube::gvr::kPods ? request.target->subresource : "";
  if (of_pod == "exec" || of_pod == "attach" || of_pod == "portforward") {
    return invalid_argument("local mode does not support " + of_pod +
                            ": connect directly to the IP address of the pod or Service");
  }
  if (of_pod == "log" && reads) {
    ASSIGN_OR_RETURN(HttpAnswer response, pod_logs(server_, node_, request));
    return std::optional(std::move(response));
  }
  RETURN_IF_ERROR(reads ? check_read(request) : admit_write(server_, request));
  return std::optional<HttpAnswer>();
}

bool ApiExtension::selects(const HttpRequest& request, const Json& object) {
  for (const std::string& requirement : field_requirements(request)) {
    const size_t end = requirement.find_first_of("!=");
    const std::string value = text_of(value_at(object, "." + requirement.substr(0, end)));
    const bool equal = value == requirement.substr(requirement.rfind('=') + 1);
    if (equal == (requirement[end] == '!')) return false;
  }
  return true;
}

Json ApiExtension::present(const HttpRequest& request, Json response) {
  if (request.header("accept").find("as=Table") == std::string::npos || request.target->subresource == "scale")
    return response;
  return table_of(server_, request.target->gvr, response);
}

}  // namespace fairlead::local
