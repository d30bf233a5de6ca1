// Tests building Kubernetes objects and reading existing ones.
#include "operator/controller/objects.h"

#include <gtest/gtest.h>

#include "operator/controller/convert.h"
#include "operator/controller/jobs.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::Json;
using kube::string_at;

Json live_cluster() {
  return {{"apiVersion", "fairlead.io/v1alpha1"},
          {"kind", "FairleadCluster"},
          {"metadata", {{"namespace", "ns"}, {"name", "demo"}, {"uid", "C"}}}};
}

plan::Journal journal_of_two() {
  plan::Journal journal;
  journal.recorded = true;
  journal.token = "demo-C";
  journal.members = {{"demo-a", "Ma", "Va", MemberId(), false, false},
                     {"demo-b", "Mb", "Vb", MemberId(), false, false}};
  journal.target.image = "img:1";
  journal.target.storage_size_bytes = 1 << 30;
  return journal;
}

TEST(Objects, PodHasTheFlagsOfAStaticCluster) {
  Json member = member_object(live_cluster(), "demo-a");
  member["metadata"]["uid"] = "Ma";
  const Json pod = pod_object(live_cluster(), member, journal_of_two(), {plan::StartState::kNew, true, false});
  const Json& container = at(pod, {"spec", "containers"})[0];
  const std::string a = "http://demo-a.demo-peer.ns.svc:2380", b = "http://demo-b.demo-peer.ns.svc:2380";
  const Json wanted = {"--name=demo-a", "--initial-advertise-peer-urls=" + a,
                       "--initial-cluster=demo-a=" + a + ",demo-b=" + b, "--initial-cluster-token=demo-C",
                       "--listen-metrics-urls=http://0.0.0.0:2381"};
  EXPECT_EQ(container["args"], wanted);
  std::map<std::string, std::string> env;
  for (const Json& e : container["env"]) env[string_at(e, {"name"})] = string_at(e, {"value"});
  EXPECT_EQ(string_at(container["env"].back(), {"valueFrom", "fieldRef", "fieldPath"}),
            "metadata.annotations['fairlead.io/initial-cluster-state']");
  EXPECT_EQ(string_at(pod, {"metadata", "annotations", kAnnotationState}), "new");
  env.erase("ETCD_INITIAL_CLUSTER_STATE");
  const std::map<std::string, std::string> settings = {
      {"ETCD_FAIRLEAD_TERMINATION_LOG", "/dev/termination-log"},
      {"ETCD_METRICS", "extensive"},
      {"ETCD_DATA_DIR", "/var/lib/fairlead/data"},
      {"ETCD_LISTEN_CLIENT_URLS", "http://0.0.0.0:2379"},
      {"ETCD_ADVERTISE_CLIENT_URLS", "http://demo-a.demo-peer.ns.svc:2379"},
      {"ETCD_LISTEN_PEER_URLS", "http://0.0.0.0:2380"}};
  EXPECT_EQ(env, settings);
  EXPECT_EQ(container["image"], "img:1");
  EXPECT_EQ(string_at(pod, {"spec", "hostname"}), "demo-a");
  EXPECT_EQ(string_at(pod, {"spec", "subdomain"}), "demo-peer");
  EXPECT_EQ(at(pod, {"spec", "automountServiceAccountToken"}), false);
  EXPECT_EQ(at(pod, {"spec", "securityContext", "runAsNonRoot"}), true);
  EXPECT_EQ(container["securityContext"]["readOnlyRootFilesystem"], true);
  EXPECT_EQ(container["securityContext"]["capabilities"]["drop"], Json::array({"ALL"}));
  EXPECT_TRUE(at(pod, {"spec", "initContainers"}).is_null());
  EXPECT_EQ(string_at(kube::controller_of(pod), {"uid"}), "Ma");
}

TEST(Objects, AnIpv6PodListensOnIt) {
  const Json pod = pod_object(live_cluster(), member_object(live_cluster(), "demo-a"), journal_of_two(),
                              {plan::StartState::kExisting, false, true});
  const Json& container = at(pod, {"spec", "containers"})[0];
  EXPECT_EQ(container["args"].back(), "--listen-metrics-urls=http://[::]:2381");
  EXPECT_EQ(string_at(container["env"][1], {"value"}), "http://[::]:2379");
  EXPECT_EQ(string_at(pod, {"metadata", "labels", kLabelVoter}), "false");
  EXPECT_EQ(string_at(pod, {"metadata", "annotations", kAnnotationState}), "existing");
}

TEST(Objects, QuotaAndCompactionReachTheServer) {
  plan::Journal journal = journal_of_two();
  journal.target.quota_bytes = 341 << 20;
  journal.target.auto_compaction = "Revision 1000";
  const Json pod = pod_object(live_cluster(), member_object(live_cluster(), "demo-a"), journal, {});
  const Json& arguments = at(pod, {"spec", "containers"})[0]["args"];
  for (const char* wanted :
       {"--quota-backend-bytes=357564416", "--auto-compaction-mode=revision", "--auto-compaction-retention=1000"}) {
    EXPECT_NE(std::find(arguments.begin(), arguments.end(), wanted), arguments.end()) << wanted;
  }
}

TEST(Objects, ARetentionInDaysReachesTheServerInHours) {
  plan::Journal journal = journal_of_two();
  journal.target.auto_compaction = "Periodic 7d";
  const Json pod = pod_object(live_cluster(), member_object(live_cluster(), "demo-a"), journal, {});
  const Json& arguments = at(pod, {"spec", "containers"})[0]["args"];
  EXPECT_NE(std::find(arguments.begin(), arguments.end(), "--auto-compaction-retention=168h"), arguments.end());
}

TEST(Objects, RootRunsOnlyWhenAskedFor) {
  plan::Journal journal = journal_of_two();
  journal.target.fix_permissions = true;
  const Json pod = pod_object(live_cluster(), member_object(live_cluster(), "demo-a"), journal, {});
  const Json& init = at(pod, {"spec", "initContainers"});
  ASSERT_EQ(init.size(), 1u);
  EXPECT_EQ(init[0]["securityContext"]["runAsUser"], 0);
  EXPECT_EQ(init[0]["securityContext"]["capabilities"], Json({{"drop", {"ALL"}}, {"add", {"CHOWN"}}}));
  EXPECT_EQ(at(pod, {"spec", "securityContext", "runAsUser"}), kServerUid) << "the server itself does not";
}

TEST(Objects, TheFirstMemberOfARecoveryReadsTheSurvivorsVolume) {
  const Json pod = pod_object(live_cluster(), member_object(live_cluster(), "demo-d"), journal_of_two(),
                              {plan::StartState::kExisting, true, false, "demo-a"});
  const Json& restore = at(pod, {"spec", "initContainers"})[0];
  EXPECT_EQ(restore["command"][3], "/survivor/data");
  EXPECT_NE(std::find(restore["command"].begin(), restore["command"].end(), "--initial-cluster-token=demo-C"),
            restore["command"].end());
  EXPECT_EQ(at(pod, {"spec", "volumes"})[1]["persistentVolumeClaim"]["claimName"], "data-demo-a");
  EXPECT_EQ(at(pod, {"spec", "containers"})[0]["volumeMounts"].size(), 1u) << "the server does not see it";
}

TEST(Objects, MembersSpreadAndJobsMayRunBesideThem) {
  crd::Cluster cluster;
  plan::Journal& journal = cluster.status.journal = journal_of_two();
  const auto pod = [&] {
    return pod_object(live_cluster(), member_object(live_cluster(), "demo-a"), journal, {})["spec"];
  };
  EXPECT_NE(pod()["affinity"]["podAntiAffinity"].dump().find("kubernetes.io/hostname"), std::string::npos);
  EXPECT_EQ(pod()["affinity"]["podAntiAffinity"].size(), 1u);
  EXPECT_TRUE(pod()["affinity"]["podAntiAffinity"].contains("preferredDuringSchedulingIgnoredDuringExecution"));
  EXPECT_EQ(pod()["topologySpreadConstraints"][0]["topologyKey"], "topology.kubernetes.io/zone");
  Json wanted = Json::parse(R"({"tolerations": [{"key": "disk"}],
      "affinity": {"nodeAffinity": {"a": 1}, "podAntiAffinity": {"b": 2}}, "nodeSelector": {"disk": "fast"}})");
  journal.target.scheduling = wanted.dump();
  EXPECT_TRUE(holds(pod(), wanted));
  Json job = backup_job({}, plan::Task::kDrill, cluster, {})["spec"]["template"]["spec"];
  EXPECT_FALSE(job["affinity"].contains("podAntiAffinity"));
  wanted["affinity"].erase("podAntiAffinity");
  EXPECT_TRUE(holds(job, wanted));
}

TEST(Objects, OnlyTheFirstVersionIsRestrictedToAmd64) {
  for (const auto& [image, version, architecture] : {std::tuple{"fairlead:0.2.0", "", ""},
                                                     {"fairlead:dev", "0.2.0", ""},
                                                     {"fairlead:0.1.0", "0.2.0", "amd64"},
                                                     {"fairlead:dev", "0.1.0", "amd64"}}) {
    crd::Cluster cluster;
    cluster.status.journal = journal_of_two();
    cluster.status.journal.target.image = image;
    cluster.status.fairlead_version = version;
    Json live = live_cluster();
    live["status"]["fairleadVersion"] = version;
    const Json member = pod_object(live, member_object(live, "demo-a"), cluster.status.journal, {});
    const Json job = backup_job({}, plan::Task::kDrill, cluster, {})["spec"]["template"];
    for (const Json* pod : {&member, &job})
      EXPECT_EQ(kube::string_at(*pod, {"spec", "nodeSelector", "kubernetes.io/arch"}), architecture)
          << image << version;
  }
}

TEST(Objects, ABackupAsksFollowersFirstAndReachesItsStore) {
  crd::Cluster cluster;
  cluster.meta = {"ns", "demo", "C"};
  cluster.status.journal.cluster_id = ClusterId(1);
  cluster.status.ready_replicas = 2;
  cluster.status.members = {
      {"a", "", true, "Leader", "", "V"}, {"b", "", false, "Follower", "", "V"}, {"c", "", true, "Follower", "", "V"}};
  const Json backup = Json::parse(R"json({"status": {"store": {"s3": {"bucket": "b", "prefix": "eu/", "region": "r",
      "caSecret": "ca", "proxy": "http://proxy:3128", "credentialsSecret": "s3"}}}})json");
  const Json pod = backup_job(backup, plan::Task::kSave, cluster, {})["spec"]["template"]["spec"];
  EXPECT_TRUE(holds(pod, Json::parse(R"({"volumes": [{"secret": {"secretName": "ca"}}], "containers": [{
      "command": ["--endpoints=http://c.demo-peer.ns.svc:2379,http://a.demo-peer.ns.svc:2379", "--name=C",
                  "--to=s3://b/eu/ns/demo", "--s3-region=r", "--s3-ca-file=/etc/fairlead/s3/ca.crt"],
      "volumeMounts": [{"mountPath": "/etc/fairlead/s3"}],
      "env": [{"name": "https_proxy", "value": "http://proxy:3128"}, {"name": "no_grpc_proxy", "value": ".svc"}]}]})")))
      << pod;
}

TEST(Objects, PodSettingsReachMembersAndJobs) {
  crd::Cluster cluster;
  plan::Journal& journal = cluster.status.journal = journal_of_two();
  journal.target.resources = R"({"limits":{"memory":"1Gi"}})";
  journal.target.pods = R"({"securityContext": {}, "env": [{"name": "ETCD_METRICS", "value": "basic"}]})";
  const Json pod = pod_object(live_cluster(), member_object(live_cluster(), "demo-d"), journal,
                              {plan::StartState::kExisting, true, false, "demo-a"});
  EXPECT_EQ(pod["spec"]["initContainers"][0]["resources"].dump(), journal.target.resources);
  EXPECT_EQ(pod["metadata"]["annotations"]["cluster-autoscaler.kubernetes.io/safe-to-evict"], "true");

  cluster.spec.jobs = {{"serviceAccountName", "backups"}, {"priorityClassName", "batch"}};
  const Json backup = Json::parse(R"({"status": {"store": {"s3": {"bucket": "b", "kmsKeyID": "k"}}}})");
  const Json save = backup_job(backup, plan::Task::kSave, cluster, {})["spec"]["template"]["spec"];
  EXPECT_TRUE(holds(save, cluster.spec.jobs));
  EXPECT_TRUE(holds(save["containers"][0]["command"], Json::array({"--s3-sse-kms-key-id=k"})));
  const std::string text = pod.dump() + backup_job(backup, plan::Task::kDrill, cluster, {}).dump();
  for (const char* absent : {"65532", "extensive", "AWS_", "--s3-sse"})
    EXPECT_EQ(text.find(absent), text.npos) << absent;
}

TEST(Objects, VolumesHaveNoOwnerButLabels) {
  const Json v = volume_object(live_cluster(), "demo-a", "Ma", journal_of_two().target);
  EXPECT_TRUE(kube::controller_of(v).is_null()) << "data is not left to the garbage collector";
  EXPECT_EQ(volume_to_plan(v).member_uid, "Ma");
  EXPECT_EQ(volume_to_plan(v).cluster_uid, "C");
}

TEST(Objects, HoldsIgnoresWhatOthersAdded) {
  const Json wanted = {{"a", 1}, {"list", {{{"name", "x"}, {"port", 1}}}}};
  EXPECT_TRUE(
      holds({{"a", 1}, {"b", 2}, {"list", {{{"name", "y"}}, {{"name", "x"}, {"port", 1}, {"more", 3}}}}}, wanted));
  EXPECT_FALSE(holds({{"a", 2}, {"list", {{{"name", "x"}, {"port", 1}}}}}, wanted));
  EXPECT_FALSE(holds({{"a", 1}, {"list", {{{"name", "x"}, {"port", 2}}}}}, wanted));
  EXPECT_FALSE(holds({{"a", 1}}, wanted));
}

// Cloud controllers add their own annotations to Services.
TEST(Objects, ForeignAnnotationsAreIgnored) {
  for (const Json& wanted :
       {client_service_object(live_cluster()), client_service_object(live_cluster(), {"LoadBalancer", {{"a", "1"}}})}) {
    Json live = wanted;
    live["metadata"]["annotations"]["cloud.example.com/address"] = "10.0.0.1";
    EXPECT_TRUE(as_wanted(live, wanted));
  }
}

TEST(Objects, TlsReachesTheServer) {
  plan::Journal journal = journal_of_two();
  const auto made = [&journal] {
    Json member = member_object(live_cluster(), "demo-a");
    member["metadata"]["uid"] = "Ma";
    return pod_object(live_cluster(), member, journal, {});
  };
  const auto argument = [](const Json& pod, const std::string& wanted) {
    const Json& arguments = at(pod, {"spec", "containers"})[0]["args"];
    return std::find(arguments.begin(), arguments.end(), wanted) != arguments.end();
  };
  EXPECT_EQ(protocols_of(made()).peers, plan::Transport::kPlain);
  EXPECT_FALSE(argument(made(), "--client-cert-auth"));
  for (const plan::Transport protocol : {plan::Transport::kBoth, plan::Transport::kTls}) {
    journal.target.peers = journal.target.clients = protocol;
    const Json pod = made();
    EXPECT_EQ(protocols_of(pod).peers, protocol);
    EXPECT_EQ(protocols_of(pod).clients, protocol);
    EXPECT_TRUE(argument(pod, "--client-cert-auth") && argument(pod, "--peer-client-cert-auth"));
    const std::string scheme = protocol == plan::Transport::kBoth ? "http" : "https";
    EXPECT_TRUE(argument(pod, "--initial-advertise-peer-urls=" + scheme + "://demo-a.demo-peer.ns.svc:2380"));
    EXPECT_EQ(string_at(at(pod, {"spec", "volumes"})[1], {"secret", "secretName"}), "demo-members");
  }
}

TEST(Objects, WhyAPodDoesNotStart) {
  Json pod = {{"metadata", {{"name", "demo-a"}}}, {"status", {{"phase", "Pending"}}}};
  pod["status"]["containerStatuses"] = {{{"state", {{"waiting", {{"reason", "ContainerCreating"}}}}}}};
  EXPECT_EQ(pod_to_plan(pod).problem, "");
  pod["status"]["containerStatuses"] = {{{"state", {{"waiting", {{"reason", "ImagePullBackOff"}}}}}}};
  EXPECT_EQ(pod_to_plan(pod).cause, "ImagePullFailed");
  pod["status"]["containerStatuses"] = {
      {{"state", {{"waiting", {{"reason", "CrashLoopBackOff"}}}}},
       {"lastState", {{"terminated", {{"message", "started\nmake directory /data: Permission denied\n"}}}}}}};
  EXPECT_EQ(pod_to_plan(pod).problem, "CrashLoopBackOff: make directory /data: Permission denied");
  pod["status"]["containerStatuses"][0]["lastState"]["terminated"]["message"] =
      "{\"level\":\"info\",\"msg\":\"listening\"}\n{\"level\":\"fatal\",\"msg\":\"fairlead ends\",\"error\":\"no "
      "room\"}\n";
  EXPECT_EQ(pod_to_plan(pod).problem, "CrashLoopBackOff: fairlead ends: no room");
  pod["status"] = {{"phase", "Pending"},
                   {"conditions", {{{"type", "PodScheduled"}, {"status", "False"}, {"reason", "Unschedulable"}}}}};
  EXPECT_EQ(pod_to_plan(pod).problem, "Unschedulable");
  pod["status"]["conditions"][0]["message"] = "0/3 nodes are available: 3 Insufficient cpu.";
  EXPECT_EQ(pod_to_plan(pod).problem, "Unschedulable: 0/3 nodes are available: 3 Insufficient cpu.");
}

// Released servers report these messages instead of an exit reason.
TEST(Objects, APodWhoseDataIsGone) {
  Json pod = {{"metadata", {{"name", "demo-a"}}}, {"status", {{"phase", "Running"}}}};
  const auto ends_with = [&](const char* error) {
    pod["status"]["containerStatuses"] = {
        {{"restartCount", 2},
         {"state", {{"waiting", {{"reason", "CrashLoopBackOff"}}}}},
         {"lastState", {{"terminated", {{"message", std::string("{\"msg\":\"end\",\"error\":\"") + error + "\"}"}}}}}}};
    return pod_to_plan(pod);
  };
  EXPECT_TRUE(ends_with("a member that lost its data must not come back under its old identity").volume_empty);
  EXPECT_TRUE(ends_with("remove the member and add it again with an empty data directory").data_lost);
  EXPECT_FALSE(ends_with("bind: address already in use").data_lost);
  EXPECT_EQ(ends_with("x").restarts, 2);
}

// Without an image in its spec a cluster keeps the one it was made with.
TEST(Convert, ANewOperatorChangesNoImage) {
  const Defaults newer{"fairlead:2", "", {}};
  crd::ClusterSpec spec;
  plan::Journal journal;
  EXPECT_EQ(to_plan(spec, journal, newer).image, "fairlead:2");
  EXPECT_EQ(to_plan(spec, journal, newer).quota_bytes, 341 << 20);
  journal.recorded = true;
  journal.target.image = "fairlead:1";
  EXPECT_EQ(to_plan(spec, journal, newer).image, "fairlead:1");
  EXPECT_EQ(to_plan(spec, journal, newer).quota_bytes, 0) << "made without one";
  spec.target.image = "fairlead:3";
  EXPECT_EQ(to_plan(spec, journal, newer).image, "fairlead:3");
}

TEST(Defaults, TheClusterDomainIsInResolvConf) {
  EXPECT_EQ(cluster_domain_of("nameserver 10.96.0.10\nsearch ns.svc.example.org svc.example.org example.org\n"),
            "example.org");
  EXPECT_EQ(cluster_domain_of("search example.com\n"), "cluster.local");
  EXPECT_EQ(cluster_domain_of(""), "cluster.local");
}

std::vector<std::string> arguments_of(const Json& pod) { return pod["spec"]["containers"][0]["args"]; }

// Only initial members that have never run use discovery. All others get the member list.
TEST(Objects, InitialMembersFindEachOtherByTheModeOfTheSpec) {
  const Json member = member_object(live_cluster(), "demo-a");
  const auto has = [&](const plan::Journal& journal, plan::StartState state, const std::string& argument,
                       bool formed = false) {
    const std::vector<std::string> all = arguments_of(
        pod_object(live_cluster(), member, journal,
                   {.state = state, .survivor = "", .pull_secrets = {}, .formed = formed, .listed_urls = {}}));
    return std::find(all.begin(), all.end(), argument) != all.end();
  };
  using enum plan::StartState;
  plan::Journal journal = journal_of_two();
  const std::string known =
      "--initial-cluster=demo-a=http://demo-a.demo-peer.ns.svc:2380,demo-b=http://demo-b.demo-peer.ns.svc:2380";
  EXPECT_TRUE(has(journal, kNew, known));
  journal.target.bootstrap.mode = plan::BootstrapMode::kDiscovery;
  EXPECT_TRUE(has(journal, kNew, "--discovery-token=" + journal.token + ".demo-a"));
  EXPECT_TRUE(has(journal, kNew, "--discovery-endpoints=http://demo-discovery-client.ns.svc:2379"));
  EXPECT_FALSE(has(journal, kNew, known));
  EXPECT_TRUE(has(journal, kExisting, known));
  EXPECT_TRUE(has(journal, kNew, known, true)) << "one that has not run when the others are a cluster";
  EXPECT_TRUE(has(journal, kNew, "--initial-cluster-token=" + journal.token + ".demo-a", true))
      << "its ID depends on it";
  journal.target.bootstrap = {plan::BootstrapMode::kDiscovery, {"http://a:1", "http://b:1"}, "mine", "", "", ""};
  EXPECT_TRUE(has(journal, kNew, "--discovery-token=mine"));
  EXPECT_TRUE(has(journal, kNew, "--discovery-endpoints=http://a:1,http://b:1"));
  journal.target.bootstrap = {plan::BootstrapMode::kDnsSrv, {}, "", "", "blue", "example.org"};
  EXPECT_TRUE(has(journal, kNew, "--discovery-srv=demo-peer.ns.svc.example.org"));
  EXPECT_TRUE(has(journal, kNew, "--discovery-srv-name=blue"));
  EXPECT_TRUE(has(journal, kNew, "--fairlead-discovery-srv-size=2"));
  EXPECT_TRUE(has(journal, kNew, "--initial-advertise-peer-urls=http://demo-a.demo-peer.ns.svc.example.org:2380"));
  const PodSettings joining{
      .survivor = "", .pull_secrets = {}, .formed = true, .listed_urls = {{"demo-b", {"http://b.zone:2380"}}}};
  const std::vector<std::string> all = arguments_of(pod_object(live_cluster(), member, journal, joining));
  EXPECT_EQ(all[2],
            "--initial-cluster=demo-a=http://demo-a.demo-peer.ns.svc.example.org:2380,demo-b=http://b.zone:2380")
      << "a member that joins names the others as they are listed";
}

}  // namespace
}  // namespace fairlead::ops
