// Determines from the container statuses why a member's pod is not running.
#pragma once

#include <cstdint>

#include "operator/kube/object.h"
#include "operator/plan/observed.h"

namespace fairlead::ops {

// Returns the named entry, or the only entry, of a list of containers or container statuses. Others are sidecars.
const kube::Json& own_container(const kube::Json& list, std::string_view name);

// Sets problem, cause, data_lost, volume_empty, restarts and running_since_ms.
void read_container_status(const kube::Json& pod, int64_t now_ms, plan::Pod* out);

}  // namespace fairlead::ops
