// Tests fairleadpb.Probe as the operator calls it. It returns the current fencing token of membership changes.
#include <gtest/gtest.h>

#include "proto/fairlead.pb.h"
#include "proto/rpc.pb.h"
#include "server/api/api.h"
#include "server/net/client.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::api {
namespace {

class ProbeTest : public ::testing::Test {
 protected:
  ProbeTest() : cluster_(1), client_host_(cluster_.world().add_host("10.0.1.1")) {
    cluster_.on_end = [this](size_t) {
      server_.reset();
      api_.reset();
    };
    cluster_.form();
    client_world_ = cluster_.world().start_process(client_host_);
    serve();
  }
  ~ProbeTest() override {
    client_.reset();
    cluster_.kill(0);
  }

  void serve() {
    router_ = net::Router();
    cluster_.in_turn(0, [this](node::Node& n) {
      api_ = std::make_unique<Api>(cluster_.io(0), n, ApiOptions());
      api_->add_client_routes(router_);
      server_world_ = cluster_.io(0);
      server_ = std::make_unique<net::Server>(server_world_, net::ServerOptions());
      ASSERT_TRUE(server_->listen("10.0.0.1:2379", router_).is_ok());
    });
    bool connected = false;
    cluster_.world().post(client_host_, [&] {
      client_ = std::make_unique<net::Client>(*client_world_.loop, client_world_.net->connect("10.0.0.1:2379"),
                                              net::ClientOptions());
      connected = true;
    });
    EXPECT_TRUE(cluster_.wait([&] { return connected; }));
  }

  template <typename Response, typename Request>
  Response call(const char* path, const Request& request, const net::Metadata& metadata = {}) {
    std::optional<Status> status;
    Response out;
    cluster_.world().post(client_host_, [&] {
      net::CallOptions options;
      options.metadata = &metadata;
      client_->unary(
          path, Bytes::copy(request.SerializeAsString()),
          [&](const Status& s, Bytes reply) {
            status = s;
            EXPECT_TRUE(out.ParseFromString(reply.to_string()));
          },
          options);
    });
    EXPECT_TRUE(cluster_.wait([&] { return status.has_value(); }));
    EXPECT_EQ(status.value_or(internal_error("no answer")), Status());
    return out;
  }
  uint64_t fence() {
    return call<fairleadpb::WriteProbeResponse>("/fairleadpb.Probe/Write", fairleadpb::WriteProbeRequest()).fence();
  }

  node::TestCluster cluster_;
  io::sim::HostId client_host_;
  io::World client_world_, server_world_;
  net::Router router_;
  std::unique_ptr<Api> api_;
  std::unique_ptr<net::Server> server_;
  std::unique_ptr<net::Client> client_;
};

TEST_F(ProbeTest, ReturnsTheMembershipFence) {
  EXPECT_EQ(fence(), 0u);
  etcdserverpb::MemberAddRequest add;
  add.add_peerurls("http://10.0.0.9:2380");
  add.set_islearner(true);
  const auto added =
      call<etcdserverpb::MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add, {{"fairlead-fence", "7"}});
  EXPECT_EQ(fence(), 7u);
  etcdserverpb::MemberRemoveRequest remove;
  remove.set_id(added.member().id());
  call<etcdserverpb::MemberRemoveResponse>("/etcdserverpb.Cluster/MemberRemove", remove);
  EXPECT_EQ(fence(), 7u) << "a change without a fence leaves it";
}

}  // namespace
}  // namespace fairlead::api
