"""The public interface of the test harness. It needs only the standard library, so scripts can use it without pytest."""

import programs
from calls import TIMEOUT, CallError, Json, Response, b64, call, is_listening, request, unb64, wait_for
from members import Cluster, Member
from namespaces import isolate
from pki import Certificate, Pki
from ports import free_port, free_ports
from processes import CommandError, Process, environment, etcdctl, fairleadctl, is_alive, run
from programs import ROOT

__all__ = [
    "ROOT",
    "TIMEOUT",
    "CallError",
    "Certificate",
    "Cluster",
    "CommandError",
    "Json",
    "Member",
    "Pki",
    "Process",
    "Response",
    "b64",
    "call",
    "environment",
    "etcdctl",
    "fairleadctl",
    "free_port",
    "free_ports",
    "is_alive",
    "is_listening",
    "isolate",
    "programs",
    "request",
    "run",
    "unb64",
    "wait_for",
]
