--
-- Upserts that write all fields of a stored payment back
--
\pset format unaligned
\pset tuples_only on
CREATE TABLE resent (id int PRIMARY KEY, card int, amount int, at timestamptz, score numeric(5, 2), decision text);
CREATE INDEX ON resent (card, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('resent', 'at');
    PERFORM risk_alert.create_feature('resent', 'spent', 'card', 'sum(amount)', '1 day');
    PERFORM risk_alert.create_rule('resent', 'limit', 'spent > 1000', 100);
    PERFORM risk_alert.add_screen('resent', 'score', 'decision', concurrency => 'pending');
END $$;

-- claim: a retry keeps its score and decision although it overwrites them
INSERT INTO resent VALUES (-1, 1, 600, '2026-01-01'), (-2, 1, 600, '2026-01-01') RETURNING score, decision;
INSERT INTO resent VALUES (-1, 1, 600, '2026-01-01'), (-2, 1, 600, '2026-01-01')
    ON CONFLICT (id) DO UPDATE SET amount = 600, score = NULL, decision = NULL RETURNING score, decision;
INSERT INTO resent VALUES (-1, 1, 600, '2026-01-01'), (-2, 1, 600, '2026-01-01')
    ON CONFLICT (id) DO UPDATE SET score = 0, decision = CASE resent.id WHEN -2 THEN 'approve' END RETURNING score, decision;

-- claim: a batch of which half is stored reads a bounded number of table rows per row, and the limit holds
INSERT INTO resent SELECT i, 2, 2, to_timestamp(i) FROM generate_series(1, 300) i;
BEGIN;
SET LOCAL enable_seqscan = off;
SELECT seq_tup_read + idx_tup_fetch AS before FROM pg_stat_xact_user_tables WHERE relname = 'resent' \gset
INSERT INTO resent SELECT i, 2, 2, to_timestamp(i) FROM generate_series(1, 600) i
    ON CONFLICT (id) DO UPDATE SET amount = EXCLUDED.amount, decision = NULL;
SELECT seq_tup_read + idx_tup_fetch - :before < 30 * 600 FROM pg_stat_xact_user_tables WHERE relname = 'resent';
COMMIT;
SELECT decision, min(id), max(id) FROM resent WHERE card = 2 GROUP BY 1 ORDER BY 1;

-- claim: a change among the retries counts for the new rows: 100 + 700 + 300
INSERT INTO resent VALUES (701, 3, 100, '2026-01-01'), (702, 3, 100, '2026-01-01');
INSERT INTO resent VALUES (701, 3, 100, '2026-01-01'), (702, 3, 700, '2026-01-01'), (703, 3, 300, '2026-01-01')
    ON CONFLICT (id) DO UPDATE SET amount = EXCLUDED.amount RETURNING id, decision;

SELECT risk_alert.drain(), risk_alert.unwatch('resent');
DELETE FROM risk_alert.alert WHERE stream = 'resent';
DROP TABLE resent;
