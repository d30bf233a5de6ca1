#include "operator/kube/events.h"

#include <algorithm>
#include <cstdio>

namespace fairlead::kube {

namespace {

// FNV-1a: stable across runs and builds, which std::hash does not promise.
uint64_t fnv1a(std::string_view text) {
  uint64_t hash = 0xcbf29ce484222325ull;
  for (unsigned char c : text) hash = (hash ^ c) * 0x100000001b3ull;
  return hash;
}

std::string event_name(const Json& regarding, std::string_view type, const std::string& reason,
                       const std::string& message) {
  const std::string what = uid_of(regarding) + '\0' + std::string(type) + '\0' + reason + '\0' + message;
  char suffix[20];
  std::snprintf(suffix, sizeof suffix, ".%016llx", static_cast<unsigned long long>(fnv1a(what)));
  return name_of(regarding).substr(0, 200) + suffix;  // names have at most 253 characters
}

// At most `bytes_max`, not cutting a UTF-8 character in two.
std::string shortened(const std::string& text, size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  size_t end = bytes_max - 3;
  while (end > 0 && (static_cast<unsigned char>(text[end]) & 0xC0) == 0x80) end--;
  return text.substr(0, end) + "...";
}

}  // namespace

EventRecorder::EventRecorder(Api& api, std::string component, std::string instance)
    : api_(api), component_(std::move(component)), instance_(std::move(instance)) {}

EventRecorder::~EventRecorder() { stop(std::chrono::milliseconds(0)); }

void EventRecorder::start() {
  std::lock_guard lock(mutex_);
  CHECK(!started_, "the event recorder was already started");
  started_ = true;
  thread_ = std::thread([this] { run(); });
}

void EventRecorder::stop(std::chrono::milliseconds flush) {
  {
    std::lock_guard lock(mutex_);
    if (stopping_ || !started_) return;
    stopping_ = true;
    flush_until_ = std::chrono::steady_clock::now() + flush;
  }
  changed_.notify_all();
  thread_.join();
}

Json EventRecorder::describe(const Json& regarding, EventType type, const std::string& reason,
                             const std::string& full_message, int64_t wall_ms) const {
  const std::string message = shortened(full_message, kEventMessageBytesMax);
  const std::string type_name = type == EventType::kWarning ? "Warning" : "Normal";
  // events about cluster-scoped objects live in "default", as kubectl expects
  const std::string ns = namespace_of(regarding).empty() ? "default" : namespace_of(regarding);
  Json event = {{"apiVersion", "v1"},
                {"kind", "Event"},
                {"metadata", {{"namespace", ns}, {"name", event_name(regarding, type_name, reason, message)}}},
                {"involvedObject",
                 {{"apiVersion", string_at(regarding, {"apiVersion"})},
                  {"kind", string_at(regarding, {"kind"})},
                  {"namespace", namespace_of(regarding)},
                  {"name", name_of(regarding)},
                  {"uid", uid_of(regarding)},
                  {"resourceVersion", resource_version_of(regarding)}}},
                {"type", type_name},
                {"reason", reason},
                {"message", message},
                {"source", {{"component", component_}, {"host", instance_}}},
                {"reportingComponent", component_},
                {"reportingInstance", instance_},
                {"firstTimestamp", format_time(wall_ms)},
                {"lastTimestamp", format_time(wall_ms)}};
  if (namespace_of(regarding).empty()) event["involvedObject"].erase("namespace");
  return event;
}

void EventRecorder::emit(const Json& regarding, EventType type, const std::string& reason, const std::string& message,
                         int64_t wall_ms) {
  Waiting event{describe(regarding, type, reason, message, wall_ms), 1, wall_ms};
  {
    std::lock_guard lock(mutex_);
    if (started_) return enqueue(std::move(event));
  }
  record(std::move(event), std::chrono::steady_clock::now() + kEventTimeout);
}

// With mutex_ held.
void EventRecorder::enqueue(Waiting event) {
  if (stopping_) {
    dropped_++;
    return;
  }
  // One that waits already is counted in: a reason that comes again and again does not push out the others.
  for (Waiting& waiting : queue_) {
    if (key_of(waiting.event) != key_of(event.event)) continue;
    waiting.repeats++;
    waiting.wall_ms = event.wall_ms;
    return;
  }
  if (queue_.size() >= kEventQueueMax) {
    queue_.pop_front();
    dropped_++;
  }
  queue_.push_back(std::move(event));
  changed_.notify_one();
}

void EventRecorder::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    changed_.wait(lock, [this] { return stopping_ || !queue_.empty(); });
    const Deadline now = std::chrono::steady_clock::now();
    if (queue_.empty() || (stopping_ && now >= flush_until_)) break;
    const Deadline deadline = stopping_ ? std::min(now + kEventTimeout, flush_until_) : now + kEventTimeout;
    Waiting event = std::move(queue_.front());
    queue_.pop_front();
    lock.unlock();
    record(std::move(event), deadline);
    lock.lock();
  }
  dropped_ += queue_.size();
  queue_.clear();
}

// With writing_ held.
EventRecorder::Seen& EventRecorder::remember(const std::string& key) {
  const auto [it, fresh] = seen_.try_emplace(key);
  if (!fresh) {
    ages_.splice(ages_.end(), ages_, it->second.age);
    return it->second;
  }
  it->second.age = ages_.insert(ages_.end(), key);
  if (seen_.size() > kEventKeysMax) {
    seen_.erase(ages_.front());
    ages_.pop_front();
  }
  return it->second;
}

void EventRecorder::record(Waiting waiting, Deadline deadline) {
  std::lock_guard writing(writing_);
  Seen& seen = remember(key_of(waiting.event).to_string());
  seen.unwritten += waiting.repeats;
  if (seen.count > 0 && waiting.wall_ms - seen.written_ms < kEventRepeatMinMs) return;
  waiting.event["count"] = seen.unwritten;
  if (!write(waiting.event, seen.unwritten, waiting.wall_ms, deadline, &seen.count).is_ok()) {
    std::lock_guard lock(mutex_);
    failures_++;
    return;
  }
  seen.unwritten = 0;
  seen.written_ms = waiting.wall_ms;
}

// Creates the Event, or adds to the count of the one that an earlier turn, or an earlier process, left.
Status EventRecorder::write(const Json& event, int64_t repeats, int64_t wall_ms, Deadline deadline, int64_t* count) {
  const auto call = [&](Verb verb, Json body) {
    Request r;
    r.verb = verb;
    r.gvr = gvr::kEvents;
    r.key = key_of(event);
    r.body = std::move(body);
    r.field_manager = is_write(verb) ? component_ : "";
    const auto left = deadline - std::chrono::steady_clock::now();
    r.timeout = std::max(std::chrono::duration_cast<std::chrono::milliseconds>(left), std::chrono::milliseconds(1));
    return api_.call(r);
  };
  if (*count == 0) {
    const Result<Json> created = call(Verb::kCreate, event);
    if (created.is_ok()) *count = repeats;
    if (created.code() != Code::kAlreadyExists) return created.status();
    const Result<Json> existing = call(Verb::kGet, Json());
    RETURN_IF_ERROR(existing.status());
    *count = int_at(*existing, {"count"}, 1);
  }
  const int64_t total = *count + repeats;
  const Status status = call(Verb::kMergePatch, {{"count", total}, {"lastTimestamp", format_time(wall_ms)}}).status();
  if (status.is_ok()) *count = total;
  if (status.code() == Code::kNotFound) *count = 0;  // the server forgot it (an hour): next time anew
  return status;
}

uint64_t EventRecorder::failures() const {
  std::lock_guard lock(mutex_);
  return failures_;
}

uint64_t EventRecorder::dropped() const {
  std::lock_guard lock(mutex_);
  return dropped_;
}

}  // namespace fairlead::kube
