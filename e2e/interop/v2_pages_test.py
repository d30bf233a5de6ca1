#!/usr/bin/env python3
"""/v2/members, /v2/machines, /v2/stats and /v2/auth: one member beside etcd 3.5.33, answer by answer; then three members.

FAIRLEAD_BIN has fairlead."""

import base64
import collections
import concurrent.futures
import contextlib
import functools
import http.client
import json
import pathlib
import re
import secrets
import ssl
import tempfile

from pair import etcd35, fairlead_binary, free_ports, run_tests, server, shell, tests_of, wait_for

# isort: split
from members import Member, call

Answer = collections.namedtuple("Answer", "status headers text")
JSON = {"Content-Type": "application/json"}
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
FAST = ("--bcrypt-cost", "4", "--heartbeat-interval", "20", "--election-timeout", "500")
PASSWORD, OTHER_PASSWORD = secrets.token_hex(8), secrets.token_hex(8) + ":é"


def basic(user, password=PASSWORD):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


AS_ROOT = basic("root")


def ask(url, method, path, body=None, headers=None, tls=None):
    address = url.split("//")[1]
    connection = http.client.HTTPSConnection(address, timeout=60, context=tls) if tls else http.client.HTTPConnection(address, timeout=60)
    with contextlib.closing(connection):
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers or {})
        reply = connection.getresponse()
        return Answer(reply.status, {name.lower(): value for name, value in reply.getheaders()}, reply.read().decode())


def expect(status, *request, **more):
    answer = ask(*request, **more)
    assert answer.status == status, (request, answer)
    return json.loads(answer.text) if answer.text.startswith("{") else answer.text


def kv(read=None, write=None):
    return {"kv": {"read": read, "write": write}}


def enable_auth(url):
    expect(201, url, "PUT", "/v2/auth/users/root", {"user": "root", "password": PASSWORD})
    expect(200, url, "PUT", "/v2/auth/enable")


# ---- beside etcd

def comparable(answer, member):
    text = answer.text.replace(str(member.client_port), "CLIENT").replace(str(member.peer_port), "PEER")
    text = re.sub(r'\b[0-9a-f]{12,16}\b', "ID", re.sub(r'([iI]ndex":)\d+', r"\1N", text))
    headers = {name: value if name in ("content-type", "allow", "x-content-type-options") else "" for name, value in answer.headers.items()}
    return answer.status, headers, text


def beside_etcd(script):
    """script(send) runs against both; send() returns the answer, and all of them must be equal."""
    transcripts = []
    for binary in (etcd35(), fairlead_binary()):
        with server(binary, ("--enable-v2=true", *FAST)) as member:
            transcript = []

            def send(*request, member=member, transcript=transcript):
                answer = ask(member.url, *request)
                transcript.append((request[:3], comparable(answer, member)))
                return answer
            script(send)
            transcripts.append(transcript)
    differences = [f"{a[0]}\n  etcd: {a[1]}\n  ours: {b[1]}" for a, b in zip(*transcripts, strict=True) if a[1] != b[1]]
    assert not differences, "\n".join(differences)
    return {answer[0] for _, answer in transcripts[1]}


def test_routes_and_members_as_etcd():
    port, other_port = free_ports(2)

    def script(send):
        for path in ("members", "members/", "members/x", "members/leader/", "machines", "machines/", "stats", "stats/", "stats/self/",
                     "stats/x", "auth", "auth/", "auth/x", "auth/enable/", "auth/users", "auth/users/", "auth/users/a/b",
                     "auth/users/a%2Fb", "auth/users/%2e%2e", "auth/users/a/", "auth/roles", "auth/roles/%2e", "auth/roles/a/b"):
            for method in ("GET", "HEAD", "PUT", "POST", "DELETE", "PATCH"):
                send(method, "/v2/" + path)
        for path in ("stats/self", "stats/leader", "stats/store", "auth/enable", "members/leader"):
            send("POST", "/v2/" + path)
            send("HEAD", "/v2/" + path)
        me = json.loads(send("GET", "/v2/members/leader").text)
        own = "/v2/members/" + me["id"]
        for body in ("", "{", "x", "{x", '{"a" 1}', "{}x", "{}", "null", "[]", "1", '{"peerURLs":[]}', '{"peerURLs":"u"}',
                     '{"peerURLs":[true]}', '{"peerURLs":[null]}', {"peerURLs": ["ftp://127.0.0.1:1"]}, {"peerURLs": ["http://127.0.0.1"]},
                     {"PEERurls": [f"http://127.0.0.1:{port}/p"]}, {"peerURLs": me["peerURLs"]}):
            send("POST", "/v2/members", body, JSON)
        urls = {"peerURLs": [f"http://127.0.0.1:{p}" for p in sorted((port, other_port), reverse=True)]}
        for kind in ("text/plain", "Application/JSON", "Application/JSON ; charset=utf-8"):
            send("PUT", "/v2/members/1234", urls, {"Content-Type": kind})
        for name in ("1234", "00AB", "0", "xyz", "-1", "1" * 17, me["id"]):
            send("DELETE", "/v2/members/" + name)
        send("PUT", own, {"peerURLs": me["peerURLs"]}, JSON)
        send("GET", "/v2/stats/leader")
        send("POST", "/v2/members", urls, JSON)  # last: it takes the quorum
    assert beside_etcd(script) == {200, 201, 204, 400, 404, 405, 409, 415, 500}


def test_users_roles_and_permissions_as_etcd():
    def script(send):
        def user(name, headers=None, **fields):
            send("PUT", "/v2/auth/users/" + name, {"user": name, **fields}, headers)

        def role(name, headers=None, **fields):
            send("PUT", "/v2/auth/roles/" + name, {"role": name, **fields}, headers)

        def look(headers=None):
            for path in ("enable", "users", "roles", "users/ann", "users/bob", "users/root", "roles/app", "roles/root", "roles/guest"):
                send("GET", "/v2/auth/" + path, None, headers)

        look()
        for method in ("PUT", "DELETE"):
            send(method, "/v2/auth/enable")
        for body in ("{", "null", "[]", '{"user":1,"role":1}', '{"user":"y","role":"y"}', '{"USER":"x","Role":"x","more":1} rest',
                     '{"user":"x","role":"x","grant":1}'):
            send("PUT", "/v2/auth/users/x", body)
            send("PUT", "/v2/auth/roles/x", body)
        role("app", permissions=kv(["/b", "/app/*"], ["/app/w*"]))
        for fields in ({}, {"grant": kv(["/b"])}, {"grant": kv(None, ["/app/w*"])}, {"grant": kv(["/<a>"])}, {"revoke": kv(["/none"])},
                       {"grant": kv(["/c"]), "revoke": kv(["/<a>"])}, {"grant": kv(["/d"]), "permissions": kv(["/e"])}):
            role("app", **fields)
        role("empty", grant={})
        role("missing", grant=kv(["/a"]))
        role("root")
        role("root", grant=kv(["/a"]))
        user("ann", password=PASSWORD)
        for fields in ({}, {}, {"grant": ["app", "x"]}, {"grant": ["app"]}, {"revoke": ["x"]}, {"revoke": ["x"]},
                       {"roles": ["x"], "grant": ["x"]}, {"roles": ["x"], "password": PASSWORD}, {"password": "p" * 73}):
            user("ann", **fields)
        user("bob", grant=["app"])
        user("bob", password=OTHER_PASSWORD, roles=["missing", "app"])
        user("root", password=PASSWORD)
        look()
        for _ in range(2):
            send("PUT", "/v2/auth/enable")
        send("PUT", "/v2/auth/enable", None, AS_ROOT)
        look()
        send("GET", "/v2/auth/roles", None, AS_ROOT)
        send("GET", "/v2/auth/roles", None, basic("ann"))
        send("GET", "/v2/members")
        send("DELETE", "/v2/members/1234")
        send("DELETE", "/v2/members/1234", None, AS_ROOT)
        send("PUT", "/v2/keys/app/w", "value=1", FORM)
        role("guest", AS_ROOT, revoke=kv(["/*"], ["/*"]), grant=kv(["/c"]))
        for who in ({}, basic("ann")):
            for path in ("", "/", "/app", "/app/", "/app/w", "/app/?recursive=true", "/c", "/c?recursive=true"):
                send("GET", "/v2/keys" + path, None, who)
            for path in ("/app/w", "/app/x"):
                send("PUT", "/v2/keys" + path, "value=2", FORM | who)
        for who in (basic("bob", OTHER_PASSWORD), basic("bob"), basic("nobody"), {"Authorization": "Basic !"},
                    {"Authorization": "Bearer x"}, {"Authorization": AS_ROOT["Authorization"].replace("Basic", "bASIC")}):
            send("GET", "/v2/keys/c", None, who)
        user("ann", AS_ROOT, password=OTHER_PASSWORD)
        for who in (basic("ann"), basic("ann", OTHER_PASSWORD)):
            send("GET", "/v2/keys/app/w", None, who)
        for path in ("users/root", "roles/root", "enable", "users/root", "users/root", "roles/app", "roles/app"):
            send("DELETE", "/v2/auth/" + path, None, AS_ROOT)
        look()
    assert beside_etcd(script) == {200, 201, 400, 401, 403, 404, 409, 500}


# ---- one member

def test_store_statistics_count_operations():
    with server(fairlead_binary(), FAST) as s:
        for status, method, path in ((201, "PUT", "a?value=1"), (200, "PUT", "a?value=1"), (200, "GET", "a"), (404, "GET", "b"),
                                     (412, "PUT", "a?prevExist=false"), (200, "PUT", "a?prevExist=true&value=1"),
                                     (412, "PUT", "a?prevValue=2"), (200, "DELETE", "a?prevValue=1"), (404, "DELETE", "a"),
                                     (201, "POST", "q?ttl=1")):
            expect(status, s.url, method, "/v2/keys/" + path)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", s.client_port, timeout=60)) as watcher:
            watcher.request("GET", "/v2/keys/never?wait=true")
            waiting = watcher.getresponse()
            wait_for(lambda: expect(200, s.url, "GET", "/v2/stats/store")["expireCount"], what="the expiry")
            assert waiting.status == 200
            assert ask(s.url, "GET", "/v2/stats/store").text == (
                '{"getsSuccess":1,"getsFail":1,"setsSuccess":2,"setsFail":0,"deleteSuccess":0,"deleteFail":1,"updateSuccess":1,'
                '"updateFail":0,"createSuccess":1,"createFail":1,"compareAndSwapSuccess":0,"compareAndSwapFail":1,'
                '"compareAndDeleteSuccess":1,"compareAndDeleteFail":0,"expireCount":1,"watchers":1}')


def test_v3_authentication_keeps_the_members():
    with server(fairlead_binary(), ("--enable-v2=true", *FAST)) as s:
        call(s.url, "auth/user/add", {"name": "root", "password": PASSWORD})
        call(s.url, "auth/user/grant", {"user": "root", "role": "root"})
        call(s.url, "auth/enable")
        new = {"peerURLs": [f"http://127.0.0.1:{free_ports(1)[0]}"]}
        assert "through the v3 API" in expect(403, s.url, "POST", "/v2/members", new, JSON)["message"]
        enable_auth(s.url)
        expect(403, s.url, "POST", "/v2/members", new, JSON | AS_ROOT)
        assert len(expect(200, s.url, "GET", "/v2/members")["members"]) == 1


def test_a_certificate_names_the_user():
    with tempfile.TemporaryDirectory(prefix="v2-pki-") as pki:
        shell('. "$root/e2e/interop/pki.sh"; make_ca ca; make_cert server ca server IP:127.0.0.1;'
              'for name in root ann nobody; do make_cert $name ca $name ""; done', pki=pki)
        flags = ("--cert-file", f"{pki}/server.crt", "--key-file", f"{pki}/server.key", "--trusted-ca-file", f"{pki}/ca.crt")

        def shown(name):
            context = ssl.create_default_context(cafile=f"{pki}/ca.crt")
            context.load_cert_chain(f"{pki}/{name}.crt", f"{pki}/{name}.key")
            return context

        with server(fairlead_binary(), (*flags, "--client-cert-auth", *FAST), split_tls=True) as s:
            url = f"https://127.0.0.1:{s.tls_port}"
            expect(201, s.url, "PUT", "/v2/auth/roles/guest", {"role": "guest", "permissions": kv(["/open"])})
            expect(201, s.url, "PUT", "/v2/auth/roles/app", {"role": "app", "permissions": kv(["/app"])})
            expect(200, s.url, "PUT", "/v2/auth/users/ann", {"user": "ann", "password": PASSWORD, "roles": ["app"]})
            enable_auth(s.url)
            for name, statuses in {"root": (404, 404, 200), "ann": (401, 404, 401), "nobody": (404, 401, 401)}.items():
                for status, path in zip(statuses, ("keys/open", "keys/app", "auth/users"), strict=True):
                    expect(status, url, "GET", "/v2/" + path, tls=shown(name))
            expect(401, url, "GET", "/v2/auth/users", None, basic("ann"), tls=shown("root"))


# ---- three members

@contextlib.contextmanager
def three():
    """(members, a fourth that is not started, start(member, *flags))"""
    with tempfile.TemporaryDirectory(prefix="v2-pages-") as work, contextlib.ExitStack() as stack:
        everyone = [Member(pathlib.Path(work), f"m{i}", *free_ports(2)) for i in range(4)]

        def start(member, *flags):
            known = everyone if member is everyone[3] else everyone[:3]
            stack.callback(member.close)
            member.start(pathlib.Path(fairlead_binary()), ",".join(f"{m.name}={m.peer_url}" for m in known),
                         (*FAST, "--strict-reconfig-check=false", *flags))
        for member in everyone[:3]:
            start(member)
        yield [member.ready() for member in everyone[:3]], everyone[3], start


def listed(member):
    return {m["peerURLs"][0]: m for m in expect(200, member.url, "GET", "/v2/members")["members"]}


def test_concurrent_changes_of_a_role_are_all_kept():
    with three() as (members, _, start), concurrent.futures.ThreadPoolExecutor(12) as pool:
        expect(201, members[0].url, "PUT", "/v2/auth/roles/app", {"role": "app"})
        expect(200, members[1].url, "PUT", "/v2/auth/users/ann", {"user": "ann", "password": PASSWORD, "roles": ["app"]})
        enable_auth(members[2].url)

        def change(i, verb):
            url, key = members[i % 3].url, f"/k{i:02}"
            expect(200, url, "PUT", "/v2/auth/roles/app", {"role": "app", verb: kv([key])}, AS_ROOT)
            if verb == "grant":  # holds on every member at once, a revocation on the one that answered
                expect(404, members[(i + 1) % 3].url, "GET", "/v2/keys" + key, None, basic("ann"))
            else:
                expect(401, url, "GET", "/v2/keys" + key, None, basic("ann"))
        list(pool.map(change, range(36), ["grant"] * 36))
        list(pool.map(change, range(18), ["revoke"] * 18))
        wait_for(lambda: '"updated a v2 role"' in members[0].log() and '"by-user":"root"' in members[0].log(), what="the audit line")

        members[0].end(kill=True)
        start(members[0])
        members[0].ready()
        kept = expect(200, members[0].url, "GET", "/v2/auth/roles/app", None, AS_ROOT)
        assert kept["permissions"] == kv([f"/k{i}" for i in range(18, 36)], []), kept
        for who in ({}, basic(""), basic("ann/../root")):
            expect(401, members[0].url, "GET", "/v2/auth/roles/app", None, who)
        assert not any(PASSWORD in member.log() or "$2a$" in member.log() for member in members)


def test_members_come_and_go():
    with three() as (members, fourth, start):
        a, b, c = members
        wait_for(lambda: ask(a.url, "GET", "/v2/machines").text == ", ".join(sorted(m.url for m in members)), what="all client URLs")
        enable_auth(a.url)
        new = {"peerURLs": [fourth.peer_url]}
        expect(401, b.url, "POST", "/v2/members", new, JSON)
        added = expect(201, b.url, "POST", "/v2/members", new, JSON | AS_ROOT)
        assert added == listed(b)[fourth.peer_url] == {"id": added["id"], "name": "", "peerURLs": [fourth.peer_url], "clientURLs": []}
        path = "/v2/members/" + added["id"]
        expect(409, c.url, "PUT", path, {"peerURLs": [a.peer_url]}, JSON | AS_ROOT)
        moved = f"http://127.0.0.1:{free_ports(1)[0]}"
        expect(204, c.url, "PUT", path, {"peerURLs": [moved]}, JSON | AS_ROOT)
        assert listed(c)[moved]["id"] == added["id"]
        expect(204, a.url, "DELETE", path, None, AS_ROOT)
        assert expect(410, b.url, "DELETE", path, None, AS_ROOT) == {"message": "Member permanently removed: " + added["id"]}
        audit = f'"change":"remove","member-id":"{added["id"]}","peer-urls":"","by-user":"root","remote-address":"127.0.0.1:'
        wait_for(lambda: audit in a.log(), what="the audit line")

        call(a.url, "cluster/member/add", {**new, "isLearner": True})
        start(fourth, "--initial-cluster-state", "existing")
        wait_for(lambda: listed(fourth)[fourth.peer_url]["clientURLs"] == [fourth.url], what="the learner")
        path = "/v2/members/" + listed(fourth)[fourth.peer_url]["id"]
        assert "learner" in expect(503, fourth.url, "DELETE", path, None, AS_ROOT)["message"]
        expect(201, fourth.url, "PUT", "/v2/keys/through-the-learner", None, AS_ROOT)
        expect(204, a.url, "DELETE", path, None, AS_ROOT)

        for member in (b, c):
            member.end(kill=True)
        wait_for(lambda: ask(a.url, "GET", "/v2/members/leader")[::2] == (503, '{"message":"During election"}'), what="no leader")
        assert len(listed(a)) == 3


def test_statistics_of_leader_and_followers():
    def own(member):
        return expect(200, member.url, "GET", "/v2/stats/self")

    def busy(member, direction):
        expect(201, member.url, "POST", "/v2/keys/queue")
        return own(member).get(direction + "BandwidthRate", 0) > 0

    with three() as (members, _, _):
        named = expect(200, members[0].url, "GET", "/v2/members/leader")
        leader = next(m for m in members if m.peer_url == named["peerURLs"][0])
        follower, other = (m for m in members if m is not leader)
        assert expect(403, follower.url, "GET", "/v2/stats/leader") == {"message": "not current leader"}
        for member, direction, state in ((leader, "send", "StateLeader"), (follower, "recv", "StateFollower")):
            before = own(member)
            for _ in range(5):
                expect(201, member.url, "POST", "/v2/keys/queue")
            wait_for(functools.partial(busy, member, direction), what="a rate")
            after = own(member)
            assert list(after)[:6] == ["name", "id", "state", "startTime", "leaderInfo", "recvAppendRequestCnt"], after
            assert (after["name"], after["state"], after["leaderInfo"]["leader"]) == (member.name, state, named["id"]), after
            assert after[direction + "AppendRequestCnt"] >= before[direction + "AppendRequestCnt"] + 6, (before, after)
            assert after["startTime"][:19] <= after["leaderInfo"]["startTime"][:19], after
        wait_for(lambda: "sendPkgRate" not in own(leader), what="the rates to end")

        def followers():
            return expect(200, leader.url, "GET", "/v2/stats/leader")["followers"]
        wait_for(lambda: all(f["counts"]["success"] >= 2 for f in followers().values()), what="two pings")
        assert set(followers()) == {own(follower)["id"], own(other)["id"]}
        for latency in (f["latency"] for f in followers().values()):
            assert list(latency) == ["current", "average", "standardDeviation", "minimum", "maximum"]
            assert 0 < latency["minimum"] <= min(latency["current"], latency["average"]), latency
            assert latency["maximum"] >= max(latency["current"], latency["average"], latency["standardDeviation"]), latency

        leader.end()
        wait_for(lambda: own(follower)["leaderInfo"]["leader"] not in ("", named["id"]), what="another leader")
        assert own(follower)["leaderInfo"]["startTime"] > after["leaderInfo"]["startTime"]


if __name__ == "__main__":
    run_tests(tests_of(globals()))
