// Tests the parts that start no process. The end-to-end tests are in e2e/local.
#include <gtest/gtest.h>

#include "operator/kube/yaml.h"
#include "operator/local/admission.h"
#include "operator/local/command.h"
#include "operator/local/control_plane.h"
#include "operator/local/protobuf_body.h"
#include "operator/local/table.h"

namespace fairlead::local {
namespace {

Json yaml(const std::string& text) { return kube::parse_yaml(text)->front(); }

class Local : public testing::Test {
 protected:
  ~Local() override { remove_tree(node_.directory); }

  Result<Launch> launch(const std::string& fields) {
    Sandbox sandbox{server_, node_,
                    std::make_shared<Json>(yaml("{metadata: {name: p, namespace: default, uid: u}, "
                                                "spec: {volumes: [{name: v, emptyDir: {}}]}}")),
                    "127.100.1.1"};
    RETURN_IF_ERROR(sandbox.volumes.sync(*sandbox.pod));
    Json container = yaml("{name: c, image: localhost/fairlead}");
    container.merge_patch(yaml("{" + fields + "}"));
    return prepare_launch(sandbox, container);
  }

  Result<Json> create(const kube::Gvr& gvr, const std::string& kind, size_t number, const std::string& spec = "{}") {
    return api_.create(gvr, yaml("{apiVersion: v1, kind: " + kind + ", metadata: {namespace: default, name: n" +
                                 std::to_string(number) + "}, spec: " + spec + "}"));
  }

  static constexpr size_t kHistory = 10;
  apisim::Server server_{{.history_max = kHistory, .keep_log = false}};
  apisim::Client api_{server_, "test"};
  const Node node_{Path(testing::TempDir()) / ("local-" + random_text(8)), "/programs", "/programs/operator",
                   "127.100."};
};

TEST_F(Local, MovesMountedPathsAndWildcards) {
  const Result<Launch> made = launch(R"yaml(volumeMounts: [{name: v, mountPath: /backup}],
      env: [{name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}],
      args: ["--to=file:///backup/backup", /backup, /backups, "s3://backup/x", "http://0.0.0.0:1", "$(POD) $$(POD) $(X)"])yaml");
  ASSERT_TRUE(made.is_ok()) << made.status().to_string();
  EXPECT_EQ(made->program, "/programs/fairlead");
  EXPECT_EQ(made->arguments,
            (std::vector<std::string>{"fairlead", "--to=file:///proc/self/cwd/backup/backup", "/proc/self/cwd/backup",
                                      "/backups", "s3://backup/x", "http://127.100.1.1:1", "p $(POD) $(X)"}));
}

TEST_F(Local, RunsOnlyOurPrograms) {
  for (const char* fields :
       {"command: [sh]", "command: [/elsewhere/fairlead]", "command: [fairlead-operator]", "image: nginx",
        "command: [fairleadctl]", "command: [fairleadctl, lock, a, sh]", "command: [etcdctl, --debug, watch]",
        "command: [fairleadctl, $(V)], env: [{name: V, value: lock}]"}) {
    EXPECT_EQ(launch(fields).code(), Code::kPermissionDenied) << fields;
  }
  const Result<Launch> made = launch("env: [{name: LD_PRELOAD, value: x}, {name: AWS_REGION, value: x}]");
  EXPECT_EQ(std::ranges::count(made->environment, "LD_PRELOAD=x"), 0);
  EXPECT_EQ(std::ranges::count(made->environment, "AWS_REGION=x"), 1);
}

TEST_F(Local, KeepsPathsInThePodsDirectory) {
  for (const char* fields :
       {"name: ../c", "terminationMessagePath: /../x", "volumeMounts: [{name: v, mountPath: /a/../../b}]",
        "volumeMounts: [{name: v, mountPath: /}]"}) {
    EXPECT_EQ(launch(fields).code(), Code::kInvalidArgument) << fields;
  }
}

TEST_F(Local, ReportsUnsupportedFields) {
  for (const char* fields :
       {"livenessProbe: {exec: {command: [sh]}}", "envFrom: []", "volumeMounts: [{name: v, mountPath: /a, subPath: b}]",
        "volumeMounts: [{name: v, mountPath: /a}, {name: v, mountPath: /a/b}]"}) {
    EXPECT_EQ(launch(fields).code(), Code::kUnimplemented) << fields;
  }
}

TEST_F(Local, BoundsEventsAndHistory) {
  ControlPlane control_plane(server_, node_);
  for (size_t i = 0; i <= kEventsMax; i++) ASSERT_TRUE(create(kube::gvr::kEvents, "Event", i).is_ok());
  control_plane.step();
  EXPECT_EQ(server_.all(kube::gvr::kEvents).size(), kEventsMax);
  EXPECT_FALSE(server_.find(kube::gvr::kEvents, {"default", "n0"}));
  EXPECT_EQ(server_.log().size(), kHistory);
}

TEST_F(Local, ExpiresAWatcherThatHasFallenBehind) {
  const auto slow = [this](const kube::WatchEvent&) {
    for (size_t i = 0; i <= kHistory; i++) (void)create(kube::gvr::kEvents, "Event", i);
    return true;
  };
  EXPECT_EQ(server_.watch(kube::gvr::kNamespaces, {.timeout = {}}, slow, {}).code(), Code::kOutOfRange);
}

TEST_F(Local, BoundsPods) {
  ControlPlane control_plane(server_, node_);
  for (size_t i = 0; i <= kPodsMax; i++) {
    ASSERT_TRUE(create(kube::gvr::kPods, "Pod", i, "{containers: [{name: c, image: fairlead}]}").is_ok());
  }
  control_plane.step();
  size_t bound = 0;
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods)) bound += at(*pod, {"spec"}).count("nodeName");
  EXPECT_EQ(bound, kPodsMax);
}

TEST_F(Local, UsesClusterIpsAgain) {
  size_t count = 0;
  while (count < 256 && create(kube::gvr::kServices, "Service", count, "{ports: [{port: 1}]}").is_ok()) count++;
  EXPECT_EQ(count, 245);
  ASSERT_TRUE(api_.remove(kube::gvr::kServices, {"default", "n7"}).is_ok());
  EXPECT_EQ(value_at(*create(kube::gvr::kServices, "Service", count, "{ports: [{port: 1}]}"), ".spec.clusterIP"),
            "10.96.0.17");
}

TEST(JsonPath, FindsFieldsElementsAndNothing) {
  const Json object = yaml("{a: [{type: X, b: 1}, {type: Z, b: 2}]}");
  EXPECT_EQ(value_at(object, R"(.a[?(@.type=="Z")].b)"), 2);
  EXPECT_EQ(value_at(object, ".a[0].b"), 1);
  for (const char* path : {".b", ".a[2]", ".a[", ".a.b", "[0]", "."})
    EXPECT_TRUE(value_at(object, path).is_null()) << path;
}

TEST(ProtobufBody, ReadsASecretButNoPartOfOne) {
  const auto field = [](int number, const std::string& bytes) {
    return std::string{static_cast<char>(number << 3 | 2), static_cast<char>(bytes.size())} + bytes;
  };
  const std::string head = std::string("k8s\0", 4) + field(1, field(2, "Secret"));
  const std::string body = head + field(2, field(1, field(1, "s")) + field(2, field(1, "k") + field(2, "foo")));
  EXPECT_EQ(*parse_protobuf_body(body), yaml("{apiVersion: v1, kind: Secret, metadata: {name: s}, data: {k: Zm9v}}"));
  for (size_t size = head.size() + 1; size < body.size(); size++)
    EXPECT_FALSE(parse_protobuf_body(body.substr(0, size)).is_ok());
  EXPECT_FALSE(parse_protobuf_body(head + field(2, field(9, "unknown"))).is_ok());
}

}  // namespace

}  // namespace fairlead::local
