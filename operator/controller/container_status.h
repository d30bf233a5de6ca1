// Determines from the container statuses why a member's pod is not running.
#pragma once

#include <cstdint>

#include "operator/kube/object.h"
#include "operator/plan/observed.h"

namespace fairlead::ops {

// Returns the entry called `name` in a list of containers or container statuses. A sole entry matches any name.
const kube::Json& main_container(const kube::Json& list, std::string_view name);

// Fills in the fields of `out` that describe container failures, data loss, restarts and the start time.
void read_container_status(const kube::Json& pod, int64_t now_ms, plan::Pod* out);

}  // namespace fairlead::ops
