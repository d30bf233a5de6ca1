#include "server/storage/damage.h"

namespace fairlead::storage {

std::string damage_text(const Damage& damage) {
  return std::string(kDamagedData) + damage.file + " at offset " + std::to_string(damage.offset) + ": " + damage.what;
}

void Damages::report(const std::string& path, uint64_t offset, const std::string& what) {
  const std::string file = path.substr(path.find_last_of('/') + 1);
  {
    std::lock_guard lock(mutex_);
    auto it = known_.find(file);
    if (it == known_.end()) {
      if (known_.size() >= kDamagesMax) return;
      it = known_.emplace(file, Known{{file, offset, what}, {}}).first;
    }
    Known& known = it->second;
    if (known.offsets.size() >= kDamageLinesMax || !known.offsets.insert(offset).second) return;
    known.first.places = known.offsets.size();
  }
  log_->error("data on disk is damaged", {{"path", path}, {"offset", offset}, {"error", what}});
}

std::vector<Damage> Damages::among(const std::set<std::string>& files) {
  std::lock_guard lock(mutex_);
  std::erase_if(known_, [&](const auto& known) { return !files.contains(known.first); });
  std::vector<Damage> out;
  for (const auto& [file, known] : known_) out.push_back(known.first);
  return out;
}

bool Damages::none() const {
  std::lock_guard lock(mutex_);
  return known_.empty();
}

}  // namespace fairlead::storage
