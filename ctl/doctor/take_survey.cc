#include "ctl/doctor/take_survey.h"

#include <time.h>

#include <algorithm>
#include <cstdio>
#include <mutex>
#include <thread>
#include <utility>

#include "base/http/client.h"
#include "ctl/cli/go_format.h"
#include "ctl/client/address.h"
#include "ctl/client/http_get.h"
#include "ctl/client/outage.h"
#include "proto/console.grpc.pb.h"
#include "proto/replication.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using Steady = std::chrono::steady_clock;

constexpr int kRoundTrips = 3;            // the fastest counts
constexpr double kDateHeaderError = 0.5;  // an HTTP date has whole seconds

double seconds_since(Steady::time_point begin) { return std::chrono::duration<double>(Steady::now() - begin).count(); }

double unix_now() {
  timespec t{};
  clock_gettime(CLOCK_REALTIME, &t);
  return static_cast<double>(t.tv_sec) + static_cast<double>(t.tv_nsec) / 1e9;
}

// All at once: one member that does not answer must not delay the others.
template <typename T, typename F>
void for_all_at_once(std::vector<T>& items, F&& f) {
  std::vector<std::thread> threads;
  threads.reserve(items.size());
  for (T& item : items) threads.emplace_back([&f, &item] { f(item); });
  for (std::thread& t : threads) t.join();
}

class Surveyor {
 public:
  Surveyor(const ClientOptions& options, const SurveyOptions& what, std::string& token)
      : options_(options), what_(what), token_(token), client_(options, Client::Unconnected()) {}

  Survey run() {
    std::vector<MemberView> given;
    for (const std::string& endpoint : options_.endpoints) {
      MemberView view;
      view.endpoint = endpoint;
      given.push_back(std::move(view));
    }
    log_in_somewhere();
    for_all_at_once(given, [&](MemberView& v) { ask_status(v, v.endpoint); });
    list_members(given);
    assign(given);
    for_all_at_once(survey_.members, [&](MemberView& v) { ask_more(v); });
    if (what_.metrics) read_metrics();
    token_ = client_.token();
    return std::move(survey_);
  }

 private:
  template <typename Service, typename Request, typename Reply>
  grpc::Status ask(const std::string& endpoint,
                   grpc::Status (Service::Stub::*method)(grpc::ClientContext*, const Request&, Reply*),
                   const Request& request, Reply* reply, int64_t nanos_max) {
    return client_.call_member(endpoint, {std::chrono::nanoseconds(nanos_max), needs_leader(request)},
                               [&](const auto& channel, auto* context) {
                                 return (*Service::NewStub(channel).*method)(context, request, reply);
                               });
  }
  static bool needs_leader(const google::protobuf::Message&) { return true; }
  static bool needs_leader(const pb::StatusRequest&) { return false; }
  static bool needs_leader(const pb::MemberListRequest& request) { return request.linearizable(); }

  bool connects(const std::string& endpoint) {
    const auto until = std::chrono::system_clock::now() + std::chrono::nanoseconds(short_nanos());
    std::shared_ptr<grpc::Channel> channel = client_.member_channel(endpoint);
    while (true) {
      grpc_connectivity_state state = channel->GetState(true);
      if (state == GRPC_CHANNEL_READY) return true;
      if (state == GRPC_CHANNEL_TRANSIENT_FAILURE || !channel->WaitForStateChange(state, until)) return false;
    }
  }
  int64_t short_nanos() const { return options_.dial_timeout_nanos; }
  int64_t long_nanos() const {
    return options_.command_timeout_nanos > 0 ? options_.command_timeout_nanos : 5'000'000'000;
  }

  // At the first endpoint that answers. Where none does the survey shows as much.
  void log_in_somewhere() {
    if (options_.token.empty()) client_.set_token(token_);
    if (options_.user.empty() || !client_.token().empty()) return;
    std::vector<std::pair<std::string, bool>> tried;
    for (const std::string& endpoint : options_.endpoints) tried.emplace_back(endpoint, false);
    for_all_at_once(tried, [&](auto& one) { one.second = connects(one.first); });
    for (const auto& [endpoint, connected] : tried) {
      if (!connected) continue;
      login_ = client_.log_in_at(endpoint);
      if (login_.ok()) return;
    }
  }

  // Members that were restored without membership flags are separate clusters with equal IDs, but not equal timelines.
  bool are_separate_clusters(const std::string& first, const std::string& second) {
    using fairleadpb::Replication;
    fairleadpb::ReplicationStatusRequest request;
    request.set_serializable(true);
    fairleadpb::ReplicationStatus a, b;
    return ask<Replication>(first, &Replication::Stub::Status, request, &a, short_nanos()).ok() &&
           ask<Replication>(second, &Replication::Stub::Status, request, &b, short_nanos()).ok() &&
           !a.ancestry().empty() && !b.ancestry().empty() && a.ancestry().rbegin()->id() != b.ancestry().rbegin()->id();
  }

  void ask_status(MemberView& v, const std::string& endpoint) {
    v.endpoint = endpoint;
    auto begin = Steady::now();
    grpc::Status status =
        ask<pb::Maintenance>(endpoint, &pb::Maintenance::Stub::Status, pb::StatusRequest(), &v.status, short_nanos());
    v.answers = status.ok();
    v.round_trip_seconds = seconds_since(begin);
    v.error = status.ok() ? "" : diagnose_misconfiguration(options_, endpoint, status);
    if (!status.ok() && v.error.empty()) v.error = short_error(status);
    if (is_audit_error(login_) && is_etcd_error(status, "user name is empty"))
      v.error = "it responds, but refuses logins because its strict audit log cannot be written; free the log's disk";
    else if (!login_.ok() && is_transient(login_) && is_etcd_error(status, "user name is empty"))
      v.error = "it responds, but the login failed, which needs a quorum with working disks: " + short_error(login_);
    if (is_etcd_error(login_, "corrupt cluster") && is_etcd_error(status, "user name is empty"))
      v.error = "it responds, but refuses logins because it has the alarm CORRUPT; add the other members to --endpoints";
    if (client_.has_login() && client_.token().empty() && is_transient(status) && connects(endpoint))
      v.error += "; it accepts connections, but a login needs a quorum, which the cluster may have lost (the console at /ui/ works without one)";
  }

  // Through the quorum, from any member that can; else as one of them knows it.
  void list_members(const std::vector<MemberView>& given) {
    for (bool linearizable : {true, false}) {
      for (const MemberView& v : given) {
        if (!v.answers) continue;
        pb::MemberListRequest request;
        request.set_linearizable(linearizable);
        pb::MemberListResponse reply;
        grpc::Status status =
            ask<pb::Cluster>(v.endpoint, &pb::Cluster::Stub::MemberList, request, &reply, short_nanos());
        if (!status.ok()) {
          if (survey_.list_error.empty()) survey_.list_error = short_error(status);
          continue;
        }
        if (reply.header().cluster_id() == 0) {
          if (linearizable) survey_.proxies.push_back(v.endpoint);
          continue;
        }
        survey_.have_list = true;
        survey_.list_may_be_old = !linearizable;
        survey_.cluster_id = reply.header().cluster_id();
        for (const pb::Member& m : reply.members()) {
          MemberView member;
          member.listed = true;
          member.member = m;
          survey_.members.push_back(std::move(member));
        }
        return;
      }
    }
  }

  // Which given endpoint is whose; who was not given is asked where it says it is.
  void assign(std::vector<MemberView>& given) {
    if (!survey_.have_list && !given.empty())
      for (const MemberView& v : given)
        if (v.answers && survey_.cluster_id == 0) survey_.cluster_id = v.status.header().cluster_id();
    for (MemberView& v : given) {
      MemberView* place = nullptr;
      for (MemberView& m : survey_.members) {
        bool its = v.answers ? v.status.header().cluster_id() == survey_.cluster_id &&
                                   v.status.header().member_id() == m.member.id()
                             : advertises(m.member, v.endpoint);
        if (its) place = &m;
      }
      if (place && (place->endpoint.empty() || (!place->answers && v.answers))) {
        v.listed = true;
        v.member = place->member;
        *place = std::move(v);
      } else if (place && v.answers && are_separate_clusters(place->endpoint, v.endpoint)) {
        v.same_ids_as = place->endpoint;
        survey_.strangers.push_back(std::move(v));
      } else if (!place && !survey_.have_list && v.answers && v.status.header().cluster_id() == survey_.cluster_id) {
        survey_.members.push_back(std::move(v));
      } else if (!place) {
        survey_.strangers.push_back(std::move(v));
      }
    }
    for_all_at_once(survey_.members, [&](MemberView& m) {
      if (m.answers) return;
      const std::string asked = m.endpoint.empty() ? "" : parse_address(m.endpoint, false).text();
      for (const std::string& url : m.member.clienturls()) {
        if (m.answers || parse_address(url, false).text() == asked) continue;
        MemberView tried = m;
        ask_status(tried, url);
        if (tried.answers && tried.status.header().member_id() != m.member.id()) {
          tried.answers = false;
          tried.error = "a different member responds at this address";
        }
        if (tried.answers || m.endpoint.empty()) m = std::move(tried);
      }
    });
  }

  static bool advertises(const pb::Member& member, const std::string& endpoint) {
    std::string wanted = parse_address(endpoint, false).text();
    return std::any_of(member.clienturls().begin(), member.clienturls().end(),
                       [&](const std::string& url) { return parse_address(url, false).text() == wanted; });
  }

  void ask_more(MemberView& v) {
    if (!v.answers) return;
    for (int i = 0; i < kRoundTrips; ++i) {
      auto begin = Steady::now();
      pb::StatusResponse again;
      if (!ask<pb::Maintenance>(v.endpoint, &pb::Maintenance::Stub::Status, pb::StatusRequest(), &again, short_nanos())
               .ok())
        break;
      v.round_trip_seconds = std::min(v.round_trip_seconds, seconds_since(begin));
      // A proxy or a load balancer may answer with another member each time.
      if (again.header().member_id() == v.status.header().member_id()) v.status = std::move(again);
    }
    pb::RangeRequest request;
    request.set_key("health");
    pb::RangeResponse reply;
    // A learner serves no such read, and is not asked.
    grpc::Status status = v.status.islearner()
                              ? grpc::Status()
                              : ask<pb::KV>(v.endpoint, &pb::KV::Stub::Range, request, &reply, long_nanos());
    // Who may not read this key has asked the quorum all the same.
    if (!status.ok() && !is_etcd_error(status, "permission denied") && !is_role_error(status))
      v.read_error = short_error(status);
    v.read_throttled = is_rate_limit_error(status);
    if (v.status.islearner()) return;
    pb::AlarmResponse alarms;
    // They too are asked through the quorum: who has waited for it in vain need not wait as long again.
    status = ask<pb::Maintenance>(v.endpoint, &pb::Maintenance::Stub::Alarm, pb::AlarmRequest(), &alarms,
                                  v.read_error.empty() ? long_nanos() : short_nanos());
    std::lock_guard lock(mutex_);
    if (!status.ok()) {
      survey_.alarms_error = short_error(status);
    } else if (survey_.alarms.empty()) {
      survey_.alarms.assign(alarms.alarms().begin(), alarms.alarms().end());
    }
  }

  // ---- pages

  struct PageOf {
    std::string url;
    MemberView* member = nullptr;  // null: the page tells
    http::Response page = {};
    double local_seconds = 0;  // this machine's clock, half a round trip back
  };
  void read_metrics() {
    static bool warned = false;
    if (const Status loaded = http::load_library(); !loaded.is_ok() && !std::exchange(warned, true))
      fprintf(stderr, "Warning: cannot fetch metrics, so the report is incomplete: %s\n", message_of(loaded).c_str());
    std::vector<PageOf> pages;
    if (what_.metrics_urls.empty()) {
      for (MemberView& v : survey_.members)
        if (v.answers) pages.push_back({v.endpoint, &v});
    } else {
      for (const std::string& url : what_.metrics_urls) pages.push_back({url});
    }
    for_all_at_once(pages, [&](PageOf& p) {
      p.page = fetch_metrics(p.url, options_.tls, std::chrono::nanoseconds(long_nanos()));
      if (p.page.ok()) p.local_seconds = unix_now() - std::chrono::duration<double>(p.page.latency).count() / 2;
    });
    for (PageOf& p : pages) take_page(p);
    for_all_at_once(survey_.members, [&](MemberView& v) { ask_for_throttled_users(v); });
  }

  // This fails without the root role, and then only their number is known.
  void ask_for_throttled_users(MemberView& v) {
    using fairleadpb::Diagnostics;
    if (!v.answers || !v.metrics || v.metrics->value("fairlead_limits_throttled_users") == 0) return;
    fairleadpb::ActivityResponse activity;
    if (!ask<Diagnostics>(v.endpoint, &Diagnostics::Stub::Activity, fairleadpb::DiagnosticsRequest(), &activity, short_nanos()).ok()) return;
    for (const auto& user : activity.throttled_users()) v.throttled_users.push_back({user.name(), user.requests(), user.enforced()});
  }

  void take_page(PageOf& p) {
    if (!p.page.ok() || p.page.status != 200) {
      std::string why = p.page.ok() ? "HTTP status " + std::to_string(p.page.status) : p.page.error_text;
      for (MemberView& v : survey_.members)
        if (p.member == &v || (!p.member && v.metrics_error.empty())) v.metrics_error = p.url + ": " + why;
      return;
    }
    Metrics metrics(p.page.body);
    for (MemberView& v : survey_.members) {
      bool its = p.member ? p.member == &v
                          : !metrics.all("etcd_server_id").empty() &&
                                metrics.all("etcd_server_id")[0].has({{"server_id", go_hex(v.member.id())}});
      if (!its) continue;
      double took = std::chrono::duration<double>(p.page.latency).count();
      if (double theirs = metrics.value("fairlead_unix_time_seconds"); theirs > 0) {
        v.clock_ahead_seconds = theirs - p.local_seconds;
        v.clock_error_seconds = took / 2 + 0.001;
      } else if (p.page.date() >= 0) {
        v.clock_ahead_seconds = static_cast<double>(p.page.date()) + kDateHeaderError - p.local_seconds;
        v.clock_error_seconds = took / 2 + kDateHeaderError;
      }
      v.metrics = std::move(metrics);
      v.metrics_error.clear();
      return;
    }
  }

  const ClientOptions& options_;
  const SurveyOptions& what_;
  std::string& token_;
  Client client_;
  grpc::Status login_;  // of the last attempt
  std::mutex mutex_;  // Guards the survey's alarms.
  Survey survey_;
};

}  // namespace

Survey take_survey(const ClientOptions& options, const SurveyOptions& what, std::string& token) {
  return Surveyor(options, what, token).run();
}

}  // namespace fairlead::ctl
