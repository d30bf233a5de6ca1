#include "operator/controller/container_status.h"

#include <algorithm>

#include "base/exit_reason.h"
#include "operator/controller/results.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::Json;
using kube::string_at;

struct ServerExit {
  std::string reason;  // docs/formats/exit-reason.md
  std::string message;
};

std::string shortened(std::string text) {
  constexpr size_t kBytesMax = 600;
  size_t size = std::min(text.size(), kBytesMax);
  while (size > 0 && size < text.size() && (static_cast<unsigned char>(text[size]) & 0xc0) == 0x80) --size;
  text.resize(size);
  return text;
}

// The images of 0aa57c2 and 2119c7e report no exit reason.
std::string reason_of_released_server(const std::string& message) {
  const auto has = [&message](const char* words) { return message.find(words) != std::string::npos; };
  if (has("lost its data") || has("cannot fetch cluster info") || has("discovery URL should not be set when joining"))
    return exit_reason::kDataMissing;
  return has("with an empty data directory") || has("not part of its own cluster any more") ? exit_reason::kDataDamaged
                                                                                            : "";
}

ServerExit read_exit(const Json& terminated) {
  std::string text = string_at(terminated, {"message"});
  while (text.ends_with('\n')) text.pop_back();
  text.erase(0, text.rfind('\n') + 1);
  const Json line = Json::parse(text, nullptr, false);
  if (const std::string message = string_at(line, {exit_reason::kMessageField}); !message.empty()) {
    const std::string error = string_at(line, {"error"});
    text = error.empty() ? message : message + ": " + error;
  }
  const std::string reason = string_at(line, {exit_reason::kReasonField});
  const bool killed = kube::int_at(terminated, {"exitCode"}) > 128;  // Then the last log line is unrelated.
  return {reason.empty() && !killed ? reason_of_released_server(text) : reason, shortened(text)};
}

const Json& last_termination(const Json& container) {
  const Json& current = at(container, {"state", "terminated"});
  return current.is_object() ? current : at(container, {"lastState", "terminated"});
}

// Returns whether the container is failing. A single restart does not count.
bool read_failure(const Json& container, bool is_server, int64_t now_ms, plan::Pod* p) {
  constexpr int64_t kStartMs = 30'000;
  const std::string waiting = string_at(container, {"state", "waiting", "reason"});
  const Json& ended = last_termination(container);
  const std::string why = string_at(ended, {"reason"});
  const int64_t restarts = kube::int_at(container, {"restartCount"});
  const int64_t started_ms = time_at(container, {"state", "running", "startedAt"});
  const bool loops = waiting == "CrashLoopBackOff" ||
                     (restarts > 0 && kube::int_at(container, {"state", "terminated", "exitCode"}) != 0) ||
                     (restarts > 1 && why == "OOMKilled" && started_ms != 0 && now_ms - started_ms < kStartMs);
  if (!loops && (waiting.empty() || waiting == "PodInitializing" || waiting == "ContainerCreating")) return false;
  const std::string who = is_server ? "" : "container " + string_at(container, {"name"}) + ": ";
  const std::string detail = shortened(string_at(container, {"state", "waiting", "message"}));
  if (waiting.find("Image") != std::string::npos) {
    p->cause = "ImagePullFailed";
    p->problem =
        waiting + ": " + who + "image " + string_at(container, {"image"}) + (detail.empty() ? "" : ": " + detail);
  } else if (!loops) {
    p->cause = "ContainerCannotStart";
    p->problem = waiting + ": " + who + detail;
  } else if (why == "OOMKilled") {
    p->cause = why;
    p->problem = who + "OOMKilled: raise its memory limit";
  } else {
    p->cause = !is_server ? "OtherContainerFailed" : why == "StartError" ? "ContainerCannotStart" : "ContainerCrashed";
    const int64_t code = kube::int_at(ended, {"exitCode"}, 1);
    p->problem = "CrashLoopBackOff: " + who + read_exit(ended).message;
    if (code != 1)
      p->problem += " (exit code " + std::to_string(code) +
                    (code == 0 || code == 137 ? ": the container was stopped, for example after a failed probe)" : ")");
  }
  return true;
}

}  // namespace

const Json& main_container(const Json& list, std::string_view name) {
  static const Json kNoContainer;
  for (const Json& container : list)
    if (list.size() == 1 || string_at(container, {"name"}) == name) return container;
  return kNoContainer;
}

void read_container_status(const Json& pod, int64_t now_ms, plan::Pod* p) {
  const Json& status = at(pod, {"status"});
  const Json& server = main_container(at(status, {"containerStatuses"}), "fairlead");
  const std::string reason = read_exit(last_termination(server)).reason;
  p->restarts = static_cast<int>(kube::int_at(server, {"restartCount"}));
  p->running_since_ms = time_at(server, {"state", "running", "startedAt"});
  p->volume_empty = reason == exit_reason::kDataMissing;
  if (p->ready || p->terminating) return;
  if (const std::string evicted = string_at(status, {"reason"});
      p->phase == plan::PodPhase::kFailed && !evicted.empty()) {
    p->problem = evicted + ": " + shortened(string_at(status, {"message"}));
    return;
  }
  if (read_failure(server, true, now_ms, p)) {
    p->data_lost = reason == exit_reason::kDataDamaged;
    return;
  }
  for (const char* list : {"initContainerStatuses", "containerStatuses"})
    for (const Json& container : at(status, {list}))
      if (read_failure(container, false, now_ms, p)) return;
  if (const Json& scheduled = condition_of(pod, "PodScheduled"); string_at(scheduled, {"status"}) == "False") {
    const std::string message = shortened(string_at(scheduled, {"message"}));
    p->problem = string_at(scheduled, {"reason"}) + (message.empty() ? "" : ": " + message);
  }
}

}  // namespace fairlead::ops
