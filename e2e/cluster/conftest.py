"""Replaces the `cluster` fixture with one that uses mutual TLS."""

from pathlib import Path

import pytest
from harness import Cluster, Pki


@pytest.fixture
def cluster(work: Path, pki: Pki) -> Cluster:
    server, client = pki.issue("member", names="IP:127.0.0.1"), pki.issue("client", names="")
    cluster = Cluster(work, tls=server, peer_tls=server, flags=server.client_auth_flags())
    for member in cluster:
        member.client_tls = client
    return cluster.start()
