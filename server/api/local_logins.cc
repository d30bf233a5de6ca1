#include "server/api/local_logins.h"

#include <utility>

namespace fairlead::api {

void LocalLogins::add(std::string token, std::string_view user) {
  tokens_.assign(std::move(token), user, loop_.now());
  schedule_check();
}

void LocalLogins::schedule_check() {
  if (tokens_.size() == 0 || std::exchange(is_checking_, true)) return;
  loop_.add_timer(loop_.now() + node_.config().heartbeat_interval, lifetime_.guard([this] {
    is_checking_ = false;
    allowed() ? tokens_.expire(loop_.now()) : tokens_.clear();
    schedule_check();
  }));
}

}  // namespace fairlead::api
