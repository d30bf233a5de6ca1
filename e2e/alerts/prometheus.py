"""Runs Debian's Prometheus and queries it."""
import json
import urllib.parse
from pathlib import Path

from harness import Json, Process, free_port, request


class Prometheus(Process):
    def __init__(self, work: Path, config: Json, *flags: str) -> None:
        self.address = f"127.0.0.1:{free_port()}"
        (work / "prometheus.json").write_text(json.dumps(config))
        super().__init__(work / "prometheus.log", "prometheus", f"--config.file={work}/prometheus.json", f"--storage.tsdb.path={work}/tsdb",
                         f"--web.listen-address={self.address}", *flags)
        self.spawn().wait_until("Prometheus to start", lambda: self.query("vector(1)"))

    def query(self, expression: str) -> list[Json]:
        url = f"http://{self.address}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
        return list(request("GET", url, timeout=60).check().json()["data"]["result"])
