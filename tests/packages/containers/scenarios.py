"""Builds the image with a shell, and runs each scenario on three new nodes. Run it through run.sh."""

import contextlib
import os
import re
import shutil
import subprocess

import images
import static_pods
from engine_node import EngineNode, Site
from machine import Failure, expect, main

SCENARIOS = [images.names, images.docker_build, images.compose,
             static_pods.pod_with_probe, static_pods.pod_with_script, static_pods.pod_of_kubeadm]


def passes(scenario, site, work):
    print(f"## {scenario.__name__}", flush=True)
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(EngineNode(site, work / scenario.__name__, number)) for number in (1, 2, 3)]
        try:
            scenario(nodes)
        except (Failure, subprocess.TimeoutExpired) as error:
            print(f"FAILED: {error}", flush=True)
            return False
    return True


def test(work, vrrpd):
    """`vrrpd` is the binary in the build context."""
    selected = [scenario for scenario in SCENARIOS if re.search(os.environ.get("SCENARIO", ""), scenario.__name__)]
    if not selected:
        raise Failure(f"SCENARIO matches none of: {', '.join(scenario.__name__ for scenario in SCENARIOS)}")
    with Site(work) as site:
        shutil.copytree(vrrpd.parent, site.shared / "context", symlinks=True)
        shutil.copyfile(os.environ["BASE"], site.shared / "base.tar")
        shutil.copyfile(os.environ["IMAGE"], site.shared / "minimal.tar")
        with EngineNode(site, work / "build", 1) as node:
            images.build(node)
        failed = [scenario.__name__ for scenario in selected if not passes(scenario, site, work)]
    expect("no scenario failed", failed, [])


if __name__ == "__main__":
    main(test)
