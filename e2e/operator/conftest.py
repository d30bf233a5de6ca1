#!/usr/bin/env python3
"""Scenarios with the operator on a real Kubernetes: all of them, those named on the command line, or with --short a fixed few.

Started by `./dev e2e operator`, which sets KUBECONFIG and what the modules here read from the environment.
"""
import functools
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path[1:1] = [str(HERE.parent / folder) for folder in ("lib", "interop", "upgrade", "charts")]
import admission  # noqa: E402
import backups  # noqa: E402
import failures  # noqa: E402
import gitops  # noqa: E402
import issuer  # noqa: E402
import mistakes  # noqa: E402
import modes  # noqa: E402
import owners  # noqa: E402
import policies  # noqa: E402
import replay  # noqa: E402
import secure  # noqa: E402
import sizes  # noqa: E402
import strict  # noqa: E402
import volumes  # noqa: E402
from helm import OPERATOR, objects, template  # noqa: E402
from lab import install, operator_pod  # noqa: E402
from nodes import ROOT, STATE  # noqa: E402
from pair import run_tests  # noqa: E402

# `release` comes first: it installs the operator anew, and `roles` looks at the calls of the last one installed.
SCENARIOS = {test.__name__: test for test in (
    owners.release, failures.pod, failures.process, sizes.scale, sizes.rolling, volumes.storage, volumes.placement, modes.bootstrap,
    modes.discovery, volumes.takeover, secure.tls, issuer.issuer, failures.emptied, failures.volume, failures.gibibyte, failures.quorum,
    failures.recovery, failures.node, failures.lostnode, owners.budget, owners.operations, owners.kinds, owners.orphan,
    admission.restricted, sizes.many, sizes.operator, backups.worstday, backups.totalloss, backups.refusals, backups.migration,
    backups.plugin, backups.bigrestore, policies.podsettings, policies.subject, gitops.adoption, gitops.recreated, gitops.protection,
    gitops.helm, mistakes.badrollout, mistakes.typos, mistakes.causes, mistakes.longnames, mistakes.deletednode, strict.hostile)}
SHORT = ("kinds", "pod", "volume", "operations")


def roles(whole: bool) -> None:
    """The roles that we ship allow what the operator has asked for since it was installed, and after a whole run no more."""
    calls = replay.events(STATE / "log", operator_pod()["metadata"]["generateName"])
    everywhere = replay.granted(objects((ROOT / "manifests/operator.yaml").read_text()))
    restricted = replay.granted(objects(template(OPERATOR, f"--set=watchNamespace={replay.CLUSTERS}")))
    faults = replay.faults(calls, everywhere, restricted, whole)
    assert not faults, "\n".join(faults[:50])


def main() -> None:
    names = sys.argv[1:] or list(SCENARIOS)
    if names == ["--short"]:
        names = list(SHORT)
    unknown = [name for name in names if name not in SCENARIOS]
    if unknown:
        sys.exit(f"no scenario is called {', '.join(unknown)}; there are: {' '.join(SCENARIOS)}")
    install(ROOT / "manifests")
    sys.argv[1:] = []  # run_tests would choose again
    run_tests({name: SCENARIOS[name] for name in names} | {"roles": functools.partial(roles, set(names) == set(SCENARIOS))})


if __name__ == "__main__":
    main()
