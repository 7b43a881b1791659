"""A cluster that is set up as doc/cluster.md says, with TLS and SCRAM, and optionally as doc/failover.md says.

A node has one host of its name.  Under Patroni it has a second one, such as "a2".  Clients use Unix sockets, so a fault
never hits them.
"""
import json
import os
import shutil
import subprocess
import sys
import tempfile

import psycopg2

from common import brief, now, run, sh, wait_for
from hosts import NET, Network

HOT_MAX, HOT_SECONDS = 100, 5     # the limit on the hot shops


class Cluster:
    def __init__(self, options):
        self.o = options
        self.nodes = list('abcde'[:options.nodes])
        self.hosts = {n: [n, n + '2'] if options.patroni else [n] for n in self.nodes}
        self.bin = os.environ.get('PGBIN') or sh('pg_config', '--bindir').strip()
        self.dir = tempfile.mkdtemp(prefix='net.')
        self.net = Network(self.of(self.nodes) + ['r'], self.dir)
        self.as_user = ['setpriv', '--reuid', options.user, '--regid', sh('id', '-g', options.user).strip(), '--init-groups']

    def of(self, nodes):
        """The hosts of these nodes"""
        return [h for n in nodes for h in self.hosts[n]]

    def beside(self, hosts):
        """All other hosts"""
        return [h for h in self.net.ip if h not in hosts]

    def cut_off(self, nodes, ports=None):
        """Rules that separate these nodes from the rest"""
        return self.net.split(self.of(nodes), self.beside(self.of(nodes)), ports)

    def up(self):
        shutil.chown(self.dir, self.o.user)
        os.chmod(self.dir, 0o755)
        self.net.up()
        self.start_service()
        self.write_secrets()
        for node in self.nodes:
            (self.start_patroni if self.o.patroni else self.start_server)(node)
        for node in self.nodes:
            if self.o.patroni and wait_for(lambda: self.has_standby(node), 240) is None:
                sys.exit('Patroni did not start node %s' % node)
            self.sql(node, 'CREATE DATABASE app', database='postgres')
            self.sql(node, "CREATE EXTENSION risk_alert; CREATE ROLE bank_node LOGIN SUPERUSER PASSWORD 'choose-another'")
        if wait_for(self.all_members, 120) is None:
            sys.exit('the nodes did not reach the coordination service')
        for node in self.nodes:
            self.add_node(node)
        self.create_schema()

    def start_service(self):
        if self.o.service == 'redis':
            self.net.spawn('r', 'redis', 'redis-server', '--bind', self.net.ip['r'], '--save', '', '--requirepass', 'choose-one')
            if not self.o.patroni:
                return
        jars = os.environ.get('ZOOKEEPER_JARS', '/usr/share/java')
        for i, host in enumerate('abc'):
            data = '%s/zk_%s' % (self.dir, host)
            os.mkdir(data)
            with open(data + '/myid', 'w') as file:
                file.write('%d\n' % (i + 1))
            with open(data + '/zoo.cfg', 'w') as file:
                file.write('tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=%s\nclientPort=2181\nadmin.enableServer=false\n' % data)
                file.writelines('server.%d=%s:2888:3888\n' % (j + 1, self.net.ip[h]) for j, h in enumerate('abc'))
            self.net.spawn(host, 'zk_' + host, 'java', '-Xmx96m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-XX:-UsePerfData',
                       '-cp', '%s/zookeeper.jar:%s/slf4j-simple.jar' % (jars, jars), '-Dzookeeper.forceSync=no',
                       'org.apache.zookeeper.server.quorum.QuorumPeerMain', data + '/zoo.cfg')

    def write_secrets(self):
        sh('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2',
           '-subj', '/CN=bank', '-addext', 'subjectAltName=' + ','.join('IP:' + self.net.ip[h] for h in self.of(self.nodes)),
           '-keyout', 'tls.key', '-out', 'tls.crt', cwd=self.dir, stderr=subprocess.DEVNULL)
        with open(self.dir + '/service.pass', 'w') as file:
            file.write('bank:choose-one\n' if self.o.service == 'zookeeper' else ':choose-one\n')
        for name in 'tls.key', 'service.pass':
            shutil.chown(self.dir + '/' + name, self.o.user)
            os.chmod(self.dir + '/' + name, 0o600)

    def ensemble(self):
        return ','.join(self.net.ip[h] + ':2181' for h in 'abc')

    def settings(self, node):
        return {
            'shared_preload_libraries': 'risk_alert', 'fsync': 'off',
            'ssl': 'on', 'ssl_cert_file': self.dir + '/tls.crt', 'ssl_key_file': self.dir + '/tls.key',
            'max_prepared_transactions': 100, 'max_worker_processes': 16,
            'risk_alert.node_name': 'node_' + node, 'risk_alert.cluster_name': 'bank', 'risk_alert.lock_provider': self.o.service,
            'risk_alert.coordination_password_file': self.dir + '/service.pass',
            'risk_alert.%s_hosts' % self.o.service: self.net.ip['r'] + ':6379' if self.o.service == 'redis' else self.ensemble()}

    def socket_folder(self, host):
        folder = '%s/%s.run' % (self.dir, host)
        if not os.path.exists(folder):
            os.mkdir(folder)
            shutil.chown(folder, self.o.user)
        return folder

    def start_server(self, node):
        def postgres(program, *arguments):
            sh(*self.net.inside(node), *self.as_user, self.bin + '/' + program, *arguments, cwd=self.dir)
        data = '%s/%s' % (self.dir, node)
        postgres('initdb', '-D', data, '-U', 'postgres', '-A', 'trust', '--locale=C.UTF-8', '-N')
        settings = dict(self.settings(node), listen_addresses=self.net.ip[node], unix_socket_directories=self.socket_folder(node))
        with open(data + '/pg_hba.conf', 'w') as file:
            file.write('hostssl app bank_node %s0/24 scram-sha-256\nlocal all all trust\n' % NET)
        with open(data + '/postgresql.conf', 'a') as file:
            file.writelines("%s = '%s'\n" % s for s in settings.items())
        postgres('pg_ctl', '-D', data, '-l', '%s/%s.log' % (self.dir, node), '-w', 'start')

    def start_patroni(self, node):
        """The node's first host becomes its primary"""
        for host in self.hosts[node]:
            address, folder = self.net.ip[host], self.socket_folder(host)
            config = {
                'scope': 'node_' + node, 'name': host, 'zookeeper': {'hosts': self.ensemble()},
                'restapi': {'listen': address + ':8008', 'connect_address': address + ':8008'},
                'bootstrap': {'initdb': ['no-sync', 'data-checksums', {'locale': 'C.UTF-8'}], 'dcs': {
                    'ttl': 20, 'loop_wait': 2, 'retry_timeout': 5, 'synchronous_mode': True, 'failsafe_mode': True,
                    'postgresql': {'use_pg_rewind': True, 'parameters': {**self.settings(node), 'risk_alert.paxos_readmit': 'on'}}}},
                'postgresql': {
                    'listen': address + ':5432', 'connect_address': address + ':5432', 'data_dir': '%s/%s' % (self.dir, host),
                    'bin_dir': self.bin, 'pgpass': folder + '/pgpass', 'use_unix_socket': True,
                    'parameters': {'unix_socket_directories': folder}, 'basebackup': [{'checkpoint': 'fast'}, 'no-sync'],
                    'authentication': {'superuser': {'username': 'postgres', 'password': 'secret'},
                                       'replication': {'username': 'replicator', 'password': 'secret'}},
                    'pg_hba': ['local all all trust', 'local replication all trust', 'hostssl all all %s0/24 scram-sha-256' % NET,
                               'hostssl replication replicator %s0/24 scram-sha-256' % NET]}}
            with open(folder + '/patroni.yml', 'w') as file:
                json.dump(config, file)
            self.net.spawn(host, host, *self.as_user, 'env', 'HOME=' + folder, 'patroni', folder + '/patroni.yml')
            wait_for(lambda: os.path.exists('%s/%s/PG_VERSION' % (self.dir, node)), 120, 0.1)

    def has_standby(self, node):
        return self.attempt(node, "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'", database='postgres')[0] == [(1,)]

    def add_node(self, node):
        self.sql('a', 'SELECT risk_alert.add_node(%s, %s)', 'node_' + node,
                 'host=%s dbname=app user=bank_node password=choose-another sslmode=verify-full sslrootcert=%s/tls.crt%s' % (
                     ','.join(self.net.ip[h] for h in self.hosts[node]), self.dir, ' target_session_attrs=read-write' * self.o.patroni))

    def create_schema(self):
        for node in self.nodes:
            self.sql(node, '''
                CREATE TABLE payments (id bigint PRIMARY KEY, card_id int NOT NULL, shop int, amount numeric(10,2),
                                       created_at timestamptz NOT NULL DEFAULT clock_timestamp());
                CREATE INDEX ON payments (card_id, created_at); CREATE INDEX ON payments (shop, created_at);
                CREATE INDEX ON payments (created_at);
                CREATE TABLE cash (LIKE payments INCLUDING ALL); CREATE TABLE logins (LIKE payments INCLUDING ALL);
                CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL DEFAULT 1000);
                INSERT INTO accounts SELECT generate_series(1, 200);
                CREATE TABLE journal (id bigint PRIMARY KEY, amount int);
                CREATE TABLE counter AS SELECT 0 AS n; CREATE TABLE writes (n int, token numeric);''')
        self.sql('a', f'''
            SELECT risk_alert.watch(t::regclass, event_time => 'created_at') FROM unnest('{{payments,cash,logins}}'::text[]) t;
            SELECT risk_alert.alter_stream('payments', scope => 'cluster', distributed_by => 'card_id');
            SELECT risk_alert.alter_stream('logins', scope => 'node');
            SELECT risk_alert.alter_stream('cash', scope => 'cluster', distributed_by => 'card_id');
            SELECT risk_alert.create_limit('payments', 'shop_day', 'shop', 'amount', '1 day', 1000000000);
            SELECT risk_alert.create_limit('payments', 'shop_burst', 'shop', 'amount', '{HOT_SECONDS} s', {HOT_MAX},
                                           filter => 'shop < 100');
            SELECT risk_alert.create_limit('cash', 'card_day', 'card_id', 'amount', '1 day', 1000);
            SELECT risk_alert.alter_screen('cash', on_failure => 'closed');
            SELECT risk_alert.create_list('blocked_cards');
            SELECT risk_alert.create_rule('cash', 'blocked', 'in_list(''blocked_cards'', card_id)', decision => 'deny');
            SELECT risk_alert.create_rule('logins', 'large', 'amount > 0', points => 60);''')
        for stream in 'payments', 'cash', 'logins':
            self.sql('a', 'SELECT risk_alert.publish_cluster(%s)', stream)

    def down(self):
        self.net.down()
        if self.o.keep:
            os.makedirs(self.o.keep, exist_ok=True)
            for name in os.listdir(self.dir):
                if name.endswith('.log'):
                    shutil.copy(self.dir + '/' + name, self.o.keep)
        shutil.rmtree(self.dir, ignore_errors=True)

    def connect(self, node, timeout='60s', database='app'):
        connection = psycopg2.connect(host=','.join(self.socket_folder(h) for h in self.hosts[node]), user='postgres', dbname=database,
                                      target_session_attrs='read-write', options='-c statement_timeout=' + timeout)
        connection.autocommit = True
        return connection

    def sql(self, node, text, *values, timeout='60s', database='app'):
        connection = self.connect(node, timeout, database)
        try:
            return run(connection, text, *values)
        finally:
            connection.close()

    def attempt(self, node, text, *values, timeout='20s', database='app'):
        start = now()
        try:
            result = self.sql(node, text, *values, timeout=timeout, database=database)
        except psycopg2.Error as error:
            result = brief(error)
        return result, round(now() - start, 1)

    def all_members(self):
        return all(self.attempt(n, 'SELECT count(*) FROM risk_alert.nodes WHERE live')[0] == [(len(self.nodes),)]
                   for n in self.nodes)
