"""Tests the discovery service with HTTP requests, and with etcd 3.4, 3.5, 3.7 and Fairlead as its clients."""

import contextlib
import functools
import http.client
import json
import re
import secrets
import ssl
import urllib.request

import pytest
from grpc_raw import Connection
from harness import TIMEOUT, Member, b64, call, fairleadctl, free_port, programs, request, run, wait_for
from pairs import start_member, unique_name
from proxies import ctl

FAIRLEAD = programs.FAIRLEAD
UNKNOWN = "0123456789abcdef" * 2


def expect(status, url, method="GET", body=None, headers=None, context=None):
    headers = {"Content-Type": "application/x-www-form-urlencoded", **(headers or {})}
    response = request(method, url, body, headers=headers, context=context)
    assert response.status == status, (method, url, response)
    return response.json() if response.text.startswith("{") else response.text


def new_service(work):
    """Returns a member of `fairlead discovery` with the default data directory, NAME.discovery, without starting it."""
    return Member(
        work,
        unique_name("service"),
        subcommand=["discovery"],
        cwd=work,
        omit=["--data-dir", "--initial-cluster", "--advertise-client-urls"],
    )


@pytest.fixture
def service(work):
    return new_service(work).start()


def spawn(work, program, *flags):
    return Member(work, unique_name("server"), program=program, cwd=work, omit=["--data-dir", "--initial-cluster"]).spawn(*flags)


def assert_fails(server, text):
    assert server.wait() != 0 and text in server.log()


def new_token(service, size):
    return expect(200, f"{service.url}/new?size={size}")


def metric(service, name):
    return service.metrics()["fairlead_discovery_" + name]


def admin_socket(service):
    return f"{service.name}.discovery/admin.sock"


def form_cluster(work, service, binaries, flags):
    """Starts one server, checks that it waits, and then starts the others."""
    first = spawn(work, binaries[0], *flags)
    wait_for("the first server to wait", lambda: metric(service, "waits") == 1)
    members = [first, *(spawn(work, program, *flags) for program in binaries[1:])]
    lists = [call(member.ready().url, "cluster/member/list") for member in members]
    assert len({found["header"]["cluster_id"] for found in lists}) == 1, lists
    assert sorted(m["peerURLs"][0] for m in lists[0]["members"]) == sorted(m.peer_url for m in members), lists
    for member in members:
        member.kill()
    assert metric(service, "waits") == 0


def by_token(url):
    endpoint, token = url.rsplit("/", 1)
    return "--discovery-token", token, "--discovery-endpoints", endpoint


def test_etcd_bootstraps_by_url(work, service):
    for version in ("3.4", "3.5"):
        url = new_token(service, 3)
        form_cluster(work, service, [programs.etcd(version=version)] * 3, ("--discovery", url))
        assert_fails(spawn(work, programs.etcd(version=version), "--discovery", url, "--discovery-fallback", "exit"), "cluster is full")
    assert metric(service, 'registrations_total{protocol="v2"}') == 6


def test_etcd_bootstraps_by_token(work, service):
    url = new_token(service, 3)
    form_cluster(work, service, [programs.etcd()] * 3, by_token(url))
    assert_fails(spawn(work, programs.etcd(), *by_token(url)), "cluster is full")
    assert_fails(spawn(work, programs.etcd(version="3.5"), "--discovery", url, "--discovery-fallback", "exit"), "cluster is full")
    assert len(expect(200, url)["node"]["nodes"]) == metric(service, 'registrations_total{protocol="v3"}') == 3


def test_fairlead_bootstraps(work, service):
    form_cluster(work, service, [FAIRLEAD] * 3, ("--discovery", new_token(service, 3)))
    form_cluster(work, service, [FAIRLEAD] * 3, by_token(new_token(service, 3)))


def test_a_token_has_one_protocol(work, service):
    v2_url, v3_url, absent = new_token(service, 3), new_token(service, 3), Member(work)
    expect(201, v2_url + "/a?prevExist=false", "PUT", f"value=a={absent.peer_url}")
    ctl(service.url, "put", f"/_etcd/registry/{by_token(v3_url)[1]}/members/a", f"a={absent.peer_url}")
    for program in (programs.etcd(version="3.5"), FAIRLEAD):
        assert_fails(spawn(work, program, "--discovery", v3_url), "this token is used with the v3 protocol")
    for program in (programs.etcd(), FAIRLEAD):
        spawn(work, program, *by_token(v2_url)).wait_for_log("this token is used with the v2 protocol")


def test_new_and_the_status_page(service):
    urls = {expect(200, service.url + "/new", method) for method in ("GET", "PUT", "POST")}
    assert len(urls) == 3 and all(re.fullmatch(re.escape(service.url) + "/[0-9a-f]{32}", url) for url in urls), urls
    assert expect(200, min(urls) + "/_config/size")["node"]["value"] == "3"
    assert expect(200, expect(200, service.url + "/new", "POST", "size=5") + "/_config/size")["node"]["value"] == "5"
    assert service.request("GET", "/new").headers["cache-control"] == "no-store"
    expect(405, service.url + "/new", "HEAD")

    text, html = service.request("GET", "/"), service.request("GET", "/", headers={"Accept": "text/html,*/*"})
    assert text.headers["content-type"].startswith("text/plain") and "<" not in text.text, text
    assert html.headers["content-type"].startswith("text/html") and "<table>" in html.text, html
    for page in (text.text, html.text):
        assert all(part in page for part in (f"curl '{service.url}/new?size=3'", "5 of 10000", "168h", "version")), page
    assert not re.search("[0-9a-f]{32}", text.text + html.text + service.log())


def test_public_url(work):
    service = new_service(work).start("--fairlead-discovery-service-url", "https://example.com/discovery/")
    base, token = new_token(service, 3).rsplit("/", 1)
    assert base == "https://example.com/discovery" and base + "/new" in expect(200, service.url + "/")
    expect(200, f"{service.url}/{token}")


def test_token_url_follows_the_request(work, certs):
    secure = f"https://127.0.0.1:{free_port()}"
    service = new_service(work)
    service.start("--listen-client-urls", f"{service.url},{secure}", *certs.server.server_flags())
    assert expect(200, service.url + "/new", headers={"Host": "example.com:8087"}).startswith("http://example.com:8087/")
    assert expect(200, service.url + "/new", headers={"Host": "no <host>"}).startswith(service.url + "/")
    url = expect(200, secure + "/new?size=1", context=ssl.create_default_context(cafile=certs.ca))
    assert url.startswith(secure + "/")
    spawn(work, FAIRLEAD, "--discovery", url, "--discovery-cacert", certs.ca).ready()


def test_one_client_cannot_take_all_tokens(work):
    service = new_service(work).start("--fairlead-discovery-tokens-max", "40")
    for _ in range(20):
        new_token(service, 1)
    assert "has reached the per-client token limit" in expect(429, service.url + "/new")
    with contextlib.closing(http.client.HTTPConnection(service.url.removeprefix("http://"), source_address=("127.0.0.9", 0))) as other:
        other.request("GET", "/new")
        assert other.getresponse().status == 200


@pytest.mark.parametrize("protocol", ["v2", "v3"])
@pytest.mark.parametrize("first_size, joins", [(1, False), (2, True)])
def test_raising_the_size_creates_no_second_cluster(work, protocol, first_size, joins):
    """One server registers, the size is raised to 3, and two more start. They may join only if the cluster had not formed yet."""

    def set_size(size):
        registry.request("PUT", "/v2/keys/t/_config/size", form={"value": size}).check()
        registry.put("/_etcd/registry/t/_config/size", str(size))

    registry = start_member(work)
    flags = {"v2": [f"--discovery={registry.url}/v2/keys/t"], "v3": ["--discovery-token=t", f"--discovery-endpoints={registry.url}"]}
    set_size(first_size)
    spawn(work, FAIRLEAD, *flags[protocol]).wait_for_log("ready to serve|waiting for peers")
    set_size(3)
    for server in [spawn(work, FAIRLEAD, *flags[protocol]) for _ in range(2)]:
        server.wait_for_log("ready to serve|bootstrapped the cluster")
        assert ("ready to serve" in server.log()) == joins


def test_limits(work):
    service = new_service(work).start("--fairlead-discovery-tokens-max", "2", "--fairlead-discovery-size-max", "5")
    for size in ("0", "-1", "three", "", "3.5", "9" * 30):
        assert "size must be a number from 1 to 5" in expect(400, f"{service.url}/new?size={size}")
    assert "size must be at most 5" in expect(400, service.url + "/new?size=6")
    small, large = new_token(service, 1), new_token(service, 5)
    assert "all 2 tokens" in expect(429, service.url + "/new")

    expect(201, large + "/a", "PUT", "value=" + "x" * 1024)
    assert "1024 bytes" in expect(413, large + "/b", "PUT", "value=" + "x" * 1025)["cause"]
    expect(413, large + "/b", "PUT", headers={"Content-Length": str(17 << 10)})
    expect(201, large + "/" + "a" * 64, "PUT", "value=x")
    expect(400, large + "/" + "a" * 65, "PUT", "value=x")
    for i in range(65):
        expect(201, f"{small}/{i:x}", "PUT", "value=x")
    assert "65 entries" in expect(429, small + "/late", "PUT", "value=x")["cause"]

    def wait():
        connection = http.client.HTTPConnection(service.address, timeout=TIMEOUT)
        cleanup.callback(connection.close)
        connection.request("GET", large.removeprefix(service.url) + "?wait=true&recursive=true")
        return connection.getresponse()

    with contextlib.ExitStack() as cleanup:
        waits = [wait() for _ in range(257)]
        assert [reply.status for reply in waits] == [200] * 256 + [503]
        assert (metric(service, "waits"), metric(service, "tokens"), metric(service, "tokens_limit")) == (256, 2, 2)
        expect(201, large + "/c", "PUT", "value=x")
        assert all(json.loads(reply.read())["node"]["key"].endswith("/c") for reply in waits[:-1])
    for reason in ("size_limit", "tokens_limit", "entry_bytes_limit", "entries_limit", "waits_limit"):
        assert metric(service, f'refused_total{{reason="{reason}"}}') == 1

    with Connection(service.port) as connection:
        assert connection.settings[3] == 128  # SETTINGS_MAX_CONCURRENT_STREAMS


def test_v2_quota(work):
    service = new_service(work).start("--fairlead-v2-quota-bytes", "2KiB")
    assert "--fairlead-v2-quota-bytes" in expect(503, new_token(service, 3) + "/a", "PUT", "value=" + "x" * 1024)["cause"]


def test_expiry(work):
    service = new_service(work).start("--fairlead-discovery-token-ttl", "1s", "--fairlead-discovery-tokens-max", "1")
    url = new_token(service, 3)
    wait_for("the expiry", lambda: metric(service, "tokens") == 0)
    assert "unknown or has expired" in expect(404, url)["cause"]
    new_token(service, 3)
    for gone in (url, url[:-1]):
        for version in ("3.4", "3.5"):
            assert_fails(spawn(work, programs.etcd(version=version), "--discovery", gone), "one from /new?size=N")
        for program, flags in ((programs.etcd(), by_token(gone)), (FAIRLEAD, ("--discovery", gone)), (FAIRLEAD, by_token(gone))):
            assert_fails(spawn(work, program, *flags), "size key not found")


def test_a_token_is_deleted_while_servers_wait(work, service):
    v2_url, v3_url = new_token(service, 3), new_token(service, 3)
    waiting = [
        (spawn(work, programs.etcd(version="3.5"), "--discovery", v2_url), "unknown or has expired"),
        (spawn(work, FAIRLEAD, "--discovery", v2_url), "token not found"),
        (spawn(work, FAIRLEAD, *by_token(v3_url)), "token not found"),
    ]
    wait_for("all to wait", lambda: metric(service, "waits") == 3)
    for url in (v2_url, v3_url):
        run(
            "curl",
            "-fsS",
            "--unix-socket",
            admin_socket(service),
            "-XDELETE",
            f"http://localhost/v2/keys/_etcd/registry/{by_token(url)[1]}?recursive=true",
            cwd=work,
        )
    for server, text in waiting:
        assert_fails(server, text)


def test_the_client_port_serves_discovery_only(work, service):
    token = by_token(new_token(service, 3))[1]
    assert ctl(service.url, "get", "--prefix", f"/_etcd/registry/{token}").stdout.split() == [f"/_etcd/registry/{token}/_config/size", "3"]
    for command in (
        "get --prefix /_etcd/registry/",
        "put key value",
        f"put /_etcd/registry/{token}/_config/size 5",
        f"del --prefix /_etcd/registry/{token}",
        "member list",
        f"member add m --peer-urls {Member(work).peer_url}",
        "lease grant 5",
        "user add u --no-password",
        "snapshot save copy.db",
    ):
        result = ctl(service.url, *command.split(), code=None, cwd=work)
        assert result.returncode != 0 and "PermissionDenied desc = discovery service: " in result.stderr, command
    for path in ("/v2/keys/_etcd/registry", "/v2/members", "/v3/kv/range", "/debug/requests", "/config/local/log"):
        assert "discovery only" in expect(404, service.url + path, "POST", "{}")["cause"]

    http_url = f"http://127.0.0.1:{free_port()}"
    new_service(work).spawn("--listen-client-http-urls", http_url)
    wait_for("a token", lambda: expect(200, http_url + "/new"))
    expect(404, http_url + "/v2/members")


def test_administration(work):
    """Kills one of three members while a server waits on it, adds a member, and restores a snapshot."""
    members = [new_service(work) for _ in range(3)]
    cluster = ",".join(f"{m.name}={m.peer_url}" for m in members)
    for member in members:
        member.spawn("--initial-cluster", cluster)
    first, second, third = (member.ready() for member in members)
    token = by_token(wait_for("a token", lambda: first.request("GET", "/new?size=2").check().text))[1]
    flags = ("--discovery-token", token, "--discovery-endpoints", ",".join(m.url for m in members))
    early = spawn(work, programs.etcd(), *flags)
    watched = wait_for("the server to wait", lambda: [m for m in members if metric(m, "waits")])[0]
    watched.kill()
    spawn(work, programs.etcd(), *flags).ready()
    early.ready()
    watched.start()

    admin = functools.partial(fairleadctl, "--endpoints", "unix://" + admin_socket(second), cwd=work)
    added = new_service(work)
    result = wait_for("the member to be added", lambda: admin("member", "add", added.name, "--peer-urls", added.peer_url))
    assert "ETCD_INITIAL_CLUSTER" in result.stdout
    added.start("--initial-cluster", f"{cluster},{added.name}={added.peer_url}", "--initial-cluster-state", "existing")
    assert len(expect(200, f"{added.url}/{token}")["node"]["nodes"]) == 2
    assert third.peer_url in ctl("unix://" + admin_socket(added), "member", "list", cwd=work).stdout

    restored = new_service(work)
    admin("snapshot", "save", "tokens.db")
    fairleadctl(
        "snapshot",
        "restore",
        "tokens.db",
        "--name",
        restored.name,
        "--data-dir",
        restored.name + ".discovery",
        "--initial-cluster",
        f"{restored.name}={restored.peer_url}",
        "--initial-advertise-peer-urls",
        restored.peer_url,
        cwd=work,
    )
    listing = expect(200, f"{restored.start().url}/{token}")["node"]
    assert len(listing["nodes"]) == 2 and listing["ttl"] > 0 and metric(restored, "tokens") == 1, listing


def test_in_a_cluster(work):
    service = spawn(work, FAIRLEAD, "--fairlead-discovery-service", "--bcrypt-cost", "4").ready()
    ctl(service.url, "put", f"/_etcd/registry/{UNKNOWN}/_config/size", "2")
    manual = [spawn(work, programs.etcd(), *by_token(f"{service.url}/{UNKNOWN}")) for _ in range(2)]
    for server in [server.ready() for server in manual]:
        server.kill()
    assert metric(service, 'registrations_total{protocol="v3"}') == 0
    url = new_token(service, 1)
    key = f"/_etcd/registry/{by_token(url)[1]}/members/a"
    for watched in (key, "plain"):
        service.put(watched, "a=b")
        watch = json.dumps({"create_request": {"key": b64(watched), "start_revision": 1}}).encode()
        with urllib.request.urlopen(service.url + "/v3/watch", watch, TIMEOUT) as lines:
            assert json.loads(lines.readline())["result"]["created"] and b64("a=b").encode() in lines.readline()
    assert expect(200, url + "/a")["node"]["value"] == "a=b"

    password = secrets.token_hex(8)
    for command in (f"user add root:{password}", f"user add other:{password}", "user grant-role root root", "auth enable"):
        ctl(service.url, *command.split())
    root, other = (
        {"Authorization": call(service.url, "auth/authenticate", {"name": name, "password": password})["token"]}
        for name in ("root", "other")
    )
    for headers in ({}, other):
        assert "root role" in expect(401, service.url + "/new", headers=headers)
    assert "Authorization" in expect(200, service.url + "/")
    v2_url, v3_url = (expect(200, service.url + "/new?size=2", headers=root) for _ in range(2))
    form_cluster(work, service, [programs.etcd(version="3.5")] * 2, ("--discovery", v2_url))
    form_cluster(work, service, [programs.etcd()] * 2, by_token(v3_url))
    expect(401, service.url + "/v2/keys/_etcd/registry")
    assert "user name is empty" in ctl(service.url, "get", "--prefix", "/_etcd/registry/", code=1).stderr
    unknown = ctl(service.url, "get", "--prefix", f"/_etcd/registry/{UNKNOWN}")
    assert unknown.stdout + unknown.stderr == ""
    assert "_config/size" in ctl(service.url, "--user", f"root:{password}", "get", "--prefix", f"/_etcd/registry/{UNKNOWN}").stdout


def test_the_service_ignores_manually_created_keys(work):
    service = spawn(work, FAIRLEAD, "--fairlead-discovery-service", "--bcrypt-cost", "4").ready()
    keys, other = service.url + "/v2/keys/_etcd/registry/", UNKNOWN[::-1]
    expect(201, keys + UNKNOWN + "/note", "PUT", "value=mine")
    expect(201, keys + other + "/_config/size", "PUT", "value=3")
    expect(404, f"{service.url}/{other}/a?prevExist=false", "PUT", "value=a=http://a:2380")
    expect(201, service.url + "/v2/keys/clock", "PUT", "value=1&ttl=3")
    wait_for("some sweeps", lambda: service.request("GET", "/v2/keys/clock").status == 404)
    assert expect(200, keys + UNKNOWN + "/note")["node"]["value"] == "mine"
    user = json.dumps({"user": "root", "password": secrets.token_hex(8)})
    expect(201, service.url + "/v2/auth/users/root", "PUT", user)
    expect(200, service.url + "/v2/auth/enable", "PUT")
    assert "v2 authentication is enabled" in str(expect(403, service.url + "/new"))


def test_a_service_never_becomes_a_proxy(work, service):
    url = new_token(service, 1)
    spawn(work, FAIRLEAD, "--discovery", url).ready()
    assert_fails(new_service(work).spawn("--discovery", url), "cluster is full")
    assert_fails(new_service(work).spawn("--discovery", url, "--discovery-fallback=proxy"), "must not become a proxy")
    (work / "p/proxy").mkdir(parents=True)
    (work / "p/proxy/cluster").write_text('{"PeerURLs":["http://127.0.0.1:1"]}')
    assert_fails(new_service(work).spawn("--data-dir", "p"), "data directory of a proxy")


def test_a_put_returns_the_previous_entry(work, service):
    _, token, *endpoints = by_token(new_token(service, 1))
    put = (service.url, "put", "--prev-kv", f"/_etcd/registry/{token}/members/a", "a=http://a:1")
    first = ctl(*put)
    assert first.stdout + first.stderr == "OK\n" and "a=http://a:1" in ctl(*put).stdout
    spawn(work, FAIRLEAD, "--discovery-token", by_token(new_token(service, 1))[1], *endpoints, "--discovery-user", "nobody:x").ready()


@pytest.mark.parametrize(
    "command, text",
    [
        ("--fairlead-discovery-token-ttl 1h", "set --fairlead-discovery-service too"),
        ("discovery --fairlead-discovery-service=false", "always runs the discovery service"),
        ("discovery --proxy on", "remove --proxy"),
        ("discovery --fairlead-discovery-token-ttl 0", "from 1s"),
        ("discovery --fairlead-discovery-tokens-max 0", "a positive integer"),
        ("discovery --fairlead-discovery-size-max 1025", "from 1 to"),
        ("discovery --fairlead-discovery-service-url example.com", "http[s]://HOST"),
    ],
)
def test_invalid_flags(work, command, text):
    args = command.split()
    assert_fails(new_service(work).spawn(*args[1:]) if args[0] == "discovery" else spawn(work, FAIRLEAD, *args), text)
    assert not any(path.is_dir() for path in work.iterdir())


def test_data_directory_too_long_for_the_admin_socket(work):
    service = new_service(work).start("--data-dir", "d" * 110)
    service.wait_for_log("failed to listen on the admin socket")
    new_token(service, 3)
