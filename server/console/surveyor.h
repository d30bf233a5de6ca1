// Collects the status and metrics of all members over the peer connections, because a browser can often reach only one
// member. All open consoles share a survey.
#pragma once

#include "proto/console.pb.h"
#include "server/api/api.h"
#include "server/diagnosis/survey.h"

namespace fairlead::console {

void list_throttled_users(const limits::RateLimiter& limiter,
                          google::protobuf::RepeatedPtrField<fairleadpb::ThrottledUser>& out);

class Surveyor {
 public:
  // Also answers the surveys of other members.
  Surveyor(io::Loop& loop, node::Node& node, api::Api& api);

  // Replies with an OverviewResponse from a survey that is at most two seconds old.
  void reply_with_overview(const net::CallRef& call, bool admin);

 private:
  void start();
  void request_report(size_t member);
  void make_report(std::function<void(const std::string&)> done);
  void add_report(size_t member, const Status& status, std::string_view payload);
  void finish();

  io::Loop& loop_;
  node::Node& node_;
  api::Api& api_;
  diagnosis::Survey survey_, earlier_;
  size_t pending_ = 0;
  io::Nanos started_at_ = 0, fresh_until_ = 0;
  Bytes for_admins_, for_users_;
  std::vector<std::pair<net::CallRef, bool>> waiting_;
  Lifetime lifetime_;
};

}  // namespace fairlead::console
