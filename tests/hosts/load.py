"""Repeats requests at a steady rate, and finds the longest time in which none was answered."""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor

from reboot import CONNECTION_INTERVAL, CONNECTION_TIMEOUT


def time_of_answer(request):
    return time.monotonic() if request() else None


def repeat_during(action, requests):
    """Starts each of the named `requests` again and again, also while earlier ones wait, until `action` returns.

    Returns for each name the times of the answers, with None for a failure.
    """
    futures = {name: [] for name in requests}
    with ThreadPoolExecutor(max_workers=len(requests) * int(CONNECTION_TIMEOUT / CONNECTION_INTERVAL)) as pool:
        running = pool.submit(action)
        while not running.done():
            for name, request in requests.items():
                futures[name].append(pool.submit(time_of_answer, request))
            time.sleep(CONNECTION_INTERVAL)
    running.result()
    return {name: [future.result() for future in started] for name, started in futures.items()}


def longest_outage(action, requests):
    """Returns the longest time in seconds for which one of the `requests` got no answer while `action` ran."""
    start, ends = time.monotonic(), []

    def timed_action():
        action()
        ends.append(time.monotonic())

    longest = 0
    for times in repeat_during(timed_action, requests).values():
        answers = sorted(answer for answer in times if answer is not None and answer < ends[0])
        for earlier, later in itertools.pairwise([start, *answers, ends[0]]):
            longest = max(longest, later - earlier)
    return longest
