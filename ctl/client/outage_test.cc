#include "ctl/client/outage.h"

#include <gtest/gtest.h>

namespace fairlead::ctl {
namespace {

bool contains_text(const std::string& text, std::string_view part) { return text.find(part) != std::string::npos; }

TEST(Outage, ReportsEndpointsAndAdvice) {
  using State = EndpointState;
  const State silent{"a:1", State::kUnreachable, "connection refused"}, lost{"b:1", State::kNoLeader, ""},
      well{"c:1", State::kHasLeader, ""},
      wrong{"d:1", State::kMisconfigured, "the server requires TLS: use https://d:1"};
  std::string text = outage_text({silent, lost});
  EXPECT_TRUE(
      contains_text(text, "a:1: connection refused, no server is listening\nb:1: reachable, but has no leader\n"))
      << text;
  EXPECT_TRUE(contains_text(text, "The cluster has no leader")) << text;
  EXPECT_TRUE(contains_text(text, "fairleadctl doctor")) << text;
  text = outage_text({silent, silent});
  EXPECT_TRUE(contains_text(text, "Check that these members are running")) << text;
  EXPECT_TRUE(contains_text(text, "fairleadctl doctor")) << text;
  text = outage_text({lost, well});
  EXPECT_TRUE(contains_text(text, "not served in time")) << text;
  EXPECT_EQ(outage_text({wrong}), "d:1: the server requires TLS: use https://d:1\n") << "nothing else is to be done";
}

TEST(Outage, AWrongEndpointIsNamedWithoutACall) {
  ClientOptions options;
  options.endpoints = {"localhost"};
  std::vector<EndpointState> states = probe_endpoints(options);
  ASSERT_EQ(states.size(), 1u);
  EXPECT_EQ(states[0].reason, "\"localhost\" has no port: use localhost:2379");
}

}  // namespace
}  // namespace fairlead::ctl
