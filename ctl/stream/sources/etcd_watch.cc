#include "ctl/stream/sources/etcd_watch.h"

#include "server/mvcc/errors.h"

namespace fairlead::ctl {

EtcdWatch::EtcdWatch(GrpcConnection& connection, int64_t from)
    : taken_revision_(from - 1), received_revision_(from - 1) {
  connection.prepare(context_);
  thread_ = std::thread([this, channel = connection.channel(), from] {
    Status status = receive(channel, from);
    const std::lock_guard lock(mutex_);
    error_ = std::move(status);
    changed_.notify_one();
  });
}

EtcdWatch::~EtcdWatch() {
  context_.TryCancel();
  thread_.join();
}

Status EtcdWatch::receive(const std::shared_ptr<grpc::Channel>& channel, int64_t from) {
  pb::WatchRequest request;
  pb::WatchCreateRequest& create = *request.mutable_create_request();
  create.set_key(std::string(1, '\0'));
  create.set_range_end(create.key());
  create.set_start_revision(from);
  // Fragments are not requested, because etcd needs quadratic time to split a large response.
  const auto stream = pb::Watch::NewStub(channel)->Watch(&context_);
  stream->Write(request);
  Status status;
  mvcc::Position last{from - 1, 0};
  for (pb::WatchResponse response; stream->Read(&response);) {
    if (status.is_ok()) status = buffer(response, last);
    if (!status.is_ok()) context_.TryCancel();
  }
  const grpc::Status end = stream->Finish();
  return status.is_ok() ? unavailable("the watch on the source ended: " + short_error(end)) : status;
}

Status EtcdWatch::buffer(const pb::WatchResponse& response, mvcc::Position& last) {
  constexpr uint64_t kPieceBytes = 1 << 20;
  if (response.compact_revision() != 0) return mvcc::err_compacted();
  if (response.canceled()) return unavailable("the source canceled the watch: " + response.cancel_reason());
  if (response.events().empty()) return {};
  std::string records;
  for (const mvccpb::Event& event : response.events()) {
    const mvccpb::KeyValue& kv = event.kv();
    if (kv.mod_revision() == last.main + 1)
      last = {kv.mod_revision(), 0};
    else if (kv.mod_revision() == last.main && !records.empty())
      ++last.sub;
    else
      return mvcc::err_compacted();  // Old releases can lose events. A snapshot has them.
    mvcc::append_key_record(
        records, event.type() == mvccpb::Event::DELETE
                     ? mvcc::tombstone_record(last, kv.key())
                     : mvcc::KeyRecord{last, 0, kv.create_revision(), kv.version(), kv.lease(), kv.key(), kv.value()});
  }
  const std::lock_guard lock(mutex_);
  if (spool_.size() - taken_bytes_ > kWatchBufferBytesMax)
    return unavailable("the buffer for the source's events was full");
  RETURN_IF_ERROR(spool_.append(records));
  if (pieces_.empty() || pieces_.back().bytes >= kPieceBytes) pieces_.emplace_back();
  pieces_.back().bytes += records.size();
  pieces_.back().complete_revision = received_revision_ = last.main;
  changed_.notify_one();
  return {};
}

Result<replicator::Chunk> EtcdWatch::take(int64_t revision) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, std::chrono::milliseconds(200),
                    [&] { return received_revision_ >= revision || pieces_.size() > 1 || !error_.is_ok(); });
  replicator::Chunk chunk;
  if (pieces_.empty()) {
    RETURN_IF_ERROR(error_);
  } else {
    chunk.records.resize(pieces_.front().bytes);
    RETURN_IF_ERROR(spool_.read(taken_bytes_, chunk.records));
    spool_.release(taken_bytes_ += chunk.records.size());
    taken_revision_ = pieces_.front().complete_revision;
    pieces_.pop_front();
  }
  chunk.complete_revision = taken_revision_;
  return chunk;
}

}  // namespace fairlead::ctl
