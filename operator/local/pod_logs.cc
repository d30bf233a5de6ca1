#include "operator/local/pod_logs.h"

#include <cstdlib>

namespace fairlead::local {
namespace {

constexpr size_t kChunkBytes = 64 << 10;

const Json& status_of(const Json& pod, const std::string& container) {
  const Json& status = element_with(at(pod, {"status", "containerStatuses"}), "name", container);
  return status.is_null() ? element_with(at(pod, {"status", "initContainerStatuses"}), "name", container) : status;
}

uint64_t start_of_last_lines(const Descriptor& file, uint64_t lines) {
  const std::string text = read_at(file, 0, size_of(file));
  for (size_t end = text.size(); end > 0; end--) {
    if ((end == text.size() || text[end - 1] == '\n') && lines-- == 0) return end;
  }
  return 0;
}

struct Reader {
  const apisim::Server& server;
  kube::ObjectKey key;
  std::string container;
  std::string followed;  // the containerID to follow until it exits, if any
  Descriptor file;
  uint64_t offset = 0;

  std::optional<std::string> next() {
    const ObjectPtr pod = followed.empty() ? nullptr : server.find(kube::gvr::kPods, key);
    const bool more_may_come = pod && string_at(status_of(*pod, container), {"containerID"}) == followed;
    if (size_of(file) < offset) offset = 0;  // The log was truncated at its size limit.
    std::string text = read_at(file, offset, kChunkBytes);
    offset += text.size();
    if (text.empty() && !more_may_come) return std::nullopt;
    return text;
  }
};

}  // namespace

Result<apisim::HttpAnswer> pod_logs(const apisim::Server& server, const Node& node,
                                    const apisim::HttpRequest& request) {
  for (const std::string option : {"sinceSeconds", "sinceTime", "timestamps", "limitBytes"}) {
    if (request.params.contains(option)) return invalid_argument("local mode does not support " + option + " for logs");
  }
  const kube::ObjectKey& key = request.target->key;
  const ObjectPtr pod = server.find(kube::gvr::kPods, key);
  if (!pod) return not_found("pods \"" + key.name + "\" not found");
  std::string container = request.param("container");
  if (container.empty()) container = string_at(at(*pod, {"spec", "containers"}).front(), {"name"});
  const bool previous = request.param("previous") == "true";
  Descriptor file = is_file_name(container) ? open_to_read(node.log_file(*pod, container, previous)) : Descriptor();
  if (!file.is_open()) {
    return invalid_argument("container \"" + container + "\" in pod \"" + key.name + "\" has not been " +
                            (previous ? "restarted" : "started"));
  }
  const auto reader = std::make_shared<Reader>(Reader{server, key, container, "", std::move(file)});
  if (request.param("follow") == "true" && !previous)
    reader->followed = string_at(status_of(*pod, container), {"containerID"});
  if (const std::string lines = request.param("tailLines"); !lines.empty()) {
    reader->offset = start_of_last_lines(reader->file, std::strtoull(lines.c_str(), nullptr, 10));
  }
  return apisim::HttpAnswer{"", "", [reader] { return reader->next(); }};
}

}  // namespace fairlead::local
