-- Late rows get the same scores whether or not their amounts have too many digits for a window.
SET client_min_messages = error;
CREATE TABLE sld_short (id int PRIMARY KEY, card int, shop int, amount numeric, at timestamptz, score int);
CREATE INDEX ON sld_short (card, at);
CREATE TABLE sld_long (LIKE sld_short INCLUDING ALL);
DO $$
DECLARE
    t text;
BEGIN
    FOREACH t IN ARRAY '{sld_short,sld_long}'::text[] LOOP
        PERFORM risk_alert.watch(t::regclass, 'at', review_at => 99, deny_at => 100);
        PERFORM risk_alert.create_feature(t, 'spread', 'card', 'stddev(amount)', '20 hours');
        PERFORM risk_alert.create_feature(t, 'spent', 'card', 'sum(amount)', '20 hours');
        PERFORM risk_alert.create_feature(t, 'before', 'card', 'sum(amount)', '9 hours', include_current => false);
        PERFORM risk_alert.create_feature(t, 'run', 'card', 'count(*)', '2 days', since => 'amount < 0');
        PERFORM risk_alert.create_feature(t, 'shops', 'card', 'count(DISTINCT shop)', '6 hours');
        PERFORM risk_alert.create_rule(t, 'r' || points, condition, points)
           FROM (VALUES ('spent > 300.5 AND spread > 0', 1), ('spent > 600.5', 2), ('before + amount > 250.5', 4),
                        ('run > 6', 8), ('shops > 4', 16)) r (condition, points);
        PERFORM risk_alert.add_screen(t, 'score', concurrency => 'serial');
    END LOOP;
END $$;
INSERT INTO sld_short SELECT i, i % 2, i * i % 7, i * 37 % 101 - 15, '2026-01-01Z'::timestamptz + i * 53 % 71 * interval '1 hour'
  FROM generate_series(1, 160) i;
INSERT INTO sld_long SELECT id, card, shop, amount + 1e-25, at FROM sld_short ORDER BY id;
SELECT count(*) FILTER (WHERE s.score IS DISTINCT FROM l.score) AS differing, count(DISTINCT s.score) > 10 AS varied
  FROM sld_short s JOIN sld_long l USING (id);

-- The rows behind a late one are not read again for each of them
BEGIN;
SET LOCAL enable_seqscan = off;
SELECT idx_tup_fetch + seq_tup_read AS before FROM pg_stat_xact_user_tables WHERE relname = 'sld_long' \gset
INSERT INTO sld_long VALUES (0, 0, 0, 1 + 1e-25, '2026-01-01Z');
SELECT idx_tup_fetch + seq_tup_read - :before < 80 * 4 AS linear FROM pg_stat_xact_user_tables WHERE relname = 'sld_long';
ROLLBACK;

SELECT risk_alert.drain(), risk_alert.unwatch('sld_short'), risk_alert.unwatch('sld_long');
DELETE FROM risk_alert.alert WHERE stream LIKE 'sld%';
DROP TABLE sld_short, sld_long;
