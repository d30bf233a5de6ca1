"""Runs the client program $CLIENT_COMMAND against $CLIENT_SERVER, which is Fairlead or etcd. `./dev test clients` sets both.

The test starts a cluster of three, and a single member that requires client certificates. The program gets these variables:

    CLIENT_ENDPOINTS      host:port,host:port,host:port of the cluster, without TLS
    CLIENT_TLS_ENDPOINT   host:port of the single member
    CLIENT_PKI            a directory with ca.crt; alice.crt, alice.key and alice.pk8 (a trusted client); other.crt (an untrusted CA);
                          stranger.crt, stranger.key and stranger.pk8 (a client of that CA)
    CLIENT_CONTROL        http://host:port; each request is a POST without a body, and returns when the action is complete:
        /mark             records the number of watchers on each member
        /kill-watched     kills (SIGKILL) the one member that has more watchers than recorded, and returns its host:port
        /restart          starts the killed members and waits until they are healthy

The program prints `ok    CASE` or `FAIL  CASE: reason` for each case, and must run all cases in REQUIRED.
"""

import contextlib
import functools
import http.server
import json
import os
import re
import shutil
import subprocess
import threading

import pytest
from harness import Certificate, Cluster, Member, Process, programs, unb64, wait_for
from local_mode import LocalMode

REQUIRED = ["kv", "txn", "watch", "watch resume", "lease", "lock", "election", "auth", "tls"]
PROGRAM_SECONDS = 900


@contextlib.contextmanager
def control(cluster):
    """Serves CLIENT_CONTROL and yields its URL."""
    lock, marked = threading.Lock(), {}

    def watchers():
        return {member: member.metrics().get("etcd_debugging_mvcc_watcher_total", 0) for member in cluster.running()}

    def mark():
        nonlocal marked
        marked = watchers()
        return str(marked)

    def kill_watched():
        def newly_watched():
            found = [member for member, count in watchers().items() if count > marked.get(member, 0)]
            return len(found) == 1 and found[0]

        member = wait_for("one member with a new watcher", newly_watched, 60)
        member.kill()
        return member.address

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            actions = {"/mark": mark, "/kill-watched": kill_watched, "/restart": lambda: cluster.start().endpoints}
            try:
                with lock:
                    status, text = 200, actions[self.path]()
            except Exception as e:  # every failure is reported to the program
                status, text = 500, f"{type(e).__name__}: {e}"
            body = text.encode()
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()


def copy_operator_secrets(folder):
    """The server and the good client use the Secrets that the operator issues, unchanged."""
    with LocalMode(programs.BIN, folder) as local:
        local.text("POST", "/apis/fairlead.io/v1alpha1/namespaces/default/fairleadclusters",
                   {"apiVersion": "fairlead.io/v1alpha1", "kind": "FairleadCluster", "metadata": {"name": "c"},
                    "spec": {"replicas": 1, "tls": {"names": ["localhost", "127.0.0.1"]}}})
        for secret, name in (("c-members", "server"), ("c-client", "alice")):
            read = functools.partial(local.text, "GET", f"/api/v1/namespaces/default/secrets/{secret}")
            data = json.loads(wait_for(f"Secret {secret}", read))["data"]
            for key, file in (("ca.crt", "ca.crt"), ("tls.crt", f"{name}.crt"), ("tls.key", f"{name}.key"), ("tls.key", f"{name}.pk8")):
                (folder / file).write_text(unb64(data[key]))


@pytest.fixture(scope="module")
def program(module_work, module_pki):
    """Runs the client program to its end."""
    server, pki = os.environ["CLIENT_SERVER"], module_pki.directory
    shutil.copy(module_pki.issue("stranger", ca="other", cn="alice").key, pki / "stranger.pk8")  # the key is in PKCS #8 format
    copy_operator_secrets(pki)
    tls = Certificate(pki / "server.crt", pki / "server.key", pki / "ca.crt")
    single = Member(module_work, "tls", program=server, tls=tls, flags=tls.client_auth_flags()).start()
    cluster = Cluster(module_work, program=server).start()
    with control(cluster) as url, (module_work / "results").open("w") as results:
        env = {"CLIENT_ENDPOINTS": ",".join(member.address for member in cluster), "CLIENT_TLS_ENDPOINT": single.address,
               "CLIENT_PKI": pki, "CLIENT_CONTROL": url}
        process = Process(module_work / "program.log", "bash", "-c", os.environ["CLIENT_COMMAND"], env=env, group=True, stdout=results)
        with process.spawn(), contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(PROGRAM_SECONDS)
    return process


@pytest.fixture
def results(program, module_work):
    """The status, name and failure reason of each case."""
    return re.findall(r"^(ok|FAIL) +([^:\n]+?) *(?:: (.*))?$", (module_work / "results").read_text(), re.MULTILINE)


@pytest.mark.parametrize("case", REQUIRED)
def test_case(results, case):
    reasons = {status: reason for status, name, reason in results if name == case}
    assert set(reasons) == {"ok"}, reasons.get("FAIL", "the case did not run")


def test_other_cases_and_exit_code(program, results, record_property):
    failed = {name: reason for status, name, reason in results if status == "FAIL"}
    assert set(failed) <= set(REQUIRED), str(failed)
    assert (program.wait() != 0) == bool(failed)
    record_property("cases", len(results))
