#include "server/console/surveyor.h"

#include "proto/serialize.h"
#include "server/console/overview.h"
#include "server/console/scans.h"

namespace fairlead::console {
namespace {

constexpr io::Nanos kReadTimeout = io::kSecond, kReportTimeout = 2 * io::kSecond, kSurveyLifetime = 2 * io::kSecond;
constexpr size_t kWaitingMax = 256;

// Parsing all metrics of all members would block the event loop for milliseconds.
std::string checked_metrics(std::string_view page) {
  std::string out;
  while (!page.empty()) {
    const std::string_view line = page.substr(0, std::min(page.find('\n'), page.size() - 1) + 1);
    page.remove_prefix(line.size());
    if (std::ranges::any_of(diagnosis::kSurveyMetrics, [&](auto prefix) { return line.starts_with(prefix); }))
      out += line;
  }
  return out;
}

}  // namespace

void list_throttled_users(const limits::RateLimiter& limiter,
                          google::protobuf::RepeatedPtrField<fairleadpb::ThrottledUser>& out) {
  constexpr int kUsersMax = 100;
  for (const limits::RateLimiter::Throttled& user : limiter.throttled()) {
    if (out.size() == kUsersMax) break;
    fairleadpb::ThrottledUser& added = *out.Add();
    added.set_name(user.user.substr(0, kNameBytesMax));
    added.set_requests(user.requests);
    added.set_enforced(user.enforced);
  }
}

Surveyor::Surveyor(io::Loop& loop, node::Node& node, api::Api& api) : loop_(loop), node_(node), api_(api) {
  node.peer_calls().set_handler(
      node::kCallReport, lifetime_.guard([this](const node::PeerCall& call, std::string_view) {
        make_report([this, call](const std::string& report) { node_.peer_calls().reply(call, {}, report); });
      }));
}

void Surveyor::reply_with_overview(const net::CallRef& call, bool admin) {
  if (loop_.now() < fresh_until_) return call->reply(admin ? for_admins_ : for_users_);
  if (waiting_.size() >= kWaitingMax) return call->finish({Code::kResourceExhausted, "etcdserver: too many requests"});
  waiting_.emplace_back(call, admin);
  if (pending_ == 0) start();
}

void Surveyor::start() {
  earlier_ = std::exchange(survey_, {});
  started_at_ = loop_.now();
  survey_.have_list = true;
  survey_.cluster_id = node_.cluster_id().value;
  pending_ = node_.members().size();
  for (const auto& [id, member] : node_.members()) {
    const size_t index = survey_.members.size();
    diagnosis::MemberView& view = survey_.members.emplace_back();
    view.listed = true;
    view.member.set_id(id.value);
    view.member.set_name(member.name);
    view.member.set_islearner(member.is_learner);
    view.member.mutable_peerurls()->Add(member.peer_urls.begin(), member.peer_urls.end());
    view.member.mutable_clienturls()->Add(member.client_urls.begin(), member.client_urls.end());
    if (!member.peer_urls.empty()) view.endpoint = member.peer_urls.front();
    if (id == node_.member_id())
      make_report([this, index](const std::string& report) { add_report(index, {}, report); });
    else
      request_report(index);
  }
}

void Surveyor::request_report(size_t member) {
  node_.peer_calls().call(MemberId(survey_.members[member].member.id()), node::kCallReport, "", kReportTimeout,
                          lifetime_.guard(std::bind_front(&Surveyor::add_report, this, member)));
}

void Surveyor::make_report(std::function<void(const std::string&)> done) {
  const auto once = std::make_shared<decltype(done)>(std::move(done));
  const auto report = lifetime_.guard([this, once, began = loop_.now()](const Status& read) {
    if (!*once) return;
    fairleadpb::MemberReport out;
    CHECK(proto::parse(api_.maintenance().status_reply(), *out.mutable_status()).is_ok());
    out.set_metrics(checked_metrics(api_.metrics().text()));
    out.set_read_error(std::string(read.message()));
    out.set_read_nanos(loop_.now() - began);
    list_throttled_users(api_.rate_limiter(), *out.mutable_throttled_users());
    std::exchange(*once, nullptr)(out.SerializeAsString());
  });
  if (!node_.has_leader()) return loop_.post([report] { report(node::err_no_leader()); });
  loop_.add_timer(loop_.now() + kReadTimeout, [report] { report(unavailable("no response within a second")); });
  // The metrics are rendered after the other reads of this batch have been answered.
  node_.barrier().wait([&loop = loop_, report](const Status& read) { loop.post([report, read] { report(read); }); });
}

void Surveyor::add_report(size_t member, const Status& status, std::string_view payload) {
  if (status == node::err_leader_changed() && loop_.now() < started_at_ + kReportTimeout) return request_report(member);
  diagnosis::MemberView& view = survey_.members[member];
  fairleadpb::MemberReport report;
  view.answers = status.is_ok() && report.ParseFromArray(payload.data(), static_cast<int>(payload.size()));
  if (view.answers) {
    view.status = report.status();
    view.read_error = report.read_error();
    view.metrics.emplace(report.metrics());
    for (const auto& user : report.throttled_users())
      view.throttled_users.push_back({user.name(), user.requests(), user.enforced()});
    view.round_trip_seconds = std::max(0.0, static_cast<double>(loop_.now() - started_at_ - report.read_nanos()) / 1e9);
    view.clock_error_seconds = view.round_trip_seconds / 2;
    view.clock_ahead_seconds = view.metrics->value("fairlead_unix_time_seconds") + view.clock_error_seconds -
                               static_cast<double>(loop_.wall_ms()) / 1e3;
  } else {
    view.error = node_.transport().connected(MemberId(view.member.id()))
                     ? "no response; it is stalled, or runs a release without the console"
                     : "no peer connection";
  }
  if (view.member.id() == node_.member_id().value) survey_.list_may_be_old = !view.read_error.empty();
  if (--pending_ == 0) finish();
}

void Surveyor::finish() {
  for (const state::Alarm& alarm : node_.state().alarms().all()) {
    etcdserverpb::AlarmMember& added = survey_.alarms.emplace_back();
    added.set_memberid(alarm.member.value);
    added.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
  }
  fairleadpb::OverviewResponse overview = make_overview(survey_, earlier_, loop_.wall_ms() / 1000);
  for_admins_ = proto::serialize(overview);
  remove_details(overview);
  for_users_ = proto::serialize(overview);
  fresh_until_ = loop_.now() + kSurveyLifetime;
  for (const auto& [call, admin] : std::exchange(waiting_, {})) reply_with_overview(call, admin);
}

}  // namespace fairlead::console
