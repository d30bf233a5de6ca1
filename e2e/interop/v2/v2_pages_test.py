"""Tests /v2/members, /v2/machines, /v2/stats and /v2/auth, by comparison with etcd 3.5 and on a three-member cluster."""

import base64
import concurrent.futures
import contextlib
import functools
import http.client
import json
import re
import secrets
import time

import pytest
from harness import Cluster, Member, free_port, free_ports, programs, request, wait_for
from pairs import start_member, start_with_tls_port

JSON = {"Content-Type": "application/json"}
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
FAST = ("--bcrypt-cost", "4", "--heartbeat-interval", "20", "--election-timeout", "500")
PASSWORD, OTHER_PASSWORD = secrets.token_hex(8), secrets.token_hex(8) + ":é"


def basic(user, password=PASSWORD):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


AS_ROOT = basic("root")


def expect(status, url, method, path, body=None, headers=None, context=None):
    response = request(method, url + path, encode(body), headers=headers, context=context)
    assert response.status == status, (method, path, response)
    return response.json() if response.text.startswith("{") else response.text


def encode(body):
    """Encodes JSON here so that request() adds no Content-Type header."""
    return json.dumps(body) if isinstance(body, dict) else body


def kv(read=None, write=None):
    return {"kv": {"read": read, "write": write}}


def enable_auth(url):
    expect(201, url, "PUT", "/v2/auth/users/root", {"user": "root", "password": PASSWORD})
    expect(200, url, "PUT", "/v2/auth/enable")


# ---- comparison with etcd


def comparable(response, member):
    text = response.text.replace(str(member.port), "CLIENT").replace(str(member.peer_port), "PEER")
    text = re.sub(r"\b[0-9a-f]{12,16}\b", "ID", re.sub(r'([iI]ndex":)\d+', r"\1N", text))
    headers = {
        name.lower(): value if name.lower() in ("content-type", "allow", "x-content-type-options") else ""
        for name, value in response.headers.items()
    }
    return response.status, headers, text


def compare_with_etcd(work, script):
    """Runs script(send) against etcd and Fairlead and requires equal responses. Returns the status codes that occurred."""
    transcripts = []
    for program in (programs.etcd(version="3.5"), programs.FAIRLEAD):
        with Member(work / program.name, program=program).start("--enable-v2=true", *FAST) as member:
            transcript = []

            def send(method, path, body=None, headers=None, member=member, transcript=transcript):
                response = member.request(method, path, encode(body), headers=headers)
                transcript.append(((method, path, body), comparable(response, member)))
                if method in ("PUT", "DELETE") and path.startswith("/v2/members/"):
                    time.sleep(0.1)  # etcd 3.5 can drop a membership change that immediately follows another.
                return response

            script(send)
            transcripts.append(transcript)
    differences = [f"{a[0]}\n  etcd: {a[1]}\n  Fairlead: {b[1]}" for a, b in zip(*transcripts, strict=True) if a[1] != b[1]]
    assert not differences, "\n".join(differences)
    return {response[0] for _, response in transcripts[1]}


def test_routes_and_members_match_etcd(work):
    port, other_port = free_ports(2)

    def script(send):
        for path in (
            "members",
            "members/",
            "members/x",
            "members/leader/",
            "machines",
            "machines/",
            "stats",
            "stats/",
            "stats/self/",
            "stats/x",
            "auth",
            "auth/",
            "auth/x",
            "auth/enable/",
            "auth/users",
            "auth/users/",
            "auth/users/a/b",
            "auth/users/a%2Fb",
            "auth/users/%2e%2e",
            "auth/users/a/",
            "auth/roles",
            "auth/roles/%2e",
            "auth/roles/a/b",
        ):
            for method in ("GET", "HEAD", "PUT", "POST", "DELETE", "PATCH"):
                send(method, "/v2/" + path)
        for path in ("stats/self", "stats/leader", "stats/store", "auth/enable", "members/leader"):
            send("POST", "/v2/" + path)
            send("HEAD", "/v2/" + path)
        me = json.loads(send("GET", "/v2/members/leader").text)
        own = "/v2/members/" + me["id"]
        for body in (
            "",
            "{",
            "x",
            "{x",
            '{"a" 1}',
            "{}x",
            "{}",
            "null",
            "[]",
            "1",
            '{"peerURLs":[]}',
            '{"peerURLs":"u"}',
            '{"peerURLs":[true]}',
            '{"peerURLs":[null]}',
            {"peerURLs": ["ftp://127.0.0.1:1"]},
            {"peerURLs": ["http://127.0.0.1"]},
            {"PEERurls": [f"http://127.0.0.1:{port}/p"]},
            {"peerURLs": me["peerURLs"]},
        ):
            send("POST", "/v2/members", body, JSON)
        urls = {"peerURLs": [f"http://127.0.0.1:{p}" for p in sorted((port, other_port), reverse=True)]}
        for kind in ("text/plain", "Application/JSON", "Application/JSON ; charset=utf-8"):
            send("PUT", "/v2/members/1234", urls, {"Content-Type": kind})
        for name in ("1234", "00AB", "0", "xyz", "-1", "1" * 17, me["id"]):
            send("DELETE", "/v2/members/" + name)
        send("PUT", own, {"peerURLs": me["peerURLs"]}, JSON)
        send("GET", "/v2/stats/leader")
        send("POST", "/v2/members", urls, JSON)  # This comes last because the cluster loses its quorum.

    assert compare_with_etcd(work, script) == {200, 201, 204, 400, 404, 405, 409, 415, 500}


def test_users_roles_and_permissions_match_etcd(work):
    def script(send):
        def user(name, headers=None, **fields):
            send("PUT", "/v2/auth/users/" + name, {"user": name, **fields}, headers)

        def role(name, headers=None, **fields):
            send("PUT", "/v2/auth/roles/" + name, {"role": name, **fields}, headers)

        def read_auth_state(headers=None):
            for path in ("enable", "users", "roles", "users/ann", "users/bob", "users/root", "roles/app", "roles/root", "roles/guest"):
                send("GET", "/v2/auth/" + path, None, headers)

        read_auth_state()
        for method in ("PUT", "DELETE"):
            send(method, "/v2/auth/enable")
        for body in (
            "{",
            "null",
            "[]",
            '{"user":1,"role":1}',
            '{"user":"y","role":"y"}',
            '{"USER":"x","Role":"x","more":1} rest',
            '{"user":"x","role":"x","grant":1}',
        ):
            send("PUT", "/v2/auth/users/x", body)
            send("PUT", "/v2/auth/roles/x", body)
        role("app", permissions=kv(["/b", "/app/*"], ["/app/w*"]))
        for fields in (
            {},
            {"grant": kv(["/b"])},
            {"grant": kv(None, ["/app/w*"])},
            {"grant": kv(["/<a>"])},
            {"revoke": kv(["/none"])},
            {"grant": kv(["/c"]), "revoke": kv(["/<a>"])},
            {"grant": kv(["/d"]), "permissions": kv(["/e"])},
        ):
            role("app", **fields)
        role("empty", grant={})
        role("missing", grant=kv(["/a"]))
        role("root")
        role("root", grant=kv(["/a"]))
        user("ann", password=PASSWORD)
        for fields in (
            {},
            {},
            {"grant": ["app", "x"]},
            {"grant": ["app"]},
            {"revoke": ["x"]},
            {"revoke": ["x"]},
            {"roles": ["x"], "grant": ["x"]},
            {"roles": ["x"], "password": PASSWORD},
            {"password": "p" * 73},
        ):
            user("ann", **fields)
        user("bob", grant=["app"])
        user("bob", password=OTHER_PASSWORD, roles=["missing", "app"])
        user("root", password=PASSWORD)
        read_auth_state()
        for _ in range(2):
            send("PUT", "/v2/auth/enable")
        send("PUT", "/v2/auth/enable", None, AS_ROOT)
        read_auth_state()
        send("GET", "/v2/auth/roles", None, AS_ROOT)
        send("GET", "/v2/auth/roles", None, basic("ann"))
        send("GET", "/v2/members")
        send("DELETE", "/v2/members/1234")
        send("DELETE", "/v2/members/1234", None, AS_ROOT)
        send("PUT", "/v2/keys/app/w", "value=1", FORM)
        role("guest", AS_ROOT, revoke=kv(["/*"], ["/*"]), grant=kv(["/c"]))
        for credentials in ({}, basic("ann")):
            for path in ("", "/", "/app", "/app/", "/app/w", "/app/?recursive=true", "/c", "/c?recursive=true"):
                send("GET", "/v2/keys" + path, None, credentials)
            for path in ("/app/w", "/app/x"):
                send("PUT", "/v2/keys" + path, "value=2", FORM | credentials)
        for credentials in (
            basic("bob", OTHER_PASSWORD),
            basic("bob"),
            basic("nobody"),
            {"Authorization": "Basic !"},
            {"Authorization": "Bearer x"},
            {"Authorization": AS_ROOT["Authorization"].replace("Basic", "bASIC")},
        ):
            send("GET", "/v2/keys/c", None, credentials)
        user("ann", AS_ROOT, password=OTHER_PASSWORD)
        for credentials in (basic("ann"), basic("ann", OTHER_PASSWORD)):
            send("GET", "/v2/keys/app/w", None, credentials)
        for path in ("users/root", "roles/root", "enable", "users/root", "users/root", "roles/app", "roles/app"):
            send("DELETE", "/v2/auth/" + path, None, AS_ROOT)
        read_auth_state()

    assert compare_with_etcd(work, script) == {200, 201, 400, 401, 403, 404, 409, 500}


# ---- one member


def test_store_statistics_count_operations(work):
    s = start_member(work, *FAST)
    for status, method, path in (
        (201, "PUT", "a?value=1"),
        (200, "PUT", "a?value=1"),
        (200, "GET", "a"),
        (404, "GET", "b"),
        (412, "PUT", "a?prevExist=false"),
        (200, "PUT", "a?prevExist=true&value=1"),
        (412, "PUT", "a?prevValue=2"),
        (200, "DELETE", "a?prevValue=1"),
        (404, "DELETE", "a"),
        (201, "POST", "q?ttl=1"),
    ):
        expect(status, s.url, method, "/v2/keys/" + path)
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", s.port, timeout=60)) as watcher:
        watcher.request("GET", "/v2/keys/never?wait=true")
        waiting = watcher.getresponse()
        wait_for("the expiry", lambda: expect(200, s.url, "GET", "/v2/stats/store")["expireCount"])
        assert waiting.status == 200
        assert s.request("GET", "/v2/stats/store").text == (
            '{"getsSuccess":1,"getsFail":1,"setsSuccess":2,"setsFail":0,"deleteSuccess":0,"deleteFail":1,"updateSuccess":1,'
            '"updateFail":0,"createSuccess":1,"createFail":1,"compareAndSwapSuccess":0,"compareAndSwapFail":1,'
            '"compareAndDeleteSuccess":1,"compareAndDeleteFail":0,"expireCount":1,"watchers":1}'
        )


def test_v3_authentication_blocks_v2_membership_changes(work):
    s = start_member(work, "--enable-v2=true", *FAST)
    s.call("auth/user/add", {"name": "root", "password": PASSWORD})
    s.call("auth/user/grant", {"user": "root", "role": "root"})
    s.call("auth/enable")
    new = {"peerURLs": [f"http://127.0.0.1:{free_port()}"]}
    assert "through the v3 API" in expect(403, s.url, "POST", "/v2/members", new, JSON)["message"]
    enable_auth(s.url)
    expect(403, s.url, "POST", "/v2/members", new, JSON | AS_ROOT)
    assert len(expect(200, s.url, "GET", "/v2/members")["members"]) == 1


def test_the_common_name_identifies_the_user(work, pki):
    contexts = {name: pki.issue(name, names="").context() for name in ("root", "ann", "nobody")}
    cert = pki.issue("server")
    s, url = start_with_tls_port(work, *cert.server_flags(), *cert.client_auth_flags(), *FAST)
    expect(201, s.url, "PUT", "/v2/auth/roles/guest", {"role": "guest", "permissions": kv(["/open"])})
    expect(201, s.url, "PUT", "/v2/auth/roles/app", {"role": "app", "permissions": kv(["/app"])})
    expect(200, s.url, "PUT", "/v2/auth/users/ann", {"user": "ann", "password": PASSWORD, "roles": ["app"]})
    enable_auth(s.url)
    for name, statuses in {"root": (404, 404, 200), "ann": (401, 404, 401), "nobody": (404, 401, 401)}.items():
        for status, path in zip(statuses, ("keys/open", "keys/app", "auth/users"), strict=True):
            expect(status, url, "GET", "/v2/" + path, context=contexts[name])
    expect(401, url, "GET", "/v2/auth/users", None, basic("ann"), context=contexts["root"])


# ---- three members


@pytest.fixture
def cluster(work):
    return Cluster(work, flags=[*FAST, "--strict-reconfig-check=false"]).start()


def listed(member):
    return {m["peerURLs"][0]: m for m in expect(200, member.url, "GET", "/v2/members")["members"]}


def test_concurrent_changes_of_a_role_are_all_kept(cluster):
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        expect(201, cluster[0].url, "PUT", "/v2/auth/roles/app", {"role": "app"})
        expect(200, cluster[1].url, "PUT", "/v2/auth/users/ann", {"user": "ann", "password": PASSWORD, "roles": ["app"]})
        enable_auth(cluster[2].url)

        def change(i, action):
            url, key = cluster[i % 3].url, f"/k{i:02}"
            expect(200, url, "PUT", "/v2/auth/roles/app", {"role": "app", action: kv([key])}, AS_ROOT)
            if action == "grant":  # A grant applies on all cluster immediately; a revocation, on the member that handled it.
                expect(404, cluster[(i + 1) % 3].url, "GET", "/v2/keys" + key, None, basic("ann"))
            else:
                expect(401, url, "GET", "/v2/keys" + key, None, basic("ann"))

        list(pool.map(change, range(36), ["grant"] * 36))
        list(pool.map(change, range(18), ["revoke"] * 18))
        wait_for("the audit line", lambda: '"updated a v2 role"' in cluster[0].log() and '"by-user":"root"' in cluster[0].log())

        cluster[0].kill()
        cluster[0].start()
        kept = expect(200, cluster[0].url, "GET", "/v2/auth/roles/app", None, AS_ROOT)
        assert kept["permissions"] == kv([f"/k{i}" for i in range(18, 36)], []), kept
        for credentials in ({}, basic(""), basic("ann/../root")):
            expect(401, cluster[0].url, "GET", "/v2/auth/roles/app", None, credentials)
        assert not any(PASSWORD in member.log() or "$2a$" in member.log() for member in cluster)


def test_add_update_and_remove_members(cluster):
    a, b, c = cluster
    wait_for("all client URLs", lambda: a.request("GET", "/v2/machines").text == ", ".join(sorted(m.url for m in cluster)))
    enable_auth(a.url)
    fourth = cluster.new_member()
    new = {"peerURLs": [fourth.peer_url]}
    expect(401, b.url, "POST", "/v2/members", new, JSON)
    added = expect(201, b.url, "POST", "/v2/members", new, JSON | AS_ROOT)
    assert added == listed(b)[fourth.peer_url] == {"id": added["id"], "name": "", "peerURLs": [fourth.peer_url], "clientURLs": []}
    path = "/v2/members/" + added["id"]
    expect(409, c.url, "PUT", path, {"peerURLs": [a.peer_url]}, JSON | AS_ROOT)
    moved = f"http://127.0.0.1:{free_port()}"
    expect(204, c.url, "PUT", path, {"peerURLs": [moved]}, JSON | AS_ROOT)
    assert listed(c)[moved]["id"] == added["id"]
    expect(204, a.url, "DELETE", path, None, AS_ROOT)
    assert expect(410, b.url, "DELETE", path, None, AS_ROOT) == {"message": "Member permanently removed: " + added["id"]}
    audit = f'"change":"remove","member-id":"{added["id"]}","peer-urls":"","by-user":"root","remote-address":"127.0.0.1:'
    wait_for("the audit line", lambda: audit in a.log())

    a.call("cluster/member/add", {**new, "isLearner": True})
    fourth.spawn("--initial-cluster-state", "existing")
    wait_for("the learner", lambda: listed(fourth)[fourth.peer_url]["clientURLs"] == [fourth.url])
    path = "/v2/members/" + listed(fourth)[fourth.peer_url]["id"]
    assert "learner" in expect(503, fourth.url, "DELETE", path, None, AS_ROOT)["message"]
    expect(201, fourth.url, "PUT", "/v2/keys/through-the-learner", None, AS_ROOT)
    expect(204, a.url, "DELETE", path, None, AS_ROOT)

    for member in (b, c):
        member.kill()
    wait_for("the loss of the leader", lambda: a.request("GET", "/v2/members/leader").status == 503)
    assert a.request("GET", "/v2/members/leader").text == '{"message":"During election"}'
    assert len(listed(a)) == 3


def test_statistics_of_leader_and_followers(cluster):
    def self_stats(member):
        return expect(200, member.url, "GET", "/v2/stats/self")

    def has_traffic(member, direction):
        expect(201, member.url, "POST", "/v2/keys/queue")
        return self_stats(member).get(direction + "BandwidthRate", 0) > 0

    leader_info = expect(200, cluster[0].url, "GET", "/v2/members/leader")
    leader = next(m for m in cluster if m.peer_url == leader_info["peerURLs"][0])
    follower, other = (m for m in cluster if m is not leader)
    assert expect(403, follower.url, "GET", "/v2/stats/leader") == {"message": "not current leader"}
    for member, direction, state in ((leader, "send", "StateLeader"), (follower, "recv", "StateFollower")):
        before = self_stats(member)
        for _ in range(5):
            expect(201, member.url, "POST", "/v2/keys/queue")
        wait_for("a rate", functools.partial(has_traffic, member, direction))
        after = self_stats(member)
        assert list(after)[:6] == ["name", "id", "state", "startTime", "leaderInfo", "recvAppendRequestCnt"], after
        assert (after["name"], after["state"], after["leaderInfo"]["leader"]) == (member.name, state, leader_info["id"]), after
        assert after[direction + "AppendRequestCnt"] >= before[direction + "AppendRequestCnt"] + 6, (before, after)
        assert after["startTime"][:19] <= after["leaderInfo"]["startTime"][:19], after
    wait_for("the rates to end", lambda: "sendPkgRate" not in self_stats(leader))

    def followers():
        return expect(200, leader.url, "GET", "/v2/stats/leader")["followers"]

    wait_for("two pings", lambda: all(f["counts"]["success"] >= 2 for f in followers().values()))
    assert set(followers()) == {self_stats(follower)["id"], self_stats(other)["id"]}
    for latency in (f["latency"] for f in followers().values()):
        assert list(latency) == ["current", "average", "standardDeviation", "minimum", "maximum"]
        assert 0 < latency["minimum"] <= min(latency["current"], latency["average"]), latency
        assert latency["maximum"] >= max(latency["current"], latency["average"], latency["standardDeviation"]), latency

    leader.stop()
    wait_for("another leader", lambda: self_stats(follower)["leaderInfo"]["leader"] not in ("", leader_info["id"]))
    assert self_stats(follower)["leaderInfo"]["startTime"] > after["leaderInfo"]["startTime"]
