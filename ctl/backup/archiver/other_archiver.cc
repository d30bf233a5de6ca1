#include "ctl/backup/archiver/other_archiver.h"

#include <algorithm>

#include "base/planted.h"

namespace fairlead::archive {

bool OtherArchiver::is_active(const std::vector<Generation>& all, const Generation& newest,
                              const ClusterStatus& source) {
  constexpr int64_t kUploadDelayMaxMs = 2000;
  const int64_t now = session_.env.now_ms(), next_upload = now + session_.upload_interval_ms + kUploadDelayMaxMs;
  if (std::exchange(last_file_, newest.files.back().name) != newest.files.back().name) {
    active_until_ = next_upload + kIdleUploadMs;
    has_same_data_.reset();
  }
  // An idle archiver uploads only once a minute, but new writes must not wait for that.
  const auto ends_at_source = [&](const Generation& g) {
    return g.timeline == newest.timeline && !g.files.empty() && g.last_revision() == source.revision();
  };
  if (std::ranges::none_of(all, ends_at_source)) active_until_ = std::min(active_until_, next_upload);
  if (now > active_until_) return false;

  if (!has_same_data_) compare_data(newest, source);
  if (has_same_data_ == false) dispute(newest);
  if (has_same_data_ == true && (newest.last_revision() >= awaited_revision_ || PLANTED(kOtherDataUnchecked))) {
    const int64_t safe_at = newest.last_revision() >= source.revision() ? now : awaited_at_;
    session_.safe_at = std::max(session_.safe_at.load(), safe_at);
    awaited_revision_ = source.revision();
    awaited_at_ = now;
  }
  return true;
}

void OtherArchiver::compare_data(const Generation& newest, const ClusterStatus& source) {
  const Result<Header> end = continuation(catalog_, newest);
  const Result<bool> same = end.is_ok() ? cluster_.has_data_of(source, end->position) : end.status();
  if (same.is_ok())
    has_same_data_ = *same || PLANTED(kOtherDataUnchecked);
  else
    session_.report(same.status());
}

void OtherArchiver::dispute(const Generation& newest) {
  session_.report(unavailable("another archiver writes other data to " + catalog_.store().url(newest.dir) +
                              ", so this cluster is not archived. If one of the clusters is a clone of the other, stop "
                              "its archiver, or give it another --name"));
  if (newest.disputed || PLANTED(kDisputeNotRecorded)) return;
  if (const Status status = write_dispute(catalog_.store(), newest); !status.is_ok()) session_.report(status);
}

}  // namespace fairlead::archive
