"""Lets these tests import the helper modules of other suites."""

import sys

from harness import ROOT

sys.path += [str(ROOT / "e2e" / name) for name in ("operator", "upgrade")]
