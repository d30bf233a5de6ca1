// Collects the status and metrics of all members in parallel, from Fairlead or etcd. A member is queried at the endpoint
// that was given for it, or else at the URLs that it advertises. No data is changed. Only one call may run at a time.
#pragma once

#include "ctl/client/client.h"
#include "server/diagnosis/survey.h"

namespace fairlead::ctl {

using namespace diagnosis;

struct SurveyOptions {
  bool metrics = true;
  // Replaces the members' client URLs (--metrics-urls). The metric etcd_server_id identifies each member.
  std::vector<std::string> metrics_urls;
};
// `token` carries the login from one survey to the next, and is replaced when a member rejects it.
Survey take_survey(const ClientOptions& options, const SurveyOptions& what, std::string& token);

}  // namespace fairlead::ctl
