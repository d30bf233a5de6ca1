#include "server/discovery_service/tracker.h"

#include <utility>

#include "server/discovery_service/token.h"

namespace fairlead::discovery_service {

Tracker::~Tracker() {
  if (turn_hook_ != 0) loop_.remove_turn_hook(turn_hook_);
}

void Tracker::start() {
  index_ = node_.state().v2().index();
  read_all();
  turn_hook_ = loop_.add_turn_hook([this] { process_new_events(); });
  sweep_later();
}

void Tracker::refresh(std::string_view token) {
  const v2::Tree& tree = node_.state().v2();
  const std::string name(token);
  tokens_.erase(name);
  leftovers_.erase(name);
  if (has_token(tree, token))
    tokens_.insert(name);
  else if (dedicated_ && is_leftover(token))
    leftovers_.insert(name);
}

bool Tracker::is_leftover(std::string_view token) const {
  const v2::Tree& tree = node_.state().v2();
  const auto directory = tree.find(path_of(token));
  return directory && directory->dir && directory->expiration == 0 && !tree.find(path_of(token, kSizeKey));
}

void Tracker::written(const std::string& token) {
  if (!dedicated_ && is_leftover(token)) remove(token, [](bool) {});
}

// Reads changes from the event history, which also works after a snapshot has replaced the tree.
void Tracker::process_new_events() {
  const v2::Tree& tree = node_.state().v2();
  if (tree.index() == index_) return;
  const uint64_t before = std::exchange(index_, tree.index());
  if (index_ < before || before + 1 < tree.history().start_index()) {
    read_all();
    return waits_.end_all();
  }
  for (auto event = tree.find_event(kRegistryPath, true, before + 1); event;
       event = tree.find_event(kRegistryPath, true, event->index() + 1)) {
    const std::string_view path = event->node.path;
    if (const std::string_view token = token_of_path(path); !token.empty()) {
      refresh(token);
      tokens_.contains(token) ? waits_.notify(token, *event) : waits_.end_for_token(token);
    } else if (path == kRegistryPath || v2::is_below(kRegistryPath, path)) {
      read_all();
      waits_.end_all();
    }
  }
}

void Tracker::read_all() {
  const v2::Tree& tree = node_.state().v2();
  tokens_.clear();
  leftovers_.clear();
  for (auto child = tree.next_child(kRegistryPath, {}); child; child = tree.next_child(kRegistryPath, child->path))
    if (const std::string_view token = token_of_path(child->path); !token.empty()) refresh(token);
}

// Removes leftovers one after another, without a delay.
void Tracker::sweep() {
  if (leftovers_.empty() || !node_.is_leader()) return sweep_later();
  remove(std::string(*leftovers_.begin()), [this](bool removed) { removed ? sweep() : sweep_later(); });
}

void Tracker::remove(const std::string& token, std::function<void(bool removed)> done) {
  const std::string path = path_of(token);
  v2::Command command;
  command.method = v2::Method::kDelete;
  command.path = path;
  command.dir = command.recursive = true;
  node_.v2().write(command, lifetime_.guard([this, token, done = std::move(done)](const v2::Outcome& outcome) {
    refresh(token);
    done(!outcome.error);
  }));
}

void Tracker::sweep_later() {
  loop_.add_timer(loop_.now() + kSweepInterval, lifetime_.guard([this] { sweep(); }));
}

}  // namespace fairlead::discovery_service
