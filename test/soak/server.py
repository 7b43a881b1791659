"""A private server, and sessions that survive its restarts.

The server listens only on a socket in its own folder, so runs cannot compete for a port.
"""
import contextlib
import io
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import psycopg2

PATIENCE = int(os.environ.get('PG_TEST_TIMEOUT_DEFAULT', '300'))     # seconds after which something hangs
PORT = 5432
SETTINGS = [
    'listen_addresses=', f'port={PORT}', 'fsync=off', 'jit=off', 'timezone=UTC', 'log_timezone=UTC',
    'shared_preload_libraries=risk_alert', 'max_prepared_transactions=20', 'max_worker_processes=16',
    'log_line_prefix=%m [%p] %b/%a [%e] ', 'deadlock_timeout=300ms',
    'risk_alert.rule_timeout=0', 'risk_alert.window_check_interval=100ms']
FAST, IMMEDIATE = signal.SIGINT, signal.SIGQUIT


def wait_until(condition, seconds=PATIENCE):
    """Poll a condition, and return whether it came true in time"""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def _output(*command):
    return subprocess.check_output(command, text=True).strip()


class Server:
    def __init__(self, settings):
        self.bin = Path(os.environ.get('PGBIN') or _output('pg_config', '--bindir'))
        self.home = Path(tempfile.mkdtemp(prefix='soak_'))
        self.data = self.home / 'data'
        self.log = Path(os.environ.get('TESTLOGDIR', self.home)) / f'{self.home.name}.log'
        self.settings = [*SETTINGS, f'unix_socket_directories={self.home}', *settings]
        self.user = 'postgres' if os.geteuid() == 0 else None
        self.environment = {**os.environ, **self._prepare_sanitizers()}
        self.process = None

    def _prepare_sanitizers(self):
        """Return the environment that an ordinary server needs if our library was built with ASan"""
        library = _output(self.bin / 'pg_config', '--pkglibdir') + '/risk_alert.so'
        runtime = re.search(r'/\S*libasan\S*', _output('ldd', library))
        if not runtime:
            return {}
        first = self.home / 'asan_first.so'
        _output('gcc', '-shared', '-fPIC', '-Wl,-z,initfirst', '-o', first, Path(__file__).with_name('asan_first.c'))
        print('# with sanitizers')
        # PostgreSQL frees nothing at exit, and measures the depth of the real stack
        return {'LD_PRELOAD': f'{runtime[0]} {first}', 'UBSAN_OPTIONS': 'print_stacktrace=1',
                'ASAN_OPTIONS': 'detect_leaks=0:detect_stack_use_after_return=0:abort_on_error=1'}

    def create(self):
        if self.user:
            shutil.chown(self.home, self.user)
        self.log.parent.mkdir(parents=True, exist_ok=True)
        subprocess.run([self.bin / 'initdb', '-D', self.data, '-A', 'trust', '-U', 'postgres', '--locale=C',
                        '-E', 'UTF8', '-N'], cwd=self.home, user=self.user, check=True, stdout=subprocess.DEVNULL)
        self.start()

    def start(self):
        with self.log.open('a') as log:
            self.process = subprocess.Popen(
                [self.bin / 'postgres', '-D', self.data, *('--' + setting for setting in self.settings)],
                cwd=self.home, user=self.user, env=self.environment, stdout=log, stderr=log)
        with Session(self, 'start') as sql:
            wait_until(lambda: self.process.poll() is not None or sql.connect())
            if not sql.is_open():
                raise RuntimeError(f'the server does not start: see {self.log}')

    def stop(self, mode=IMMEDIATE):
        if self.process:
            self.process.send_signal(mode)
            self.process.wait(PATIENCE)

    def remove(self):
        shutil.rmtree(self.home)


class Session:
    """Call it with a statement to get the rows.  It connects whenever it has no connection."""

    def __init__(self, server, name):
        self.server, self.name = server, name
        self.connection = None
        self.statement = None       # the last one, and its warnings
        self.notices = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def __call__(self, statement, copy_data=None):
        if not self.is_open() and not wait_until(self.connect):
            raise RuntimeError('the server takes no connections')
        self.statement = statement
        self.notices = self.connection.notices = []
        cursor = self.connection.cursor()
        if copy_data is None:
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else []
        try:
            cursor.copy_expert(statement, io.StringIO(copy_data))
        except SystemError as error:        # psycopg2 wraps the loss of a connection during COPY
            raise error.__cause__ or error
        finally:
            # it also keeps the warnings of COPY until the next statement, so send an empty one
            if self.is_open():
                with contextlib.suppress(psycopg2.ProgrammingError):
                    cursor.execute(';')
        return []

    def value(self, query):
        return self(query)[0][0]

    def connect(self):
        try:
            self.connection = psycopg2.connect(host=str(self.server.home), port=PORT, user='postgres',
                                               dbname='postgres', application_name=self.name)
        except psycopg2.OperationalError:
            return False
        self.connection.autocommit = True
        return True

    def is_open(self):
        return self.connection is not None and not self.connection.closed

    def roll_back(self):
        try:
            if self.is_open():
                self('ROLLBACK')
        except psycopg2.Error:
            self.close()

    def close(self):
        if self.is_open():
            self.connection.close()
