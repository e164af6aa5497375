"""A real Prometheus that scrapes the nodes and evaluates the shipped alert rules."""

import contextlib
import json
import subprocess
import tempfile
import urllib.parse
import urllib.request
from pathlib import Path

from machine import REPOSITORY, wait_for

ADDRESS = "127.0.0.1:9090"


def query(expression):
    """Returns the labels of each series in the result."""
    url = f"http://{ADDRESS}/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as response:
        return [series["metric"] for series in json.load(response)["data"]["result"]]


def alert_names(expression):
    return sorted({labels["alertname"] for labels in query(expression)})


def fired_alerts(severity=".*"):
    """Returns the alerts that have fired at any time."""
    return alert_names(f'max_over_time(ALERTS{{alertstate="firing",severity=~"{severity}"}}[1h])')


def critical_alerts_pending_for(seconds):
    """Returns the critical alerts whose condition has held for that long at any time."""
    began = 'ALERTS_FOR_STATE{severity="critical"}'
    return alert_names(f"max_over_time((timestamp({began}) - {began})[1h:1s]) >= {seconds}")


def scrapes_all(count):
    with contextlib.suppress(OSError):
        return len(query("up == 1")) == count
    return False


@contextlib.contextmanager
def prometheus(targets):
    configuration = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(REPOSITORY / "examples/monitoring/prometheus-rules.yml")],
        "scrape_configs": [{"job_name": "vrrpd", "static_configs": [{"targets": targets}]}],
    }
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "prometheus.yml"
        file.write_text(json.dumps(configuration))
        command = ["prometheus", f"--config.file={file}", f"--storage.tsdb.path={directory}/data",
                   f"--web.listen-address={ADDRESS}", "--log.level=error"]
        with subprocess.Popen(command) as process:
            try:
                yield
            finally:
                process.terminate()


def wait_until_scraped(count):
    wait_for(f"Prometheus scrapes {count} nodes", lambda: scrapes_all(count))
