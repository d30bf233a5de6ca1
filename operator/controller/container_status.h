// Why a member's pod does not run, from the status of its containers.
#pragma once

#include <cstdint>

#include "operator/kube/object.h"
#include "operator/plan/observed.h"

namespace fairlead::ops {

// The entry of that name in a list of containers or of their statuses, or the only one. The others are sidecars.
const kube::Json& own_container(const kube::Json& list, std::string_view name);

// Sets problem, cause, data_lost, volume_empty, restarts and running_since_ms.
void read_container_status(const kube::Json& pod, int64_t now_ms, plan::Pod* out);

}  // namespace fairlead::ops
