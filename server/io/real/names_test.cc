#include "server/io/real/names.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <mutex>

#include "server/io/real/dial.h"
#include "server/io/real/lookup_workers.h"
#include "server/io/real/world.h"

namespace fairlead::io {
namespace {

// Fake DNS servers that block until the test releases them.
class BlockingDnsServers {
 public:
  NameResolver::Addresses resolve(const std::string& host) {
    std::unique_lock lock(mutex_);
    ++asked_;
    wake_.wait(lock, [this] { return answering_; });
    if (host.starts_with("no-")) return unavailable("resolve " + host + ": no such name");
    return resolve_host("127.0.0.1");
  }
  void answer() {
    std::lock_guard lock(mutex_);
    answering_ = true;
    wake_.notify_all();
  }
  int asked() const { return asked_; }

 private:
  std::mutex mutex_;
  std::condition_variable wake_;
  bool answering_ = false;
  std::atomic<int> asked_ = 0;
};

class NamesTest : public testing::Test {
 protected:
  template <typename Condition>
  bool run_until(Condition condition) {
    Nanos end = loop.now_precise() + 60 * kSecond;
    while (!condition()) {
      if (loop.now_precise() > end) return false;
      loop.run_turn(5 * kMillisecond);
    }
    return true;
  }

  std::shared_ptr<BlockingDnsServers> servers = std::make_shared<BlockingDnsServers>();
  RealLoop loop;
  LookupWorkers workers{&loop};
  NameResolver names{&loop, &workers, [s = servers](const std::string& host) { return s->resolve(host); }};
};

TEST_F(NamesTest, RedialsShareOneLookup) {
  int found = 0, given_up = 0;
  for (int i = 0; i < 10000; ++i) {  // more than a worker queue can hold
    NameResolver::Ticket ticket = names.find("gone.example", [&](const auto&) { ++given_up; });
    names.cancel(ticket);
  }
  for (int i = 0; i < 3; ++i) names.find("gone.example", [&](const auto& a) { found += a.is_ok(); });
  ASSERT_TRUE(run_until([&] { return servers->asked() == 1; }));
  servers->answer();
  ASSERT_TRUE(run_until([&] { return found == 3; }));
  EXPECT_EQ(servers->asked(), 1);
  EXPECT_EQ(given_up, 0);
  EXPECT_EQ(names.name_count(), 0u);
}

TEST_F(NamesTest, ADeadNameDoesNotHoldUpOthers) {
  std::atomic<int> others = 0;
  for (size_t i = 0; i + 1 < kLookupThreadsMax; ++i) names.find("dead" + std::to_string(i), [](const auto&) {});
  ASSERT_TRUE(run_until([&] { return servers->asked() + 1 == static_cast<int>(kLookupThreadsMax); }));
  workers.run([] {}, [&] { ++others; });
  EXPECT_TRUE(run_until([&] { return others == 1; }));
  servers->answer();
}

TEST_F(NamesTest, ALateResultIsCachedForTheNextDial) {
  names.cancel(names.find("slow.example", [](const auto&) {}));
  names.cancel(names.find("no-slow.example", [](const auto&) {}));
  ASSERT_TRUE(run_until([&] { return servers->asked() == 2; }));
  servers->answer();
  ASSERT_TRUE(run_until([&] { return names.name_count() == 1; })) << "a failure is not kept";
  bool found = false;
  names.find("slow.example", [&](const auto& a) { found = a.is_ok(); });
  EXPECT_FALSE(found) << "not inside the call";
  ASSERT_TRUE(run_until([&] { return found; }));
  EXPECT_EQ(servers->asked(), 2);
}

TEST_F(NamesTest, TooManyNamesAreRefusedNotQueued) {
  for (size_t i = 0; i < kNamesMax; ++i) names.find("name" + std::to_string(i), [](const auto&) {});
  Status why;
  names.find("one-more", [&](const auto& a) { why = a.status(); });
  ASSERT_TRUE(run_until([&] { return !why.is_ok(); }));
  EXPECT_NE(why.message().find("too many"), std::string::npos) << why.message();
  servers->answer();
}

TEST(LookupWorkers, ShutdownDoesNotWaitForDns) {
  auto servers = std::make_shared<BlockingDnsServers>();
  auto told = std::make_shared<std::atomic<bool>>(false);
  std::weak_ptr<std::atomic<bool>> in_done = told;
  {
    RealLoop loop;
    LookupWorkers workers(&loop);
    workers.run([servers] { (void)servers->resolve("x"); }, [told = std::move(told)] { *told = true; });
    while (servers->asked() == 0) usleep(1000);
  }  // must not block
  EXPECT_TRUE(in_done.expired()) << "what waits on the loop's side goes with the loop";
  servers->answer();
}

// Storage jobs and DNS lookups do not block each other.
TEST(RealWorldNames, AreFoundWhileStoragesWorkersAreBusy) {
  std::atomic<bool> over = false;
  auto world = RealWorld::create({});
  ASSERT_TRUE(world.is_ok());
  RealLoop& loop = (*world)->loop();
  for (int i = 0; i < kWorkerThreadsDefault; ++i)
    (*world)->world().workers->run(
        [&] {
          while (!over) usleep(1000);
        },
        [] {});
  int accepted = 0;
  auto listener = (*world)->net().listen("127.0.0.1:0", [&](std::unique_ptr<Stream>) { ++accepted; });
  ASSERT_TRUE(listener.is_ok());
  auto stream = (*world)->net().connect("localhost" + (*listener)->address().substr(9));
  Nanos end = loop.now_precise() + 60 * kSecond;
  while (accepted == 0 && loop.now_precise() < end) loop.run_turn(10 * kMillisecond);
  EXPECT_EQ(accepted, 1);
  over = true;
}

// --- addresses

SocketAddress local(uint16_t port) {
  SocketAddress out = (*resolve_numeric({"127.0.0.1", std::to_string(port)}))[0];
  return out;
}

// A listener that never accepts. Its backlog is full, so the kernel drops new connection attempts.
class UnresponsivePort {
 public:
  UnresponsivePort() : listener_(socket(AF_INET, SOCK_STREAM, 0)) {
    SocketAddress any = local(0);
    EXPECT_EQ(bind(listener_, any.get(), any.length), 0);
    EXPECT_EQ(listen(listener_, 0), 0);
    address = local(static_cast<uint16_t>(std::stoi(local_address_of(listener_).substr(10))));
    for (int& one : knocking_) {
      one = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
      (void)connect(one, address.get(), address.length);  // completes asynchronously
    }
  }
  ~UnresponsivePort() {
    for (int one : knocking_) close(one);
    close(listener_);
  }
  SocketAddress address;

 private:
  int listener_;
  int knocking_[4] = {};
};

class DialTest : public NamesTest {
 protected:
  Result<int> dial(std::vector<SocketAddress> addresses) {
    std::optional<Result<int>> outcome;
    Dial dial(&loop, "test");
    dial.start(std::move(addresses), [&](Result<int> r) { outcome = std::move(r); });
    if (!run_until([&] { return outcome.has_value(); })) return unavailable("no outcome");
    return *outcome;
  }
};

TEST_F(DialTest, TheNextAddressIsTriedBesideASilentOne) {
  UnresponsivePort deaf;
  int open = socket(AF_INET, SOCK_STREAM, 0);
  SocketAddress any = local(0);
  ASSERT_EQ(bind(open, any.get(), any.length), 0);
  ASSERT_EQ(listen(open, 8), 0);
  SocketAddress good = local(static_cast<uint16_t>(std::stoi(local_address_of(open).substr(10))));
  Nanos start = loop.now();
  Result<int> got = dial({deaf.address, good});
  ASSERT_TRUE(got.is_ok()) << got.status().to_string();
  EXPECT_EQ(peer_address_of(*got), to_string(good));
  EXPECT_GE(loop.now_precise() - start, kNextAddressDelay);
  close(*got);
  // Use more unresponsive addresses than concurrent attempts, followed by the working one.
  std::vector<SocketAddress> many(kDialsAtOnceMax + 2, deaf.address);
  many.push_back(good);
  got = dial(many);
  ASSERT_TRUE(got.is_ok()) << got.status().to_string();
  close(*got);
  // An address that refuses connections, here the closed listener's, fails without delay.
  close(open);
  EXPECT_NE(dial({good, good}).status().message().find("refused"), std::string::npos);
}

TEST(DialOrder, FamiliesTakeTurns) {
  auto a = [](const char* host) { return (*resolve_numeric({host, "1"}))[0]; };
  std::vector<std::string> order;
  for (const SocketAddress& one :
       interleave_families({a("2001:db8::1"), a("2001:db8::2"), a("2001:db8::3"), a("192.0.2.1")}))
    order.push_back(to_string(one));
  EXPECT_EQ(order, (std::vector<std::string>{"[2001:db8::1]:1", "192.0.2.1:1", "[2001:db8::2]:1", "[2001:db8::3]:1"}));
}

}  // namespace
}  // namespace fairlead::io
