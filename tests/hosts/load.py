"""Repeats requests at a steady rate, and finds the longest time in which none was answered."""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

# In seconds. The timeout allows for two retransmissions of a SYN.
CONNECTION_INTERVAL = 0.02
CONNECTION_TIMEOUT = 5


def time_of_answer(request):
    return time.monotonic() if request() else None


def repeat_during(action, requests):
    """Starts each of the named `requests` again and again, also while earlier ones wait, until `action` returns.

    Returns for each name the results of its requests.
    """
    futures = {name: [] for name in requests}
    with ThreadPoolExecutor(max_workers=len(requests) * int(CONNECTION_TIMEOUT / CONNECTION_INTERVAL)) as pool:
        running = pool.submit(action)
        while not running.done():
            for name, request in requests.items():
                futures[name].append(pool.submit(request))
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
    timed_requests = {name: partial(time_of_answer, request) for name, request in requests.items()}
    for times in repeat_during(timed_action, timed_requests).values():
        answers = sorted(answer for answer in times if answer is not None and answer < ends[0])
        for earlier, later in itertools.pairwise([start, *answers, ends[0]]):
            longest = max(longest, later - earlier)
    return longest
