#include "server/sim/bucket.h"

namespace fairlead::sim {

using backup::Reason;

class Bucket::Client final : public backup::Store {
 public:
  Client(Bucket& bucket, const Program* program) : bucket_(bucket), program_(program) {}

  Result<std::vector<backup::Object>> list(const std::string& dir) override {
    RETURN_IF_ERROR(check_alive());
    std::vector<backup::Object> found;
    for (auto it = bucket_.objects_.lower_bound(dir); it != bucket_.objects_.end() && it->first.starts_with(dir); ++it)
      found.push_back({it->first, it->second.bytes.size(), it->second.changed});
    return found;
  }

  Result<std::optional<backup::Object>> find(const std::string& name) override {
    RETURN_IF_ERROR(check_alive());
    const auto it = bucket_.objects_.find(name);
    if (it == bucket_.objects_.end()) return std::optional<backup::Object>();
    return std::optional(backup::Object{name, it->second.bytes.size(), it->second.changed});
  }

  Status get(const std::string& name, backup::Sink& to) override {
    RETURN_IF_ERROR(check_alive());
    if (bucket_.unreadable.contains(backup::dir_of(name)))
      return failure(Reason::kAccessDenied, "the KMS key is disabled");
    const auto it = bucket_.objects_.find(name);
    return it == bucket_.objects_.end() ? not_found(name) : to.write(it->second.bytes);
  }

  Result<std::unique_ptr<backup::Sink>> put(const std::string& name) override {
    RETURN_IF_ERROR(check_alive());
    if (bucket_.rejects_changes && name.ends_with(".changes")) return unavailable("the store is overloaded");
    return std::unique_ptr<backup::Sink>(std::make_unique<Upload>(bucket_, name));
  }

  Status remove(const std::string& name) override {
    RETURN_IF_ERROR(check_alive());
    bucket_.objects_.erase(name);
    return {};
  }

  Result<std::vector<std::string>> remove_stale_uploads(const std::string&, const StaleFilter&, bool) override {
    return std::vector<std::string>();  // An unfinished upload leaves nothing behind.
  }
  std::string url(const std::string& name) const override { return name; }

 private:
  class Upload final : public backup::Sink {
   public:
    Upload(Bucket& bucket, std::string name) : bucket_(bucket), name_(std::move(name)) {}
    Status write(std::string_view bytes) override {
      bytes_ += bytes;
      return {};
    }
    Status finish() override {
      const bool created = bucket_.objects_.try_emplace(name_, Object{bytes_, bucket_.unix_ms() / 1000}).second;
      return created ? Status() : failure(Reason::kAlreadyExists, name_ + " already exists");
    }

   private:
    Bucket& bucket_;
    const std::string name_;
    std::string bytes_;
  };

  Status check_alive() const { return program_ != nullptr && program_->killed() ? unavailable("killed") : Status(); }

  Bucket& bucket_;
  const Program* program_;
};

std::unique_ptr<backup::Store> Bucket::open(const Program* client) { return std::make_unique<Client>(*this, client); }

void Bucket::copy(int64_t seconds) {
  int64_t remaining = std::ssize(objects_);
  for (auto& [name, object] : objects_)
    object.changed = unix_ms() / 1000 - --remaining * (seconds + 1) / std::ssize(objects_);
}

Status run_archiver(Program& program, Bucket& bucket, const ArchiverSetup& setup) {
  struct ConnectedSource {
    ConnectedSource(Program& env, std::shared_ptr<replicator::Connection> to)
        : connection(std::move(to)), source(env, *connection, "archive") {}
    std::shared_ptr<replicator::Connection> connection;
    replicator::FairleadSource source;
  };
  archive::Session session{program, program.killed(), setup.unix_ms};
  session.upload_interval_ms = 400;
  session.open_store = [&] { return bucket.open(&program); };
  session.open_source = [&] {
    const auto owner = std::make_shared<ConnectedSource>(program, setup.connect());
    return std::shared_ptr<replicator::Source>(owner, &owner->source);
  };
  if (setup.on_session) setup.on_session(&session);
  Status status = archive::Archiver(session, setup.options).run();
  if (setup.on_session) setup.on_session(nullptr);
  return status;
}

}  // namespace fairlead::sim
