#!/usr/bin/env python3
"""fairleadctl's backups: saved to, found in, checked, pruned in and restored from a bucket of a server that speaks S3 and checks
signatures, and a folder; and what a bad day does to them.

ETCD_BIN has etcdctl, FAIRLEAD_BIN has fairlead and fairleadctl, VERSITYGW_BIN has versitygw. Needs faketime, openssl. Root, for the
disk that is full."""

import contextlib
import functools
import gzip
import http.client
import http.server
import json
import os
import pathlib
import re
import secrets
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

from doctor_test import CTL, ENV
from pair import Server, etcd_binary, fairlead_binary, free_port, run_tests, tests_of, wait_for

GATEWAY = os.path.join(os.environ["VERSITYGW_BIN"], "versitygw")
CLEAN = {k: v for k, v in ENV.items() if not k.startswith("AWS_") and not k.lower().endswith("_proxy")}
PATIENT = ("--command-timeout", "60s")  # megabytes on a busy machine
EXIT_CODES = {"Unreachable": 2, "WrongKey": 3, "Damaged": 3, "ClusterUnavailable": 5, "AccessDenied": 6, "StoreFull": 6, "DiskFull": 6,
              "InvalidArgument": 128}
IN_OWN_SPACE = "BACKUP_TEST_MOUNTS"
ID = "20\\d{6}T\\d{6}Z-r\\d+"


class Bucket:
    """A server with one bucket, and the variables that lead a client to it."""

    def __init__(self, work, *flags, scheme="http"):
        self.root = pathlib.Path(work, "s3")
        (self.root / "backups").mkdir(parents=True)
        self.port, access, secret = free_port(), "A" + secrets.token_hex(8), secrets.token_hex(16)
        self.url = f"{scheme}://127.0.0.1:{self.port}"
        self.env = {**CLEAN, "AWS_ACCESS_KEY_ID": access, "AWS_SECRET_ACCESS_KEY": secret, "AWS_ENDPOINT_URL": self.url}
        self.log = open(os.path.join(work, "s3.log"), "w")  # noqa: SIM115 closed by stop()
        self.process = subprocess.Popen(
            [GATEWAY, "--port", f"127.0.0.1:{self.port}", *flags, "posix", str(self.root)], stdin=subprocess.DEVNULL, stdout=self.log,
            stderr=self.log, env={**CLEAN, "ROOT_ACCESS_KEY": access, "ROOT_SECRET_KEY": secret})
        wait_for(lambda: socket.create_connection(("127.0.0.1", self.port), 1).close() is None, 30, "the S3 server")

    def files(self):
        """Objects, without what the server keeps for itself."""
        every = (self.root / "backups").rglob("*")
        return sorted(str(f.relative_to(self.root / "backups")) for f in every if f.is_file() and ".sgwtmp" not in f.parts)

    def stop(self):
        self.process.terminate()
        self.process.wait(30)
        self.log.close()


@contextlib.contextmanager
def folder():
    work = tempfile.mkdtemp(prefix="interop-backup-")
    try:
        yield work
    finally:
        shutil.rmtree(work, ignore_errors=True)


@contextlib.contextmanager
def bucket(*flags, scheme="http"):
    with folder() as work:
        b = Bucket(work, *flags, scheme=scheme)
        try:
            yield b, work
        finally:
            b.stop()


@contextlib.contextmanager
def member(work):
    os.makedirs(work, exist_ok=True)
    s = Server(fairlead_binary(), work)
    try:
        yield s.ready()
    finally:
        s.stop()


@functools.cache
def source():
    """One member for all tests, with 10 MB that no compression shrinks much: more than one part of an upload."""
    work = tempfile.mkdtemp(prefix="interop-backup-")
    s = Server(fairlead_binary(), work).ready()
    for i in range(20):
        subprocess.run([CTL, *PATIENT, "--endpoints", s.url, "put", f"big{i:02}"], input=secrets.token_hex(500_000), text=True,
                       check=True, capture_output=True, env=CLEAN, timeout=60)
    return s, work


def tool(*words, env=CLEAN, wrapper=(), timeout=120):
    return subprocess.run([*wrapper, CTL, *PATIENT, *words], capture_output=True, text=True, timeout=timeout, env=env)


def save(to, *words, env=CLEAN, server=None, **more):
    return tool("--endpoints", (server or source()[0]).url, "snapshot", "save", "--to", to, *words, env=env, **more)


def good(done):
    assert done.returncode == 0, done
    return done


def refused(done, result, reason, *words):
    """The command failed, and people and programs are told why."""
    assert done.returncode == EXIT_CODES.get(reason, 1), done
    told = json.loads(pathlib.Path(result).read_text())
    assert told["reason"] == reason, (told, done)
    assert os.path.getsize(result) <= 4096
    for word in words:
        assert re.search(word, done.stderr), (word, done)
    return done


def content(url):
    return good(tool("--endpoints", url, "get", "--prefix", "", "-w", "json")).stdout.split('"kvs"')[1]


def hash_kv(url, revision):
    answer = json.loads(good(tool("--endpoints", url, "endpoint", "hashkv", "--rev", str(revision), "-w", "json")).stdout)
    return answer[0]["HashKV"]["hash"], answer[0]["HashKV"]["compact_revision"]


def serves_the_same(data_parent):
    """The member whose data directory is `data` in this folder has what the source has."""
    revision = json.loads(good(tool("--endpoints", source()[0].url, "get", "x", "-w", "json")).stdout)["header"]["revision"]
    with member(data_parent) as s:
        assert content(s.url) == content(source()[0].url)
        assert hash_kv(s.url, revision) == hash_kv(source()[0].url, revision)


def test_a_backup_in_a_bucket_comes_back():
    with bucket() as (b, work):
        key = f"{work}/key"
        pathlib.Path(key).write_text(secrets.token_hex(32) + "\n")
        result = f"{work}/result"
        words = ("--name", "prod", "--encryption-key-file", key, "--result-file", result)
        for _ in range(2):  # doing everything twice
            done = good(save("s3://backups/nightly", *words, env=b.env))
            told = json.loads(pathlib.Path(result).read_text())
            assert re.fullmatch(f"s3://backups/nightly/prod/{ID}\\.db\\.zst\\.enc", told["location"]), told
            assert told["location"] in done.stdout and told["name"] == "prod" and told["serverVersion"].startswith("3."), (told, done)
            assert told["object"]["bytes"] > 8 << 20  # it had parts
            good(tool("--endpoints", source()[0].url, "put", "again", "x"))
        assert len(b.files()) == 4, b.files()
        listed = json.loads(good(tool("snapshot", "list", "s3://backups/nightly", "-w", "json", env=b.env)).stdout)["backups"]
        assert [x["revision"] for x in listed] == sorted(x["revision"] for x in listed) and len(listed) == 2
        for form in ("simple", "fields", "table"):
            assert "prod" in good(tool("snapshot", "list", "s3://backups", "-w", form, env=b.env)).stdout

        good(save("s3://backups/nightly", *words, env=b.env))  # with all that was put since
        for url in ("s3://backups/nightly", "s3://backups/nightly/prod", listed[0]["location"]):
            assert "is whole" in good(tool("snapshot", "verify", url, "--encryption-key-file", key, env=b.env)).stdout
        for n in range(2):
            data = f"{work}/new{n}"
            restore = ("snapshot", "restore", "s3://backups/nightly", "--backup-name", "prod", "--encryption-key-file", key,
                       "--data-dir", f"{data}/data")
            good(tool(*restore, env=b.env))
            assert os.listdir(data) == ["data"], os.listdir(data)
            again = tool(*restore, env=b.env)
            assert again.returncode == 1 and "not empty" in again.stderr, again
        # A second restore of one backup is as good as the first.
        shutil.rmtree(f"{work}/new0")
        serves_the_same(f"{work}/new1")


def test_a_folder_is_a_store_too():
    with folder() as work:
        good(save(f"{work}/store"))
        good(save(f"file://{work}/store", "--name", "other"))
        listed = json.loads(good(tool("snapshot", "list", f"{work}/store", "-w", "json")).stdout)["backups"]
        assert {x["name"] for x in listed} == {listed[0]["clusterID"], "other"}, listed
        ambiguous = tool("snapshot", "restore", f"{work}/store", "--data-dir", f"{work}/new/data")
        assert ambiguous.returncode == 128 and "other" in ambiguous.stderr and not os.path.exists(f"{work}/new/data"), ambiguous
        restore = ("snapshot", "restore", f"{work}/store/other", "--name", "default", "--data-dir", f"{work}/new/data")
        os.makedirs(f"{work}/new/data.part/half")  # of a restore that was killed
        for name in ("data.snapshot", "data.snapshot.123.part"):
            pathlib.Path(work, "new", name).write_text("half")
        good(tool(*restore))
        assert os.listdir(f"{work}/new") == ["data"], os.listdir(f"{work}/new")
        serves_the_same(f"{work}/new")
        assert "nothing is restored" in good(tool(*restore, "--skip-existing")).stderr
        good(tool(*restore[:-1], f"{work}/split/data", "--wal-dir", f"{work}/split/wal", "--bump-revision", "1000", "--mark-compacted"))
        assert sorted(os.listdir(f"{work}/split")) == ["data", "wal"]


def test_a_volume_with_a_folder_of_others():
    """As a Job sees it: its user owns the volume, and root owns lost+found."""
    user = ("setpriv", "--reuid=65532", "--regid=65532", "--clear-groups")
    with folder() as work:
        os.chmod(work, 0o755)
        volume = f"{work}/volume"
        os.makedirs(f"{volume}/lost+found", 0o700)
        os.chown(volume, 65532, 65532)
        good(save(volume, "--name", "prod", wrapper=user))
        assert "prod" in good(tool("snapshot", "list", volume, wrapper=user)).stdout
        good(tool("snapshot", "prune", volume, "--name", "prod", "--keep-last", "1", wrapper=user))
        r = f"{work}/result"
        pathlib.Path(r).touch()
        os.chmod(r, 0o666)
        refused(tool("snapshot", "list", f"{volume}/lost+found", "--result-file", r, wrapper=user), r, "AccessDenied")


def test_snapshots_of_other_tools_restore():
    with bucket() as (b, work):
        plain = f"{work}/etcdctl.db"
        subprocess.run([etcd_binary("etcdctl"), "--endpoints", source()[0].url, "snapshot", "save", plain], check=True, capture_output=True,
                       env=CLEAN, timeout=60)
        data = pathlib.Path(plain).read_bytes()
        store = b.root / "backups/v2/Full-00000000-00002088-1518427675.gz"
        url = f"s3://backups/v2/{store.name}"
        store.parent.mkdir()
        store.write_bytes(gzip.compress(data, 1))
        shutil.copy(store, f"{work}/etcdctl.db.gz")
        for n, (file, env) in enumerate([(plain, CLEAN), (f"{work}/etcdctl.db.gz", CLEAN), (url, b.env)]):
            good(tool("snapshot", "restore", file, "--data-dir", f"{work}/new{n}/data", env=env))
        serves_the_same(f"{work}/new2")
        store.write_bytes(store.read_bytes()[:-1000])
        cut = tool("snapshot", "restore", url, "--data-dir", f"{work}/cut/data", env=b.env)
        assert cut.returncode != 0 and os.listdir(f"{work}/cut") == [], (cut, os.listdir(f"{work}/cut"))


def test_what_a_store_refuses_is_told_with_its_reason():
    with bucket() as (b, work):
        r = f"{work}/result"
        to = ("s3://backups/a", "--result-file", r)
        wrong = {**b.env, "AWS_SECRET_ACCESS_KEY": "0" * 32}
        refused(save(*to, env=wrong), r, "AccessDenied", "AWS_SECRET_ACCESS_KEY")
        refused(save(*to, env={k: v for k, v in b.env.items() if k != "AWS_ACCESS_KEY_ID"}), r, "AccessDenied", "AWS_ACCESS_KEY_ID")
        refused(save("s3://nowhere/a", "--result-file", r, env=b.env), r, "NoSuchBucket", "no bucket nowhere")
        late = ("faketime", "-f", "-20m")
        refused(tool("snapshot", "verify", *to, env=b.env, wrapper=late), r, "ClockSkewed", r"here it is 20\S+Z, there 20\S+Z")
        dead = {**b.env, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{free_port()}"}
        refused(tool("snapshot", "verify", *to, env=dead), r, "Unreachable", "AWS_ENDPOINT_URL")
        proxied = {**b.env, "http_proxy": dead["AWS_ENDPOINT_URL"]}
        refused(tool("snapshot", "verify", *to, env=proxied), r, "Unreachable", "proxies")
        good(tool("snapshot", "list", "s3://backups", env={**proxied, "no_proxy": "127.0.0.1"}))
        refused(tool("snapshot", "verify", *to, env=b.env), r, "NotFound", "snapshot list")
        nobody = ("--endpoints", f"http://127.0.0.1:{free_port()}", "--command-timeout", "1s")

        def says_why() -> bool:  # the tool looks for the cause for one second only
            refused(tool(*nobody, "snapshot", "save", "--to", *to, env=b.env), r, "ClusterUnavailable")
            return "no server listens there" in json.loads(pathlib.Path(r).read_text())["message"]

        wait_for(says_why, 60, "the cause")
        assert b.files() == []


def test_an_authority_of_ones_own():
    with folder() as tls:
        make = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", "-subj",
                "/CN=s3", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", f"{tls}/key.pem", "-out", f"{tls}/ca.pem"]
        subprocess.run(make, check=True, capture_output=True, timeout=60)
        with bucket("--cert", f"{tls}/ca.pem", "--key", f"{tls}/key.pem", scheme="https") as (b, work):
            r = f"{work}/result"
            refused(save("s3://backups/a", "--result-file", r, env=b.env), r, "UntrustedCertificate", "AWS_CA_BUNDLE")
            good(save("s3://backups/a", env={**b.env, "AWS_CA_BUNDLE": f"{tls}/ca.pem"}))
            good(tool("snapshot", "verify", "s3://backups/a", "--s3-ca-file", f"{tls}/ca.pem", env=b.env))


class Cutter:
    """A way to the server on which each connection breaks after so many bytes from the client, `cuts` times in all."""

    def __init__(self, port, after, cuts):
        self.target, self.after, self.cuts = port, after, cuts
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                server = socket.create_connection(("127.0.0.1", self.target))
                threading.Thread(target=self.copy, args=(server, client, False), daemon=True).start()
                threading.Thread(target=self.copy, args=(client, server, True), daemon=True).start()

    def copy(self, a, b, counted):
        passed = 0
        with contextlib.suppress(OSError):
            while data := a.recv(65536):
                passed += len(data)
                if counted and passed > self.after and self.cuts > 0:
                    self.cuts -= 1
                    return self.reset(a, b)
                b.sendall(data)
            b.shutdown(socket.SHUT_WR)
        return None

    @staticmethod
    def reset(*sockets):
        """After a mere end the client may go on sending, and notices by its deadline."""
        for s in sockets:
            with contextlib.suppress(OSError):
                s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                s.shutdown(socket.SHUT_RD)
                s.close()


class Moody(http.server.ThreadingHTTPServer):
    """A way to the server on which `mood` looks at each request: it returns an error to answer with, "lost" to have the request served
    and its answer lost, or None. It serves as a proxy too."""

    def __init__(self, port, mood):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                # First: to close with unread bytes resets the connection, and the answer may be lost.
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                mine = mood(self)
                if isinstance(mine, tuple):
                    return self.answer(mine[0], {}, f"<Error><Code>{mine[1]}</Code></Error>".encode())
                server = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
                server.request(self.command, re.sub("^http://[^/]*", "", self.path), body,
                               dict(self.headers.items()))  # signed with this Host
                reply = server.getresponse()
                content = reply.read()
                server.close()
                return self.connection.shutdown(socket.SHUT_RDWR) if mine == "lost" else self.answer(reply.status, reply.headers, content)

            do_PUT = do_POST = do_DELETE = do_GET

            def answer(self, status, headers, body):
                self.send_response(status)
                for name, value in headers.items():
                    if name.lower() not in ("content-length", "connection", "date", "server"):
                        self.send_header(name, value)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)
                self.close_connection = True

            def log_message(self, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


Request = http.server.BaseHTTPRequestHandler
Answer = tuple[int, str] | str | None


@contextlib.contextmanager
def through(b: Bucket, mood: Callable[[Request], Answer]) -> Iterator[dict[str, str]]:
    """The variables that lead to the bucket by way of `mood`."""
    with Moody(b.port, mood) as moody:
        try:
            yield {**b.env, "AWS_ENDPOINT_URL": moody.url}
        finally:
            moody.shutdown()


def test_a_slow_store_that_refuses_checksum_headers() -> None:
    slow = []

    def mood(request: Request) -> Answer:
        if re.search("x-amz-(sdk-)?checksum|x-amz-trailer|aws-chunked|STREAMING-", str(request.headers), re.I):
            return 400, "InvalidArgument"
        if "partNumber=1&" in request.path:
            slow.append(request.path)
            time.sleep(12)  # longer than the member's connection goes without a ping
        return None

    with bucket() as (b, _), through(b, mood) as env:
        good(save("s3://backups/a", env=env))
        assert slow
        good(tool("snapshot", "verify", "s3://backups/a", env=env))


def test_the_store_is_asked_through_a_proxy_and_members_are_not() -> None:
    seen = []
    with bucket() as (b, _), through(b, lambda request: seen.append(request.path)) as env:
        proxy = env["AWS_ENDPOINT_URL"]  # it refuses CONNECT, which gRPC would send
        hidden = f"http://127.0.0.1:{free_port()}"
        good(save("s3://backups/a", env={**env, "AWS_ENDPOINT_URL": hidden, "http_proxy": proxy, "https_proxy": proxy,
                                         "no_grpc_proxy": ".svc"}))
        assert seen and all(path.startswith(hidden + "/backups") for path in seen), seen
        assert len(b.files()) == 2


def test_faults_that_pass_have_a_code_to_try_again() -> None:
    with bucket() as (b, work):
        r = f"{work}/result"
        for answer in ((400, "RequestTimeout"), (200, "InternalError")):
            with through(b, lambda _, answer=answer: answer) as env:
                refused(save("s3://backups/a", "--result-file", r, env=env), r, "Unreachable", answer[1])


def test_a_store_with_moods():
    """One that does not know If-None-Match, is busy now and then, and loses the answers to what it has done."""
    with bucket() as (b, _):
        seen = []

        def mood(request):
            word = request.command + re.sub("=[^&]*", "", request.path)  # which kind of call
            if "If-None-Match" in request.headers:
                return 501, "NotImplemented"
            seen.append(word)
            if request.command != "GET" and seen.count(word) == 1:
                return "lost"
            return (503, "SlowDown") if len(seen) % 3 == 0 else None

        moody = Moody(b.port, mood)
        env = {**b.env, "AWS_ENDPOINT_URL": moody.url}
        good(save("s3://backups/a", "--name", "prod", env=env))
        good(tool("snapshot", "verify", "s3://backups/a", env=env))
        moody.shutdown()
        moody.server_close()
        assert len(b.files()) == 2, b.files()


def test_a_connection_that_breaks_in_an_upload():
    with bucket() as (b, work):
        once = Cutter(b.port, 3 << 20, 2)
        good(save("s3://backups/a", env={**b.env, "AWS_ENDPOINT_URL": once.url}))
        assert once.cuts == 0
        good(tool("snapshot", "verify", "s3://backups/a", env=b.env))

        ever, r = Cutter(b.port, 3 << 20, 10**6), f"{work}/result"
        refused(save("s3://backups/b", "--result-file", r, env={**b.env, "AWS_ENDPOINT_URL": ever.url}), r, "Unreachable")
        assert len(b.files()) == 2, b.files()
        for c in (once, ever):
            c.listener.close()


def test_a_killed_save_is_no_backup():
    with bucket() as (b, _):
        slow = Cutter(b.port, 3 << 20, 10**6)  # it tries again and again
        process = subprocess.Popen([CTL, "--endpoints", source()[0].url, "snapshot", "save", "--to", "s3://backups/a", "--name", "prod"],
                                   env={**b.env, "AWS_ENDPOINT_URL": slow.url}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for(lambda: slow.cuts < 10**6, 60, "the first cut")
        process.kill()
        process.wait()
        slow.listener.close()
        assert json.loads(good(tool("snapshot", "list", "s3://backups/a", "-w", "json", env=b.env)).stdout) == {"backups": []}
        prune = ("snapshot", "prune", "s3://backups/a", "--name", "prod", "--keep-last", "1")
        assert good(tool(*prune, env=b.env)).stdout == ""  # it may still be at work
        good(save("s3://backups/a", "--name", "prod", env=b.env))
        (left,) = (f for f in (b.root / "backups/.sgwtmp/multipart").glob("*/*") if f.is_dir())
        os.utime(left, (0, 0))
        assert "no backup" in good(tool(*prune, env=b.env)).stdout and not left.exists()
        good(tool("snapshot", "verify", "s3://backups/a", env=b.env))


def test_a_full_store():
    with folder() as work:
        small = f"{work}/small"
        os.mkdir(small)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=5m", "none", small], check=True)
        try:
            r = f"{work}/result"
            refused(save(f"{small}/a", "--result-file", r), r, "StoreFull", "[Pp]rune")
            assert not [f for f in pathlib.Path(small).rglob("*") if f.is_file()]
            b = Bucket(small)
            try:
                done = refused(save("s3://backups/a", "--result-file", r, env=b.env), r, "StoreFull")
                assert b.files() == [], (done, b.files())
            finally:
                b.stop()
        finally:
            subprocess.run(["umount", "-l", small], check=True)


def test_damage_and_wrong_keys_are_found_before_anything_is_written():
    with bucket() as (b, work):
        keys = [f"{work}/key{n}" for n in range(2)]
        for key in keys:
            pathlib.Path(key).write_bytes(secrets.token_bytes(32))
        for name in ("prod", "test"):
            good(save("s3://backups", "--name", name, "--encryption-key-file", keys[0], env=b.env))
        prod, other = (b.root / "backups" / f for f in b.files() if f.endswith(".enc"))
        r, data = f"{work}/result", f"{work}/new/data"

        def restore(key):
            done = tool("snapshot", "restore", "s3://backups/prod", "--data-dir", data, "--encryption-key-file", key, "--result-file", r,
                        env=b.env)
            if done.returncode:
                assert not os.path.exists(data) and not os.path.exists(data + ".snapshot"), os.listdir(f"{work}/new")
            return done

        refused(restore(keys[1]), r, "WrongKey", "--encryption-key-file")
        whole = prod.read_bytes()
        for bad in (whole[:5000] + bytes([whole[5000] ^ 1]) + whole[5001:], other.read_bytes()):
            with prod.open("r+b") as file:
                file.write(bad)
                file.truncate(len(bad))
            refused(restore(keys[0]), r, "Damaged" if len(bad) == len(whole) else "NotFound")
        with prod.open("r+b") as file:
            file.write(whole[:1000])
            file.truncate(1000)
        assert "damaged" in good(tool("snapshot", "list", "s3://backups/prod", env=b.env)).stdout
        refused(restore(keys[0]), r, "NotFound")
        with prod.open("r+b") as file:
            file.write(whole)
        good(restore(keys[0]))


def test_pruning_keeps_what_the_rules_say_and_the_newest():
    with bucket() as (b, _):
        for _ in range(3):
            good(save("s3://backups", "--name", "prod", env=b.env))
            good(tool("--endpoints", source()[0].url, "put", "again", "x"))
        prune = ("snapshot", "prune", "s3://backups", "--name", "prod")
        before = sorted(b.files(), key=lambda name: int(re.search(r"-r(\d+)", name)[1]))
        for name in before[1::2]:  # as if all were of one second: then the revision tells which is newer
            manifest = b.root / "backups" / name
            manifest.write_text(re.sub(r"\d{4}-\d\d-\d\dT[0-9:]{8}Z", "2026-01-01T00:00:00Z", manifest.read_text()))
        assert tool(*prune, env=b.env).returncode == 128  # without a rule
        dry = good(tool(*prune, "--keep-last", "2", "--dry-run", env=b.env))
        assert dry.stdout.count("would remove") == 1 and b.files() == sorted(before), dry
        for _ in range(2):
            good(tool(*prune, "--keep-last", "2", env=b.env))
            assert b.files() == sorted(before[2:])
        good(tool(*prune, "--keep-within", "1ns", "--keep-daily", "1", env=b.env))
        assert b.files() == before[4:]
        good(tool("snapshot", "verify", "s3://backups/prod", env=b.env))


def test_a_restore_does_not_remove_its_source() -> None:
    for scheme, name in (("", "data.part"), ("file://", "data.part/etcd.db")):
        with tempfile.TemporaryDirectory() as work:
            file = pathlib.Path(work, name)
            file.parent.mkdir(exist_ok=True)
            file.write_text("the only copy")
            done = tool("snapshot", "restore", f"{scheme}{file}", "--data-dir", f"{work}/data", "--skip-existing")
            assert file.exists() and done.returncode != 0 and "for itself" in done.stderr, done


def main(module: dict[str, object]) -> None:
    if IN_OWN_SPACE not in os.environ:  # the small disk is nobody else's business
        os.environ[IN_OWN_SPACE] = "1"
        os.execvp("unshare", ["unshare", "--mount", sys.executable, "-B", *sys.argv])
    try:
        run_tests(tests_of(module))
    finally:
        if source.cache_info().currsize:
            source()[0].stop()
            shutil.rmtree(source()[1], ignore_errors=True)


if __name__ == "__main__":
    main(globals())
