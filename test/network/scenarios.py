"""The faults, by name in SCENARIOS."""
import os
import random
import threading
import time

import psycopg2

from checks import ORPHANS, check_share, health, table, verify
from common import brief, check, now, run, say, serial, sh, together, wait_for
from load import KNOWN_SHOPS, Load

SERVICE = '2181, 6379'      # the ports of ZooKeeper and Redis
NOTICED = 3                 # seconds after which all nodes know of a fault


def under_load(c, begin, during=None, end=None, dawdler=None, cut_nodes=None, recovery=60):
    c.dawdler, c.dawdling = None, threading.Event()
    session = c.connect('a')
    for shop in KNOWN_SHOPS:
        try:
            run(session, 'INSERT INTO payments VALUES (%s, 0, %s, 1)', next(serial), shop)
        except psycopg2.Error as error:
            say('    before the load:', brief(error))
    session.close()
    load, start = Load(c), now()
    time.sleep(6)
    if dawdler:
        c.dawdler = dawdler
        c.dawdling.wait(5)
    cut = now()
    begin()
    watcher = threading.Timer(c.o.fault - 9, health, (c, 'during'))
    watcher.start()
    during() if during else time.sleep(c.o.fault)
    (end or (lambda: c.net.drop([])))()
    healed = now()

    def calm():
        recent = [o for o in load.history[-400:] if o.end > now() - 5 and o.kind != 'publish']
        return now() - healed > 8 and len({(o.kind, o.node) for o in recent}) == 8 * len(c.nodes) and all(
            o.outcome in ('ok', 'over') for o in recent)
    check(wait_for(calm, recovery) is not None, 'all kinds of work succeed again')
    load.finish()
    watcher.join()
    table(load.history, c, [('before', start, cut), ('fault', cut, healed), ('after', healed, now())])
    if cut_nodes:
        check_share(c, load.history, cut_nodes(c), cut + NOTICED, healed)
    verify(c, load.history)
    health(c, 'after')


def partition(rules, **more):
    return lambda c: under_load(c, lambda: c.net.drop(rules(c)), **more)


def flapping(c):
    def flap():
        end = now() + c.o.fault
        while now() < end:
            node = random.choice(c.nodes)
            c.net.drop(random.choice((c.cut_off(node), deaf(c, node))))
            time.sleep(random.uniform(.5, 3))
            c.net.drop([])
            time.sleep(random.uniform(.3, 2))
    under_load(c, lambda: None, flap)


def delayed(ms):
    def scenario(c):
        c.net.delay(ms)      # laying the wires drops packets for a moment, so do it before the load
        time.sleep(10)
        wait_for(c.all_members, 60)
        session = c.connect('a')
        trips = []
        for _ in range(10):
            start = now()
            run(session, "SELECT * FROM risk_alert.on_node('node_b', 'SELECT 1') t (one int)")
            trips.append(now() - start)
        session.close()
        say('    the fastest of ten calls to another node took %d ms' % (min(trips) * 1000))
        under_load(c, lambda: None)
        c.net.delay(0)
        time.sleep(10)
    return scenario


def isolate(c, node='c'):
    c.net.drop(c.cut_off(node))
    took = wait_for(lambda: c.attempt('a', 'SELECT live FROM risk_alert.nodes WHERE name = %s', 'node_' + node)[0] == [(False,)]
                    and c.attempt('a', 'SELECT count(*) FROM risk_alert.nodes WHERE live')[0] == [(len(c.nodes) - 1,)], 90, 1)
    say('    node_%s is cut off, and no member after %s s' % (node, took))


def orphans(c):
    """A node is cut off while it has open, unprepared branches on the others"""
    transfer, publisher = c.connect('c'), c.connect('c')
    run(transfer, "BEGIN; SET LOCAL risk_alert.commit_register = paxos")
    token = run(transfer, "SELECT risk_alert.advisory_xact_lock('account 1', '20s')")[0][0]
    run(transfer, "SELECT risk_alert.global_execute('node_a', %s)", "SELECT risk_alert.check_fence('account 1', %s)" % token)
    run(transfer, "SELECT risk_alert.global_execute('node_a', 'UPDATE accounts SET balance = balance WHERE id = 1')")
    run(publisher, "BEGIN; SELECT risk_alert.alter_screen('cash', timeout => %s); SELECT risk_alert.publish_cluster('cash');"
        "SELECT risk_alert.list_add('blocked_cards', '-1', cluster => true)", '%d ms' % (30000 + next(serial)))
    check(c.sql('a', 'SELECT count(*) > 0 ' + ORPHANS) == [(True,)], 'node_c has open branches on node_a')
    start = now()
    isolate(c)
    transfer.close(), publisher.close()
    gone = wait_for(lambda: c.sql('a', 'SELECT count(*) ' + ORPHANS) == [(0,)], 60)
    check(gone is not None, 'they are rolled back, after at most %.0f s' % (now() - start))
    for what, (result, took) in together({what: lambda text=text: c.attempt('a', text, timeout='15s') for what, text in {
        'the account can be changed': 'UPDATE accounts SET balance = balance WHERE id = 1',
        'the next holder of the lock can work':
            "SELECT risk_alert.check_fence('account 1', risk_alert.advisory_xact_lock('account 1', '10s'))",
        'a payment under a local limit is decided': 'INSERT INTO cash VALUES (%d, 1, 1, 1)' % next(serial),
        'a rule can be changed': "SELECT risk_alert.alter_rule('cash', 'blocked', points => 1)",
        'a card can be blocked': "SELECT risk_alert.list_add('blocked_cards', '-2', cluster => true)"}.items()}).items():
        check(not isinstance(result, str), 'on the majority, %s: %s in %s s' % (what, result, took))
    c.net.drop([])
    wait_for(c.all_members, 90)
    wait_for(lambda: not isinstance(c.attempt('a', "SELECT risk_alert.publish_cluster('cash')")[0], str), 60)


def deadlines(c):
    """Sessions without statement_timeout that have talked to a node before it is cut off"""
    calls = {
        'on_node': "SELECT * FROM risk_alert.on_node('node_c', 'SELECT 1') t (one int)",
        'on_all_nodes': "SELECT count(*) FROM risk_alert.on_all_nodes('SELECT 1')",
        'global_execute': "SELECT risk_alert.global_execute('node_c', 'UPDATE accounts SET balance = balance WHERE id = 2')",
        'publish_cluster': "SELECT risk_alert.publish_cluster('logins')",
        'list_add': "SELECT risk_alert.list_add('blocked_cards', '-3', cluster => true)",
        'run_once': "SELECT risk_alert.run_once(random()::text, '1 day', 'SELECT 1')",
        'cluster_alerts': 'SELECT count(*) FROM risk_alert.cluster_alerts',
        'alert_queue': 'SELECT count(*) FROM risk_alert.alert_queue()',
        'entity_events': "SELECT count(*) FROM risk_alert.entity_events('payments', 'shop', '101')",
        'limit_left': """SELECT risk_alert.limit_left('payments', 'shop_day', '{"shop": 777777}')""",
        'backtest': "SELECT count(*) FROM risk_alert.backtest('cash')"}
    sessions = {what: c.connect('a', '0') for what in calls}

    def call(what):
        start, timer = now(), threading.Timer(c.o.fault + 35, sessions[what].cancel)
        timer.start()
        try:
            result = run(sessions[what], calls[what])
        except psycopg2.Error as error:
            result = brief(error)
        timer.cancel()
        return result, round(now() - start, 1)
    for what in calls:
        result = call(what)[0]
        if isinstance(result, str):
            say('    before the fault, %s: %s' % (what, result))
    c.net.drop(c.cut_off('c'))
    for what, (result, took) in together({what: lambda what=what: call(what) for what in calls}).items():
        check(not str(result).startswith('57014'), '%s ends by itself: %s after %s s' % (what, result, took))
    for session in sessions.values():
        session.close()


def stale_rules(c):
    """The majority blocks a card while a node that goes on taking payments is cut off from the service only"""
    def pay(card):
        return c.attempt('c', 'INSERT INTO cash VALUES (%s, %s, 1, 900)', next(serial), card)[0]

    def set_grace(value):
        c.sql('c', 'ALTER SYSTEM SET risk_alert.stale_rules_grace = ' + value)
        c.sql('c', 'SELECT pg_reload_conf()')
    card = 10 ** 6 + next(serial)
    set_grace('3600')
    c.net.drop(without_service(c, 'c'))
    wait_for(lambda: c.attempt('a', 'SELECT count(*) FROM risk_alert.nodes WHERE live')[0] == [(len(c.nodes) - 1,)], 90)
    session = c.connect('a')
    run(session, "SELECT risk_alert.list_add('blocked_cards', %s, cluster => true)", str(card))
    check(any('leaves out' in n and 'node_c' in n for n in session.notices), 'a publication names the node that it leaves out')
    session.close()
    check(c.sql('c', "SELECT count(*) FROM risk_alert.protection_causes WHERE (stream, name) = ('cash', 'stale_rules')") == [(1,)],
          'that node says that its rules may be stale')
    check(pay(card) is None, 'within the grace, it accepts the blocked card')
    set_grace('1')
    check(wait_for(lambda: str(pay(2 * 10 ** 6 + next(serial))).startswith('RA001'), 30) is not None, 'after it, it refuses all cards')
    c.net.drop([])
    check(wait_for(lambda: c.sql('c', """SELECT count(*) FROM risk_alert.alert_events e JOIN cash p ON e.event_key = p.id::text
        WHERE e.stream = 'cash' AND 'blocked' = ANY (e.rules) AND p.card_id = %s""", card) == [(1,)], 90) is not None,
          'once it has caught up, the payment of the blocked card has an alert')
    check(pay(2 * 10 ** 6 + next(serial)) is None, 'and it accepts good cards again')
    set_grace('DEFAULT')


def removed(c):
    """A node is removed while it is cut off, and goes on running"""
    def accepted(node):
        return sum(c.attempt(node, 'INSERT INTO payments VALUES (%s, 0, %s, 1)', next(serial), s)[0] is None for s in KNOWN_SHOPS)
    check(wait_for(lambda: accepted('c') == len(KNOWN_SHOPS), 60) is not None, 'node_c accepts payments at all shops')
    isolate(c)
    session = c.connect('a')
    run(session, "SELECT risk_alert.remove_node('node_c')")
    check(any('limits of stream "payments"' in n and 'shop_day' in n for n in session.notices), 'remove_node() names the limits that lose rows')
    session.close()
    check(wait_for(lambda: accepted('a') == len(KNOWN_SHOPS), 60) is not None, 'the others accept payments at all shops')
    check(accepted('c') == 0, 'node_c accepts none while it is cut off')
    c.net.drop([])
    wait_for(c.all_members, 90)
    told = "SELECT count(*) FROM risk_alert.protection_causes WHERE (stream, name) = ('payments', 'removed_node')"
    check(wait_for(lambda: c.attempt('c', told)[0] == [(1,)], 120) is not None, 'when it is back, it says that it was removed')
    check(wait_for(lambda: accepted('c') > 0, 8) is None, 'and still accepts none')
    wait_for(lambda: not c.o.patroni or c.has_standby('c'), 120)      # Patroni may have demoted it meanwhile
    c.add_node('c')
    c.sql('a', "SELECT risk_alert.publish_cluster('payments')")
    check(wait_for(lambda: accepted('c') == len(KNOWN_SHOPS), 60) is not None, 'until it is added again')


def failover(c):
    """Under Patroni, a node's primary is cut off until its standby has taken over"""
    def address():
        return c.attempt('c', 'SHOW listen_addresses')[0]
    old = next(h for h in c.hosts['c'] if [(c.net.ip[h],)] == address())
    new = next(h for h in c.hosts['c'] if h != old)
    wait_for(lambda: c.has_standby('c'), 120)

    def await_promotion():
        check(wait_for(lambda: address() == [(c.net.ip[new],)], 120) is not None, 'Patroni promotes the standby')
        check(wait_for(lambda: c.attempt('a', "SELECT * FROM risk_alert.on_node('node_c', 'SELECT 1') t (one int)")[0] == [(1,)], 120)
              is not None, 'the other nodes reach it')

    def heal():
        """Patroni restarts the old primary, and libpq tries no further host if one closes a connection as it opens"""
        c.net.drop([])
        check(wait_for(lambda: c.has_standby('c'), 180) is not None, 'the old primary becomes a standby')
    under_load(c, lambda: c.net.drop(c.net.split([old], c.beside([old]))), await_promotion, heal, recovery=180)


def forgotten(c):
    """A firewall forgets the connections of the moment, but lets new ones through"""
    def forget():
        host_at = {address: host for host, address in c.net.ip.items()}
        for host in c.of(c.nodes):
            for line in sh(*c.net.inside(host), 'ss', '-tnH', 'state', 'established', 'dport', '5432').splitlines():
                here, there = [w.split(':') for w in line.split()[2:4]]
                if (host in c.hosts['c']) != (host_at[there[0]] in c.hosts['c']):
                    rules.append((host, 'ip saddr %s tcp sport 5432 tcp dport %s' % (there[0], here[1])))
                    rules.append((host_at[there[0]], 'ip saddr %s tcp sport %s' % tuple(here)))
        c.net.drop(rules)
    rules = []
    under_load(c, forget)


def hold(c):
    """For work by hand"""
    say('psql -h %s/a.run -U postgres app; namespaces %s; ends when %s/stop exists' % (c.dir, c.net.spaces, c.dir))
    wait_for(lambda: os.path.exists(c.dir + '/stop'), 3600)


def without_service(c, node):
    return [(h, 'tcp sport { %s }' % SERVICE) for h in c.hosts[node]]


def deaf(c, node):
    return [rule for h in c.hosts[node] for rule in c.net.deaf(h, c.beside(c.hosts[node]))]


SCENARIOS = {
    'none': partition(lambda c: []),
    'isolate': partition(lambda c: c.cut_off('c'), dawdler='c', cut_nodes=lambda c: ['c']),
    'halves': partition(lambda c: c.cut_off(c.nodes[2::2]), dawdler='c', cut_nodes=lambda c: c.nodes[2::2]),
    'one_way': partition(lambda c: deaf(c, 'c'), dawdler='c', cut_nodes=lambda c: ['c']),
    'bridge': partition(lambda c: c.net.split(c.of('b'), c.of('c'))),
    'peers_only': partition(lambda c: c.cut_off('c', '5432'), cut_nodes=lambda c: ['c']),
    'service_only': partition(lambda c: without_service(c, 'c'), dawdler='c'),
    'flapping': flapping,
    'loss': partition(lambda c: [(h, 'iif eth0 numgen random mod 100 < 5') for h in c.of('c')]),
    'delay_20': delayed(5),
    'delay_100': delayed(25),
    'forgotten': forgotten,
    'stale_rules': stale_rules,
    'deadlines': deadlines,
    'orphans': orphans,
    'failover': failover,
    'removed': removed,
    'hold': hold,
}
