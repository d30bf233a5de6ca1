#include "server/sim/program.h"

namespace fairlead::sim {

class Program::Link final : public replicator::Connection {
 public:
  Link(Program& program, Site& site) : program_(program), site_(site), member_(program.prng_.below(kMembers)) {}

  Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite& response) override {
    constexpr int64_t kTimeoutMs = 1500;
    RETURN_IF_ERROR(program_.sleep(0));
    const Site::Response pending = site_.call(member_, std::string(method), request.SerializeAsString());
    RETURN_IF_ERROR(program_.wait(kTimeoutMs, pending));
    const Result<std::string> reply = pending->value_or(unavailable("timed out"));
    if (reply.code() == Code::kUnavailable) member_ = (member_ + 1) % kMembers;
    if (reply.is_ok()) CHECK(response.ParseFromString(*reply), "malformed response");
    return reply.status();
  }

 private:
  Program& program_;
  Site& site_;
  size_t member_;
};

Program::Program(std::string name, Site& from, Site& to, uint64_t seed, Main main)
    : name_(std::move(name)), clock_(from.cluster()), prng_(seed) {
  thread_ = std::thread([this, &from, &to, main = std::move(main)] {
    Link source_link(*this, from), target(*this, to);
    replicator::FairleadSource source(*this, source_link);
    log("started");
    result_ = main(*this, source, target);
    log("exited: " + result_->to_string());
    const std::lock_guard lock(mutex_);
    running_ = false;
    turn_changed_.notify_one();
  });
  std::unique_lock lock(mutex_);
  turn_changed_.wait(lock, [this] { return !running_; });
}

Program::~Program() {
  killed_ = true;
  if (!result_) hand_over(true);
  thread_.join();
}

void Program::hand_over(bool to_program) {
  std::unique_lock lock(mutex_);
  running_ = to_program;
  turn_changed_.notify_one();
  turn_changed_.wait(lock, [&] { return running_ != to_program; });
}

void Program::step() {
  if (!result_ && (now_ms() >= wake_at_ms_ || (awaited_ && awaited_->has_value()))) hand_over(true);
}

Status Program::wait(int64_t ms, Site::Response response) {
  wake_at_ms_ = now_ms() + ms;
  awaited_ = std::move(response);
  if (!killed_ && ms > 0) hand_over(false);
  return killed_ ? Status(Code::kCancelled, "killed") : Status();
}

}  // namespace fairlead::sim
