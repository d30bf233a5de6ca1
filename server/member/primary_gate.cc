#include "server/member/primary_gate.h"

#include "base/url.h"

namespace fairlead::server_member {

PrimaryGate::PrimaryGate(const io::World& world, node::Node& node, std::string path)
    : world_(world), node_(node), path_(std::move(path)) {
  if (path_.empty() || file_is_open()) return;
  world_.log->info("not serving as a primary until the gate file says \"open\"", {{"path", path_}});
  node_.set_gated(true);
  poll();
}

bool PrimaryGate::file_is_open() const {
  constexpr size_t kFileBytesMax = 64;
  const Result<std::unique_ptr<io::File>> file = world_.disk->open(path_, io::OpenMode::kRead);
  if (!file.is_ok()) return false;
  std::string text(kFileBytesMax, '\0');
  const Result<size_t> size = (*file)->read_at(0, text);
  return size.is_ok() && trimmed(std::string_view(text).substr(0, *size)) == "open";
}

void PrimaryGate::poll() {
  constexpr io::Nanos kInterval = 200 * io::kMillisecond;
  timer_ = world_.loop->add_timer(world_.loop->now() + kInterval, [this] {
    timer_ = 0;
    if (!file_is_open()) return poll();
    world_.log->info("the primary gate is open");
    node_.set_gated(false);
  });
}

}  // namespace fairlead::server_member
