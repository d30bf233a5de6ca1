#include "operator/apiserver/client.h"

namespace fairlead::apisim {

namespace {

struct FaultWord {
  FaultKind kind;
  std::string_view word;
};
constexpr FaultWord kFaultWords[] = {{FaultKind::kCrashBefore, "crash-before"},
                                     {FaultKind::kCrashAfter, "crash-after"},
                                     {FaultKind::kConflict, "conflict"},
                                     {FaultKind::kTimeoutApplied, "timeout-applied"},
                                     {FaultKind::kTimeoutLost, "timeout-lost"},
                                     {FaultKind::kUnavailable, "unavailable"},
                                     {FaultKind::kReadUnavailable, "read-unavailable"},
                                     {FaultKind::kStale, "stale"},
                                     {FaultKind::kLoseEvent, "lose-event"},
                                     {FaultKind::kRepeatEvent, "repeat-event"},
                                     {FaultKind::kBreakWatch, "break-watch"}};

enum class Sort : uint8_t { kWrite, kRead, kEvent };

Sort sort_of(FaultKind kind) {
  switch (kind) {
    case FaultKind::kReadUnavailable:
    case FaultKind::kStale:
      return Sort::kRead;
    case FaultKind::kLoseEvent:
    case FaultKind::kRepeatEvent:
    case FaultKind::kBreakWatch:
      return Sort::kEvent;
    default:
      return Sort::kWrite;
  }
}

const Fault* find_fault(const std::vector<Fault>& script, Sort sort, uint64_t index) {
  for (const Fault& fault : script) {
    if (sort_of(fault.kind) == sort && fault.index == index) return &fault;
  }
  return nullptr;
}

// A kube-apiserver compares a resourceVersion only with an object that is there (Api::apply_own creates that way); the
// simulated one refuses the apply.
std::optional<Request> without_idle_version(const Server& server, const Request& r) {
  const bool compared = r.verb != kube::Verb::kApply || !r.subresource.empty() || !kube::uid_of(r.body).empty() ||
                        kube::resource_version_of(r.body).empty() || server.find(r.gvr, r.key) != nullptr;
  if (compared) return std::nullopt;
  Request bare = r;
  bare.body["metadata"].erase("resourceVersion");
  return bare;
}

// What is said is written into objects: equal words, so that equal outcomes are.
constexpr const char* kNoAnswer = "simulated: no answer from the API server";
Status stopped() { return Status(Code::kCancelled, "this client was stopped by a simulated crash"); }

}  // namespace

std::string_view fault_name(FaultKind kind) {
  for (const FaultWord& w : kFaultWords) {
    if (w.kind == kind) return w.word;
  }
  return "?";
}

bool is_write_fault(FaultKind kind) { return sort_of(kind) == Sort::kWrite; }

std::string Fault::to_string() const {
  std::string text = std::string(fault_name(kind)) + "@" + std::to_string(index);
  if (kind == FaultKind::kStale) text += ":" + std::to_string(depth);
  return text;
}

Client::Client(Server& server, std::string name, std::vector<Fault> script)
    : server_(server), name_(std::move(name)), script_(std::move(script)) {}

Result<Json> Client::call(const Request& request) {
  std::unique_lock lock(mutex_);
  if (crashed_) return stopped();
  const bool write = kube::is_write(request.verb);
  if (write && request.permit) RETURN_IF_ERROR(request.permit());
  const uint64_t index = write ? ++writes_ : ++reads_;
  const Fault* found = find_fault(script_, write ? Sort::kWrite : Sort::kRead, index);
  const std::optional<Fault> fault = choose_            ? choose_(request, index)
                                     : found == nullptr ? std::nullopt
                                                        : std::optional<Fault>(*found);
  if (fault) hits_++;
  const uint64_t stale_depth = fault && fault->kind == FaultKind::kStale ? fault->depth : stale_depth_;
  if (fault && (fault->kind == FaultKind::kCrashBefore || fault->kind == FaultKind::kCrashAfter)) crashed_ = true;
  lock.unlock();
  if (write) {
    const std::optional<Request> bare = without_idle_version(server_, request);
    const Request& sent = bare ? *bare : request;
    return fault ? write_with_fault(sent, fault->kind) : server_.call(sent, name_);
  }
  if (fault && fault->kind == FaultKind::kReadUnavailable) return unavailable(kNoAnswer);
  return stale_depth > 0 ? server_.call_stale(request, stale_depth) : server_.call(request, name_);
}

Result<Json> Client::write_with_fault(const Request& request, FaultKind kind) {
  switch (kind) {
    case FaultKind::kCrashBefore:
      return stopped();
    case FaultKind::kCrashAfter:
      (void)server_.call(request, name_);
      return stopped();
    case FaultKind::kConflict:
      return Status(
          Code::kAborted,
          "simulated: the object has been modified; please apply your changes to the latest version and try again");
    case FaultKind::kTimeoutApplied:
      (void)server_.call(request, name_);
      return Status(Code::kDeadlineExceeded, kNoAnswer);
    case FaultKind::kTimeoutLost:
      return Status(Code::kDeadlineExceeded, kNoAnswer);
    case FaultKind::kUnavailable:
      return unavailable(kNoAnswer);
    default:
      return internal_error("the simulated API server cannot inject the requested kind of fault into a write");
  }
}

Status Client::watch(const Gvr& gvr, const kube::WatchOptions& options, const kube::WatchHandler& handler,
                     std::stop_token stop) {
  if (crashed()) return stopped();
  bool broken = false;
  const auto deliver = [&](kube::WatchEvent event) {
    if (event.type == kube::WatchEventType::kBookmark) return handler(std::move(event));
    std::unique_lock lock(mutex_);
    if (crashed_) return false;
    const Fault* fault = find_fault(script_, Sort::kEvent, ++events_);
    const FaultKind kind = fault == nullptr ? FaultKind::kCrashBefore : fault->kind;
    hits_ += fault != nullptr;
    lock.unlock();
    if (kind == FaultKind::kLoseEvent) return true;
    if (kind == FaultKind::kBreakWatch) {
      broken = true;
      return false;
    }
    if (kind == FaultKind::kRepeatEvent && !handler(event)) return false;
    return handler(std::move(event));
  };
  Status status = server_.watch(gvr, options, deliver, stop);
  if (crashed()) return stopped();
  if (broken) return unavailable("simulated: the watch broke");
  return status;
}

void Client::set_stale_depth(uint64_t depth) {
  std::lock_guard lock(mutex_);
  stale_depth_ = depth;
}
void Client::crash() {
  std::lock_guard lock(mutex_);
  crashed_ = true;
}
bool Client::crashed() const {
  std::lock_guard lock(mutex_);
  return crashed_;
}
uint64_t Client::writes() const {
  std::lock_guard lock(mutex_);
  return writes_;
}
uint64_t Client::reads() const {
  std::lock_guard lock(mutex_);
  return reads_;
}
uint64_t Client::events() const {
  std::lock_guard lock(mutex_);
  return events_;
}
uint64_t Client::faults_hit() const {
  std::lock_guard lock(mutex_);
  return hits_;
}

std::vector<Fault> write_faults(uint64_t index) {
  std::vector<Fault> faults;
  for (FaultKind kind : {FaultKind::kCrashBefore, FaultKind::kCrashAfter, FaultKind::kConflict,
                         FaultKind::kTimeoutApplied, FaultKind::kTimeoutLost, FaultKind::kUnavailable}) {
    faults.push_back({kind, index, 0});
  }
  return faults;
}

}  // namespace fairlead::apisim
