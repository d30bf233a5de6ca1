#include "operator/kube/leader_api.h"

#include <algorithm>

namespace fairlead::kube {

Status LeaderApi::permit() const {
  if (time_left_().count() > 0) return {};
  return Status(Code::kCancelled, "write cancelled: the operator has lost the leader lease");
}

Result<Json> LeaderApi::call(const Request& request) {
  if (!is_write(request.verb)) return api_.call(request);
  RETURN_IF_ERROR(permit());
  Request write = request;
  write.timeout = std::min(write.timeout, time_left_());
  write.permit = [this] { return permit(); };
  return api_.call(write);
}

}  // namespace fairlead::kube
