#!/usr/bin/env python3
"""proxy_mode_test.py [NAME]: `--proxy`, HTTP through `grpc-proxy start`, and the gateway that follows membership.

ETCD_BIN has etcd and etcdctl, FAIRLEAD_BIN has fairlead. One line a case; the last line is "N passed, N failed".
"""
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time
import urllib.error
import urllib.request

from pair import fairlead_binary, free_port, run_tests, tests_of, wait_for
from proxy_test import CTL, ENV, WAIT, WORK, Cluster, Member, Process, Proxy, ctl, make_pki, metric, pki


def http(url, method="GET", body=None):
    """Status, body and fields."""
    request = urllib.request.Request(url, data=body and body.encode(), method=method)
    try:
        with urllib.request.urlopen(request, timeout=WAIT) as reply:
            return reply.status, reply.read().decode(), reply.headers
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode(), error.headers


def sets(url, value):
    return http(url + "/v2/keys/k", "PUT", "value=" + value)[0] in (200, 201)


def value_at(url):
    return json.loads(http(url + "/v2/keys/k?quorum=true")[1])["node"]["value"]


class ModeProxy(Process):
    def __init__(self, name, *flags):
        self.address = f"127.0.0.1:{free_port()}"
        self.url = "http://" + self.address
        self.file = pathlib.Path(f"{WORK}/{name}.data/proxy/cluster")
        super().__init__(name, [fairlead_binary(), "--data-dir", f"{WORK}/{name}.data", "--listen-client-urls", self.url, *flags])
        wait_for(lambda: self.alive() and "proxy started listening" in self.log(), WAIT, "the proxy")

    def endpoints(self):
        return sorted(json.loads(http(self.url + "/v2/config/local/proxy")[1])["endpoints"])


class Gateway(Process):
    def __init__(self, *flags):
        self.address = f"127.0.0.1:{free_port()}"
        super().__init__("gateway", [fairlead_binary(), "gateway", "start", "--listen-addr", self.address, *flags])
        wait_for(lambda: self.alive() and "ready to proxy" in self.log(), WAIT, "the gateway")


def refused(text, code, *flags):
    done = subprocess.run([fairlead_binary(), "--listen-client-urls", f"http://127.0.0.1:{free_port()}", *flags], capture_output=True,
                          text=True, timeout=WAIT, check=False, env=ENV)
    assert done.returncode == code and text in done.stderr, (flags, done.returncode, done.stderr[-800:])


def add_member(cluster, name):
    ports = free_port(), free_port()
    peer = f"http://127.0.0.1:{ports[1]}"
    live = cluster.members[-1].address
    said = []

    def added():
        said.append(ctl(live, "member", "add", name, "--peer-urls", peer, check=False))
        return said[-1].returncode == 0
    wait_for(added, WAIT, "the new member")
    initial = said[-1].stdout.split('ETCD_INITIAL_CLUSTER="')[1].split('"')[0]
    member = Member(name, ports, initial, "--initial-cluster-state=existing")
    cluster.members.append(member)
    wait_for(lambda: ctl(member.address, "endpoint", "health", check=False).returncode == 0, WAIT, name)
    return member, peer


def remove_member(cluster, member):
    live = cluster.members[-1].address

    def removed():
        rows = [line.split(", ") for line in ctl(live, "member", "list").stdout.splitlines()]
        ids = [row[0] for row in rows if row[2] == member.name]
        return not ids or ctl(live, "member", "remove", ids[0], check=False).returncode == 0
    wait_for(removed, WAIT, "the removal")
    member.stop()


def test_static():
    with Cluster("s", 3) as cluster, ModeProxy("static", "--proxy", "on", "--initial-cluster", cluster.cluster, "--max-txn-ops=5") as proxy:
        status, body, fields = http(proxy.url + "/v2/keys/k", "PUT", "value=1")
        assert status == 201 and int(fields["X-Etcd-Index"]) == json.loads(body)["node"]["modifiedIndex"], (status, body)
        assert proxy.endpoints() == sorted(m.url for m in cluster.members)
        ctl(proxy.address, "put", "a", "b")
        assert json.loads(http(proxy.url + "/v3/kv/range", "POST", '{"key":"YQ=="}')[1])["kvs"][0]["value"] == "Yg=="
        assert len(ctl(proxy.address, "member", "list").stdout.splitlines()) == 3, "the proxy is no member"
        assert json.loads(http(proxy.url + "/health")[1])["health"] == "true"
        assert metric(proxy.url, "fairlead_proxy_endpoints", "/metrics") == 3
        assert '"flags":"--max-txn-ops"' in proxy.log()
        with urllib.request.urlopen(proxy.url + "/v2/keys/k?wait=true&stream=true", timeout=WAIT) as watch:
            for value in "23":
                assert sets(cluster.members[0].url, value)
                assert json.loads(watch.readline())["node"]["value"] == value
        for i, member in enumerate(cluster.members):
            member.stop(signal.SIGKILL)
            wait_for(lambda i=i: sets(proxy.url, f"without{i}"), WAIT, "a write")
            assert value_at(proxy.url) == f"without{i}"
            wait_for(lambda: ctl(proxy.address, "put", "a", "c", check=False).returncode == 0, WAIT, "a put")
            cluster.restart(i)
        assert proxy.stop() == 0


def test_readonly():
    with Cluster("r", 1) as cluster, ModeProxy("readonly", "--proxy=readonly", "--initial-cluster", cluster.cluster) as proxy:
        assert sets(cluster.members[0].url, "1")
        ctl(cluster.endpoints, "put", "a", "b")
        assert value_at(proxy.url) == "1"
        assert ctl(proxy.address, "get", "a").stdout == "a\nb\n"
        assert "SUCCESS" in ctl(proxy.address, "txn", stdin="\nget a\n\n\n").stdout
        ctl(proxy.address, "alarm", "list")
        for method, path in (("PUT", "/v2/keys/k"), ("DELETE", "/v2/keys/k"), ("POST", "/v3/kv/put")):
            assert http(proxy.url + path, method, '{"key":"YQ=="}')[0] == 501
        for words, stdin in ((["put", "a", "c"], None), (["del", "a"], None), (["txn"], "\nget a\n\ndel a\n\n"),
                             (["lease", "grant", "5"], None), (["compact", "1"], None), (["defrag"], None),
                             (["user", "add", "u:p"], None), (["member", "remove", "1"], None)):
            assert "read-only" in ctl(proxy.address, *words, stdin=stdin, check=False).stderr, words
        assert ctl(cluster.endpoints, "get", "a").stdout == "a\nb\n" and value_at(proxy.url) == "1"


def test_follows_membership():
    with Cluster("f", 1) as cluster:
        flags = ("--proxy=on", "--initial-cluster", cluster.cluster, "--proxy-refresh-interval=200")
        with ModeProxy("follow", *flags) as proxy:
            assert sets(proxy.url, "1")
            new, peer = add_member(cluster, "f-new")
            wait_for(lambda: new.url in proxy.endpoints(), WAIT, "the new member")
            remove_member(cluster, cluster.members[0])
            wait_for(lambda: json.loads(proxy.file.read_text())["PeerURLs"] == [peer], WAIT, "the file")
            assert proxy.endpoints() == [new.url] and sets(proxy.url, "2")
            refused("another process", 1, "--data-dir", f"{WORK}/follow.data", *flags)
            proxy.stop(signal.SIGKILL)
        with ModeProxy("follow", *flags) as proxy:
            assert value_at(proxy.url) == "2"
        # Yesterday's file, as etcd writes it: its members are gone, and the flag names a new one.
        proxy.file.write_text(json.dumps({"PeerURLs": [cluster.cluster.split("=")[1]]}))
        with ModeProxy("follow", "--proxy=on", "--initial-cluster", "x=" + peer) as proxy:
            assert value_at(proxy.url) == "2"
        with ModeProxy("follow", "--advertise-client-urls=http://127.0.0.1:1") as proxy:
            assert value_at(proxy.url) == "2" and "remove the file to start a member" in proxy.log()


def test_members_of_etcd():
    with Cluster("e", 1, kind="etcd") as cluster, ModeProxy("of-etcd", "--proxy=on", "--initial-cluster", cluster.cluster) as proxy:
        ctl(proxy.address, "put", "a", "b")
        assert http(proxy.url + "/version")[1] == http(cluster.members[0].url + "/version")[1]


def test_started_before_its_cluster():
    ports = free_port(), free_port()
    initial = f"late=http://127.0.0.1:{ports[1]}"
    with ModeProxy("early", "--proxy=on", "--initial-cluster", initial) as proxy:
        wait_for(lambda: "cannot learn the endpoints" in proxy.log(), WAIT, "a message")
        with Member("late", ports, initial):
            wait_for(lambda: sets(proxy.url, "1"), WAIT, "a write")


def test_read_timeout():
    with Cluster("t", 1) as cluster, \
            ModeProxy("timeout", "--proxy=on", "--initial-cluster", cluster.cluster, "--proxy-read-timeout=300") as proxy:
        wait_for(lambda: sets(proxy.url, "1"), WAIT, "a write")
        cluster.members[0].process.send_signal(signal.SIGSTOP)
        status, body, _ = http(proxy.url + "/v2/keys/k")
        assert status == 502 and "read timeout" in body, body


def test_a_frozen_member_is_left_out_of_grpc():
    """The calls give up long before a ping is due."""
    def all_answer(proxy):
        return all(ctl(proxy.address, "--command-timeout=1s", "put", "a", "b", check=False).returncode == 0 for _ in range(6))
    with Cluster("z", 3) as cluster, ModeProxy("frozen", "--proxy=on", "--initial-cluster", cluster.cluster) as proxy:
        wait_for(lambda: len(proxy.endpoints()) == 3 and all_answer(proxy), WAIT, "all members")
        cluster.members[0].process.send_signal(signal.SIGSTOP)
        wait_for(lambda: all_answer(proxy), WAIT, "calls without the frozen member")


def test_fallback():
    with Cluster("registry", 1) as registry:
        token = registry.members[0].url + "/v2/keys/discovery/token"
        assert http(token + "/_config/size", "PUT", "value=1")[0] == 201

        def flags(name):
            peer = f"http://127.0.0.1:{free_port()}"
            return ("--name", name, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--discovery", token)
        url = f"http://127.0.0.1:{free_port()}"
        with Process("only", [fairlead_binary(), "--data-dir", f"{WORK}/only.data", "--listen-client-urls", url,
                              "--advertise-client-urls", url, *flags("only")]):
            wait_for(lambda: sets(url, "1"), WAIT, "the member")
            second = (*flags("second"), "--advertise-client-urls=http://127.0.0.1:1")
            refused("full", 1, "--data-dir", f"{WORK}/second.data", *second, "--discovery-fallback=exit")
            with ModeProxy("second", *second) as proxy, ModeProxy("third", "--proxy=on", "--discovery", token) as third:
                assert value_at(proxy.url) == value_at(third.url) == "1" and "falling back to proxy" in proxy.log()
                wait_for(proxy.file.exists, WAIT, "the file")
            registry.members[0].stop()
            with ModeProxy("second", *second) as proxy:
                assert value_at(proxy.url) == "1"


def test_config_file():
    url = f"http://127.0.0.1:{free_port()}"
    with Cluster("file", 1) as cluster:
        pathlib.Path(f"{WORK}/proxy.yaml").write_text(
            f"proxy: on\nproxy-refresh-interval: 500\ndiscovery-fallback: proxy\nfairlead-scrub-interval: 1h\ndata-dir: {WORK}/file.data\n"
            f"listen-client-urls: {url}\ninitial-cluster: {cluster.cluster}\n")
        with Process("file", [fairlead_binary(), "--config-file", f"{WORK}/proxy.yaml"]) as proxy:
            wait_for(lambda: proxy.alive() and sets(url, "1"), WAIT, "a write")
            assert value_at(cluster.members[0].url) == "1"


def test_mistakes():
    refused("expected off, readonly or on", 2, "--proxy=yes")
    refused("--initial-cluster", 1, "--proxy=on", "--data-dir", f"{WORK}/malformed", "--initial-cluster", "a=b")
    with Cluster("member", 1):
        pass
    refused("has the data of a member", 1, "--proxy=on", "--data-dir", f"{WORK}/member0.data")
    os.makedirs(f"{WORK}/damaged/proxy")
    for text in ("", "{", "[]", '{"PeerURLs":[]}', '{"PeerURLs":[1]}', '{"PeerURLs":["x"]}', '{"PeerURLs":["http://a:1"],"ClusterID":"z"}'):
        pathlib.Path(f"{WORK}/damaged/proxy/cluster").write_text(text)
        refused("remove the file", 1, "--proxy=on", "--data-dir", f"{WORK}/damaged")
    with Cluster("c", 1) as cluster, ModeProxy("wrong-port", "--proxy=on", "--initial-cluster", "c=" + cluster.members[0].url) as proxy:
        wait_for(lambda: "is this a peer URL?" in proxy.log(), WAIT, "a message")


def secure_member(label):
    make_pki()
    url, peer = f"https://127.0.0.1:{free_port()}", f"http://127.0.0.1:{free_port()}"
    member = Process(label, [fairlead_binary(), "--data-dir", f"{WORK}/{label}.data", "--listen-client-urls", url,
                             "--advertise-client-urls", url, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                             "--cert-file", pki("server.crt"), "--key-file", pki("server.key"),
                             "--trusted-ca-file", pki("ca.crt"), "--client-cert-auth"])
    wait_for(lambda: member.alive() and socket.create_connection(("127.0.0.1", int(url.rsplit(":", 1)[1]))).close() is None, WAIT, label)
    return member, url, peer


def test_tls():
    member, url, peer = secure_member("tls")
    flags = ("--proxy=on", "--initial-cluster", "a=" + peer, "--trusted-ca-file", pki("ca.crt"))
    named = ("--cert-file", pki("server.crt"), "--key-file", pki("server.key"))
    nameless = ("--client-cert-file", pki("nameless.crt"), "--client-key-file", pki("client.key"))
    with member:
        with ModeProxy("named", *flags, *named) as proxy:
            assert sets(proxy.url, "1")
            assert "Common Name (server)" in ctl(proxy.address, "get", "a", check=False).stderr
        with ModeProxy("nameless", *flags, *named, *nameless) as proxy:
            assert sets(proxy.url, "2")
            ctl(proxy.address, "put", "a", "b")
        with ModeProxy("without", *flags) as proxy:
            assert http(proxy.url + "/version")[0] == 502
        with Proxy("fairlead", url, "--cacert", pki("ca.crt"), "--cert", pki("nameless.crt"), "--key", pki("client.key")) as proxy:
            assert value_at(proxy.url) == "2"


def test_no_client_becomes_the_certificates_user():
    member, url, peer = secure_member("names")
    direct = (url, "--cacert", pki("ca.crt"), "--cert", pki("client.crt"), "--key", pki("client.key"))
    shutil.copy(pki("client.crt"), pki("changing.crt"))
    flags = ("--proxy=on", "--initial-cluster", "a=" + peer, "--trusted-ca-file", pki("ca.crt"), "--client-key-file", pki("client.key"))
    with member:
        member.process.send_signal(signal.SIGSTOP)
        with ModeProxy("at-start", *flags, "--client-cert-file", pki("client.crt")) as proxy, \
                Process("put", [CTL, "--endpoints", proxy.address, "put", "early", "1"]) as put:
            wait_for(lambda: 'grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1'
                     in http(proxy.url + "/metrics")[1], WAIT, "the call")
            member.process.send_signal(signal.SIGCONT)
            assert put.process.wait(WAIT) != 0 and ctl(*direct, "get", "early").stdout == ""
        with ModeProxy("changing", *flags, "--client-cert-file", pki("changing.crt"), "--proxy-refresh-interval=100") as proxy:
            wait_for(lambda: "Common Name (client)" in ctl(proxy.address, "get", "a", check=False).stderr, WAIT, "the refusal")
            shutil.copy(pki("nameless.crt"), pki("changing.crt"))
            wait_for(lambda: ctl(proxy.address, "put", "a", "b", check=False).returncode == 0, WAIT, "a write")


def test_a_certificate_that_gets_a_common_name_is_not_used():
    member, url, _ = secure_member("rotation")
    direct = (url, "--cacert", pki("ca.crt"), "--cert", pki("client.crt"), "--key", pki("client.key"))
    shutil.copy(pki("nameless.crt"), pki("rotated.crt"))
    with member, Proxy("fairlead", url, "--cacert", pki("ca.crt"), "--cert", pki("rotated.crt"), "--key", pki("client.key")) as proxy:
        for name in ("root", "client"):
            ctl(*direct, "user", "add", name, "--no-password")
            ctl(*direct, "user", "grant-role", name, "root")
        ctl(*direct, "auth", "enable")
        assert http(proxy.url + "/metrics")[0] == 200
        shutil.copy(pki("client.crt"), pki("rotated.crt"))

        def refused_the_file():
            assert http(proxy.url + "/metrics")[0] == 200, "each of these is a new connection"
            return "Common Name (client)" in proxy.log()
        wait_for(refused_the_file, WAIT, "a warning")
        assert http(proxy.url + "/v3/kv/put", "POST", '{"key":"YQ==","value":"Yg=="}')[0] == 400
        assert ctl(proxy.address, "put", "a", "b", check=False).returncode != 0
        assert ctl(*direct, "get", "a").stdout == ""


def test_proxy_mode_keeps_its_certificate_for_grpc():
    member, url, peer = secure_member("kept")
    direct = (url, "--cacert", pki("ca.crt"), "--cert", pki("client.crt"), "--key", pki("client.key"))
    shutil.copy(pki("nameless.crt"), pki("kept.crt"))
    with member, ModeProxy("keeping", "--proxy=on", "--initial-cluster", "a=" + peer, "--trusted-ca-file", pki("ca.crt"),
                           "--client-cert-file", pki("kept.crt"), "--client-key-file", pki("client.key")) as proxy:
        ctl(proxy.address, "put", "a", "b")
        for name in ("root", "client"):
            ctl(*direct, "user", "add", name, "--no-password")
            ctl(*direct, "user", "grant-role", name, "root")
        ctl(*direct, "auth", "enable")
        shutil.copy(pki("client.crt"), pki("kept.crt"))
        time.sleep(1.5)  # files are read at most once a second
        member.stop(signal.SIGKILL)  # only a new connection could show the new file
        with Process("kept-again", member.process.args):
            wait_for(lambda: "user name is empty" in ctl(proxy.address, "put", "a", "c", check=False).stderr, WAIT, "the refusal")
            assert "Common Name (client)" in proxy.log()
            assert ctl(*direct, "get", "a").stdout == "a\nb\n"


def test_a_cut_response_is_an_error_over_http2():
    make_pki()
    url = f"https://127.0.0.1:{free_port()}"
    with Cluster("cut", 1) as cluster, Proxy("fairlead", cluster.endpoints, "--listen-addr", url[8:], "--cert-file", pki("server.crt"),
                                             "--key-file", pki("server.key")), \
            Process("curl", ["curl", "-sv", "--http2", "--cacert", pki("ca.crt"), url + "/v2/keys/k?wait=true"]) as curl:
        wait_for(lambda: "< HTTP/2 200" in curl.log(), WAIT, "the head")
        cluster.members[0].stop(signal.SIGKILL)
        assert curl.process.wait(WAIT) != 0


def test_a_member_advertises_the_proxy():
    port = free_port()
    with Cluster("loop", 1, f"--advertise-client-urls=http://localhost:{port}") as cluster, \
            ModeProxy("loop", "--proxy=on", "--initial-cluster", cluster.cluster, f"--listen-client-urls=http://127.0.0.1:{port}",
                      "--proxy-refresh-interval=20") as proxy:
        wait_for(lambda: "advertises an address of this proxy" in proxy.log(), WAIT, "a message")
        assert json.loads(http(f"http://127.0.0.1:{port}/v2/config/local/proxy")[1]) == {"endpoints": []}
        time.sleep(0.5)
        assert proxy.log().count("advertises an address of this proxy") == 1


def test_grpc_proxy_forwards_http():
    with Cluster("h", 1) as cluster:
        with Proxy("fairlead", f"127.0.0.1:{free_port()},{cluster.endpoints}") as proxy:
            assert sets(proxy.url, "1") and value_at(proxy.url) == "1"
            assert http(proxy.url + "/v3/kv/put", "POST", '{"key":"YQ==","value":"Yg=="}')[0] == 200
            assert ctl(proxy.address, "get", "a").stdout == "a\nb\n"
            assert metric(proxy.url, r'etcd_proxy_requests_total\{method="PUT"\}') == 1
        for flag, v2_status in (("--namespace=n/", 403), ("--experimental-leasing-prefix=l/", 200)):
            with Proxy("fairlead", cluster.endpoints, flag) as proxy:
                assert http(proxy.url + "/v3/kv/range", "POST", '{"key":"YQ=="}')[0] == 403
                assert "Yg==" not in http(proxy.url + "/v2/../v3/kv/range", "POST", '{"key":"YQ=="}')[1]
                assert http(proxy.url + "/v2/keys/k")[0] == v2_status
                assert http(proxy.url + "/version")[0] == 200


def test_gateway_follows_membership():
    with Cluster("g", 1) as cluster, Gateway("--endpoints", cluster.endpoints, "--endpoints-auto-sync-interval=200ms") as gateway, \
            Gateway("--endpoints", cluster.endpoints, "--endpoints-auto-sync-interval=0") as fixed:
        def serving():
            return json.loads(http(f"http://{gateway.address}/v2/stats/self")[1])["name"]
        new, _ = add_member(cluster, "g-new")
        wait_for(lambda: any("endpoints found" in line and new.url in line for line in gateway.log().splitlines()), WAIT, "the new member")
        assert {serving() for _ in range(6)} == {"g0"}, "--endpoints come first"
        remove_member(cluster, cluster.members[0])
        assert serving() == "g-new"
        with socket.create_connection(("127.0.0.1", int(fixed.address.split(":")[1])), WAIT) as connection:
            assert connection.recv(1) == b""


def test_gateway_follows_with_tls():
    member, url, _ = secure_member("gateway-tls")
    with member, \
            Gateway("--endpoints", url[8:], "--cacert", pki("ca.crt"), "--cert", pki("client.crt"),
                    "--key", pki("client.key")) as gateway, \
            Gateway("--endpoints", url[8:]) as plain, Gateway("--endpoints", url[8:], "--trusted-ca-file", pki("missing.crt")) as without:
        assert "does not follow the members" in without.log()
        with Gateway("--endpoints", url[8:], "--cacert", pki("ca.crt"), "--endpoints-auto-sync-interval=0") as fixed:
            assert "--cacert, --cert and --key have no effect" in fixed.log()
        wait_for(lambda: "endpoints found" in gateway.log(), WAIT, "the members")
        wait_for(lambda: "cannot learn the endpoints" in plain.log(), WAIT, "a message")
        ctl("https://" + plain.address, "--cacert", pki("ca.crt"), "--cert", pki("client.crt"), "--key", pki("client.key"), "put", "a", "b")


if __name__ == "__main__":
    try:
        run_tests(tests_of(globals()))
    finally:
        if not os.environ.get("FAIRLEAD_KEEP"):
            shutil.rmtree(WORK, ignore_errors=True)
