#include "server/api/snapshot.h"

#include <optional>
#include <utility>

#include "base/codec.h"
#include "base/lifetime.h"
#include "server/api/proto_util.h"
#include "server/import/public_snapshot.h"

namespace fairlead::api {
namespace {

constexpr size_t kBlobBytes = 32 << 10;        // etcd's
constexpr size_t kQueueBytesMax = 1 << 20;     // above it no further piece is made
constexpr size_t kDrainMarkBytes = 512 << 10;  // below it the next one is
constexpr size_t kSnapshotsMax = 8;            // at a time; the others wait

// A client that reads nothing for this long gives up its place to a waiting call.
constexpr io::Nanos kSnapshotPauseMax = 60 * io::kSecond;

char tag(int field, int wire) { return static_cast<char>(field << 3 | wire); }

// SnapshotResponse in parts: 2 remaining_bytes, 3 blob, 4 version. The blob is shared, not copied.
void send_blob(net::ServerCall& call, uint64_t remaining, const Bytes& blob, std::string_view version) {
  std::string head;
  if (remaining > 0) {
    head.push_back(tag(2, 0));
    put_varint(head, remaining);
  }
  head.push_back(tag(3, 2));
  put_varint(head, blob.size());
  std::string tail;
  if (!version.empty()) {
    tail.push_back(tag(4, 2));
    put_lengthed(tail, version);
  }
  call.send_message({Bytes::take(std::move(head)), blob, Bytes::take(std::move(tail))});
}

class SnapshotCall final : public net::CallHandler {
 public:
  SnapshotCall(const Service& service, SnapshotStats& stats, net::ServerCall& call)
      : service_(service), stats_(stats), call_(&call) {
    call.set_drain_mark(kDrainMarkBytes);
  }
  ~SnapshotCall() override { leave(); }

  void on_message(net::ServerCall&, Bytes) override {
    if (std::exchange(started_, true)) return;
    if (stats_.open < kSnapshotsMax) return begin();
    place_ = stats_.waiting.insert(stats_.waiting.end(), [this] { begin(); });
  }
  void on_cancel(net::ServerCall&, const Status&) override { leave(); }
  void on_drained(net::ServerCall&) override { work(); }

 private:
  void begin() {
    place_.reset();
    counted_ = true;
    ++stats_.open;
    began_ = service_.world().loop->now();
    check_progress_later();
    service_.node().checkpointer().pin_applied(lifetime_.guard([this](Result<storage::PinnedState> pinned) {
      if (call_->done()) return;
      if (!pinned.is_ok()) return end(pinned.status());
      job_ = std::make_shared<Job>(*service_.world().disk, service_.node().store().dir(), std::move(*pinned));
      work();
    }));
  }

  void check_progress_later() {
    io::Loop& loop = *service_.world().loop;
    const auto check = [this, sent = sent_, queued = call_->queued_bytes()] {
      const bool paused = queued > 0 && queued == call_->queued_bytes() && sent == sent_;
      if (!paused || stats_.waiting.empty()) return check_progress_later();
      end({Code::kResourceExhausted, "fairlead: the snapshot was not read while other snapshots waited"});
    };
    progress_timer_ = loop.add_timer(loop.now() + kSnapshotPauseMax, check);
  }

  // Shared with the worker that has it; goes with the last of both, and the pin with it.
  struct Job {
    Job(io::Disk& disk, std::string dir, storage::PinnedState state)
        : snapshot(disk, std::move(dir), std::move(state)) {}
    import::PublicSnapshot snapshot;
    bool prepared = false;
    Status status;
    Bytes piece;
    storage::Sha256 hash{};

    void run() {
      if (!prepared) {
        Result<bool> done = snapshot.prepare();
        status = done.status();
        prepared = done.is_ok() && *done;
        return;
      }
      Result<Bytes> next = snapshot.next();
      status = next.status();
      if (!next.is_ok()) return;
      piece = std::move(*next);
      if (piece.empty()) hash = snapshot.hash();
    }
  };

  // One piece at a time; nothing while the client has not taken the last ones.
  void work() {
    if (!job_ || working_ || ended_ || call_->done() || call_->queued_bytes() > kQueueBytesMax) return;
    working_ = true;
    bool preparing = !job_->prepared;
    service_.world().workers->run_background([job = job_] { job->run(); },
                                             lifetime_.guard([this, preparing] { on_work_done(preparing); }));
  }
  void on_work_done(bool preparing) {
    working_ = false;
    if (call_->done() || ended_) return;
    if (!job_->status.is_ok()) return end(job_->status);
    if (!preparing) send();
    if (preparing && job_->prepared) log_begin();
    work();
  }

  void log_begin() {
    service_.world().log->info(
        "sending database snapshot to client",
        {{"total-bytes", job_->snapshot.size_bytes()}, {"storage-version", job_->snapshot.storage_version()}});
  }

  void send() {
    const std::string& version = job_->snapshot.storage_version();
    if (job_->piece.empty()) {
      std::string_view hash(reinterpret_cast<const char*>(job_->hash.data()), job_->hash.size());
      send_blob(*call_, 0, Bytes::copy(hash), version);
      service_.world().log->info(
          "successfully sent database snapshot to client",
          {{"total-bytes", sent_}, {"took-ms", (service_.world().loop->now() - began_) / io::kMillisecond}});
      stats_.seconds.observe(static_cast<double>(service_.world().loop->now() - began_) / 1e9);
      return end(Status());
    }
    // Blobs are whole, whatever the pieces are: what is left waits for the next piece.
    Bytes piece = std::move(job_->piece);
    size_t from = 0;
    if (!rest_.empty()) {
      from = std::min(piece.size(), kBlobBytes - rest_.size());
      rest_.append(piece.view().substr(0, from));
      if (rest_.size() == kBlobBytes) send_one(Bytes::take(std::exchange(rest_, {})));
    }
    for (; piece.size() - from >= kBlobBytes; from += kBlobBytes) send_one(piece.slice(from, kBlobBytes));
    rest_.append(piece.view().substr(from));
    if (!rest_.empty() && sent_ + rest_.size() == job_->snapshot.size_bytes())
      send_one(Bytes::take(std::exchange(rest_, {})));
  }
  void send_one(const Bytes& blob) {
    sent_ += blob.size();
    send_blob(*call_, job_->snapshot.size_bytes() - sent_, blob, job_->snapshot.storage_version());
  }

  void end(Status status) {  // a copy: it may be the job's, which goes here
    ended_ = true;
    if (!status.is_ok())
      service_.world().log->warn("failed to send database snapshot to client", {{"error", status.message()}});
    net::ServerCall* call = call_;
    leave();
    call->finish(status);
  }
  void leave() {
    lifetime_.cancel_callbacks();
    job_.reset();
    if (const auto place = std::exchange(place_, std::nullopt)) stats_.waiting.erase(*place);
    if (!std::exchange(counted_, false)) return;
    --stats_.open;
    service_.world().loop->cancel_timer(progress_timer_);
    if (stats_.waiting.empty()) return;
    const std::function<void()> begin_next = std::move(stats_.waiting.front());
    stats_.waiting.pop_front();
    begin_next();
  }

  const Service& service_;
  SnapshotStats& stats_;
  net::ServerCall* call_;
  Lifetime lifetime_;
  std::shared_ptr<Job> job_;
  std::optional<std::list<std::function<void()>>::iterator> place_;  // in stats_.waiting
  bool started_ = false;
  bool counted_ = false;
  bool working_ = false;
  bool ended_ = false;
  std::string rest_;  // of the last piece, less than a blob
  uint64_t sent_ = 0;
  io::Nanos began_ = 0;
  io::TimerId progress_timer_ = 0;
};

}  // namespace

void SnapshotService::add_routes(net::Router& router) {
  router.add_stream("/etcdserverpb.Maintenance/Snapshot", net::MethodKind::kServerStream,
                    [this](net::ServerCall& call) -> std::unique_ptr<net::CallHandler> {
                      return std::make_unique<SnapshotCall>(*this, stats_, call);
                    });
}

}  // namespace fairlead::api
