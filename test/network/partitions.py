#!/usr/bin/python3
"""Drops and delays packets between the nodes of a cluster under load, and checks what the clients were told.

Needs root, since every host is a network namespace that is made here.  Nothing is sent to any other address.  The
servers use the programs in $PGBIN, or else those of pg_config, where the extension must be installed.
"""
import argparse
import signal
import subprocess
import sys

import psycopg2

from checks import ORPHANS
from cluster import Cluster
from common import brief, check, results, say, wait_for
from scenarios import SCENARIOS


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--nodes', type=int, default=3, choices=(3, 4, 5))
    parser.add_argument('--service', default='zookeeper', choices=('zookeeper', 'redis'))
    parser.add_argument('--patroni', action='store_true', help='give each node a synchronous standby under Patroni')
    parser.add_argument('--fault', type=int, default=25, help='seconds that a fault lasts (default: 25)')
    parser.add_argument('--user', default='postgres', help='the account that runs the servers (default: postgres)')
    parser.add_argument('--keep', help='a folder for the logs')
    parser.add_argument('scenarios', nargs='*', help='default: all but hold, of ' + ', '.join(SCENARIOS))
    options = parser.parse_args()
    for name in options.scenarios:
        if name not in SCENARIOS:
            parser.error('there is no scenario "%s"' % name)
    left_out = {'hold'} | (set() if options.patroni else {'failover'}) | ({'halves'} if options.nodes < 5 else set())
    options.scenarios = options.scenarios or [s for s in SCENARIOS if s not in left_out]
    return options


def run_scenario(cluster, name):
    say('==', name)
    try:
        SCENARIOS[name](cluster)
    except psycopg2.Error as error:
        check(False, '%s runs to its end: %s' % (name, brief(error)))
    cluster.net.drop([])
    wait_for(cluster.all_members, 120)
    for node in cluster.nodes:      # what one scenario has left must not spoil the next
        cluster.attempt(node, 'SELECT pg_terminate_backend(pid) ' + ORPHANS)
        wait_for(lambda: not cluster.o.patroni or cluster.has_standby(node), 120)


def main():
    options = parse_options()
    if subprocess.run(['unshare', '--net', 'true']).returncode != 0:
        print('ok 1 # SKIP network namespaces cannot be made here')
        return 0
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    cluster = Cluster(options)
    try:
        cluster.up()
        for name in options.scenarios:
            run_scenario(cluster, name)
    finally:
        cluster.down()
    print('1..%d' % len(results))
    return not all(results)


if __name__ == '__main__':
    sys.exit(main())
