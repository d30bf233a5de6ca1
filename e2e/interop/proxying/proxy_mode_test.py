"""Tests --proxy, HTTP requests through `grpc-proxy start`, and how the TCP gateway follows membership changes."""

import json
import shutil
import signal
import socket
import time
import urllib.request

import pytest
from harness import TIMEOUT, Cluster, Member, Process, free_port, programs, request, run, wait_for
from pairs import start_member
from proxies import Gateway, ModeProxy, Proxy, add_member, addresses, ctl, spawn_ctl, try_ctl


def try_set(url, value):
    return request("PUT", url + "/v2/keys/k", form={"value": value}).status in (200, 201)


def value_at(url):
    return request("GET", url + "/v2/keys/k?quorum=true").json()["node"]["value"]


def assert_start_fails(text, code, *flags):
    assert text in run(programs.FAIRLEAD, "--listen-client-urls", f"http://127.0.0.1:{free_port()}", *flags, code=code).stderr


def remove_member(cluster, member):
    live = cluster[-1].address

    def removed():
        rows = [line.split(", ") for line in ctl(live, "member", "list").stdout.splitlines()]
        ids = [row[0] for row in rows if row[2] == member.name]
        return not ids or try_ctl(live, "member", "remove", ids[0])

    wait_for("the removal", removed)
    member.stop()


def test_static(work, cluster):
    proxy = ModeProxy(work, "static", "--proxy", "on", "--initial-cluster", cluster.initial_cluster, "--max-txn-ops=5")
    response = request("PUT", proxy.url + "/v2/keys/k", form={"value": 1})
    assert response.status == 201 and int(response.headers["X-Etcd-Index"]) == response.json()["node"]["modifiedIndex"]
    assert proxy.endpoints() == sorted(m.url for m in cluster)
    ctl(proxy.address, "put", "a", "b")
    assert request("POST", proxy.url + "/v3/kv/range", '{"key":"YQ=="}').json()["kvs"][0]["value"] == "Yg=="
    assert len(ctl(proxy.address, "member", "list").stdout.splitlines()) == 3, "the proxy must not be listed as a member"
    assert request("GET", proxy.url + "/health").json()["health"] == "true"
    assert proxy.metric("fairlead_proxy_endpoints", "/metrics") == 3
    assert '"flags":"--max-txn-ops"' in proxy.log()
    with urllib.request.urlopen(proxy.url + "/v2/keys/k?wait=true&stream=true", timeout=TIMEOUT) as watch:
        for value in "23":
            assert try_set(cluster[0].url, value)
            assert json.loads(watch.readline())["node"]["value"] == value
    for i, member in enumerate(cluster):
        member.kill()
        wait_for("a write", lambda i=i: try_set(proxy.url, f"without{i}"))
        assert value_at(proxy.url) == f"without{i}"
        wait_for("a put", lambda: try_ctl(proxy.address, "put", "a", "c"))
        cluster[i].start()
    assert proxy.stop() == 0


def test_readonly(work, member):
    proxy = ModeProxy(work, "readonly", "--proxy=readonly", "--initial-cluster", member.initial_cluster)
    assert try_set(member.url, "1")
    ctl(member.address, "put", "a", "b")
    assert value_at(proxy.url) == "1"
    assert ctl(proxy.address, "get", "a").stdout == "a\nb\n"
    assert "SUCCESS" in ctl(proxy.address, "txn", input="\nget a\n\n\n").stdout
    ctl(proxy.address, "alarm", "list")
    for method, path in (("PUT", "/v2/keys/k"), ("DELETE", "/v2/keys/k"), ("POST", "/v3/kv/put")):
        assert request(method, proxy.url + path, '{"key":"YQ=="}').status == 501
    for args, stdin in (
        (["put", "a", "c"], None),
        (["del", "a"], None),
        (["txn"], "\nget a\n\ndel a\n\n"),
        (["lease", "grant", "5"], None),
        (["compact", "1"], None),
        (["defrag"], None),
        (["user", "add", "u:p"], None),
        (["member", "remove", "1"], None),
    ):
        assert "read-only" in ctl(proxy.address, *args, input=stdin, code=None).stderr, args
    assert ctl(member.address, "get", "a").stdout == "a\nb\n" and value_at(proxy.url) == "1"


def test_follows_membership(work):
    cluster = Cluster(work, 1).start()
    flags = ("--proxy=on", "--initial-cluster", cluster.initial_cluster, "--proxy-refresh-interval=200")
    with ModeProxy(work, "follow", *flags) as proxy:
        assert try_set(proxy.url, "1")
        new = add_member(cluster).ready()
        wait_for("the new member", lambda: new.url in proxy.endpoints())
        remove_member(cluster, cluster[0])
        wait_for("the file", lambda: json.loads(proxy.cluster_file.read_text())["PeerURLs"] == [new.peer_url])
        assert proxy.endpoints() == [new.url] and try_set(proxy.url, "2")
        assert_start_fails("another process", 1, "--data-dir", work / "follow.data", *flags)
        proxy.kill()
    with ModeProxy(work, "follow", *flags) as proxy:
        assert value_at(proxy.url) == "2"
    # This stale file has etcd's format. It lists only a removed member, while the flag lists the current one.
    proxy.cluster_file.write_text(json.dumps({"PeerURLs": [cluster[0].peer_url]}))
    with ModeProxy(work, "follow", "--proxy=on", "--initial-cluster", "x=" + new.peer_url) as proxy:
        assert value_at(proxy.url) == "2"
    proxy = ModeProxy(work, "follow", "--advertise-client-urls=http://127.0.0.1:1")
    assert value_at(proxy.url) == "2" and "delete that file to start as a member" in proxy.log()


def test_members_of_etcd(work):
    member = start_member(work, kind="etcd")
    proxy = ModeProxy(work, "of-etcd", "--proxy=on", "--initial-cluster", member.initial_cluster)
    ctl(proxy.address, "put", "a", "b")
    assert request("GET", proxy.url + "/version").text == request("GET", member.url + "/version").text


def test_started_before_its_cluster(work):
    member = Member(work)
    proxy = ModeProxy(work, "early", "--proxy=on", "--initial-cluster", member.initial_cluster)
    proxy.wait_for_log("failed to sync endpoints")
    member.spawn()
    wait_for("a write", lambda: try_set(proxy.url, "1"))


def test_read_timeout(work, member):
    proxy = ModeProxy(work, "timeout", "--proxy=on", "--initial-cluster", member.initial_cluster, "--proxy-read-timeout=300")
    wait_for("a write", lambda: try_set(proxy.url, "1"))
    member.send_signal(signal.SIGSTOP)
    response = request("GET", proxy.url + "/v2/keys/k")
    assert response.status == 502 and "read timeout" in response.text


def test_grpc_calls_avoid_a_frozen_member(work, cluster):
    """The calls time out long before a keepalive ping is due."""

    def all_calls_succeed(proxy):
        return all(try_ctl(proxy.address, "--command-timeout=1s", "put", "a", "b") for _ in range(6))

    proxy = ModeProxy(work, "frozen", "--proxy=on", "--initial-cluster", cluster.initial_cluster)
    wait_for("all members", lambda: len(proxy.endpoints()) == 3 and all_calls_succeed(proxy))
    cluster[0].send_signal(signal.SIGSTOP)
    wait_for("calls without the frozen member", lambda: all_calls_succeed(proxy))


def test_fallback(work):
    registry = start_member(work)
    token = registry.url + "/v2/keys/discovery/token"
    assert request("PUT", token + "/_config/size", form={"value": 1}).status == 201
    only = Member(work, "only", omit=["--initial-cluster"]).start("--discovery", token)
    wait_for("the member", lambda: try_set(only.url, "1"))
    peer = f"http://127.0.0.1:{free_port()}"
    second = (
        "--name",
        "second",
        "--listen-peer-urls",
        peer,
        "--initial-advertise-peer-urls",
        peer,
        "--discovery",
        token,
        "--advertise-client-urls=http://127.0.0.1:1",
    )
    assert_start_fails("full", 1, "--data-dir", work / "second.data", *second, "--discovery-fallback=exit")
    with ModeProxy(work, "second", *second) as proxy, ModeProxy(work, "third", "--proxy=on", "--discovery", token) as third:
        assert value_at(proxy.url) == value_at(third.url) == "1" and "falling back to proxy" in proxy.log()
        wait_for("the file", proxy.cluster_file.exists)
    registry.stop()
    proxy = ModeProxy(work, "second", *second)
    assert value_at(proxy.url) == "1"


def test_config_file(work, member):
    url = f"http://127.0.0.1:{free_port()}"
    (work / "proxy.yaml").write_text(
        f"proxy: on\nproxy-refresh-interval: 500\ndiscovery-fallback: proxy\nfairlead-scrub-interval: 1h\ndata-dir: {work}/file.data\n"
        f"listen-client-urls: {url}\ninitial-cluster: {member.initial_cluster}\n"
    )
    proxy = Process(work / "proxy.log", programs.FAIRLEAD, "--config-file", work / "proxy.yaml").spawn()
    proxy.wait_until("a write", lambda: try_set(url, "1"))
    assert value_at(member.url) == "1"


def test_invalid_flags(work):
    assert_start_fails("expected off, readonly or on", 2, "--proxy=yes")
    assert_start_fails("--initial-cluster", 1, "--proxy=on", "--data-dir", work / "malformed", "--initial-cluster", "a=b")


def test_data_directory_of_a_member(member):
    member.kill()
    assert_start_fails("has the data of a member", 1, "--proxy=on", "--data-dir", member.data)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "{",
        "[]",
        '{"PeerURLs":[]}',
        '{"PeerURLs":[1]}',
        '{"PeerURLs":["x"]}',
        '{"PeerURLs":["http://a:1"],"ClusterID":"z"}',
    ],
)
def test_damaged_cluster_file(work, text):
    (work / "damaged/proxy").mkdir(parents=True)
    (work / "damaged/proxy/cluster").write_text(text)
    assert_start_fails("remove the file", 1, "--proxy=on", "--data-dir", work / "damaged")


def test_client_url_in_initial_cluster(work, member):
    proxy = ModeProxy(work, "wrong-port", "--proxy=on", "--initial-cluster", "c=" + member.url)
    proxy.wait_for_log(r"is this a peer URL\?")


@pytest.fixture
def secure(work, certs):
    """A member that requires client certificates."""
    member = Member(work, tls=certs.server, flags=certs.server.client_auth_flags())
    member.client_tls = certs.client
    return member.start()


def install(work, cert):
    """Copies a certificate and its key to the paths that the proxy reads, and returns those paths."""
    return shutil.copy(cert.cert, work / "proxy.crt"), shutil.copy(cert.key, work / "proxy.key")


def enable_auth(member):
    for name in ("root", "client"):
        member.ctl("user", "add", name, "--no-password")
        member.ctl("user", "grant-role", name, "root")
    member.ctl("auth", "enable")


def test_tls(work, certs, secure):
    flags = ("--proxy=on", "--initial-cluster", "a=" + secure.peer_url, "--trusted-ca-file", certs.ca)
    named = certs.server.server_flags()
    nameless = ("--client-cert-file", certs.nameless.cert, "--client-key-file", certs.nameless.key)
    with ModeProxy(work, "named", *flags, *named) as proxy:
        assert try_set(proxy.url, "1")
        assert "Common Name (server)" in ctl(proxy.address, "get", "a", code=None).stderr
    with ModeProxy(work, "nameless", *flags, *named, *nameless) as proxy:
        assert try_set(proxy.url, "2")
        ctl(proxy.address, "put", "a", "b")
    with ModeProxy(work, "without", *flags) as proxy:
        assert request("GET", proxy.url + "/version").status == 502
    proxy = Proxy(work, secure.url, *certs.nameless.client_flags())
    assert value_at(proxy.url) == "2"


def test_clients_do_not_act_as_the_user_of_the_proxy_certificate(work, certs, secure):
    cert, key = install(work, certs.client)
    flags = (
        "--proxy=on",
        "--initial-cluster",
        "a=" + secure.peer_url,
        "--trusted-ca-file",
        certs.ca,
        "--client-key-file",
        key,
        "--client-cert-file",
        cert,
    )
    secure.send_signal(signal.SIGSTOP)
    with ModeProxy(work, "at-start", *flags) as proxy, spawn_ctl(work, proxy.address, "put", "early", "1") as put:
        wait_for(
            "the call",
            lambda: (
                'grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1'
                in request("GET", proxy.url + "/metrics").text
            ),
        )
        secure.send_signal(signal.SIGCONT)
        assert put.wait() != 0 and secure.ctl("get", "early").stdout == ""
    proxy = ModeProxy(work, "changing", *flags, "--proxy-refresh-interval=100")
    wait_for("the refusal", lambda: "Common Name (client)" in ctl(proxy.address, "get", "a", code=None).stderr)
    install(work, certs.nameless)
    wait_for("a write", lambda: try_ctl(proxy.address, "put", "a", "b"))


def test_a_certificate_that_gets_a_common_name_is_not_used(work, certs, secure):
    cert, key = install(work, certs.nameless)
    proxy = Proxy(work, secure.url, "--cacert", certs.ca, "--cert", cert, "--key", key)
    enable_auth(secure)
    assert request("GET", proxy.url + "/metrics").status == 200
    install(work, certs.client)

    def file_was_rejected():
        assert request("GET", proxy.url + "/metrics").status == 200, "each request opens a new connection"
        return "Common Name (client)" in proxy.log()

    wait_for("a warning", file_was_rejected)
    assert request("POST", proxy.url + "/v3/kv/put", '{"key":"YQ==","value":"Yg=="}').status == 400
    assert ctl(proxy.address, "put", "a", "b", code=None).returncode != 0
    assert secure.ctl("get", "a").stdout == ""


def test_proxy_mode_keeps_its_certificate_for_grpc(work, certs, secure):
    cert, key = install(work, certs.nameless)
    proxy = ModeProxy(
        work,
        "proxy",
        "--proxy=on",
        "--initial-cluster",
        "a=" + secure.peer_url,
        "--trusted-ca-file",
        certs.ca,
        "--client-cert-file",
        cert,
        "--client-key-file",
        key,
    )
    ctl(proxy.address, "put", "a", "b")
    enable_auth(secure)
    install(work, certs.client)
    time.sleep(1.5)  # files are read at most once a second
    secure.kill()  # only a new connection could present the new certificate
    secure.spawn()
    wait_for("the refusal", lambda: "user name is empty" in ctl(proxy.address, "put", "a", "c", code=None).stderr)
    assert "Common Name (client)" in proxy.log()
    assert secure.ctl("get", "a").stdout == "a\nb\n"


def test_a_truncated_response_is_an_error_over_http2(work, certs, member):
    proxy = Proxy(work, member.address, *certs.server.server_flags(), scheme="https")
    curl = Process(work / "curl.log", "curl", "-sv", "--http2", "--cacert", certs.ca, proxy.url + "/v2/keys/k?wait=true").spawn()
    curl.wait_for_log("< HTTP/2 200")
    member.kill()
    assert curl.wait() != 0


def test_a_member_advertises_the_proxy(work):
    port = free_port()
    member = start_member(work, f"--advertise-client-urls=http://localhost:{port}")
    proxy = ModeProxy(
        work,
        "loop",
        "--proxy=on",
        "--initial-cluster",
        member.initial_cluster,
        f"--listen-client-urls=http://127.0.0.1:{port}",
        "--proxy-refresh-interval=20",
    )
    proxy.wait_for_log("advertises an address of this proxy")
    assert request("GET", f"http://127.0.0.1:{port}/v2/config/local/proxy").json() == {"endpoints": []}
    time.sleep(0.5)
    assert proxy.log().count("advertises an address of this proxy") == 1


def test_grpc_proxy_forwards_http(work, member):
    with Proxy(work, f"127.0.0.1:{free_port()},{member.address}") as proxy:
        assert try_set(proxy.url, "1") and value_at(proxy.url) == "1"
        assert request("POST", proxy.url + "/v3/kv/put", '{"key":"YQ==","value":"Yg=="}').status == 200
        assert ctl(proxy.address, "get", "a").stdout == "a\nb\n"
        assert proxy.metric('etcd_proxy_requests_total{method="PUT"}') == 1
    for flag, v2_status in (("--namespace=n/", 403), ("--experimental-leasing-prefix=l/", 200)):
        with Proxy(work, member.address, flag) as proxy:
            assert request("POST", proxy.url + "/v3/kv/range", '{"key":"YQ=="}').status == 403
            assert "Yg==" not in request("POST", proxy.url + "/v2/../v3/kv/range", '{"key":"YQ=="}').text
            assert request("GET", proxy.url + "/v2/keys/k").status == v2_status
            assert request("GET", proxy.url + "/version").status == 200


def test_gateway_follows_membership(work):
    cluster = Cluster(work, 1).start()
    gateway = Gateway(work, addresses(cluster), "--endpoints-auto-sync-interval=200ms")
    fixed = Gateway(work, addresses(cluster), "--endpoints-auto-sync-interval=0")

    def serving():
        return request("GET", f"http://{gateway.address}/v2/stats/self").json()["name"]

    new = add_member(cluster).ready()
    wait_for("the new member", lambda: any("endpoints found" in line and new.url in line for line in gateway.log().splitlines()))
    assert {serving() for _ in range(6)} == {cluster[0].name}, "--endpoints come first"
    remove_member(cluster, cluster[0])
    assert serving() == new.name
    with socket.create_connection(("127.0.0.1", fixed.port), TIMEOUT) as connection:
        assert connection.recv(1) == b""


def test_gateway_follows_with_tls(work, certs, secure):
    gateway = Gateway(work, secure.address, *certs.client.client_flags())
    plain, without = Gateway(work, secure.address), Gateway(work, secure.address, "--trusted-ca-file", work / "missing.crt")
    assert "endpoint auto-sync is disabled" in without.log()
    with Gateway(work, secure.address, "--cacert", certs.ca, "--endpoints-auto-sync-interval=0") as fixed:
        assert "--cacert, --cert and --key have no effect" in fixed.log()
    gateway.wait_for_log("endpoints found")
    plain.wait_for_log("failed to sync endpoints")
    ctl("https://" + plain.address, *certs.client.client_flags(), "put", "a", "b")
