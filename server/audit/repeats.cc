#include "server/audit/repeats.h"

#include <utility>

#include "server/audit/line.h"

namespace fairlead::audit {

bool Repeats::admit(std::string_view group_name, std::string_view line) {
  auto found = groups_.find(group_name);
  if (found == groups_.end())
    found = groups_.try_emplace(std::string(groups_.size() < kRepeatGroupsMax ? group_name : "")).first;
  Group& group = found->second;
  group.is_active = true;
  if (group.logged < kRepeatsLogged) {
    ++group.logged;
    return true;
  }
  if (group.held++ == 0) group.first_time = time_of(line);
  group.last_line = line;
  return false;
}

bool Repeats::end_interval(const std::function<void(std::string_view line)>& write) {
  std::erase_if(groups_, [](const auto& entry) { return !entry.second.is_active; });
  for (auto& [name, group] : groups_) {
    group.is_active = false;
    const int64_t count = std::exchange(group.held, 0);
    std::string line = std::exchange(group.last_line, {});
    if (count > 1)
      line.insert(line.rfind('}'),
                  R"(,"count":)" + std::to_string(count) + R"(,"first_time":")" + group.first_time + '"');
    if (count > 0) write(line);
  }
  return !groups_.empty();
}

}  // namespace fairlead::audit
