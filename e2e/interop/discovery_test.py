#!/usr/bin/python3
"""--discovery URL: against the v2 keys of Fairlead and of etcd 3.5, plain, over TLS and through an HTTP proxy; beside etcd 3.5's client."""

import base64
import contextlib
import pathlib
import select
import shutil
import socket
import socketserver
import ssl
import sys
import tempfile
import threading
import urllib.parse
import urllib.request

from pair import ROOT, etcd35, fairlead_binary, free_ports, run_tests, shell, tests_of

sys.path.insert(0, str(ROOT / "e2e/discovery"))
from members import b64, call, wait_for
from servers import Server

FAIRLEAD = [fairlead_binary()]
TIMING = ("--heartbeat-interval", "50", "--election-timeout", "500")


def send(method, url, body=None, **form):
    data = body.encode() if body else urllib.parse.urlencode(form).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"} if body else {}, method=method)
    with urllib.request.urlopen(request, timeout=30) as reply:
        return reply.read().decode()


class Site(contextlib.ExitStack):
    """A folder and its processes."""

    def __init__(self):
        super().__init__()
        self.work = pathlib.Path(tempfile.mkdtemp(prefix="interop-"))
        self.callback(shutil.rmtree, self.work)
        self.tls_url = None

    def server(self, name):
        server = Server(self.work, name, *(f"127.0.0.1:{port}" for port in free_ports(2)))
        self.callback(server.kill)
        return server

    def three(self):
        return [self.server(f"infra{i}") for i in range(3)]

    def registry(self, program=FAIRLEAD, tls=False, flags=()):
        """With `tls` it also listens at tls_url."""
        server = self.server("registry")
        if tls:
            shell('. "$root/e2e/interop/pki.sh"; make_ca ca; make_cert server ca server IP:127.0.0.1; make_cert client ca client ""',
                  pki=str(self.work))
            self.tls_url = f"https://127.0.0.1:{free_ports(1)[0]}"
            flags = ("--listen-client-urls", f"{server.url},{self.tls_url}", "--cert-file", self.file("server.crt"),
                     "--key-file", self.file("server.key"), *flags)
        return server.start(program, "--initial-cluster", f"registry={server.peer_url}", "--enable-v2", *TIMING, *flags).ready()

    def file(self, name):
        return str(self.work / name)


def make_token(registry, size=3, name="token", base=None):
    path = f"/v2/keys/discovery/{name}"
    wait_for("the size to be set", lambda: send("PUT", f"{registry.url}{path}/_config/size", value=size))
    return (base or registry.url) + path


def form(servers, url, *flags, program=FAIRLEAD, variables=None):
    """The cluster's ID, and each member's with its peer URLs."""
    for server in servers:
        server.start(program, "-discovery", url, *TIMING, *flags, variables=variables)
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
    """Passes CONNECT and absolute URLs on to one port, for the user "me". The host name in them is known to it alone."""

    daemon_threads = True
    PASSWORD = "p@ss:word"

    def __init__(self, target_port, tls=None):
        super().__init__(("127.0.0.1", free_ports(1)[0]), HttpProxyHandler)
        self.target_port = target_port
        self.tls = tls
        self.lines = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def address(self, password=PASSWORD):
        return f"me:{urllib.parse.quote(password, safe='')}@127.0.0.1:{self.server_address[1]}"

    def __exit__(self, *arguments):
        self.shutdown()
        super().__exit__(*arguments)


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


def port_of(url):
    return urllib.parse.urlsplit(url).port


def test_three_members_by_url():
    """With the IDs that etcd makes from the same URL, whoever keeps the token."""
    for keeper in (FAIRLEAD, [etcd35()]):
        with Site() as site:
            registry, servers = site.registry(keeper), site.three()
            url = make_token(registry)
            theirs = form(servers, url, program=[etcd35()])
            wipe(servers)
            send("DELETE", url + "?recursive=true")
            assert form(servers, make_token(registry)) == theirs


def test_etcd_reads_our_entries_and_we_read_its():
    with Site() as site:
        url = make_token(site.registry([etcd35()]), size=2)
        theirs = site.server("theirs").start([etcd35()], "-discovery", url).says("waiting for more")
        ours = site.server("ours").start(FAIRLEAD, "-discovery", url).says("started with a new data directory")
        theirs.says("starting local member")
        assert len({r["cluster-id"] for s in (theirs, ours) for r in s.records() if r.get("cluster-id", "0") != "0"}) == 1


def test_over_tls():
    for keeper in (FAIRLEAD, [etcd35()]):
        with Site() as site:
            registry = site.registry(keeper, tls=True, flags=("--client-cert-auth", "--trusted-ca-file", site.file("ca.crt")))
            client = ("--discovery-cert", site.file("client.crt"), "--discovery-key", site.file("client.key"))
            form(site.three(), make_token(registry, base=site.tls_url), "--discovery-cacert", site.file("ca.crt"), *client)
            form([site.server("system")], make_token(registry, 1, "system", site.tls_url), *client,
                 variables={"SSL_CERT_FILE": site.file("ca.crt")})
            form([site.server("careless")], make_token(registry, 1, "careless", site.tls_url), *client,
                 "--discovery-insecure-skip-tls-verify")
            url = make_token(registry, 1, "strange", site.tls_url)
            wary = site.server("wary").start(FAIRLEAD, "-discovery", url, *client).says("retry connecting")
            assert "certificate" in wary.records()[-1]["error"] and not wary.data.exists(), wary.log()


def test_through_an_http_proxy():
    with Site() as site:
        registry = site.registry(tls=True)
        trust = ("--discovery-cacert", site.file("ca.crt"))
        proxy = site.enter_context(HttpProxy(port_of(registry.url)))
        url = make_token(registry, base="http://registry.invalid")
        form(site.three(), url, "--discovery-proxy", proxy.address())
        assert sum(line.startswith(f"PUT {url}/") for line in proxy.lines) >= 3, proxy.lines

        tunnel = site.enter_context(HttpProxy(port_of(site.tls_url)))
        secure = make_token(registry, 2, "secure", site.tls_url)
        pair = [site.server("a"), site.server("b")]
        form(pair, secure, "--discovery-proxy", "http://" + tunnel.address(), *trust)
        assert set(tunnel.lines) == {f"CONNECT 127.0.0.1:{port_of(site.tls_url)}"}, tunnel.lines
        assert "p%40ss" not in pair[0].log()

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(site.file("server.crt"), site.file("server.key"))
        over_tls = site.enter_context(HttpProxy(port_of(site.tls_url), context))
        twice = make_token(registry, 1, "twice", site.tls_url)
        form([site.server("c")], twice, "--discovery-proxy", "https://" + over_tls.address(), *trust)

        # The certificate must name the URL's host, not the proxy's.
        other = site.server("other")
        other.start(FAIRLEAD, "-discovery", "https://registry.invalid/t", "--discovery-proxy", tunnel.address(), *trust)
        assert "certificate" in other.says("retry connecting").records()[-1]["error"], other.log()
        assert "CONNECT registry.invalid:443" in tunnel.lines
        for target in (url, secure):
            refused = site.server("refused").start(FAIRLEAD, "-discovery", target, "--discovery-proxy", tunnel.address("wrong"), *trust)
            assert "407 Proxy Authentication Required" in refused.last_words()


def test_errors():
    for keeper in (FAIRLEAD, [etcd35()]):
        with Site() as site:
            registry = site.registry(keeper)

            def error(url, *flags, site=site):
                return site.server("late").start(FAIRLEAD, "-discovery", url, *flags).last_words()

            assert "size key not found" in error(registry.url + "/v2/keys/discovery/unknown")
            assert "size key is bad" in error(make_token(registry, "three", "bad"))
            assert "bad discovery endpoint" in error(registry.url + "/discovery/token")
            url = make_token(registry, 2)
            assert "should not be set when joining" in error(url, "--initial-cluster-state", "existing")
            first = site.server("first").start(FAIRLEAD, "-discovery", url, *TIMING).says("waiting for peers")
            assert "found duplicate name" in error(url, "--name", "first")
            assert "found duplicate id" in error(url, "--initial-advertise-peer-urls", first.peer_url)
            assert "letter for letter" in error(url + "/")
            identities([first, site.server("second").start(FAIRLEAD, "-discovery", url, *TIMING)])
            assert "cluster is full" in error(url, "--discovery-fallback", "exit")


def test_a_token_that_expires_or_is_deleted():
    for keeper in (FAIRLEAD, [etcd35()]):
        with Site() as site:
            registry = site.registry(keeper)
            url = make_token(registry)
            waiter = site.server("waiter").start(FAIRLEAD, "-discovery", url).says("waiting for peers")
            send("DELETE", url + "?recursive=true")
            assert "has expired or was deleted" in waiter.last_words()
    with Site() as site:  # etcd 3.5 cannot give a TTL to a directory that exists
        url = make_token(site.registry())
        waiter = site.server("waiter").start(FAIRLEAD, "-discovery", url).says("waiting for peers")
        send("PUT", url, dir="true", prevExist="true", ttl=1)
        assert "has expired or was deleted" in waiter.last_words()


def test_a_restart_goes_on_and_lost_data_is_refused():
    with Site() as site:
        registry, servers = site.registry(), site.three()
        url = make_token(registry)
        servers[0].start(FAIRLEAD, "-discovery", url, *TIMING).says("waiting for peers").kill()
        cluster = form(servers, url)
        wipe(servers[:1])
        assert "the cluster of this token has formed" in servers[0].start_again().last_words()
        assert not servers[0].data.exists()
        registry.kill()
        servers[1].kill()
        assert call(servers[1].start_again().ready().url, "cluster/member/list")["header"]["cluster_id"] == cluster[0]


def test_an_entry_without_its_file_is_taken_up_as_the_manual_says():
    """The first release registered without the file registered-ID."""
    with Site() as site:
        registry, servers = site.registry(), site.three()
        url, first = make_token(registry), servers[0]
        first.start(FAIRLEAD, "-discovery", url, *TIMING).says("waiting for peers").kill()
        shutil.rmtree(first.data)
        member_id = first.start_again().last_words().split("found duplicate id: ")[1].split()[0]
        first.data.mkdir(mode=0o700, exist_ok=True)
        (first.data / f"registered-{member_id}").touch()
        form(servers, url)


def test_a_cluster_of_one_keeps_its_data_and_is_not_founded_twice():
    with Site() as site:
        registry = site.registry()
        call(registry.url, "kv/put", {"key": b64("/_etcd/registry/one/_config/size"), "value": b64("1")})
        for name, flags in (("v2", ("-discovery", make_token(registry, 1))),
                            ("v3", ("--discovery-token", "one", "--discovery-endpoints", registry.url))):
            alone = site.server(name).start(FAIRLEAD, *flags, *TIMING).ready()
            alone.kill()
            alone.start_again().ready().says("discovery is ignored")
            wipe([alone])
            assert "the cluster of this token has formed" in alone.start_again().last_words()


def test_a_registry_that_comes_late_and_restarts():
    with Site() as site:
        registry = site.registry([etcd35()])
        url = make_token(registry, 2)
        registry.kill()
        first = site.server("first").start(FAIRLEAD, "-discovery", url, *TIMING).says("retry connecting")
        registry.start_again()
        first.says("waiting for peers")
        registry.kill()
        registry.start_again()
        identities([first, site.server("second").start(FAIRLEAD, "-discovery", url, *TIMING)])


def test_mistakes_at_our_service():
    with Site() as site:
        service = site.server("service").start([*FAIRLEAD, "discovery"], *TIMING).ready()
        url = wait_for("a token", lambda: send("GET", service.url + "/new?size=2").strip())
        token = url.rpartition("/")[2]
        first = site.server("first").start(FAIRLEAD, "-discovery", url).says("waiting for peers")
        for flags, words in ((("-discovery", f"{service.url}/{'0' * len(token)}"), "size key not found"),
                             (("-discovery", url[:-1]), "size key not found"),
                             (("-discovery", service.url + "/new?size=3"), "names no token"),
                             (("--discovery-token", "0" * len(token), "--discovery-endpoints", service.url), "expired"),
                             (("--discovery-token", token, "--discovery-endpoints", service.url), "or the same --discovery-token")):
            said = site.server("late").start(FAIRLEAD, *flags).last_words()
            assert words in said, said
        first.process.terminate()
        assert first.process.wait(60) == 0


def test_a_registry_with_users():
    with Site() as site:
        registry = site.registry(flags=("--bcrypt-cost", "4"))
        url = make_token(registry, 1)
        send("PUT", registry.url + "/v2/auth/users/root", '{"user": "root", "password": "open sesame"}')
        send("PUT", registry.url + "/v2/auth/roles/guest", '{"role": "guest", "permissions": {"kv": {"read": ["/x"], "write": ["/x"]}}}')
        send("PUT", registry.url + "/v2/auth/enable")
        server = site.server("one")
        assert "--discovery-user" in server.start(FAIRLEAD, "-discovery", url).last_words()
        form([server], url, "--discovery-user", "root:open sesame")
        assert "sesame" not in server.log()
        for flags in (("--discovery-user=root:sesame",), ("-discovery-password", "sesame"),
                      ("--discovery", url.replace("//", "//root:sesame@"))):
            call(server.url, "kv/put", {"key": b64("written")})
            server.kill()
            server.start(FAIRLEAD, "-discovery", url, *flags).ready()
            page = send("GET", server.url + "/debug/vars")
            assert "***" in page and "sesame" not in page, page[:600]


def test_corrected_mistakes():
    with Site() as site:
        registry = site.registry()
        url = make_token(registry)
        server = site.server("one").start(FAIRLEAD, "-discovery", url + "/").says("waiting for peers")
        server.kill()
        assert "is left from an earlier attempt" in server.start(FAIRLEAD, "-discovery", url).last_words()
        url = make_token(registry, name="moved")
        server = site.server("moved")
        server.start(FAIRLEAD, "-discovery", url, "--initial-advertise-peer-urls", "http://127.0.0.1:1").says("waiting for peers").kill()
        assert "is left from an earlier attempt" in server.start(FAIRLEAD, "-discovery", url).last_words()

        url = make_token(registry, 1, "alone")
        alone = site.server("alone").start(FAIRLEAD, "-discovery", url, *TIMING).ready()
        alone.kill()
        assert "size key not found" in alone.start(FAIRLEAD, "-discovery", url + "x").last_words()
        alone.start(FAIRLEAD, "-discovery", url, *TIMING).ready()

        call(registry.url, "kv/put", {"key": b64("/_etcd/registry/two/_config/size"), "value": b64("2")})
        flags = ("--discovery-token", "two", "--discovery-endpoints", registry.url, *TIMING)
        renamed = site.server("renamed")
        renamed.start(FAIRLEAD, *flags, "--name", "wrong").says("waiting for peers").kill()
        renamed.start(FAIRLEAD, *flags).says('"names":"renamed"')
        identities([renamed, site.server("second").start(FAIRLEAD, *flags)])


if __name__ == "__main__":
    run_tests(tests_of(globals()))
