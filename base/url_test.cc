#include "base/url.h"

#include <gtest/gtest.h>

namespace fairlead {
namespace {

TEST(Url, ParsesComponents) {
  struct Case {
    const char *text, *scheme, *host, *port, *path, *dial, *shown;
  };
  for (const Case& c : {
           Case{"http://h:1", "http", "h", "1", "", "h:1", "http://h:1"},
           {"HTTPS://Example.COM:2379", "https", "Example.COM", "2379", "", "tls:Example.COM:2379",
            "https://Example.COM:2379"},
           {" http://10.0.0.1:1\r\n", "http", "10.0.0.1", "1", "", "10.0.0.1:1", "http://10.0.0.1:1"},
           {"https://[::1]:2/x?y=1#z", "https", "::1", "2", "/x?y=1#z", "tls:[::1]:2", "https://[::1]:2/x?y=1#z"},
           {"https://h?x", "https", "h", "", "?x", "tls:h", "https://h?x"},
           {"http://user:p@ss@h:1", "http", "h", "1", "", "h:1", "http://h:1"},
           {"http://[fe80::1%25eth0]:1", "http", "fe80::1%eth0", "1", "", "[fe80::1%eth0]:1",
            "http://[fe80::1%25eth0]:1"},
           {"http://[fe80::1%eth0]:1", "http", "fe80::1%eth0", "1", "", "[fe80::1%eth0]:1",
            "http://[fe80::1%25eth0]:1"},
           {"h", "", "h", "", "", "h", "h"},
           {"etcd_1.example:2379", "", "etcd_1.example", "2379", "", "etcd_1.example:2379", "etcd_1.example:2379"},
           {"[::ffff:10.0.0.1]:1", "", "::ffff:10.0.0.1", "1", "", "[::ffff:10.0.0.1]:1", "[::ffff:10.0.0.1]:1"},
           {":2379", "", "", "2379", "", ":2379", ":2379"},
           {"unix:///tmp/s", "unix", "", "", "/tmp/s", "unix:/tmp/s", "unix:///tmp/s"},
           {"unixs://localhost:7", "unixs", "", "", "localhost:7", "tls:unix:localhost:7", "unixs://localhost:7"},
           {"unix:/tmp/s", "unix", "", "", "/tmp/s", "unix:/tmp/s", "unix:///tmp/s"},
       }) {
    Result<Url> url = parse_url(c.text);
    ASSERT_TRUE(url.is_ok()) << url.status().to_string();
    EXPECT_EQ(url->scheme, c.scheme) << c.text;
    EXPECT_EQ(url->host, c.host) << c.text;
    EXPECT_EQ(url->port, c.port) << c.text;
    EXPECT_EQ(url->path, c.path) << c.text;
    EXPECT_EQ(url->dial_address(), c.dial) << c.text;
    EXPECT_EQ(url->text(), c.shown) << c.text;
  }
}

TEST(Url, ExplainsInvalidInput) {
  auto why = [](const char* text) { return std::string(parse_url(text).status().message()); };
  EXPECT_EQ(why("http://fd00::2:2380"),
            "\"http://fd00::2:2380\" is not a valid URL: an IPv6 address needs brackets: [fd00::2]:2380");
  for (const char* bad : {"http://h:",
                          "http://h:x",
                          "http://h:65536",
                          "http://h:+1",
                          "http://a:b:1",
                          "http://a b:1",
                          "http://[h]:1",
                          "http://[::1",
                          "http://[::1]1",
                          "http://[::1]x:1",
                          "http://[1:2:3]:1",
                          "http://[1::2::3]:1",
                          "http://[1:2:3:4:5:6:7:8:9]:1",
                          "http://[::12345]:1",
                          "http://[::1%25]:1",
                          "http://10.0.0.300:1",
                          "http://1.2.3.4.5:1",
                          "http://h,i:1",
                          "\"http://h:1\"",
                          "http://h\x01:1",
                          "unix://",
                          "://h:1"})
    EXPECT_EQ(parse_url(bad).code(), Code::kInvalidArgument) << bad;
}

TEST(Url, MemberUrlErrorsMatchEtcd) {
  auto why = [](const char* text) { return std::string(parse_member_url(text).status().message()); };
  EXPECT_EQ(why("http://h:1"), "");
  EXPECT_EQ(why("http://[::1]:1"), "");
  EXPECT_EQ(why("unixs:///tmp/s"), "");
  EXPECT_EQ(why(" localhost:1"), "URL scheme must be http, https, unix, or unixs: localhost:1");
  EXPECT_EQ(why("ftp://h:1"), "URL scheme must be http, https, unix, or unixs: ftp://h:1");
  EXPECT_EQ(why(""), "URL scheme must be http, https, unix, or unixs: ");
  EXPECT_EQ(why("http://h"), "URL address does not have the form \"host:port\": http://h");
  EXPECT_EQ(why("http://:1"), "URL address does not have the form \"host:port\": http://:1");
  EXPECT_EQ(why("http://fd00::2:2380"),
            "URL address does not have the form \"host:port\": http://fd00::2:2380 (an IPv6 address needs brackets: "
            "[fd00::2]:2380)");
  EXPECT_EQ(why("http://h:1/x"), "URL must not contain a path: http://h:1/x");
  EXPECT_EQ(why("http://h:1/"), "URL must not contain a path: http://h:1/");
}

TEST(Url, ListsAsPeopleWriteThem) {
  auto list = [](const char* text) {
    Result<std::vector<std::string>> urls = parse_member_urls(text);
    std::string out;
    for (const std::string& url : urls.is_ok() ? *urls : std::vector<std::string>{std::string(urls.status().message())})
      out += (out.empty() ? "" : "|") + url;
    return out;
  };
  EXPECT_EQ(list("http://b:1,http://a:1"), "http://b:1|http://a:1");
  EXPECT_EQ(list(" http://b:1 ,\n  HTTP://a:1/ ,,"), "http://b:1|http://a:1");
  EXPECT_EQ(list("unix:///tmp/"), "unix:///tmp/");
  EXPECT_EQ(list("http://b:1;http://a:1").substr(0, 11), "URL address");
  EXPECT_EQ(list(" , "), "no valid URLs given");
  EXPECT_EQ(split_items(" a,, b c ,"), (std::vector<std::string>{"a", "b c"}));
}

}  // namespace
}  // namespace fairlead
