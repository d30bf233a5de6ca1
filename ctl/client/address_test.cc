#include "ctl/client/address.h"

#include <gtest/gtest.h>

namespace fairlead::ctl {
namespace {

TEST(Address, IsTakenApart) {
  struct Case {
    const char* text;
    bool secure_without_scheme;
    const char *host, *port, *path;
    bool secure;
    const char* shown;
  };
  for (const Case& c : {
           Case{"127.0.0.1:2379", false, "127.0.0.1", "2379", "", false, "127.0.0.1:2379"},
           {"127.0.0.1:2379", true, "127.0.0.1", "2379", "", true, "127.0.0.1:2379"},
           {"http://h:1/path", true, "h", "1", "", false, "h:1"},
           {"https://h:1", false, "h", "1", "", true, "h:1"},
           {"https://h", false, "h", "443", "", true, "h:443"},
           {"h", false, "h", "80", "", false, "h:80"},
           {"[::1]:2379", false, "::1", "2379", "", false, "[::1]:2379"},
           {"http://[fe80::1]", false, "fe80::1", "80", "", false, "[fe80::1]:80"},
           {"unix:///tmp/s", true, "", "", "/tmp/s", false, "/tmp/s"},
           {"unix://m0", false, "", "", "m0", false, "m0"},
           {"unix:localhost:m0", true, "", "", "localhost:m0", false, "localhost:m0"},
           {"unixs:/tmp/s", false, "", "", "/tmp/s", true, "/tmp/s"},
           {"HTTPS://user:password@h:1", false, "h", "1", "", true, "h:1"},
           {":2379", false, "localhost", "2379", "", false, "localhost:2379"},
           {"http://fd00::2:2379", true, "http://fd00::2:2379", "443", "", true, "[http://fd00::2:2379]:443"},
       }) {
    Address a = parse_address(c.text, c.secure_without_scheme);
    EXPECT_EQ(a.host, c.host) << c.text;
    EXPECT_EQ(a.port, c.port) << c.text;
    EXPECT_EQ(a.unix_path, c.path) << c.text;
    EXPECT_EQ(a.secure, c.secure) << c.text;
    EXPECT_EQ(a.text(), c.shown) << c.text;
  }
}

TEST(Address, AnEndpointNamesItsPort) {
  for (const char* good : {"127.0.0.1:2379", "http://h:1", "HTTPS://h:1", "[::1]:2379", ":2379", "unix:///tmp/s",
                           "unixs:/tmp/s", "127.0.0.1:2379/"})
    EXPECT_EQ(endpoint_error(good), "") << good;
  struct Case {
    const char *text, *wanted;
  };
  for (const Case& c : {
           Case{"localhost", "use localhost:2379"},
           {"http://host", "use http://host:2379"},
           {"https://[::1]", "use https://[::1]:2379"},
           {"2379", "use localhost:2379"},
           {"http//127.0.0.1:2379", "has no port"},
           {"ftp://127.0.0.1:2379", "has the unsupported scheme ftp: use http:// or https://"},
           {"htp://127.0.0.1:2379", "has the unsupported scheme htp"},
           {"::1:2379", "an IPv6 address needs brackets: [::1]:2379"},
           {"a:1 b:2", "it contains a space"},
           {"127.0.0.1:", "the port must be a number"},
       }) {
    const std::string error = endpoint_error(c.text);
    EXPECT_NE(error.find(c.wanted), std::string::npos) << error;
    EXPECT_NE(error.find(c.text), std::string::npos) << error;
  }
}

}  // namespace
}  // namespace fairlead::ctl
