#include "operator/local/container.h"

#include <csignal>

namespace fairlead::local {
namespace {

using std::chrono::seconds;

// Shorter than the kubelet's 10 s to 5 min, because local mode is interactive.
constexpr seconds kBackOffReset{60};
constexpr uintmax_t kLogBytesMax = 10 << 20;

Status keep_previous_log(const Path& log, const Path& previous) {
  RETURN_IF_ERROR(make_directories(log.parent_path()));
  RETURN_IF_ERROR(make_directories(previous.parent_path()));
  std::error_code first_start;
  std::filesystem::rename(log, previous, first_start);
  return {};
}

void limit_log(const Path& log) {
  std::error_code error;
  if (std::filesystem::file_size(log, error) > kLogBytesMax && !error) std::filesystem::resize_file(log, 0, error);
}

}  // namespace

Container::Container(const Sandbox& sandbox, Json spec, Restart restart)
    : sandbox_(sandbox), spec_(std::move(spec)), restart_(restart) {
  state_["waiting"]["reason"] = "PodInitializing";
}

void Container::step(const Status& volumes) {
  supervise();
  if (is_running()) return probe();
  if (final_exit_code_ || Clock::now() < start_at_) return;
  if (!volumes.is_ok()) return set_waiting("ContainerCreating", volumes.message(), seconds(0));
  if (const Status status = start(); !status.is_ok())
    set_waiting("CreateContainerConfigError", status.message(), kBackOffMin);
}

void Container::stop(seconds grace) {
  restart_ = Restart::kNever;
  if (is_running()) terminate(grace);
  supervise();
}

Status Container::start() {
  if (!only_changes_owner(spec_)) {
    ASSIGN_OR_RETURN(Launch launch, prepare_launch(sandbox_, spec_));
    RETURN_IF_ERROR(
        keep_previous_log(launch.log, sandbox_.node.log_file(*sandbox_.pod, string_at(spec_, {"name"}), true)));
    ASSIGN_OR_RETURN(process_, Process::start(std::move(launch)));
    const std::string& ip = sandbox_.ip;
    probes_ = Probes{{spec_, "startupProbe", ip}, {spec_, "readinessProbe", ip}, {spec_, "livenessProbe", ip}};
  }
  starts_++;
  start_at_ = Clock::now();
  state_ = {{"running", {{"startedAt", kube::format_time(sandbox_.server.time_ms())}}}};
  if (!is_running()) on_exit(0, "skipped changing the volume owner: in local mode volumes belong to the user");
  return {};
}

void Container::probe() {
  if (kill_at_) return;
  const Probe::State alive = started_ ? probes_->liveness.step() : probes_->startup.step();
  if (alive == Probe::State::kFailure) {
    return terminate(seconds(int_at(*sandbox_.pod, {"spec", "terminationGracePeriodSeconds"}, 30)));
  }
  started_ |= alive == Probe::State::kSuccess;
  ready_ = started_ && probes_->readiness.step() == Probe::State::kSuccess;
}

void Container::terminate(seconds grace) {
  if (!kill_at_) process_->signal(SIGTERM);
  const Clock::time_point deadline = Clock::now() + std::clamp(grace, seconds(0), seconds(INT32_MAX));
  kill_at_ = std::min(kill_at_.value_or(deadline), deadline);
  ready_ = false;
}

void Container::supervise() {
  if (!is_running()) return;
  if (const std::optional<int> code = process_->exit_code()) {
    return on_exit(*code, termination_message(sandbox_, spec_, *code));
  }
  if (kill_at_ && Clock::now() >= *kill_at_) process_->signal(SIGKILL);
  limit_log(sandbox_.node.log_file(*sandbox_.pod, string_at(spec_, {"name"})));
}

void Container::on_exit(int exit_code, const std::string& message) {
  process_.reset();
  probes_.reset();
  kill_at_.reset();
  started_ = ready_ = false;
  state_ = {{"terminated",
             {{"exitCode", exit_code},
              {"reason", exit_code == 0 ? "Completed" : "Error"},
              {"message", message},
              {"startedAt", at(state_, {"running", "startedAt"})},
              {"finishedAt", kube::format_time(sandbox_.server.time_ms())}}}};
  if (restart_ == Restart::kNever || (restart_ == Restart::kOnFailure && exit_code == 0)) {
    final_exit_code_ = exit_code;
    return;
  }
  last_state_ = state_;
  if (Clock::now() - start_at_ > kBackOffReset) back_off_.reset();
  const seconds pause = back_off_.last();  // The first restart is immediate.
  set_waiting("CrashLoopBackOff", "back-off " + std::to_string(pause.count()) + "s restarting failed container", pause);
  back_off_.next();
}

void Container::set_waiting(const char* reason, std::string_view message, Clock::duration time) {
  state_ = {{"waiting", {{"reason", reason}, {"message", valid_utf8(message)}}}};
  start_at_ = Clock::now() + time;
}

Json Container::status() const {
  Json status = {{"name", at(spec_, {"name"})},
                 {"image", at(spec_, {"image"})},
                 {"imageID", ""},
                 {"ready", ready_},
                 {"started", started_},
                 {"restartCount", std::max(starts_ - 1, 0)},
                 {"state", state_},
                 {"lastState", last_state_}};
  if (is_running()) status["containerID"] = "process://" + std::to_string(process_->pid());
  return status;
}

}  // namespace fairlead::local
