"""Every health check fails while a write waits for the disk."""

from harness import Member, Process, programs, wait_for


def test_endpoint_health_fails_like_the_probes(work):
    member = Member(work, flags=["--fairlead-log-io=pwrite"]).start()
    calls = "fsync,fdatasync,pwritev2,pwrite64,pwritev"
    strace = Process(work / "strace.log", "strace", "-f", "-p", member.pid, f"--trace={calls}", f"--inject={calls}:delay_enter=600s")
    strace.spawn().wait_for_log("attached")
    member.ctl("put", "key", "value", "--command-timeout=1s", code=None)
    wait_for("the probe to fail", lambda: member.request("GET", "/readyz").status == 503)
    for program in (programs.FAIRLEADCTL, programs.etcd("etcdctl")):
        assert "is unhealthy" in member.ctl("endpoint", "health", "--command-timeout=2s", program=program, code=1).stderr
