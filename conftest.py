"""Loads the pytest plugins in e2e/lib for all Python tests."""

import sys

sys.dont_write_bytecode = True
pytest_plugins = ["shared_fixtures", "reporting"]
