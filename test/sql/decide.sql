--
-- decide(), ingest(), update_event() and result_column
--
\set SHOW_CONTEXT never
\pset format unaligned
SET client_min_messages = error;

CREATE TABLE dc (id text PRIMARY KEY, card_id int NOT NULL, amount numeric(10, 2) CHECK (amount > 0),
                 at timestamptz NOT NULL DEFAULT clock_timestamp(), tags text[], extra json, local_time timestamp,
                 cents bigint GENERATED ALWAYS AS (amount * 100) STORED, declined bool);
CREATE INDEX ON dc (card_id, at);
SELECT FROM risk_alert.watch('dc', 'at');

-- The error's SQLSTATE, column and message
CREATE FUNCTION dc_error(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    field text;
BEGIN
    EXECUTE statement;
    RETURN 'no error';
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS field = COLUMN_NAME;
    RETURN concat_ws(' | ', SQLSTATE, field, SQLERRM);
END $$;

-- It takes a screen that marks
SELECT risk_alert.decide('dc', '{}');
ALTER TABLE public.dc ADD COLUMN risk jsonb;
SELECT FROM risk_alert.add_screen('dc', result_column => 'tags');
SELECT FROM risk_alert.add_screen('dc', result_column => 'risk', on_deny => 'error');
SELECT risk_alert.decide('dc', '{}');
SELECT FROM risk_alert.drop_screen('dc');
SELECT FROM risk_alert.add_screen('dc', result_column => 'risk', concurrency => 'serial');
ALTER TABLE dc DISABLE TRIGGER risk_alert_screen;
SELECT dc_error($$SELECT risk_alert.decide('dc', '{}')$$);
ALTER TABLE dc ENABLE TRIGGER risk_alert_screen;

SELECT FROM risk_alert.create_feature('dc', 'spent', 'card_id', 'sum(amount)', '1 day', include_current => false,
                                      filter => $$risk ->> 'decision' <> 'deny'$$);
SELECT FROM risk_alert.create_feature('dc', 'tries', 'card_id', 'count(*)', '1 day');
SELECT FROM risk_alert.create_rule('dc', 'daily_limit', 'coalesce(spent, 0) + amount > 1000', decision => 'deny',
                                   reason => '{spent} spent before');
SELECT FROM risk_alert.create_rule('dc', 'round', 'amount = 600', points => 5, reason => 'try no. {tries}');

-- An approval has its reasons too, and a denied payment takes no room
SELECT * FROM risk_alert.decide('dc', '{"id": "p1", "cardId": 7, "amount": 600}');
SELECT * FROM risk_alert.decide('dc', '{"id": "p2", "card_id": 7, "amount": "400.01"}');
SELECT * FROM risk_alert.decide('dc', '{"id": "p3", "card_id": 7, "amount": 400}');
SELECT id, risk, risk ->> 'version' = (SELECT version::text FROM risk_alert.streams WHERE stream = 'dc') AS current
  FROM dc ORDER BY id;

-- A retry gets the first answer, also after the rules have changed
SELECT FROM risk_alert.drop_rule('dc', 'round');
SELECT * FROM risk_alert.decide('dc', '{"id": "p1", "card_id": 7, "amount": 600.0}');
SELECT * FROM risk_alert.decide('dc', '{"id": "p2", "card_id": 7, "amount": 400.01}');
SELECT * FROM risk_alert.decide('dc', '{"id": "p1", "card_id": 7, "amount": 6}');
SELECT risk_alert.drain();
SELECT event_key, decision, events FROM risk_alert.alerts WHERE stream = 'dc';

-- Values of other types, whatever the session's settings
SET TimeZone = 'Asia/Tokyo';
SELECT d.event_key, d.duplicate FROM generate_series(1, 2) n,
       risk_alert.decide('dc', '{"id": 123456789012345678901234567890, "card_id": 8, "at": "2026-01-01T10:00:00",
           "tags": ["a", null], "extra": {"a": [1.10]}, "local_time": "2026-01-01T12:00:00+02:00"}'::jsonb ||
           jsonb_build_object('amount', n / n)) d;
SET TimeZone = 'UTC';
SET DateStyle = ISO;
SELECT at, tags, extra, local_time, cents FROM dc WHERE card_id = 8;

-- Bad events name their field, and store nothing
SELECT event, dc_error(format('SELECT risk_alert.decide(%L, %L)', 'dc', event))
  FROM unnest(ARRAY['[]', '7', '{"amuont": 1}', '{"card_id": 1, "cardId": 2}', '{"amount": "many"}', '{"amount": 1.005}',
                    '{"amount": 1e20}', '{"card_id": 1.5}', '{"at": 20260101}', '{"id": {"a": 1}}', '{"tags": 7}',
                    '{"id": null}', '{"risk": {"decision": "approve"}}', '{"cents": 1}', '{"id": "p9"}',
                    '{"id": "p9", "card_id": 1, "amount": -1}', '{"amount": "NaN"}', '{"at": null}', '{"at": "infinity"}',
                    '{"at": "0001-01-01T00:00:00Z"}', '{"at": "1970-01-01T00:00:00Z"}', NULL]) event;
SELECT dc_error($$SELECT risk_alert.decide('nothing', '{}')$$), count(*) FROM dc;

-- ingest() leaves out known keys, and stores all events or none
SELECT risk_alert.ingest('dc', '[{"id": "p1", "card_id": 0}, {"id": "i1", "card_id": 9, "amount": 900},
                                 {"id": "i1", "card_id": 0}, {"id": "i2", "card_id": 9, "amount": 200, "declined": false}]');
SELECT id, card_id, risk ->> 'decision' AS decision FROM dc WHERE id ~ '^i' ORDER BY id;
\set SHOW_CONTEXT errors
SELECT risk_alert.ingest('dc', '[{"id": "i3", "card_id": 9}, {"id": "i4", "card_id": "x"}]');
\set SHOW_CONTEXT never
SELECT risk_alert.ingest('dc', '{"id": "i3"}');
SELECT risk_alert.ingest('dc', '[]'), count(*) FROM dc;

-- Later facts
SELECT risk_alert.update_event('dc', 'p1', '{"declined": true}') AS known,
       risk_alert.update_event('dc', 'p0', '{"declined": true}') AS unknown;
SELECT id FROM dc WHERE declined;
SELECT changes, dc_error(format('SELECT risk_alert.update_event(%L, %L, %L)', 'dc', 'p2', changes))
  FROM unnest(ARRAY['{}', '{"id": "p7"}', '{"risk": null}']) changes;

-- The caller's privileges and row-level security apply
CREATE ROLE regress_dc_shop IN ROLE risk_alert_scorer;
SET ROLE regress_dc_shop;
SELECT dc_error($$SELECT risk_alert.decide('dc', '{"id": "s1", "card_id": 1}')$$);
RESET ROLE;
GRANT SELECT, INSERT, UPDATE (declined) ON dc TO regress_dc_shop;
ALTER TABLE dc ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON dc USING (card_id = 1);
SET ROLE regress_dc_shop;
SELECT decision FROM risk_alert.decide('dc', '{"id": "s1", "card_id": 1, "amount": 5}');
SELECT dc_error($$SELECT risk_alert.decide('dc', '{"id": "p1", "card_id": 1}')$$);
SELECT dc_error($$SELECT risk_alert.update_event('dc', 's1', '{"amount": 5000}')$$);
RESET ROLE;

-- A rule that fails is on record, and the column can be renamed
SELECT FROM risk_alert.create_rule('dc', 'faulty', '1 / (card_id - 5) > 1', points => 60);
ALTER TABLE dc RENAME risk TO outcome;
SELECT decision, skipped FROM risk_alert.decide('dc', '{"id": "f1", "card_id": 5, "amount": 5}');
SELECT outcome - 'version' FROM dc WHERE id = 'f1';

-- A row that no screen has seen is not approved
ALTER TABLE dc DISABLE TRIGGER risk_alert_screen;
INSERT INTO dc (id, card_id, amount) VALUES ('u1', 1, 5000);
ALTER TABLE dc ENABLE TRIGGER risk_alert_screen;
SELECT risk_alert.decide('dc', '{"id": "u1", "card_id": 1, "amount": 5000}');

-- The end of a reservation is not the caller's to choose
ALTER TABLE dc ADD until timestamptz;
CREATE TRIGGER confirm BEFORE INSERT ON dc FOR EACH ROW EXECUTE FUNCTION risk_alert.confirm('until', 'outcome');
SELECT dc_error($$SELECT risk_alert.decide('dc', '{"id": "u2", "card_id": 1, "until": null}')$$);
SELECT string_agg(field, ' ' ORDER BY field) FROM risk_alert.stream_fields WHERE stream = 'dc';

-- A key of several columns on a partitioned table, and a screen without result_column
CREATE TABLE dc_parts (shop text, day date, amount int, score smallint, decision varchar(9), PRIMARY KEY (shop, day))
    PARTITION BY RANGE (day);
CREATE TABLE dc_part PARTITION OF dc_parts DEFAULT;
SELECT FROM risk_alert.watch('dc_parts', 'day');
SELECT FROM risk_alert.create_rule('dc_parts', 'large', 'amount > 100', points => 90);
SELECT FROM risk_alert.add_screen('dc_parts', 'score', 'decision');
SELECT * FROM risk_alert.decide('dc_parts', '{"shop": "a, \"b\"", "day": "2026-01-02", "amount": 500}');
SELECT * FROM risk_alert.decide('dc_parts', '{"shop": "a, \"b\"", "day": "2026-01-02", "amount": 500}');
SELECT risk_alert.update_event(stream, event_key, '{"amount": 1}') FROM risk_alert.alerts WHERE stream = 'dc_parts';
SELECT * FROM risk_alert.decide('dc_parts', '{"shop": "a", "amount": 500}');

-- A key that the table generates
CREATE TABLE dc_plain (id serial PRIMARY KEY, at timestamptz DEFAULT now(), risk jsonb);
SELECT FROM risk_alert.watch('dc_plain', 'at');
SELECT FROM risk_alert.add_screen('dc_plain', result_column => 'risk');
SELECT event_key, decision, score, reasons, duplicate FROM risk_alert.decide('dc_plain', '{}');
ALTER TABLE dc_plain ALTER id DROP DEFAULT, ALTER at DROP DEFAULT;
SELECT dc_error($$SELECT risk_alert.decide('dc_plain', '{"id": 5}')$$);
SELECT dc_error($$SELECT risk_alert.check_events('dc_plain', '[{"id": 5}, {}]', true)$$);
ALTER TABLE dc_plain ALTER id ADD GENERATED ALWAYS AS IDENTITY;
SELECT risk_alert.check_events('dc_plain', '{}', true);

SELECT FROM risk_alert.unwatch('dc'), risk_alert.unwatch('dc_parts') p, risk_alert.unwatch('dc_plain') q;
DROP TABLE dc, dc_parts, dc_plain;
DROP FUNCTION dc_error;
DROP ROLE regress_dc_shop;
