"""Collects what a run has found, and prints it in the Test Anything Protocol."""
import collections
import enum
import re
import time


class Promise(str, enum.Enum):
    """Promises that are checked as things happen.  oracles.py has those about the tables."""
    DECISION = 'each payment gets the right decision'
    NO_REFUSAL = 'no good payment is refused, unless a table that its screen reads is locked'
    NO_ERROR = 'sessions get only the errors that the disturbances explain'
    PROGRESS = 'all work gets done'
    CLEAN_LOG = 'the log has no crash, failed assertion or internal error'


class Report:
    def __init__(self):
        self.counts = collections.Counter()
        self.failures = {promise.value: {} for promise in Promise}      # promise -> finding -> examples
        self.notes = {}

    def checked(self, promise):
        self.failures.setdefault(promise, {})

    def fail(self, promise, finding, example=''):
        _add(self.failures.setdefault(promise, {}), finding, example)

    def note(self, finding):
        """Record something that breaks no promise, but helps to understand a run"""
        _add(self.notes, finding, '')

    def failed(self):
        return any(self.failures.values())

    def print(self):
        for finding, examples in sorted(self.notes.items()):
            print(f'# note: {len(examples)}x {finding}')
        print('#', ', '.join(f'{what}: {count}' for what, count in sorted(self.counts.items())))
        failures_last = sorted(self.failures.items(), key=lambda item: bool(item[1]))
        for number, (promise, findings) in enumerate(failures_last, 1):
            print(f"{'not ok' if findings else 'ok'} {number} - {promise}")
            for finding, examples in sorted(findings.items()):
                print(f'#   {len(examples)}x {finding}\n#     {examples[0]}')
        print(f'1..{len(self.failures)}')


def _add(findings, finding, example):
    """Group findings that differ only in their numbers, other than an SQLSTATE in brackets"""
    finding = re.sub(r'(\[\w{5}\])|\d+(\.\d+)?', lambda match: match[1] or 'N', ' '.join(finding.split()))
    example = time.strftime('%T ', time.gmtime()) + ' '.join(str(example).split())
    findings.setdefault(finding[:260], []).append(example[:700])
