"""Lets the tests import the modules of the other folders, as ./dev bench does through PYTHONPATH."""

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / folder) for folder in ("bench/lib", "bench/suite", "bench/kubernetes", "e2e/conformance")]
