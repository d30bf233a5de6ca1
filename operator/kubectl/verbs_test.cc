#include <pty.h>
#include <unistd.h>

#include "operator/kubectl/redact.h"
#include "operator/kubectl/test_plugin.h"

namespace fairlead::kubectl {
namespace {

using kube::Request;
using kube::gvr::kPods;

class Verbs : public PluginTest {
 protected:
  Verbs() { EXPECT_TRUE(world_.drive()); }

  Json cluster() { return user_.get(kClusters, apisim::kKey).value(); }
  Json spec_of(const Gvr& gvr, const std::string& name) { return user_.get(gvr, {"ns", name}).value()["spec"]; }
  void patch(const std::string& text) { world_.user(kube::Verb::kMergePatch, kClusters, yaml(text)); }
  void create(const Gvr& gvr, const std::string& text) {
    Json object = yaml(text);
    object["apiVersion"] = gvr.api_version();
    object["metadata"]["namespace"] = "ns";
    EXPECT_EQ(user_.create(gvr, object).status().to_string(), "OK");
  }
  void lose_quorum() {
    for (const std::string& member : {world_.member(1), world_.member(2)}) {
      EXPECT_TRUE(world_.kubelet.kill_pod({"ns", member}).is_ok());
      EXPECT_TRUE(world_.kubelet.destroy_claim({"ns", "data-" + member}).is_ok());
    }
    EXPECT_TRUE(world_.drive());
  }

  // After the answer, so that the plugin first sees the old status.
  void after_each_get(const std::function<void(const Request&)>& act) {
    api_.handler = [this, act](const Request& request) {
      Result<Json> answer = user_.call(request);
      if (request.verb == kube::Verb::kGet) act(request);
      return answer;
    };
  }
  void run_operator() {
    after_each_get([this](const Request&) { world_.drive_rounds(15); });
  }
  // A new backup or restore runs for one request, and then has this condition.
  void end_tasks_with(const std::string& type) {
    after_each_get([this, type](const Request& request) {
      const auto task = world_.server.find(request.gvr, request.key);
      if (request.gvr == kClusters || task == nullptr) return;
      const std::string state = condition(*task, "Complete").is_null()
                                    ? "type: Complete, status: 'False', reason: Running"
                                    : "type: " + type + ", status: 'True', reason: Ended";
      const Json status = yaml("status: {snapshot: {revision: 42, time: '2026-01-02T00:00:00Z'}, conditions: [{" +
                               state + ", message: text, lastTransitionTime: '2026-01-02T00:00:00Z'}]}");
      EXPECT_EQ(user_.merge_patch(request.gvr, request.key, status, {.subresource = "status"}).status().to_string(),
                "OK");
    });
  }
  Output at_terminal(const std::string& arguments, const std::string& typed) {
    int keyboard = -1, terminal = -1;
    CHECK(::openpty(&keyboard, &terminal, nullptr, nullptr, nullptr) == 0);
    CHECK(::write(keyboard, typed.data(), typed.size()) > 0);
    Output output = plugin(arguments + " <" + ::ttyname(terminal));
    ::close(terminal);
    ::close(keyboard);
    return output;
  }

  apisim::Client user_{world_.server, "user"};
};

TEST_F(Verbs, BadCommandLinesSendNothing) {
  for (const char* arguments : {"",
                                "stauts",
                                "status a b",
                                "status --yes",
                                "status ''",
                                "backup",
                                "backup demo --timeout 5",
                                "backup demo --verify no",
                                "backup demo --region r",
                                "backup demo --prefix p",
                                "backup demo --encryption-key-secret k",
                                "backup demo --credentials-secret s",
                                "backup demo --bucket b --credentials-secret s --claim c",
                                "restore demo -y --backup ''",
                                "restore demo -y --backup a --path b",
                                "recover-quorum demo -y",
                                "hibernate demo --replicas 3",
                                "report --tail=-1",
                                "hibernate demo --yes=",
                                "restore demo -y --path --dry-run"}) {
    EXPECT_TRUE(plugin(arguments).is(2)) << arguments;
  }
  EXPECT_TRUE(plugin("restore --help").is(0, "--dry-run"));
  EXPECT_TRUE(plugin("--version").is(0, "kubectl-fairlead "));
  EXPECT_EQ(front_->requests(), 0u);
}

TEST_F(Verbs, TheClusterIsFoundOrTheChoicesAreNamed) {
  EXPECT_TRUE(plugin("status dmeo").is(1, "name one of: demo"));
  create(kClusters, "{kind: FairleadCluster, metadata: {name: status}, spec: {}}");
  EXPECT_TRUE(plugin("why").is(1, "name one of: demo status"));
  EXPECT_TRUE(plugin("why status").is(3, "the operator has not observed"));
  api_.handler = [](const Request&) { return not_found("no such resource"); };
  EXPECT_TRUE(plugin("status demo").is(1, "install the operator"));
}

TEST_F(Verbs, AHealthyCluster) {
  create(kSchedules,
         "{kind: FairleadBackupSchedule, metadata: {name: nightly}, spec: {clusterRef: {name: demo}, schedule: "
         "'@daily'}}");
  create(kBackups, "{kind: FairleadBackup, metadata: {name: foreign}, spec: {clusterRef: {name: other}}}");
  const Output output = plugin("status");
  EXPECT_TRUE(output.is(0, "Leader:       " + string_at(cluster(), {"status", "leader"})));
  EXPECT_TRUE(output.is(0, "nightly   @daily"));
  EXPECT_FALSE(output.has("foreign"));
  for (size_t i = 0; i < 3; i++) EXPECT_TRUE(plugin("members").is(0, world_.member(i)));
  EXPECT_TRUE(plugin("why --verbose").is(0, "Next action:  None"));
  EXPECT_FALSE(plugin("why --verbose").has("CONDITION"));
  EXPECT_EQ(api_.writes(), 0u);
  world_.scale(5);
  EXPECT_TRUE(plugin("status").is(3, "has not observed this spec"));
}

TEST_F(Verbs, AFailingScheduleIsShown) {
  world_.jobs.denies_saves = true;
  create(kSchedules,
         "{kind: FairleadBackupSchedule, metadata: {name: nightly}, spec: {clusterRef: {name: demo}, schedule: "
         "'@daily', immediate: true, store: {s3: {bucket: b}}}}");
  ASSERT_TRUE(world_.drive());
  for (const char* verb : {"status", "why"}) EXPECT_TRUE(plugin(verb).is(0, "schedule nightly: AccessDenied"));
}

TEST_F(Verbs, TheRightToGetTheClusterIsEnoughToRead) {
  api_.handler = [this](const Request& r) {
    return r.verb == kube::Verb::kGet ? user_.call(r) : Status(Code::kPermissionDenied, "forbidden");
  };
  EXPECT_TRUE(plugin("status demo").is(0, "warning: forbidden"));
  EXPECT_TRUE(plugin("report demo -o r.tar.gz").is(0, "skipped pods"));
  EXPECT_TRUE(shell("tar -xzf r.tar.gz && cat */missing.txt").is(0, "events: forbidden"));
  EXPECT_TRUE(plugin("move-leader demo").is(1, "error: forbidden"));
}

TEST_F(Verbs, MoveLeader) {
  run_operator();
  const std::string first = string_at(cluster(), {"status", "leader"});
  EXPECT_TRUE(plugin("move-leader demo").is(0, "LeaderMoved"));
  EXPECT_NE(string_at(cluster(), {"status", "leader"}), first);
  EXPECT_TRUE(plugin("move-leader demo " + first).is(0));
  EXPECT_EQ(string_at(cluster(), {"status", "leader"}), first);
  EXPECT_TRUE(plugin("move-leader demo nobody").is(1, "NoSuchMember"));
}

TEST_F(Verbs, ALostQuorumIsExplainedAndRecovered) {
  lose_quorum();
  for (const char* part : {"QuorumHealthy=False", "Stalled=True", "WARNING"})
    EXPECT_TRUE(plugin("why --verbose").is(3, part));
  for (const char* part : {"Cause:  VolumeLost", "kubectl -n ns get", "runbooks.md#volume-lost"})
    EXPECT_TRUE(plugin("why").is(3, part));
  EXPECT_FALSE(plugin("why").has("CONDITION"));
  EXPECT_TRUE(plugin("move-leader demo").is(1, "no follower is ready"));
  run_operator();
  EXPECT_TRUE(at_terminal("recover-quorum demo --from " + world_.member(0), "demo\n").is(0, "QuorumRecovered"));
  EXPECT_TRUE(world_.drive());
  EXPECT_TRUE(plugin("status").is(0));
}

TEST_F(Verbs, HibernateAndUndo) {
  world_.scale(5);
  EXPECT_TRUE(world_.drive());
  run_operator();
  EXPECT_TRUE(plugin("hibernate demo --yes").is(0, "ScaledToZero"));
  EXPECT_EQ(world_.count(kPods), 0u);
  EXPECT_TRUE(plugin("hibernate demo").is(0));
  EXPECT_TRUE(plugin("hibernate demo --undo").is(0, "5 of 5"));
  EXPECT_TRUE(plugin("hibernate demo --undo --replicas 1").is(1, "not hibernated"));
}

TEST_F(Verbs, HibernateReportsWhatBlocksIt) {
  create(kClusters, "{kind: FairleadCluster, metadata: {name: new}, spec: {replicas: 0}}");
  EXPECT_TRUE(plugin("hibernate new --undo").is(1, "--replicas"));
  EXPECT_TRUE(plugin("hibernate new --undo --replicas 1 --wait=false").is(0));
  EXPECT_EQ(spec_of(kClusters, "new")["replicas"], 1);
  after_each_get([this](const Request&) { world_.scale(3); });
  EXPECT_TRUE(plugin("hibernate demo -y").is(1, "another client set spec.replicas to 3"));
  patch("spec: {paused: true}");
  EXPECT_TRUE(plugin("hibernate demo -y").is(1, "spec.paused"));
}

TEST_F(Verbs, DestructiveVerbsNeedConfirmation) {
  for (const std::string verb : {"restore demo --claim c", "hibernate demo", "recover-quorum demo --from m"}) {
    EXPECT_TRUE(plugin(verb).is(1, "confirm with --yes"));
    EXPECT_TRUE(plugin(verb + " --yes=false").is(1, "confirm with --yes"));
    EXPECT_TRUE(at_terminal(verb, "y\n").is(1, "the input did not match 'demo'"));
  }
  EXPECT_EQ(api_.writes(), 0u);
}

TEST_F(Verbs, BackupAndRestore) {
  EXPECT_TRUE(plugin("backup demo").is(1, "has no spec.backup.store"));
  patch("spec: {backup: {store: {volume: {claimName: c}}}}");
  end_tasks_with("Complete");
  const Output output = plugin("backup demo --name b --timeout 0");
  for (const char* part : {"fairleadbackup/b created", "waiting for the operator", "Running: text", "revision:  42"})
    EXPECT_TRUE(output.is(0, part));
  EXPECT_TRUE(plugin("status").has("Last backup:  2026-01-02T00:00:00Z (b)"));
  EXPECT_TRUE(plugin("backup demo --name b").is(1, "AlreadyExists"));
  EXPECT_TRUE(at_terminal("restore demo --backup b --name r", "demo\n").is(0, "with backup b of 2026-01-02"));
  EXPECT_EQ(spec_of(kRestores, "r")["source"], yaml("backup: b"));
  EXPECT_EQ(spec_of(kRestores, "r")["safetyBackup"], true);
  EXPECT_EQ(spec_of(kRestores, "r")["dryRun"], false);
  EXPECT_TRUE(plugin("restore demo -y").is(0, "Ended"));
  end_tasks_with("Failed");
  EXPECT_TRUE(plugin("backup demo --name bad").is(1, "bad failed: Ended: text"));
  EXPECT_TRUE(plugin("restore demo -y --backup bad").is(1, "is not complete"));
  EXPECT_TRUE(plugin("restore demo -y --backup none").is(1, "NotFound"));
}

TEST_F(Verbs, EveryFlagOfABackupReachesTheObject) {
  ASSERT_TRUE(plugin("backup demo --wait=false --name b --verify restore --bucket bucket --prefix p --region r "
                     "--endpoint https://s3.invalid "
                     "--proxy http://proxy.invalid --credentials-secret c --ca-secret a --encryption-key-secret k")
                  .is(0));
  EXPECT_EQ(spec_of(kBackups, "b")["verify"], "Restore");
  EXPECT_EQ(spec_of(kBackups, "b")["store"],
            yaml("{encryptionKeySecret: k, s3: {bucket: bucket, prefix: p, region: r, endpoint: 'https://s3.invalid', "
                 "proxy: 'http://proxy.invalid', credentialsSecret: c, caSecret: a}}"));
}

TEST_F(Verbs, EveryFlagOfARestoreReachesTheObject) {
  ASSERT_TRUE(plugin("restore demo --wait=false --name r --claim c --prefix p --path a/b --dry-run "
                     "--safety-backup=false --allow-other-cluster --users reset --bump-revision 0")
                  .is(0));
  Json spec = spec_of(kRestores, "r");
  spec.erase("timeoutSeconds");
  EXPECT_EQ(
      spec,
      yaml("{clusterRef: {name: demo}, source: {path: a/b, store: {volume: {claimName: c, prefix: p}}}, dryRun: true, "
           "safetyBackup: false, allowOtherCluster: true, users: Reset, bumpRevision: 0}"));
  ASSERT_TRUE(plugin("restore demo -y --wait=false --name v --data-volume d").is(0));
  EXPECT_EQ(spec_of(kRestores, "v")["source"], yaml("dataVolume: d"));
}

TEST_F(Verbs, TheLongestClusterName) {
  const std::string name(52, 'a');
  create(kClusters, "{kind: FairleadCluster, metadata: {name: " + name + "}, spec: {}}");
  EXPECT_TRUE(plugin("backup --claim c --wait=false " + name).is(0));
  EXPECT_TRUE(plugin("report " + name).is(0));
  EXPECT_TRUE(shell("tar -tzf *.tar.gz").is(0, "Z/fairleadbackupschedules.json\n"));
}

TEST_F(Verbs, AWaitEndsByTimeoutOrDeletion) {
  EXPECT_TRUE(plugin("backup demo --claim c --name b --timeout 1ms").is(4, "kubectl get -n ns fairleadbackup/b"));
  EXPECT_TRUE(plugin("status").is(0, "FairleadBackup/b"));
  after_each_get([this](const Request& r) { (void)user_.remove(kBackups, r.key); });
  EXPECT_TRUE(plugin("backup demo --claim c").is(1, "was deleted"));
}

TEST_F(Verbs, ALostResponseAndAnOutageCreateOneObject) {
  end_tasks_with("Complete");
  api_.handler = [next = api_.handler, calls = 0](const Request& r) mutable -> Result<Json> {
    if (++calls > 3 && calls < 9) return unavailable("restarting");
    Result<Json> answer = next(r);
    return r.verb == kube::Verb::kCreate ? Status(Code::kDeadlineExceeded, "lost") : answer;
  };
  EXPECT_TRUE(plugin("backup demo --claim c").is(0, "retrying: restarting"));
  EXPECT_EQ(world_.count(kBackups), 1u);
  EXPECT_TRUE(plugin("backup demo --claim c --name b").is(1, "Check whether fairleadbackup/b exists"));
}

TEST_F(Verbs, AReportHasObjectsAndLogsButNoSecrets) {
  const std::string secret = new_secret(), token = string_at(cluster(), {"status", "intent", "token"});
  patch("{metadata: {annotations: {note: " + secret +
        "}}, spec: {backup: {store: {s3: {bucket: bucket, credentialsSecret: c, proxy: 'http://u:" + secret +
        "@proxy.invalid'}}}}}");
  create(kPods,
         "{kind: Pod, metadata: {name: op, labels: {app.kubernetes.io/name: fairlead-operator}}, spec: {containers: ["
         "{name: operator, image: i, env: [{name: A, value: " +
             secret + "}]}, {name: sidecar, image: i, args: [" + secret + "]}]}}");
  ASSERT_TRUE(user_
                  .merge_patch(kPods, {"ns", "op"},
                               yaml("status: {containerStatuses: [{name: operator, restartCount: 1}]}"),
                               {.subresource = "status"})
                  .is_ok());
  api_.handler = [&](const Request& r) -> Result<Json> {
    EXPECT_FALSE(kube::is_write(r.verb) || r.gvr == kube::gvr::kSecrets || r.gvr == kube::gvr::kConfigMaps);
    return r.subresource == "log" ? Json("joined " + token + " with password=" + secret) : user_.call(r);
  };
  EXPECT_FALSE(plugin("report --operator-namespace ns -o r.tar.gz").has("warning"));
  ASSERT_TRUE(shell("tar -xzf r.tar.gz && mv demo-report-* r && stat -c %a r.tar.gz").is(0, "600"));
  EXPECT_TRUE(shell("grep -r -e " + secret + " -e " + token + " r").is(1));
  EXPECT_EQ(yaml(file("r/pods.json"))["items"].size(), 3u);
  EXPECT_TRUE(shell("cat r/events.json").is(0, "ClusterFormed"));
  EXPECT_TRUE(shell("cat r/logs/" + world_.member(0) + "/*").is(0, "joined REDACTED with password=REDACTED"));
  EXPECT_EQ(shell("ls r/logs/op").text, "operator.log\noperator.previous.log\n");
  EXPECT_TRUE(plugin("report --tail 0 -o short.tar.gz").is(0, "see --operator-namespace"));
  EXPECT_FALSE(shell("tar -tzf short.tar.gz").has("/logs/"));
}

TEST_F(Verbs, AReportOverwritesNothingAndLeavesNoPartialFile) {
  home_.write("mine", "text");
  EXPECT_TRUE(plugin("report -o=mine").is(1, "File exists"));
  EXPECT_EQ(file("mine"), "text");
  EXPECT_TRUE(shell("trap '' XFSZ; ulimit -f 2; kubectl-fairlead report --tail 0 -o cut -n ns -s " + front_->url())
                  .is(1, "cannot write cut"));
  EXPECT_TRUE(shell("test -e cut").is(1));
}

TEST(Redactor, DiscoveryUrl) {
  Json cluster;
  cluster["spec"]["bootstrap"]["discovery"]["url"] = "https://host/0123456789abcdef";
  cluster["status"]["intent"]["target"]["bootstrap"]["discovery"]["url"] = "https://host/v2/keys/t";
  EXPECT_EQ(
      Redactor(cluster).text("--discovery=https://host/0123456789abcdef /0123456789abcdef/1 https://host/v2/keys/t"),
      "--discovery=https://host/REDACTED /REDACTED/1 REDACTED");
}

TEST(Redactor, Text) {
  const Redactor redactor(Json::object());
  EXPECT_EQ(redactor.text(R"({"discovery-token":"a\" b","token":"","x":1})"),
            R"({"discovery-token":"REDACTED","token":"","x":1})");
  EXPECT_EQ(redactor.text("--token=a AWS_SECRET_ACCESS_KEY: b\nBearer c"),
            "--token=REDACTED AWS_SECRET_ACCESS_KEY: REDACTED\nBearer REDACTED");
  EXPECT_EQ(redactor.text("http://a:b@c@host/d@e"), "http://REDACTED@e");
  EXPECT_EQ(redactor.text("http://u:a@b/c@host:3128/d"), "http://REDACTED@host:3128/d");
  EXPECT_EQ(redactor.text("http://a:b@c@host/d"), "http://REDACTED@host/d");
  EXPECT_EQ(redactor.text("proxy 'http://u:a/b@host:3128' of a@b"), "proxy 'http://REDACTED@host:3128' of a@b");
  EXPECT_EQ(redactor.text("http://host/a@b http://host:1/a"), "http://host/a@b http://host:1/a");
  EXPECT_EQ(redactor.text("token=\"a\\"), "token=\"REDACTED");
  for (const char* text : {"use another token", "token=", "http://", "http://host a@b"})
    EXPECT_EQ(redactor.text(text), text);
}

}  // namespace
}  // namespace fairlead::kubectl
