"""Lets the tests import the modules of the other folders, as ./dev bench does through PYTHONPATH."""

import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parent / folder) for folder in ("lib", "suite", "kubernetes", "zookeeper")]
