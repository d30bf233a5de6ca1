#include "ctl/client/watch_stream.h"

#include <algorithm>
#include <condition_variable>
#include <thread>
#include <utility>

#include "base/backoff.h"

namespace fairlead::ctl {
namespace {

constexpr int64_t kAllWatches = -1;  // the watch ID in the response to a progress request
constexpr std::chrono::seconds kProgressInterval{1}, kProgressIntervalMax{60};
constexpr std::chrono::milliseconds kReopenPause{100};

}  // namespace

void WatchStream::add(pb::WatchCreateRequest request, Handler handler) {
  const std::lock_guard guard(mutex_);
  watches_.push_back({std::move(request), std::move(handler), {}, 0, {}});
  create_next();
}

void WatchStream::request_progress(std::function<void(int64_t)> done) {
  const std::lock_guard guard(mutex_);
  progress_waiters_.push_back(std::move(done));
  send_progress_request();
}

grpc::Status WatchStream::run(bool until_empty) {
  size_t learners = 0;
  for (;;) {
    const std::shared_ptr<grpc::Channel> channel = client_.connected_channel();
    if (!channel) {
      client_.explain_wait();
      continue;
    }
    grpc::Status status = serve(channel, until_empty);
    if (status.ok()) return status;
    if (client_.needs_new_token(status) && !token_is_new_) {
      status = client_.authenticate(client_.command_deadline());
      token_is_new_ = status.ok();
      if (status.ok()) continue;
    }
    token_is_new_ = false;
    learners = is_learner_error(status) ? learners + 1 : 0;
    if (learners > 0 ? client_.endpoints().size() == 1 : !is_transient(status)) return status;
    if (learners > client_.endpoints().size()) client_.explain_wait();
    client_.avoid(channel);
    client_.explain_retry(status);
    std::this_thread::sleep_for(kReopenPause);
  }
}

grpc::Status WatchStream::serve(const std::shared_ptr<grpc::Channel>& channel, bool until_empty) {
  grpc::ClientContext context;
  client_.prepare(context, false, true);
  const auto stream = pb::Watch::NewStub(channel)->Watch(&context);
  const std::jthread poller([this](const std::stop_token& stop) { poll_progress(stop); });
  std::unique_lock guard(mutex_);
  stream_ = stream.get();
  creating_ = false;
  for (Watch& one : watches_) {
    one.id.reset();
    one.fragments.Clear();
  }
  create_next();
  grpc::Status status;
  while (status.ok() && !(until_empty && watches_.empty())) {
    pb::WatchResponse response;
    guard.unlock();
    const bool is_open = stream->Read(&response);
    guard.lock();
    status = is_open ? receive(response, guard) : stream->Finish();
    if (!is_open && status.ok()) status = {grpc::StatusCode::UNAVAILABLE, "the server closed the watch stream"};
  }
  stream_ = nullptr;
  context.TryCancel();
  return status;
}

// Returns an error if the stream must be opened again.
grpc::Status WatchStream::receive(pb::WatchResponse& response, std::unique_lock<std::mutex>& lock) {
  const int64_t revision = response.header().revision();
  if (response.watch_id() == kAllWatches && !response.canceled()) {
    on_progress(revision);
    return {};
  }
  if (grpc::Status reason(grpc::StatusCode::UNAUTHENTICATED, response.cancel_reason());
      client_.needs_new_token(reason) && !token_is_new_)
    return reason;
  const bool answers_create = response.created() || response.watch_id() == kAllWatches;
  const auto it =
      std::ranges::find(watches_, answers_create ? std::nullopt : std::optional(response.watch_id()), &Watch::id);
  if (it == watches_.end()) return {};
  if (answers_create) {
    it->id = response.watch_id();
    creating_ = false;
    create_next();
  }
  pb::WatchCreateRequest& request = it->request;
  if (response.canceled()) {
    // Old releases of etcd report progress before they have sent all events. So a watch resumes after its last event,
    // and relies on the reported progress only when that history has been compacted.
    if (response.compact_revision() != 0 && it->progress >= request.start_revision()) {
      request.set_start_revision(it->progress + 1);
      it->id.reset();
      watches_.splice(watches_.end(), watches_, it);
      create_next();
      return {};
    }
  } else if (answers_create) {
    token_is_new_ = false;
    if (request.start_revision() == 0 && revision > 0) request.set_start_revision(revision + 1);
    return {};
  } else if (response.events().empty()) {
    request.set_start_revision(std::max(request.start_revision(), revision + 1));
  } else {
    for (mvccpb::Event& event : *response.mutable_events()) *it->fragments.add_events() = std::move(event);
    if (response.fragment()) return {};
    response.mutable_events()->Swap(it->fragments.mutable_events());
    it->fragments.Clear();
    request.set_start_revision(response.events().rbegin()->kv().mod_revision() + 1);
    it->progress = 0;
  }
  lock.unlock();
  const bool wanted = it->handler(response);
  lock.lock();
  if (!wanted && !response.canceled()) {
    pb::WatchRequest cancel;
    cancel.mutable_cancel_request()->set_watch_id(response.watch_id());
    stream_->Write(cancel);
  }
  if (!wanted || response.canceled()) watches_.erase(it);
  return {};
}

void WatchStream::on_progress(int64_t revision) {
  progress_received_ = true;
  for (Watch& one : watches_)
    if (one.id) one.progress = revision;
  for (const auto& done : std::exchange(progress_waiters_, {})) done(revision);
}

// One at a time, because a response does not identify the request that it answers.
void WatchStream::create_next() {
  const auto it = std::ranges::find_if(watches_, [](const Watch& one) { return !one.id; });
  if (stream_ == nullptr || creating_ || it == watches_.end()) return;
  pb::WatchRequest request;
  *request.mutable_create_request() = it->request;
  creating_ = true;
  stream_->Write(request);
}

void WatchStream::send_progress_request() {
  pb::WatchRequest request;
  request.mutable_progress_request();
  if (stream_ != nullptr) stream_->Write(request);
}

// Backs off while there is no response: proxies and servers with lagging watches ignore the request.
void WatchStream::poll_progress(const std::stop_token& stop) {
  std::condition_variable_any timer;
  std::unique_lock guard(mutex_);
  Backoff backoff(kProgressInterval, kProgressIntervalMax);
  while (!timer.wait_for(guard, stop, backoff.next(), [&] { return stop.stop_requested(); })) {
    if (std::exchange(progress_received_, false)) backoff.reset();
    send_progress_request();
  }
}

}  // namespace fairlead::ctl
