"""What anonymous callers, visitors of a reverse proxy and pages of other sites can do with each HTTP route."""

import json
import re
import secrets

import pytest
from harness import ROOT, Member, Process, b64, free_port, is_listening, programs, request, run, wait_for

SECRET = "name-of-a-private-key"
CONSOLE = {"X-Fairlead-Console": "1"}
READ = {"key": b64(SECRET)}
WRITE = {"success": [{"request_put": {"key": b64("written")}}]}
WEBSOCKET = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": b64(b"0" * 16)}

# For each route of kHttpRoutes: requests that need a user, which must be refused, and requests that anybody may make.
PROTECTED = {
    "/v3/*": [("POST", "/v3/kv/range", READ), ("POST", "/v3/kv/txn", WRITE)],
    "/v3beta/*": [("POST", "/v3beta/kv/range", READ)],
    "/v2/*": [("DELETE", "/v2/members/1", None)],
    "/ui/api/*": [("POST", "/ui/api/etcdserverpb.KV/Txn", WRITE), ("POST", "/ui/api/fairleadpb.Browse/List", {})],
    "/new": [("PUT", "/new?size=1", None)],
    "/config/local/log": [("PUT", "/config/local/log", {"Level": "error"})],
    "/members/promote/*": [("POST", "/members/promote/1", None)],
}
PUBLIC = ["/ui/*", "/ui", "/", "/health", "/livez*", "/readyz*", "/metrics", "/version", "/debug/requests", "/debug/vars"]
PUBLIC += ["/debug/pprof*", "/downgrade/enabled", "/members", "/members/hashkv"]
ROUTES = dict(re.findall(r'\{"(/[^"]*)", HttpAccess::\w+, ([^}]*)\}', (ROOT / "server/api/access.cc").read_text()))


def enable_auth(member):
    password = secrets.token_hex(8)
    for command in ("user", "add", f"root:{password}"), ("user", "grant-role", "root", "root"), ("auth", "enable"):
        member.ctl(*command)
    return password


def start_with_certificates(work, pki, *flags):
    """The certificate names root. A reverse proxy that presents it for a visitor need not add any header."""
    tls = pki.issue("root")
    return Member(work, tls=tls, flags=[*tls.client_auth_flags(), *flags]).start()


def test_every_route_is_tried():
    assert sorted(ROUTES) == sorted([*PROTECTED, *PUBLIC])


@pytest.mark.parametrize("caller", ["anonymous", "proxy", "proxy with headers"])
def test_no_route_serves_a_visitor(work, pki, caller):
    metrics = f"http://127.0.0.1:{free_port()}"
    flags = [f"--listen-metrics-urls={metrics}", "--enable-pprof", "--log-level=debug", "--enable-v2", "--fairlead-discovery-service"]
    flags += ["--bcrypt-cost=4", "--warning-unary-request-duration=1ns"]
    flags += ["--fairlead-certificate-sign-in"] if caller != "proxy" else []
    member = Member(work, flags=flags).start() if caller == "anonymous" else start_with_certificates(work, pki, *flags)
    member.put(SECRET, "")
    password = enable_auth(member)
    headers = CONSOLE | ({"X-Forwarded-For": "192.0.2.1"} if caller == "proxy with headers" else {})
    cluster_id = f"{int(json.loads(member.ctl(f'--user=root:{password}', 'get', 'a', '-w=json').stdout)['header']['cluster_id']):x}"

    for route, ports in ROUTES.items():
        urls = [url for name, url in (("Client", member.url), ("Metrics", metrics), ("Peer", member.peer_url)) if name in ports]
        for url in urls:
            context = member.tls.context() if url.startswith("https") else None
            for method, path, body in PROTECTED.get(route, [("GET", route.rstrip("*"), None)]):
                if route == "/v2/*" and caller != "anonymous":
                    continue  # As in etcd, the v2 API accepts certificates.
                response = request(method, url + path, body, headers=headers | {"X-Etcd-Cluster-ID": cluster_id}, context=context)
                assert SECRET not in response.text and b64(SECRET) not in response.text, url + path
                assert route in PUBLIC or response.status in (400, 401, 403, 405), (url + path, response.text)
    assert member.ctl(f"--user=root:{password}", "get", "written").stdout == ""


def test_a_certificate_signs_in_only_on_request(work, pki):
    member = start_with_certificates(work, pki, "--enable-pprof", "--bcrypt-cost=4")
    enable_auth(member)
    calls = [PROTECTED["/ui/api/*"][1], PROTECTED["/config/local/log"][0]]
    assert [member.request(*call, headers=CONSOLE).status for call in calls] == [400, 401]
    member.restart("--fairlead-certificate-sign-in")
    assert [member.request(*call, headers=CONSOLE).status for call in calls] == [200, 204]
    member.ctl("put", SECRET, "")
    assert SECRET in member.request("GET", "/debug/requests?format=json").text


@pytest.mark.parametrize("through", ["member", "grpc-proxy"])
def test_another_site_cannot_use_the_browsers_certificate(work, pki, through):
    member = start_with_certificates(work, pki, "--enable-v2", "--cors=*,https://friend.example")
    url = member.url
    if through == "grpc-proxy":
        port, own = free_port(), pki.issue("proxy", cn="")
        url = f"https://127.0.0.1:{port}"
        command = ["grpc-proxy", "start", f"--listen-addr=127.0.0.1:{port}", f"--endpoints={member.url}", *own.client_flags()]
        Process(work / "proxy.log", programs.FAIRLEAD, *command, *member.tls.server_flags(), f"--trusted-ca-file={own.ca}").spawn()
        wait_for("the proxy", lambda: is_listening(port))

    def statuses(origin):
        headers = {"Origin": origin} if origin else {}
        calls = [("POST", "/v3/kv/txn", WRITE, {}), ("GET", "/v2/keys", None, {}), ("GET", "/v3/watch", None, WEBSOCKET)]
        return [
            request(method, url + path, body, headers=headers | more, context=member.tls.context()).status
            for method, path, body, more in calls
        ]

    for origin in "https://other.example", "null", "*", "https://127.0.0.1:1", url + ".other.example":
        assert statuses(origin) == [403, 403, 403], origin
    assert member.get("written") is None
    for origin in "", url, "https://friend.example":
        assert statuses(origin) == [200, 200, 101], origin


def test_without_a_certificate_other_sites_are_served_as_by_etcd(member):
    response = member.request("POST", "/v3/kv/txn", WRITE, headers={"Origin": "https://other.example"})
    assert (response.status, response.headers["Access-Control-Allow-Origin"]) == (200, "*")


def test_paths_with_extra_slashes_are_redirected_as_by_etcd(work):
    metrics = f"http://127.0.0.1:{free_port()}"
    member = Member(work, flags=[f"--listen-metrics-urls={metrics}"]).start()
    member.put(SECRET, "")
    curl = "curl", "--fail", "--location", "--path-as-is"
    for path in "//v3/kv/range", "/v3//kv/range", "/./v3/kv/range":
        assert json.loads(run(*curl, "--data", json.dumps(READ), member.url + path).stdout)["count"] == "1"
    for url in member.url, metrics:
        assert json.loads(run(*curl, url + "//health").stdout)["health"] == "true"


def test_a_withdrawn_jwt_key_stops_working_without_a_request(work):
    key = work / "jwt.key"
    run("openssl", "genrsa", "-out", key, 2048)
    member = Member(work, flags=[f"--auth-token=jwt,priv-key={key},sign-method=RS256", "--bcrypt-cost=4"]).start()
    token = member.call("auth/authenticate", {"name": "root", "password": enable_auth(member)})["token"]
    member.call("kv/range", READ, token=token)
    run("openssl", "genrsa", "-out", work / "new.key", 2048)
    (work / "new.key").rename(key)
    member.wait_for_log("reloaded.*JWT|JWT.*reloaded")
    assert member.request("POST", "/v3/kv/range", READ, headers={"Authorization": token}).status == 401


def test_the_values_of_unknown_variables_are_not_logged(work):
    member = Member(work).start(env={"ETCD_SOME_PASSWORD": SECRET})
    assert "ETCD_SOME_PASSWORD" in member.log() and SECRET not in member.log()
