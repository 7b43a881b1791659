#!/usr/bin/python3
"""Clients pay while administrators do ordinary things, and plain SQL checks the outcome.

Starts a private server with the programs in $PGBIN, or else those of pg_config, where the extension must be installed.
Prints "ok" or "not ok" for each promise.  A seed repeats the choices, but not their timing.
"""
import argparse
import os
import random
import signal
import sys
import threading
import time
import traceback

import psycopg2

import bank
import gate
import lifecycle
import oracles
from actors import CLIENTS, Analyst, Client, Visitor
from disturbances import DISTURBANCES, Administrator, Schedule
from report import Promise, Report
from server import PATIENCE, Server, Session

ACTORS = {Client: CLIENTS, Visitor: 1, Analyst: 2, lifecycle.Walker: 3, gate.Shopper: 3, Administrator: 2}
ROUND_SECONDS = 30      # after each round all actors stop, and the oracles are asked


class Run:
    """What all actors share"""

    def __init__(self, options):
        dice = random.Random(options.seed)
        self.options = options
        self.report = Report()
        self.stop = threading.Event()
        self.banks = bank.draw_banks(dice)
        self.settings = [
            f"risk_alert.queue_rotate_size={dice.choice(['64kB', '64MB'])}",
            f'risk_alert.batch_size={dice.choice([50, 500, 10000, 10000])}',
            f'risk_alert.workers={dice.choice([1, 2])}',
            f"risk_alert.feature_memory={dice.choice(['2MB', '8MB', '128MB'])}",
            *options.set]
        self.schedule = Schedule(options.disturbances, dice)
        self.server = Server(self.settings)


def parse_disturbances(text):
    asked = text.split(',')
    for name in asked:
        if name.lstrip('-') not in [*DISTURBANCES, 'all', 'none']:
            raise argparse.ArgumentTypeError(f'there is no "{name}"; choose from {", ".join(DISTURBANCES)}')
    return [name for name in DISTURBANCES if (name in asked or 'all' in asked) and '-' + name not in asked]


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, epilog='Disturbances: ' + ', '.join(DISTURBANCES))
    parser.add_argument('--seed', type=int, default=os.environ.get('RISK_ALERT_SEED', '1'))
    parser.add_argument('--seconds', type=int, default=120, help='how long the actors work (default: 120)')
    parser.add_argument('--disturbances', type=parse_disturbances, default='all',
                        help='all (the default), none, NAME,NAME or all,-NAME')
    parser.add_argument('--lock-seconds', type=int, default=14, help='how long the long locks last (default: 14)')
    parser.add_argument('--set', action='append', default=[], metavar='NAME=VALUE', help='a setting of the server')
    parser.add_argument('--keep', action='store_true', help="keep the server's files also if all is well")
    return parser.parse_args()


def work(actor):
    """Let an actor work until the round ends, and then clean up"""
    try:
        while True:
            try:
                if actor.run.stop.is_set():
                    actor.finish()
                    return
                actor.act()
            except psycopg2.Error as error:
                actor.handle_error(error)
    except Exception:
        actor.report.fail(Promise.NO_ERROR, f'{actor.sql.name} has died', traceback.format_exc(-2))


def play_round(run, number, seconds):
    run.stop.clear()
    threads = [threading.Thread(target=work, args=[kind(run, i, number)], daemon=True)
               for kind, count in ACTORS.items() for i in range(count)]
    for thread in threads:
        thread.start()
    time.sleep(seconds)
    run.stop.set()
    deadline = time.monotonic() + PATIENCE + 2 * run.options.lock_seconds
    for thread in threads:
        thread.join(max(deadline - time.monotonic(), 0))
    with Session(run.server, 'check') as sql:
        if any(thread.is_alive() for thread in threads):
            run.report.fail(Promise.PROGRESS, 'sessions hang', sql("""
                SELECT pid, backend_type, wait_event, pg_blocking_pids(pid), left(query, 40)
                FROM pg_stat_activity WHERE state <> 'idle'"""))
        else:
            oracles.check_tables(run, sql)
            lifecycle.check_tables(run, sql)
            gate.check_tables(run, sql)


def play(run):
    seconds = run.options.seconds
    run.server.create()
    with Session(run.server, 'setup') as sql:
        sql('CREATE EXTENSION risk_alert; CREATE ROLE reader')
        for each in run.banks:
            each.create(sql, seconds)
        sql(lifecycle.SETUP)
        sql(gate.SETUP)
    for number, start in enumerate(range(0, seconds, ROUND_SECONDS)):
        play_round(run, number, min(ROUND_SECONDS, seconds - start))
        if run.report.failed():
            return
    expected = ['payments with a known answer', 'logins', 'transitions', 'payouts to changed accounts', 'charges']
    for what in expected + ['disturbances'] * bool(run.options.disturbances):
        if not run.report.counts[what]:
            run.report.fail(Promise.PROGRESS, f'there were no {what}')


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))       # so that the server is stopped
    # psycopg2 also prints the SystemError that Session handles
    sys.excepthook = lambda kind, *rest: kind is SystemError or sys.__excepthook__(kind, *rest)
    run = Run(parse_options())
    print(f'# seed {run.options.seed}: {" ".join(run.settings)}', *run.banks, sep='\n# ', flush=True)
    try:
        play(run)
    except (psycopg2.Error, RuntimeError):
        run.report.fail(Promise.NO_ERROR, 'the run has ended early', traceback.format_exc(-2))
    finally:
        run.stop.set()
        run.server.stop()
    oracles.check_log(run)
    run.report.print()
    if run.report.failed() or run.options.keep:
        print(f'# kept {run.server.data} and {run.server.log}')
    else:
        run.server.remove()
    return int(run.report.failed())


if __name__ == '__main__':
    sys.exit(main())
