"""Clients on every node, and the history of what they were told."""
import collections
import random
import threading
import time

import psycopg2

from common import brief, check, now, run, serial

HOT_SHOPS, KNOWN_SHOPS = range(1, 7), range(101, 131)

Op = collections.namedtuple('Op', 'kind node start end outcome data')


class Load:
    """Paced clients on every node.  Each has a statement_timeout of 8 s, as the manual advises."""

    def __init__(self, cluster, kinds=None):
        self.c, self.history, self.stop = cluster, [], threading.Event()
        pauses = {'known': .15, 'new': .4, 'hot': .12, 'local': .4, 'transfer': .3, 'lock': .2, 'publish': 5, 'pick': .4,
                  'leader': .3}
        self.threads = [threading.Thread(target=self.client, args=(k, n, pauses[k]), daemon=True)
                        for k in kinds or pauses for n in cluster.nodes]
        for thread in self.threads:
            thread.start()

    def client(self, kind, node, pause):
        connection = store = None
        for _ in range(20000):
            if self.stop.wait(pause * random.uniform(.5, 1.5)):
                break
            data, start = {'id': next(serial)}, now()
            try:
                if connection is None or connection.closed:
                    connection = self.c.connect(node, '8s')
                if kind == 'lock' and (store is None or store.closed):
                    store = self.c.connect('a', '8s')
                outcome = getattr(self, kind)(connection, node, data, store) or 'ok'
            except psycopg2.Error as error:
                outcome = brief(error)
                if error.pgcode == 'RA001':
                    detail = error.diag.message_detail or ''
                    outcome = 'over' if 'is over the limit' in detail else 'refused'
                    data['detail'] = detail
                elif connection is not None and connection.closed:
                    outcome = '08007 the client has lost its server'
                for c in filter(None, (connection, store)):
                    if error.pgcode == '25006' or (not c.closed and c.get_transaction_status()):
                        c.close()
            self.history.append(Op(kind, node, start, now(), outcome, data))
        for c in filter(None, (connection, store)):
            c.close()

    def finish(self):
        self.stop.set()
        end = now() + 40
        for thread in self.threads:
            thread.join(max(0, end - now()))
        check(not any(t.is_alive() for t in self.threads), 'every client has ended')

    def pay(self, connection, node, data, shop, table='payments'):
        run(connection, 'INSERT INTO ' + table + ' (id, card_id, shop, amount) VALUES (%s, %s, %s, %s)',
            data['id'], data['id'], shop, random.choice((10, 20, 30)))

    def known(self, c, node, data, _): self.pay(c, node, data, random.choice(KNOWN_SHOPS))
    def new(self, c, node, data, _): self.pay(c, node, data, 1000 + data['id'])
    def hot(self, c, node, data, _): self.pay(c, node, data, random.choice(HOT_SHOPS))
    def local(self, c, node, data, _): self.pay(c, node, data, 1, 'cash')

    def transfer(self, c, node, data, _):
        data['nodes'] = sorted(random.sample(self.c.nodes, 2))
        data['register'] = random.choice(['local', 'paxos'] + ['zookeeper'] * (self.c.o.service == 'zookeeper'))
        run(c, 'BEGIN; SET LOCAL risk_alert.commit_register = ' + data['register'])
        for other, amount in zip(data['nodes'], (-7, 7)):
            run(c, 'SELECT risk_alert.global_execute(%s, %s, %s)', 'node_' + other,
                'WITH j AS (INSERT INTO journal VALUES ($1::bigint, $2::int)) '
                'UPDATE accounts SET balance = balance + $2::int WHERE id = $3::int',
                [str(data['id']), str(amount), str(random.randint(1, 200))])
        run(c, 'COMMIT')

    def lock(self, c, node, data, store):
        """Read, pause, write on node a's database; a holder sometimes dawdles for longer than its lease"""
        run(c, 'BEGIN')
        data['token'] = run(c, "SELECT risk_alert.advisory_xact_lock('counter', '4s')")[0][0]
        data['granted'] = now()
        if self.c.dawdler == node:
            self.c.dawdler = None
            self.c.dawdling.set()
            time.sleep(20)
        run(store, "BEGIN; SELECT risk_alert.check_fence('counter', %s)", data['token'])
        n = run(store, 'SELECT n FROM counter')[0][0]
        time.sleep(0.05)
        run(store, 'UPDATE counter SET n = %s; INSERT INTO writes VALUES (%s, %s); COMMIT', n + 1, n + 1, data['token'])
        data['released'] = now()
        run(c, 'COMMIT')

    def publish(self, c, node, data, _):
        run(c, "SELECT risk_alert.alter_rule('logins', 'large', condition => %s)", 'amount > %d' % data['id'])
        data['epoch'] = run(c, "SELECT risk_alert.publish_cluster('logins')")[0][0]

    def pick(self, c, node, data, _):
        data['strategy'] = random.choice(('random', 'round_robin'))
        data['picked'] = run(c, 'SELECT risk_alert.pick_node(%s)', data['strategy'])[0][0]
        run(c, "SELECT * FROM risk_alert.on_node(%s, 'SELECT 1') t (one int)", data['picked'])

    def leader(self, c, node, data, _):
        data['leader'] = run(c, 'SELECT risk_alert.is_leader()')[0][0]
