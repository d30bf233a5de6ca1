#include "ctl/client/outage.h"

#include <gtest/gtest.h>

namespace fairlead::ctl {
namespace {

bool says(const std::string& text, std::string_view part) { return text.find(part) != std::string::npos; }

TEST(Outage, SaysWhoAnswersAndWhatToDo) {
  using State = EndpointState;
  const State silent{"a:1", State::kSilent, "connection refused"}, lost{"b:1", State::kNoLeader, ""},
      well{"c:1", State::kHasLeader, ""}, wrong{"d:1", State::kMisused, "the server requires TLS: use https://d:1"};
  std::string text = outage_text({silent, lost});
  EXPECT_TRUE(says(text, "a:1: connection refused, no server is listening\nb:1: reachable, but has no leader\n"))
      << text;
  EXPECT_TRUE(says(text, "The cluster has no leader")) << text;
  EXPECT_TRUE(says(text, "fairleadctl doctor")) << text;
  text = outage_text({silent, silent});
  EXPECT_TRUE(says(text, "Check that these members are running")) << text;
  EXPECT_TRUE(says(text, "fairleadctl doctor")) << text;
  text = outage_text({lost, well});
  EXPECT_TRUE(says(text, "not served in time")) << text;
  EXPECT_EQ(outage_text({wrong}), "d:1: the server requires TLS: use https://d:1\n") << "nothing else is to be done";
}

TEST(Outage, AWrongEndpointIsNamedWithoutACall) {
  ClientOptions options;
  options.endpoints = {"localhost"};
  std::vector<EndpointState> states = ask_endpoints(options);
  ASSERT_EQ(states.size(), 1u);
  EXPECT_EQ(states[0].why, "\"localhost\" has no port: use localhost:2379");
}

}  // namespace
}  // namespace fairlead::ctl
