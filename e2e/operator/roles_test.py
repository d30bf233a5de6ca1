"""Compares the operator's requests during the other scenarios with the RBAC roles of the manifests and the chart."""

import replay
from harness import ROOT
from helm import OPERATOR, objects, template
from nodes import STATE
from scenario import operator_pod


def test_roles_match_the_requests(full_run):
    """The roles allow every request since the last installation. After a full run, every permission must have been used."""
    calls = replay.events(STATE / "log", operator_pod()["metadata"]["generateName"])
    everywhere = replay.granted(objects((ROOT / "manifests/operator.yaml").read_text()))
    restricted = replay.granted(objects(template(OPERATOR, f"--set=watchNamespace={replay.CLUSTERS}")))
    faults = replay.faults(calls, everywhere, restricted, full_run)
    assert not faults, "\n".join(faults[:50])
