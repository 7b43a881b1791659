"""Hosts in network namespaces of their own, and faults between them.

The hosts are on a bridge in a further namespace.  None has a route to anywhere else.
"""
import os
import signal
import subprocess
import time

from common import serial, sh, wait_for

NET = '10.77.0.'


class Network:
    def __init__(self, hosts, folder):
        self.ip = {h: NET + str(i + 1) for i, h in enumerate(hosts)}
        self.dir = folder
        self.spaces, self.children, self.wires = [], [], []

    def ns(self, host):
        return 'ra%d%s' % (os.getpid(), host)

    def inside(self, host):
        return ['ip', 'netns', 'exec', self.ns(host)]

    def link(self, host, line):
        sh('ip', '-n', self.ns(host), *line.split())

    def spawn(self, host, name, *command, stdin=subprocess.DEVNULL):
        child = subprocess.Popen(self.inside(host) + [str(c) for c in command], stdin=stdin, cwd=self.dir,
                                 stdout=open('%s/%s.log' % (self.dir, name), 'a'), stderr=subprocess.STDOUT)
        self.children.append(child)
        return child

    def up(self):
        for host in ['sw'] + list(self.ip):
            sh('ip', 'netns', 'add', self.ns(host))
            self.spaces.append(self.ns(host))
            self.link(host, 'link set lo up')
        self.link('sw', 'link add br0 type bridge')
        self.link('sw', 'link set br0 up')
        for i, host in enumerate(self.ip):
            self.link('sw', 'link add v%s type veth peer name eth0 netns %s' % (host, self.ns(host)))
            self.link('sw', 'link set v%s master br0 up' % host)
            self.link(host, 'link set eth0 address 02:00:00:00:00:%02x up' % (i + 1))
            self.link(host, 'addr add %s/24 dev eth0' % self.ip[host])
            for j, other in enumerate(self.ip):
                if other != host:
                    self.link(host, 'neigh add %s lladdr 02:00:00:00:00:%02x dev eth0' % (self.ip[other], j + 1))

    def down(self):
        for space in self.spaces:      # only our own processes are in these namespaces
            for pid in sh('ip', 'netns', 'pids', space).split():
                try:
                    os.kill(int(pid), signal.SIGQUIT if 'postgres' in os.readlink('/proc/%s/exe' % pid) else signal.SIGKILL)
                except OSError:
                    pass
        for child in self.children:
            child.wait()
        wait_for(lambda: not any(sh('ip', 'netns', 'pids', s) for s in self.spaces), 15)
        for space in self.spaces:
            sh('ip', 'netns', 'del', space)

    def drop(self, rules):
        """rules: (host, match) for packets that the host drops silently as they arrive; [] heals"""
        for host in self.ip:
            lines = ''.join('%s drop\n' % match for h, match in rules if h == host)
            sh(*self.inside(host), 'nft', '-f', '-', input='flush ruleset\ntable ip cut {\nchain input {\n'
               'type filter hook input priority 0;\n%s}\n}\n' % lines)

    def deaf(self, host, others, ports=None):
        """Rules by which the host gets nothing from the others, or nothing on these ports"""
        matches = [''] if not ports else [' tcp %s { %s }' % (end, ports) for end in ('sport', 'dport')]
        return [(host, 'ip saddr ' + self.ip[o] + m) for o in others for m in matches]

    def split(self, one, other, ports=None):
        return sum([self.deaf(h, other, ports) for h in one] + [self.deaf(h, one, ports) for h in other], [])

    def delay(self, ms):
        """Each host's link gets this delay in both directions, so a round trip takes four times as long"""
        for child in self.wires:
            child.kill()
            child.wait()
        self.wires = []
        for host in self.ip:
            self.link('sw', 'link set v%s master br0' % host)
            for device in 'A', 'B', 'D':
                subprocess.run(['ip', '-n', self.ns('sw'), 'link', 'del', device + host], stderr=subprocess.DEVNULL)
            if not ms:
                continue
            self.link('sw', 'link add D%s type bridge' % host)
            self.link('sw', 'link set D%s up' % host)
            for tap, bridge in ('A', 'D' + host), ('B', 'br0'):
                self.link('sw', 'tuntap add mode tap name ' + tap + host)
                self.link('sw', 'link set %s%s master %s up' % (tap, host, bridge))
            socket = '%s/vde%s%d' % (self.dir, host, next(serial))
            self.wires.append(self.spawn('sw', 'vde', 'vde_switch', '--hub', '--tap', 'A' + host, '--sock', socket,
                                         stdin=subprocess.PIPE))
            wait_for(lambda: os.path.exists(socket + '/ctl'), 10, 0.05)
            self.wires.append(self.spawn('sw', 'vde', 'wirefilter', '-v', '%s:tap://B%s' % (socket, host), '-d', '%d+1' % ms,
                                         stdin=subprocess.PIPE))
            time.sleep(0.3)
            self.link('sw', 'link set v%s master D%s' % (host, host))
