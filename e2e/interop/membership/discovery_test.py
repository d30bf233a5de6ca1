"""Tests --discovery URL with Fairlead and etcd 3.5 as the registry: over HTTP, over TLS and through an HTTP proxy."""

import base64
import contextlib
import select
import shutil
import socket
import socketserver
import threading
import urllib.parse

import pytest
from harness import Member, b64, call, free_port, programs, request, wait_for
from pairs import port_of, start_with_tls_port

TIMING = ("--heartbeat-interval", "50", "--election-timeout", "500")


def send(method, url, body=None, **form):
    return request(method, url, body, form=form or None).check().text


def new_server(work, name, **options):
    return Member(work, name, omit=["--initial-cluster"], **options)


def launch(server, *flags):
    """Starts the server without waiting. A later spawn() uses the same flags."""
    server.flags = list(flags)
    return server.spawn()


def launch_new(work, name, *flags, **options):
    return new_server(work, name, flags=flags, **options).spawn()


def after_log(server, pattern):
    server.wait_for_log(pattern)
    return server


def fatal_error(server):
    assert server.wait() == 1
    return server.records()[-1]["error"]


def start_registry(work, *flags, **options):
    return Member(work, "registry", flags=["--enable-v2", *TIMING, *flags], **options).start()


@pytest.fixture
def registry(work):
    return start_registry(work)


@pytest.fixture
def registry_program(kind):
    return programs.etcd(version="3.5") if kind == "etcd" else programs.FAIRLEAD


@pytest.fixture
def members(work):
    """Three servers that have not been started."""
    return [new_server(work, f"infra{i}") for i in range(3)]


def make_token(registry, size=3, name="token", base=None):
    path = f"/v2/keys/discovery/{name}"
    wait_for("the size to be set", lambda: send("PUT", f"{registry.url}{path}/_config/size", value=size))
    return (base or registry.url) + path


def bootstrap(servers, url, *flags, program=programs.FAIRLEAD):
    """Forms a cluster. Returns the cluster ID, and the ID and peer URLs of each member."""
    for server in servers:
        server.program = program
        launch(server, "-discovery", url, *TIMING, *flags)
    return identities(servers)


def identities(servers):
    lists = [call(server.ready().url, "cluster/member/list") for server in servers]
    found = {(one["header"]["cluster_id"], tuple(sorted((m["ID"], *m["peerURLs"]) for m in one["members"]))) for one in lists}
    assert len(found) == 1 and len(lists[0]["members"]) == len(servers), found
    return found.pop()


def wipe(servers):
    for server in servers:
        server.kill()
        shutil.rmtree(server.data)


class HttpProxy(socketserver.ThreadingTCPServer):
    """An HTTP proxy that requires the user "me". It forwards CONNECT and absolute URLs to one local port, whatever their host."""

    daemon_threads = True
    PASSWORD = "p@ss:word"

    def __init__(self, target_port, tls=None):
        super().__init__(("127.0.0.1", free_port()), HttpProxyHandler)
        self.target_port = target_port
        self.tls = tls
        self.lines = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def address(self, password=PASSWORD):
        return f"me:{urllib.parse.quote(password, safe='')}@127.0.0.1:{self.server_address[1]}"

    def close(self):
        self.shutdown()
        self.server_close()


class HttpProxyHandler(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            self.serve(self.server.tls.wrap_socket(self.request, server_side=True) if self.server.tls else self.request)

    def serve(self, client):
        received = b""
        while b"\r\n\r\n" not in received:
            if not (more := client.recv(65536)):
                return
            received += more
        method, target, rest = received.split(b" ", 2)
        self.server.lines.append(f"{method.decode()} {target.decode()}")
        if b"Proxy-Authorization: Basic " + base64.b64encode(f"me:{HttpProxy.PASSWORD}".encode()) + b"\r\n" not in rest:
            client.sendall(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
            return
        with socket.create_connection(("127.0.0.1", self.server.target_port)) as upstream:
            if method == b"CONNECT":
                client.sendall(b"HTTP/1.0 200 Connection established\r\n\r\n")
            else:
                upstream.sendall(b" ".join((method, b"/" + target.split(b"/", 3)[3], rest)))
            while True:
                for source in select.select([client, upstream], [], [])[0]:
                    if not (data := source.recv(65536)):
                        return
                    (upstream if source is client else client).sendall(data)


@pytest.fixture
def http_proxy():
    with contextlib.ExitStack() as stack:
        yield lambda *args: stack.enter_context(contextlib.closing(HttpProxy(*args)))


def test_three_members_by_url(work, registry_program, members):
    """Fairlead derives the same IDs from a URL as etcd does."""
    registry = start_registry(work, program=registry_program)
    url = make_token(registry)
    etcd_ids = bootstrap(members, url, program=programs.etcd(version="3.5"))
    wipe(members)
    send("DELETE", url + "?recursive=true")
    assert bootstrap(members, make_token(registry)) == etcd_ids


def test_etcd_and_fairlead_read_each_others_entries(work):
    url = make_token(start_registry(work, program=programs.etcd(version="3.5")), size=2)
    etcd = after_log(launch_new(work, "etcd", "-discovery", url, program=programs.etcd(version="3.5")), "waiting for more")
    fairlead = after_log(launch_new(work, "fairlead", "-discovery", url), "started with a new data directory")
    etcd.wait_for_log("starting local member")
    assert len({r["cluster-id"] for s in (etcd, fairlead) for r in s.records() if r.get("cluster-id", "0") != "0"}) == 1


def test_over_tls(work, certs, registry_program, members):
    registry, tls_url = start_with_tls_port(
        work, "--enable-v2", *TIMING, *certs.server.server_flags(), *certs.server.client_auth_flags(), program=registry_program
    )
    client = ("--discovery-cert", certs.client.cert, "--discovery-key", certs.client.key)
    bootstrap(members, make_token(registry, base=tls_url), "--discovery-cacert", certs.ca, *client)
    bootstrap([new_server(work, "system", env={"SSL_CERT_FILE": certs.ca})], make_token(registry, 1, "system", tls_url), *client)
    bootstrap([new_server(work, "insecure")], make_token(registry, 1, "insecure", tls_url), *client, "--discovery-insecure-skip-tls-verify")
    url = make_token(registry, 1, "untrusted", tls_url)
    verifying = after_log(launch_new(work, "verifying", "-discovery", url, *client), "retry connecting")
    assert "certificate" in verifying.records()[-1]["error"] and not verifying.data.exists(), verifying.log()


def test_through_an_http_proxy(work, certs, members, http_proxy):
    registry, tls_url = start_with_tls_port(work, "--enable-v2", *TIMING, *certs.server.server_flags())
    trust = ("--discovery-cacert", certs.ca)
    proxy = http_proxy(port_of(registry.url))
    url = make_token(registry, base="http://registry.invalid")
    bootstrap(members, url, "--discovery-proxy", proxy.address())
    assert sum(line.startswith(f"PUT {url}/") for line in proxy.lines) >= 3, proxy.lines

    tunnel = http_proxy(port_of(tls_url))
    secure = make_token(registry, 2, "secure", tls_url)
    pair = [new_server(work, "a"), new_server(work, "b")]
    bootstrap(pair, secure, "--discovery-proxy", "http://" + tunnel.address(), *trust)
    assert set(tunnel.lines) == {f"CONNECT 127.0.0.1:{port_of(tls_url)}"}, tunnel.lines
    assert "p%40ss" not in pair[0].log()

    over_tls = http_proxy(port_of(tls_url), certs.server.context(server=True))
    twice = make_token(registry, 1, "twice", tls_url)
    bootstrap([new_server(work, "c")], twice, "--discovery-proxy", "https://" + over_tls.address(), *trust)

    # The certificate must name the URL's host, not the proxy's.
    other = new_server(work, "other")
    launch(other, "-discovery", "https://registry.invalid/t", "--discovery-proxy", tunnel.address(), *trust)
    assert "certificate" in after_log(other, "retry connecting").records()[-1]["error"], other.log()
    assert "CONNECT registry.invalid:443" in tunnel.lines
    for target in (url, secure):
        refused = launch_new(work, "refused", "-discovery", target, "--discovery-proxy", tunnel.address("wrong"), *trust)
        assert "407 Proxy Authentication Required" in fatal_error(refused)


def test_errors(work, registry_program):
    registry = start_registry(work, program=registry_program)

    def error(url, *flags):
        return fatal_error(launch_new(work, "late", "-discovery", url, *flags))

    assert "size key not found" in error(registry.url + "/v2/keys/discovery/unknown")
    assert "size key is bad" in error(make_token(registry, "three", "bad"))
    assert "bad discovery endpoint" in error(registry.url + "/discovery/token")
    url = make_token(registry, 2)
    assert "should not be set when joining" in error(url, "--initial-cluster-state", "existing")
    first = after_log(launch_new(work, "first", "-discovery", url, *TIMING), "waiting for peers")
    assert "found duplicate name" in error(url, "--name", "first")
    assert "found duplicate id" in error(url, "--initial-advertise-peer-urls", first.peer_url)
    assert "exactly the same --discovery URL" in error(url + "/")
    identities([first, launch_new(work, "second", "-discovery", url, *TIMING)])
    assert "cluster is full" in error(url, "--discovery-fallback", "exit")


def test_a_deleted_token(work, registry_program):
    registry = start_registry(work, program=registry_program)
    url = make_token(registry)
    waiter = after_log(launch_new(work, "waiter", "-discovery", url), "waiting for peers")
    send("DELETE", url + "?recursive=true")
    assert "has expired or was deleted" in fatal_error(waiter)


def test_an_expired_token(work, registry):
    """The registry is always Fairlead, because etcd 3.5 cannot set a TTL on an existing directory."""
    url = make_token(registry)
    waiter = after_log(launch_new(work, "waiter", "-discovery", url), "waiting for peers")
    send("PUT", url, dir="true", prevExist="true", ttl=1)
    assert "has expired or was deleted" in fatal_error(waiter)


def test_a_restart_resumes_discovery_and_lost_data_is_rejected(registry, members):
    url = make_token(registry)
    after_log(launch(members[0], "-discovery", url, *TIMING), "waiting for peers").kill()
    cluster = bootstrap(members, url)
    wipe(members[:1])
    assert "the cluster of this token has formed" in fatal_error(members[0].spawn())
    assert not members[0].data.exists()
    registry.kill()
    members[1].kill()
    assert call(members[1].spawn().ready().url, "cluster/member/list")["header"]["cluster_id"] == cluster[0]


def test_documented_recovery_of_an_entry_without_its_marker_file(registry, members):
    """The first release registered without the file registered-ID."""
    url, first = make_token(registry), members[0]
    after_log(launch(first, "-discovery", url, *TIMING), "waiting for peers").kill()
    shutil.rmtree(first.data)
    member_id = fatal_error(first.spawn()).split("found duplicate id: ")[1].split()[0]
    first.data.mkdir(mode=0o700, exist_ok=True)
    (first.data / f"registered-{member_id}").touch()
    bootstrap(members, url)


def test_a_single_member_cluster_keeps_its_data_and_is_not_bootstrapped_twice(work, registry):
    registry.put("/_etcd/registry/one/_config/size", "1")
    for name, flags in (
        ("v2", ("-discovery", make_token(registry, 1))),
        ("v3", ("--discovery-token", "one", "--discovery-endpoints", registry.url)),
    ):
        alone = launch_new(work, name, *flags, *TIMING).ready()
        alone.kill()
        alone.spawn().ready().wait_for_log("discovery is ignored")
        wipe([alone])
        assert "the cluster of this token has formed" in fatal_error(alone.spawn())


def test_a_registry_that_starts_late_and_restarts(work):
    registry = start_registry(work, program=programs.etcd(version="3.5"))
    url = make_token(registry, 2)
    registry.kill()
    first = after_log(launch_new(work, "first", "-discovery", url, *TIMING), "retry connecting")
    registry.spawn()
    first.wait_for_log("waiting for peers")
    registry.kill()
    registry.spawn()
    identities([first, launch_new(work, "second", "-discovery", url, *TIMING)])


def test_errors_from_the_fairlead_discovery_service(work):
    service = launch_new(work, "service", *TIMING, subcommand=["discovery"]).ready()
    url = wait_for("a token", lambda: send("GET", service.url + "/new?size=2").strip())
    token = url.rpartition("/")[2]
    first = after_log(launch_new(work, "first", "-discovery", url), "waiting for peers")
    for flags, expected in (
        (("-discovery", f"{service.url}/{'0' * len(token)}"), "size key not found"),
        (("-discovery", url[:-1]), "size key not found"),
        (("-discovery", service.url + "/new?size=3"), "contains no token"),
        (("--discovery-token", "0" * len(token), "--discovery-endpoints", service.url), "expired"),
        (("--discovery-token", token, "--discovery-endpoints", service.url), "or the same --discovery-token"),
    ):
        assert expected in fatal_error(launch_new(work, "late", *flags))
    assert first.stop() == 0


def test_a_registry_with_users(work):
    registry = start_registry(work, "--bcrypt-cost", "4")
    url = make_token(registry, 1)
    send("PUT", registry.url + "/v2/auth/users/root", {"user": "root", "password": "open sesame"})
    send("PUT", registry.url + "/v2/auth/roles/guest", {"role": "guest", "permissions": {"kv": {"read": ["/x"], "write": ["/x"]}}})
    send("PUT", registry.url + "/v2/auth/enable")
    server = new_server(work, "one")
    assert "--discovery-user" in fatal_error(launch(server, "-discovery", url))
    bootstrap([server], url, "--discovery-user", "root:open sesame")
    assert "sesame" not in server.log()
    for flags in (
        ("--discovery-user=root:sesame",),
        ("-discovery-password", "sesame"),
        ("--discovery", url.replace("//", "//root:sesame@")),
    ):
        call(server.url, "kv/put", {"key": b64("written")})
        server.kill()
        launch(server, "-discovery", url, *flags).ready()
        body = send("GET", server.url + "/debug/vars")
        assert "***" in body and "sesame" not in body, body[:600]


def test_restart_with_a_corrected_url(work, registry):
    url = make_token(registry)
    server = after_log(launch_new(work, "one", "-discovery", url + "/"), "waiting for peers")
    server.kill()
    assert "is left from an earlier attempt" in fatal_error(launch(server, "-discovery", url))
    url = make_token(registry, name="moved")
    server = new_server(work, "moved")
    after_log(launch(server, "-discovery", url, "--initial-advertise-peer-urls", "http://127.0.0.1:1"), "waiting for peers").kill()
    assert "is left from an earlier attempt" in fatal_error(launch(server, "-discovery", url))


def test_restart_with_a_wrong_token(work, registry):
    url = make_token(registry, 1, "alone")
    alone = launch_new(work, "alone", "-discovery", url, *TIMING).ready()
    alone.kill()
    assert "size key not found" in fatal_error(launch(alone, "-discovery", url + "x"))
    launch(alone, "-discovery", url, *TIMING).ready()


def test_restart_with_a_corrected_name(work, registry):
    registry.put("/_etcd/registry/two/_config/size", "2")
    flags = ("--discovery-token", "two", "--discovery-endpoints", registry.url, *TIMING)
    renamed = new_server(work, "renamed")
    after_log(launch(renamed, *flags, "--name", "wrong"), "waiting for peers").kill()
    launch(renamed, *flags).wait_for_log('"names":"renamed"')
    identities([renamed, launch_new(work, "second", *flags)])
