"""The commands of etcdctl 3.5 with ETCDCTL_API=2. What is expected here is what etcd 3.5 answers.

`backup` reads a data directory and asks no server. It is part of etcd 3.4's tests."""
import json
import os
import pathlib
import re
import secrets
import shlex

from members import wait_for
from v2_cluster import ClusterCase, get

SERVER_ERROR, UNHEALTHY = 4, 5  # exit codes


class Commands(ClusterCase):
    def says(self, command, text="", code=0):
        self.assertEqual(self.ctl(*shlex.split(command), code=code), text, command)

    def refuses(self, command, error):
        self.says(command, "Error:  " + error, SERVER_ERROR)

    def reply(self, command):
        return json.loads(self.ctl("-o", "json", *shlex.split(command)))

    def index_of(self, command):
        return self.reply(command)["node"]["modifiedIndex"]


class Keys(Commands):
    def test_set_and_get(self):
        self.refuses("get /set/a", "100: Key not found (/set)")
        self.says("set /set/a 'Hello world'", "Hello world")
        self.says("get /set/a", "Hello world")
        self.says("get --quorum /set/a", "Hello world")
        self.says("--no-sync get /set/a", "Hello world")
        self.says("get /set", "/set: is a directory", 1)
        self.refuses("set /set x", "102: Not a file (/set)")
        self.refuses("set /set/a/b x", "104: Not a directory (/set/a)")
        self.refuses("set / x", "107: Root is read only (/)")

    def test_odd_keys_and_values(self):
        key, value = "/odd/a b+c?d#e%f&ü", 'a=b&c+d %20 "<ü>" \\\n\tend'
        self.assertEqual(self.ctl("set", key, stdin=value), value)
        self.assertEqual(self.ctl("get", key), value)
        self.says("ls /odd", key)
        self.says("set /odd/empty ''")
        self.says("get /odd/empty")

    def test_formats(self):
        first = self.index_of("set /format one")
        self.says("-o extended set /format two",
                  f"Key: /format\nCreated-Index: {first + 1}\nModified-Index: {first + 1}\nPrevNode.Value: one\nTTL: 0\n"
                  f"Index: {first + 1}\n\ntwo")
        node = {"key": "/format", "value": "two", "nodes": None, "createdIndex": first + 1, "modifiedIndex": first + 1}
        self.assertEqual(self.reply("get /format"), {"action": "get", "node": node, "prevNode": None})

    def test_swap(self):
        index = self.index_of("set /swap one")
        self.refuses("set --swap-with-value two /swap three", "101: Compare failed ([two != one])")
        self.refuses(f"set --swap-with-index {index + 9} /swap three", f"101: Compare failed ([{index + 9} != {index}])")
        self.says(f"set --swap-with-index {index} /swap two", "two")
        self.assertEqual(self.reply("set --swap-with-value two /swap three")["action"], "compareAndSwap")
        self.refuses("set --swap-with-value one /swap-not two", "100: Key not found (/swap-not)")

    def test_mk_and_update(self):
        self.refuses("update /mk one", "100: Key not found (/mk)")
        created = self.index_of("mk /mk one")
        self.refuses("mk /mk two", "105: Key already exists (/mk)")
        self.says("update /mk two", "two")
        self.assertEqual(self.reply("get /mk")["node"]["createdIndex"], created)

    def test_mk_in_order(self):
        indexes = [self.index_of(f"mk --in-order /queue job{n}") for n in range(3)]
        self.says("ls --sort /queue", "\n".join(f"/queue/{index:020}" for index in indexes))
        self.says(f"get /queue/{indexes[1]:020}", "job1")

    def test_rm(self):
        self.says("set /rm/a one", "one")
        self.says("rm /rm/a", "PrevNode.Value: one")
        self.refuses("rm /rm/a", "100: Key not found (/rm/a)")
        index = self.index_of("set /rm/a two")
        self.refuses("rm --with-value one /rm/a", "101: Compare failed ([one != two])")
        self.assertEqual(self.reply(f"rm --with-index {index} /rm/a")["action"], "compareAndDelete")
        self.says("set /rm/b/c three", "three")
        self.refuses("rm /rm", "102: Not a file (/rm)")
        self.refuses("rm --dir /rm", "108: Directory not empty (/rm)")
        self.says("rm --recursive /rm")
        self.refuses("get /rm/b/c", "100: Key not found (/rm)")

    def test_directories(self):
        self.says("mkdir /dir/a")
        self.refuses("mkdir /dir/a", "105: Key already exists (/dir/a)")
        self.refuses("setdir /dir/a", "102: Not a file (/dir/a)")
        self.says("setdir /dir/b")
        self.refuses("rmdir /dir", "108: Directory not empty (/dir)")
        self.says("rmdir /dir/a")
        self.says("ls /dir", "/dir/b")

    def test_updatedir(self):
        self.refuses("updatedir --ttl 600 /updatedir", "100: Key not found (/updatedir)")
        self.says("mkdir /updatedir")
        self.says("updatedir --ttl 600 /updatedir")
        self.assertIn(self.reply("ls /updatedir")["node"]["ttl"], range(1, 601))

    def test_ls(self):
        for key in "/ls/b/c", "/ls/a", "/ls/_hidden":
            self.says(f"set {key} x", "x")
        self.says("ls --sort /ls", "/ls/a\n/ls/b")
        self.says("ls --sort --recursive -p --quorum /ls", "/ls/a\n/ls/b/\n/ls/b/c")
        self.says("ls /ls/a", "/ls/a")
        self.says("get /ls/_hidden", "x")
        self.assertIn("/ls", self.ctl("ls").split())

    def test_ttl(self):
        self.assertIn(self.reply("set --ttl 600 /ttl/key one")["node"]["ttl"], range(1, 601))
        self.assertNotIn("ttl", self.reply("update /ttl/key two")["node"])
        index = self.index_of("update --ttl 1 /ttl/key three")
        event = self.reply(f"watch --after-index {index} /ttl/key")
        self.assertEqual((event["action"], event["prevNode"]["value"]), ("expire", "three"))
        self.refuses("get /ttl/key", "100: Key not found (/ttl/key)")

    def test_watch(self):
        watch = self.start_ctl("watch", "/watch")
        wait_for("the watcher", lambda: get(self.members[0].url + "/v2/stats/store")["watchers"] == 1)
        self.says("set /watch/not-this one", "one")
        self.says("rm -r /watch")  # the command passes over directories
        wait_for("the next watcher", lambda: self.ctl("set", "/watch", "two") and watch.poll() is not None)
        self.assertEqual((watch.returncode, watch.stdout.read()), (0, "two\n"))

    def test_watch_forever(self):
        index = self.index_of("set /forever/a one")
        self.says("set /forever/a two", "two")
        watch = self.start_ctl("watch", "--forever", "--recursive", "--after-index", str(index), "/forever")
        # Only a waiting watcher passes over hidden keys. The history has them.
        wait_for("the watcher", lambda: get(self.members[0].url + "/v2/stats/store")["watchers"] == 1)
        self.says("set /forever/_hidden three", "three")
        self.says("mk /forever/b/c four", "four")
        self.says("rm /forever/a", "PrevNode.Value: two")
        self.assertEqual("".join(watch.stdout.readline() for _ in range(6)),
                         "[set] /forever/a\ntwo\n[create] /forever/b/c\nfour\n[delete] /forever/a\nPrevNode.Value: two\n")

    def test_exec_watch(self):
        index = self.index_of("mkdir /exec")
        watch = self.start_ctl("exec-watch", "--recursive", "--after-index", str(index), "/exec", "--", "sh", "-c",
                               "echo $ETCD_WATCH_ACTION $ETCD_WATCH_KEY $ETCD_WATCH_VALUE $ETCD_WATCH_MODIFIED_INDEX")
        self.says("set /exec/a one", "one")
        self.assertEqual(watch.stdout.readline(), f"set /exec/a one {index + 1}\n")


class Users(Commands):
    def test_users_roles_and_auth(self):
        root, ann = (f"{name}:{secrets.token_hex(8)}" for name in ("root", "ann"))
        denied = "110: The request requires user authentication (Insufficient credentials)"
        self.says("auth enable", "auth: No root user available, please create one", 1)
        self.says(f"user add {root}", "User root created")
        self.says(f"user add {ann}", "User ann created")
        self.says("role add app", "Role app created")
        self.says("role grant --path '/app/*' --readwrite app", "Role app updated")
        self.says("role grant --path /shared --read app", "Role app updated")
        self.says("role get app", "Role: app\nKV Read:\n\t/app/*\n\t/shared\nKV Write:\n\t/app/*")
        self.says("user grant --roles app ann", "User ann updated")
        self.says("user get ann", "User: ann\nRoles:  app")
        self.says("user list", "ann\nroot")
        self.says("auth enable", "Authentication Enabled")

        self.says("set /shared one", "one")  # as the role guest
        self.says("user list", "Insufficient credentials", 1)
        self.says(f"-u {root} role list", "app\nguest\nroot")
        self.says(f"-u {root} role revoke --path '/*' --readwrite guest", "Role guest updated")
        self.refuses("get /shared", denied)
        self.says(f"-u {ann} get /shared", "one")
        self.refuses(f"-u {ann} set /shared two", denied)
        self.says(f"-u {ann} set /app/a two", "two")
        self.refuses(f"-u {ann}x get /app/a", denied)
        self.says(f"-u {root} user revoke --roles app ann", "User ann updated")
        self.refuses(f"-u {ann} get /app/a", denied)
        self.says(f"-u {root} user remove root", "auth: Cannot delete root user while auth is enabled.", 1)

        self.says(f"-u {root} auth disable", "Authentication Disabled")
        self.says("get /app/a", "two")
        self.says("user remove ann", "User ann removed")
        self.says("role remove app", "Role app removed")
        self.says("user get ann", "auth: User ann does not exist.", 1)


class Members(Commands):
    size = 3

    def ids(self):
        return {member["name"]: member["id"] for member in get(self.members[0].url + "/v2/members")["members"]}

    def test_list_and_health(self):
        ids = self.ids()
        by_id = sorted(self.members, key=lambda member: int(ids[member.name], 16))
        listed = self.ctl("member", "list")
        self.assertEqual(listed.count("isLeader=true"), 1)
        self.assertEqual(re.sub(r" isLeader=\w+", "", listed),
                         "\n".join(f"{ids[m.name]}: name={m.name} peerURLs={m.peer_url} clientURLs={m.url}" for m in by_id))
        healthy = "".join(f"member {ids[m.name]} is healthy: got healthy result from {m.url}\n" for m in by_id) + "cluster is healthy"
        self.says("cluster-health", healthy)

    def test_loss_of_the_leader(self):
        self.says("set /kept one", "one")
        lost = self.leader()
        lost.end(kill=True)
        for member in self.members:
            if member is not lost:
                wait_for("a new leader", lambda member=member: get(member.url + "/v2/members/leader")["name"] != lost.name)
                member.ready()
        self.assertRegex(self.ctl("cluster-health", code=UNHEALTHY), r"(?s)is unreachable.*\ncluster is degraded$")
        self.says("set --swap-with-value one /kept two", "two")
        lost.start(pathlib.Path("etcd"))
        self.assertEqual(get(lost.ready().url + "/v2/keys/kept?quorum=true")["node"]["value"], "two")


class Growth(Commands):
    def test_add_update_and_remove(self):
        first, new = self.members[0], self.new_member("new")
        self.says("set /before one", "one")
        added = self.ctl("member", "add", "new", new.peer_url)
        new_id, cluster = re.fullmatch(r'Added member named new with ID (\w+) to cluster\n\nETCD_NAME="new"\n'
                                       r'ETCD_INITIAL_CLUSTER="(.*)"\nETCD_INITIAL_CLUSTER_STATE="existing"', added).groups()
        self.assertCountEqual(cluster.split(","), [f"m0={first.peer_url}", f"new={new.peer_url}"])
        new.start(pathlib.Path("etcd"), cluster, ("--initial-cluster-state", "existing"))
        for member in new, first:
            self.await_published(member.ready())
        self.assertEqual(get(new.url + "/v2/keys/before?quorum=true")["node"]["value"], "one")

        urls = f"{new.peer_url},http://127.0.0.2:2380"
        self.says(f"--no-sync member update {new_id} {urls}", f"Updated member with ID {new_id} in cluster")
        self.assertIn(f"{new_id}: name=new peerURLs={urls} ", self.ctl("--no-sync", "member", "list"))
        # etcd refuses until the members have been connected for five seconds.
        wait_for("the removal", lambda: self.start_ctl("--no-sync", "member", "remove", new_id).wait() == 0)
        self.says(f"--no-sync member remove {new_id}", f"Couldn't find a member in the cluster with an ID of {new_id}.", 1)
        self.says("set /after two", "two")


class ClientCertificates(Commands):
    certificates = pathlib.Path(os.environ.get("CERTIFICATES", ""))
    ca, cert, key = certificates / "ca.crt", certificates / "server.crt", certificates / "server.key.insecure"

    @classmethod
    def start_members(cls, cluster):
        member = cls.members[0]
        member.url = member.url.replace("http:", "https:")
        member.start(pathlib.Path("etcd"), cluster,
                     (f"--cert-file={cls.cert}", f"--key-file={cls.key}", f"--trusted-ca-file={cls.ca}", "--client-cert-auth"))

    def test_only_with_a_certificate(self):
        identity = f"--ca-file {self.ca} --cert-file {self.cert} --key-file {self.key}"
        wait_for("the member", lambda: self.start_ctl(*identity.split(), "cluster-health").wait() == 0)
        self.says(f"{identity} set /tls one", "one")
        self.says(f"{identity} get /tls", "one")
        stranger = self.start_ctl("--ca-file", str(self.ca), "set", "/tls", "two")
        self.assertNotEqual(stranger.wait(), 0)
        self.says(f"{identity} get /tls", "one")
