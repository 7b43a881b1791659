"""Helpers of the network tests, and their output in the Test Anything Protocol."""
import itertools
import subprocess
import threading
import time

now = time.monotonic
serial = itertools.count(1)     # keys and names that must not repeat
results = []


def say(*words):
    print('#', *words, flush=True)


def check(good, text):
    results.append(bool(good))
    print('ok' if good else 'not ok', len(results), '-', text, flush=True)


def sh(*command, **more):
    return subprocess.run([str(c) for c in command], check=True, text=True, stdout=subprocess.PIPE, **more).stdout


def brief(error):
    return '%s %s' % (error.pgcode, str(error).split('\n')[0].replace('ERROR:  ', '')[:110])


def wait_for(condition, seconds, pause=0.5):
    """Seconds until the condition held, or None"""
    start = now()
    while now() - start < seconds:
        if condition():
            return round(now() - start, 1)
        time.sleep(pause)


def run(connection, text, *values):
    with connection.cursor() as cursor:
        cursor.execute(text, values or None)
        return cursor.fetchall() if cursor.description else None


def together(jobs):
    """Runs the functions of a dictionary at once, and returns their results"""
    results = {}
    threads = [threading.Thread(target=lambda k=k, f=f: results.update({k: f()})) for k, f in jobs.items()]
    [t.start() for t in threads]
    [t.join() for t in threads]
    return {k: results.get(k) for k in jobs}
