"""Tests the commands of etcdctl 3.5 with ETCDCTL_API=2. The expected output is that of etcd 3.5.

`backup` reads a data directory instead of contacting a server, and is covered by etcd 3.4's tests."""

import re
import secrets

from harness import Member, wait_for
from suites import write_server_script
from v2_client import Etcdctl, get, kill_leader, wait_for_client_urls

SUITE = "etcdctl"
UNHEALTHY = 5  # the exit code of cluster-health


class TestKeys:
    def test_set_and_get(self, ctl):
        ctl.fails("get /set/a", "100: Key not found (/set)")
        ctl.prints("set /set/a 'Hello world'", "Hello world")
        ctl.prints("get /set/a", "Hello world")
        ctl.prints("get --quorum /set/a", "Hello world")
        ctl.prints("--no-sync get /set/a", "Hello world")
        ctl.prints("get /set", "/set: is a directory", 1)
        ctl.fails("set /set x", "102: Not a file (/set)")
        ctl.fails("set /set/a/b x", "104: Not a directory (/set/a)")
        ctl.fails("set / x", "107: Root is read only (/)")

    def test_odd_keys_and_values(self, ctl):
        key, value = "/odd/a b+c?d#e%f&ü", 'a=b&c+d %20 "<ü>" \\\n\tend'
        assert ctl("set", key, stdin=value) == value
        assert ctl("get", key) == value
        ctl.prints("ls /odd", key)
        ctl.prints("set /odd/empty ''")
        ctl.prints("get /odd/empty")

    def test_formats(self, ctl):
        first = ctl.index_of("set /format one")
        ctl.prints(
            "-o extended set /format two",
            f"Key: /format\nCreated-Index: {first + 1}\nModified-Index: {first + 1}\nPrevNode.Value: one\nTTL: 0\n"
            f"Index: {first + 1}\n\ntwo",
        )
        node = {"key": "/format", "value": "two", "nodes": None, "createdIndex": first + 1, "modifiedIndex": first + 1}
        assert ctl.reply("get /format") == {"action": "get", "node": node, "prevNode": None}

    def test_swap(self, ctl):
        index = ctl.index_of("set /swap one")
        ctl.fails("set --swap-with-value two /swap three", "101: Compare failed ([two != one])")
        ctl.fails(f"set --swap-with-index {index + 9} /swap three", f"101: Compare failed ([{index + 9} != {index}])")
        ctl.prints(f"set --swap-with-index {index} /swap two", "two")
        assert ctl.reply("set --swap-with-value two /swap three")["action"] == "compareAndSwap"
        ctl.fails("set --swap-with-value one /swap-not two", "100: Key not found (/swap-not)")

    def test_mk_and_update(self, ctl):
        ctl.fails("update /mk one", "100: Key not found (/mk)")
        created = ctl.index_of("mk /mk one")
        ctl.fails("mk /mk two", "105: Key already exists (/mk)")
        ctl.prints("update /mk two", "two")
        assert ctl.reply("get /mk")["node"]["createdIndex"] == created

    def test_mk_in_order(self, ctl):
        indexes = [ctl.index_of(f"mk --in-order /queue job{n}") for n in range(3)]
        ctl.prints("ls --sort /queue", "\n".join(f"/queue/{index:020}" for index in indexes))
        ctl.prints(f"get /queue/{indexes[1]:020}", "job1")

    def test_rm(self, ctl):
        ctl.prints("set /rm/a one", "one")
        ctl.prints("rm /rm/a", "PrevNode.Value: one")
        ctl.fails("rm /rm/a", "100: Key not found (/rm/a)")
        index = ctl.index_of("set /rm/a two")
        ctl.fails("rm --with-value one /rm/a", "101: Compare failed ([one != two])")
        assert ctl.reply(f"rm --with-index {index} /rm/a")["action"] == "compareAndDelete"
        ctl.prints("set /rm/b/c three", "three")
        ctl.fails("rm /rm", "102: Not a file (/rm)")
        ctl.fails("rm --dir /rm", "108: Directory not empty (/rm)")
        ctl.prints("rm --recursive /rm")
        ctl.fails("get /rm/b/c", "100: Key not found (/rm)")

    def test_directories(self, ctl):
        ctl.prints("mkdir /dir/a")
        ctl.fails("mkdir /dir/a", "105: Key already exists (/dir/a)")
        ctl.fails("setdir /dir/a", "102: Not a file (/dir/a)")
        ctl.prints("setdir /dir/b")
        ctl.fails("rmdir /dir", "108: Directory not empty (/dir)")
        ctl.prints("rmdir /dir/a")
        ctl.prints("ls /dir", "/dir/b")

    def test_updatedir(self, ctl):
        ctl.fails("updatedir --ttl 600 /updatedir", "100: Key not found (/updatedir)")
        ctl.prints("mkdir /updatedir")
        ctl.prints("updatedir --ttl 600 /updatedir")
        assert ctl.reply("ls /updatedir")["node"]["ttl"] in range(1, 601)

    def test_ls(self, ctl):
        for key in "/ls/b/c", "/ls/a", "/ls/_hidden":
            ctl.prints(f"set {key} x", "x")
        ctl.prints("ls --sort /ls", "/ls/a\n/ls/b")
        ctl.prints("ls --sort --recursive -p --quorum /ls", "/ls/a\n/ls/b/\n/ls/b/c")
        ctl.prints("ls /ls/a", "/ls/a")
        ctl.prints("get /ls/_hidden", "x")
        assert "/ls" in ctl("ls").split()

    def test_ttl(self, ctl):
        assert ctl.reply("set --ttl 600 /ttl/key one")["node"]["ttl"] in range(1, 601)
        assert "ttl" not in ctl.reply("update /ttl/key two")["node"]
        index = ctl.index_of("update --ttl 1 /ttl/key three")
        event = ctl.reply(f"watch --after-index {index} /ttl/key")
        assert (event["action"], event["prevNode"]["value"]) == ("expire", "three")
        ctl.fails("get /ttl/key", "100: Key not found (/ttl/key)")

    def test_watch(self, cluster, ctl):
        watch = ctl.start("watch", "/watch")
        wait_for("the watcher", lambda: get(cluster[0].url + "/v2/stats/store")["watchers"] == 1)
        ctl.prints("set /watch/not-this one", "one")
        ctl.prints("rm -r /watch")  # the command skips directories
        wait_for("the next watcher", lambda: ctl("set", "/watch", "two") and watch.poll() is not None)
        assert (watch.returncode, watch.stdout.read()) == (0, "two\n")

    def test_watch_forever(self, cluster, ctl):
        index = ctl.index_of("set /forever/a one")
        ctl.prints("set /forever/a two", "two")
        watch = ctl.start("watch", "--forever", "--recursive", "--after-index", str(index), "/forever")
        # Only a waiting watcher skips hidden keys. The history has them.
        wait_for("the watcher", lambda: get(cluster[0].url + "/v2/stats/store")["watchers"] == 1)
        ctl.prints("set /forever/_hidden three", "three")
        ctl.prints("mk /forever/b/c four", "four")
        ctl.prints("rm /forever/a", "PrevNode.Value: two")
        assert "".join(watch.stdout.readline() for _ in range(6)) == (
            "[set] /forever/a\ntwo\n[create] /forever/b/c\nfour\n[delete] /forever/a\nPrevNode.Value: two\n"
        )

    def test_exec_watch(self, ctl):
        index = ctl.index_of("mkdir /exec")
        watch = ctl.start(
            "exec-watch",
            "--recursive",
            "--after-index",
            str(index),
            "/exec",
            "--",
            "sh",
            "-c",
            "echo $ETCD_WATCH_ACTION $ETCD_WATCH_KEY $ETCD_WATCH_VALUE $ETCD_WATCH_MODIFIED_INDEX",
        )
        ctl.prints("set /exec/a one", "one")
        assert watch.stdout.readline() == f"set /exec/a one {index + 1}\n"


class TestUsers:
    def test_users_roles_and_auth(self, ctl):
        root, ann = (f"{name}:{secrets.token_hex(8)}" for name in ("root", "ann"))
        denied = "110: The request requires user authentication (Insufficient credentials)"
        ctl.prints("auth enable", "auth: No root user available, please create one", 1)
        ctl.prints(f"user add {root}", "User root created")
        ctl.prints(f"user add {ann}", "User ann created")
        ctl.prints("role add app", "Role app created")
        ctl.prints("role grant --path '/app/*' --readwrite app", "Role app updated")
        ctl.prints("role grant --path /shared --read app", "Role app updated")
        ctl.prints("role get app", "Role: app\nKV Read:\n\t/app/*\n\t/shared\nKV Write:\n\t/app/*")
        ctl.prints("user grant --roles app ann", "User ann updated")
        ctl.prints("user get ann", "User: ann\nRoles:  app")
        ctl.prints("user list", "ann\nroot")
        ctl.prints("auth enable", "Authentication Enabled")

        ctl.prints("set /shared one", "one")  # as the role guest
        ctl.prints("user list", "Insufficient credentials", 1)
        ctl.prints(f"-u {root} role list", "app\nguest\nroot")
        ctl.prints(f"-u {root} role revoke --path '/*' --readwrite guest", "Role guest updated")
        ctl.fails("get /shared", denied)
        ctl.prints(f"-u {ann} get /shared", "one")
        ctl.fails(f"-u {ann} set /shared two", denied)
        ctl.prints(f"-u {ann} set /app/a two", "two")
        ctl.fails(f"-u {ann}x get /app/a", denied)
        ctl.prints(f"-u {root} user revoke --roles app ann", "User ann updated")
        ctl.fails(f"-u {ann} get /app/a", denied)
        ctl.prints(f"-u {root} user remove root", "auth: Cannot delete root user while auth is enabled.", 1)

        ctl.prints(f"-u {root} auth disable", "Authentication Disabled")
        ctl.prints("get /app/a", "two")
        ctl.prints("user remove ann", "User ann removed")
        ctl.prints("role remove app", "Role app removed")
        ctl.prints("user get ann", "auth: User ann does not exist.", 1)


class TestMembers:
    size = 3

    def test_list_and_health(self, cluster, ctl):
        ids = {member["name"]: member["id"] for member in get(cluster[0].url + "/v2/members")["members"]}
        by_id = sorted(cluster, key=lambda member: int(ids[member.name], 16))
        listed = ctl("member", "list")
        assert listed.count("isLeader=true") == 1
        assert re.sub(r" isLeader=\w+", "", listed) == (
            "\n".join(f"{ids[m.name]}: name={m.name} peerURLs={m.peer_url} clientURLs={m.url}" for m in by_id)
        )
        healthy = "".join(f"member {ids[m.name]} is healthy: got healthy result from {m.url}\n" for m in by_id) + "cluster is healthy"
        ctl.prints("cluster-health", healthy)

    def test_loss_of_the_leader(self, cluster, ctl):
        ctl.prints("set /kept one", "one")
        lost = cluster.leader()
        kill_leader(cluster, lost)
        assert re.search(r"(?s)is unreachable.*\ncluster is degraded$", ctl("cluster-health", code=UNHEALTHY))
        ctl.prints("set --swap-with-value one /kept two", "two")
        lost.spawn()
        assert get(lost.ready().url + "/v2/keys/kept?quorum=true")["node"]["value"] == "two"


class TestGrowth:
    def test_add_update_and_remove(self, cluster, ctl):
        first, new = cluster[0], cluster.new_member("new")
        ctl.prints("set /before one", "one")
        added = ctl("member", "add", "new", new.peer_url)
        new_id, initial = re.fullmatch(
            r'Added member named new with ID (\w+) to cluster\n\nETCD_NAME="new"\n'
            r'ETCD_INITIAL_CLUSTER="(.*)"\nETCD_INITIAL_CLUSTER_STATE="existing"',
            added,
        ).groups()
        assert sorted(initial.split(",")) == sorted([f"m0={first.peer_url}", f"new={new.peer_url}"])
        new.initial_cluster = initial
        new.spawn("--initial-cluster-state=existing")
        for member in new, first:
            wait_for_client_urls(member.ready())
        assert get(new.url + "/v2/keys/before?quorum=true")["node"]["value"] == "one"

        urls = f"{new.peer_url},http://127.0.0.2:2380"
        ctl.prints(f"--no-sync member update {new_id} {urls}", f"Updated member with ID {new_id} in cluster")
        assert f"{new_id}: name=new peerURLs={urls} " in ctl("--no-sync", "member", "list")
        # etcd refuses until the members have been connected for five seconds.
        wait_for("the removal", lambda: ctl.start("--no-sync", "member", "remove", new_id).wait() == 0)
        ctl.prints(f"--no-sync member remove {new_id}", f"Couldn't find a member in the cluster with an ID of {new_id}.", 1)
        ctl.prints("set /after two", "two")


class TestClientCertificates:
    def test_only_with_a_certificate(self, work, pki, server):
        tls = pki.issue("server", cn="example.com")
        member = Member(work, program=write_server_script(work, server), tls=tls, flags=tls.client_auth_flags()).spawn()
        ctl = Etcdctl(work, member.url)
        identity = f"--ca-file {tls.ca} --cert-file {tls.cert} --key-file {tls.key}"
        wait_for("the member", lambda: ctl.start(*identity.split(), "cluster-health").wait() == 0)
        ctl.prints(f"{identity} set /tls one", "one")
        ctl.prints(f"{identity} get /tls", "one")
        stranger = ctl.start("--ca-file", str(tls.ca), "set", "/tls", "two")
        assert stranger.wait() != 0
        ctl.prints(f"{identity} get /tls", "one")
