"""What must be true of a history, and a summary of it."""
import collections
import itertools

from cluster import HOT_MAX, HOT_SECONDS
from common import check, say, together, wait_for
from load import HOT_SHOPS

ORPHANS = "FROM pg_stat_activity WHERE usename = 'bank_node' AND state LIKE 'idle in%'"


def table(history, cluster, phases):
    """Per kind and node: good/all operations in each phase with the median and longest wait, and the time to recover"""
    healed = phases[-1][1]
    for kind in 'known', 'new', 'hot', 'local', 'transfer', 'lock', 'publish', 'pick':
        for node in cluster.nodes:
            ops = [o for o in history if o.kind == kind and o.node == node]
            if not ops:
                continue
            good = ('ok', 'over') if kind == 'hot' else ('ok',)
            line = '    %-8s %s' % (kind, node)
            for name, begin, end in phases:
                part = [o for o in ops if begin <= o.start < end]
                waits = sorted(o.end - o.start for o in part) or [0]
                line += ' | %s %3d/%-3d %4d %5d ms' % (name, sum(o.outcome in good for o in part), len(part),
                                                       waits[len(waits) // 2] * 1000, waits[-1] * 1000)
            late = [o.end - healed for o in ops if o.outcome not in good and o.end > healed]
            say(line, '| last failure +%.1f s' % max(late) if late else '')
    errors = collections.Counter((o.kind, o.outcome[:100]) for o in history if o.outcome not in ('ok', 'over', 'refused'))
    for (kind, outcome), count in errors.most_common(14):
        say('      %4d %s: %s' % (count, kind, outcome))


def verify(c, history):
    paid = sorted(r for n in c.nodes for r in c.sql(n, 'SELECT extract(epoch FROM created_at), shop, amount, id FROM payments'))
    excess, windows = [], collections.defaultdict(collections.deque)
    for at, shop, amount, key in paid:
        if shop in HOT_SHOPS:
            window = windows[shop]
            window.append((at, amount))
            while window[0][0] <= at - HOT_SECONDS:
                window.popleft()
            if sum(a for _, a in window) > HOT_MAX:
                excess.append((key, shop, sum(a for _, a in window)))
    hot = [o for o in history if o.kind == 'hot']
    check(not excess, 'shared limit: %d accepted, %d over the limit, excess %s' % (
        sum(o.outcome == 'ok' for o in hot), sum(o.outcome == 'over' for o in hot), excess[:5]))
    stored = {r[3] for r in paid}
    check(all((o.outcome == 'ok') == (o.data['id'] in stored) for o in history
              if o.kind in ('known', 'new', 'hot') and not o.outcome.startswith('08007')),
          'a payment is stored if and only if it was accepted')

    took = wait_for(lambda: not any(c.sql(n, 'SELECT count(*) FROM pg_prepared_xacts')[0][0] for n in c.nodes), 60)
    check(took is not None, 'nothing stays prepared (waited %s s more)' % took)
    journal = collections.Counter(r[0] for n in c.nodes for r in c.sql(n, 'SELECT id FROM journal'))
    transfers = [o for o in history if o.kind == 'transfer']
    bad = [o for o in transfers if journal[o.data['id']] not in
           ((2,) if o.outcome == 'ok' else (0, 2) if o.outcome.startswith('08007') else (0,))]
    total = sum(c.sql(n, 'SELECT sum(balance) FROM accounts')[0][0] for n in c.nodes)
    check(not bad and total == 200000 * len(c.nodes), 'transfers: %d committed, %d failed, %d unknown; total %d %s' % (
        sum(o.outcome == 'ok' for o in transfers), sum(o.outcome != 'ok' for o in transfers),
        sum(o.outcome.startswith('08007') for o in transfers), total, bad[:2] or ''))
    took = wait_for(lambda: not any(c.sql(n, 'SELECT count(*) ' + ORPHANS)[0][0] for n in c.nodes), 30, 2)
    check(took is not None, 'no transaction of another node stays open; connections of nodes: %s' %
          {n: c.sql(n, "SELECT count(*) FROM pg_stat_activity WHERE usename = 'bank_node'")[0][0] for n in c.nodes})

    writes = c.sql('a', 'SELECT n, token FROM writes ORDER BY n')
    held = sorted((o.data['granted'], o.data['released']) for o in history if o.kind == 'lock' and o.outcome == 'ok')
    check([w[0] for w in writes] == list(range(1, len(writes) + 1)) and all(x[1] < y[1] for x, y in zip(writes, writes[1:]))
          and all(x[1] < y[0] for x, y in zip(held, held[1:])),
          'locks: %d holders, none overlap, no update lost, tokens grow; %d stale holders fenced' % (
              len(held), sum(o.kind == 'lock' and o.outcome.startswith('40001') for o in history)))
    leaders = sorted((o.start, o.end, o.node) for o in history if o.kind == 'leader' and o.data.get('leader'))
    turns = [n for n, _ in itertools.groupby(x[2] for x in leaders)]
    check(not any(x[2] == z[2] != y[2] and z[0] - x[0] < 1 for x, y, z in zip(leaders, leaders[1:], leaders[2:])),
          'one leader at a time: ' + ' '.join(turns))

    published = [o.data['epoch'] for o in history if o.kind == 'publish' and o.outcome == 'ok']
    state = lambda: {r for n in c.nodes for r in c.sql(n, '''SELECT max(epoch) FROM risk_alert.cluster_rule_sets
        WHERE stream = 'logins' AND node = %s''', 'node_' + n)}
    took = wait_for(lambda: len(state()) == 1, 40, 2)
    check(took is not None and len(set(published)) == len(published),
          'publishing: %d epochs, each given once; nodes agree on %s (waited %s s more)' % (len(published), state(), took))


def check_share(c, history, cut, begin, end):
    """The nodes that are not cut off refuse no more than the share of the others, and do not pick these"""
    ops = [o for o in history if o.node not in cut and begin <= o.start < end]
    for kind in 'known', 'new':
        outcomes = [o.outcome for o in ops if o.kind == kind]
        refused = sum(o != 'ok' for o in outcomes) / len(outcomes)
        check(refused < len(cut) / len(c.nodes) + 0.25,
              'the other nodes refuse about the share of the cut ones: %.0f %% of %d payments at %s shops' % (
                  100 * refused, len(outcomes), kind))
    picked = [o.data.get('picked', '-')[-1] for o in ops if o.kind == 'pick']
    check(picked and sum(p in cut or p == '-' for p in picked) <= 0.2 * len(picked),
          'they pick the nodes that they can reach: %s' % dict(collections.Counter(picked)))


def health(c, label):
    causes = together({n: lambda n=n: c.attempt(n, """SELECT string_agg(DISTINCT stream || '/' || name, ' ')
                                                      FROM risk_alert.protection_causes""")[0] for n in c.nodes})
    say('    protection %s: %s' % (label, causes))
