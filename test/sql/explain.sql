--
-- explain_event(): by which value a comparison turned out as it did, and whether that decided
--
SET client_min_messages = warning;
SET datestyle = 'German';
CREATE TABLE ex_pay (id int PRIMARY KEY, card int, tries int2, amount numeric(10,2), free numeric, f float8,
                     opened date, waited interval, local timestamp, name text, at timestamptz);
CREATE INDEX ON ex_pay (card, at);
SELECT risk_alert.watch('ex_pay', event_time => 'at', review_at => 1);
SELECT risk_alert.create_feature('ex_pay', 'n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_feature('ex_pay', 'mean', 'card', 'avg(amount)', '1 day');
INSERT INTO ex_pay VALUES
    (1, 7, 3, 20, 1.5, 1.5, '2026-01-01', '2 hours', '2026-01-02 10:00', 'x', '2026-01-02 10:00Z'),
    (2, 7, NULL, 50, 'NaN', 'Infinity', NULL, '3 days', '2026-01-02 10:00', NULL, '2026-01-02 11:00Z');

-- claim: the nearest value is one that makes the comparison turn out otherwise, and the next one is not
CREATE FUNCTION pg_temp.explain(conditions text[]) RETURNS TABLE (condition text, holds bool, actual text, threshold text,
                                                                  nearest text) LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN 1 .. cardinality(conditions) LOOP
        PERFORM risk_alert.create_rule('ex_pay', 'r' || to_char(i, '00'), conditions[i], 1);
    END LOOP;
    RETURN QUERY SELECT e.condition, e.holds, e.actual, e.threshold, e.nearest
                   FROM risk_alert.explain_event('ex_pay', '1') e ORDER BY e.rule, e.part;
    PERFORM risk_alert.drop_rule('ex_pay', r.rule) FROM risk_alert.rules r WHERE r.stream = 'ex_pay';
END
$$;
SELECT * FROM pg_temp.explain('{card < 7,card <= 7,card = 7,card >= 7,card > 7,card <> 7}');
SELECT * FROM pg_temp.explain('{n < 2,n > 10,10 < n,n >= 2.5,n < 0.5,n = 1.5,tries > 2,tries > 2.5,card > n}');
SELECT * FROM pg_temp.explain('{amount < 2,amount >= 19.995,amount > 19.995,amount <= -1.005,amount > 5 * mean,mean > 30,mean <= 30,
                                free > 2,f > 2,f <> 1.5,f < ''Infinity'',amount > ''NaN''}');
SELECT * FROM pg_temp.explain(ARRAY[$$waited > '1 day'$$, $$waited <= '02:00'$$, $$opened > '2025-12-31'$$, $$opened < '2025-12-31'$$,
                                    $$at < '2026-01-02 10:00Z'$$, $$local > opened$$, $$at - local::timestamptz > '1 hour'$$]);

-- claim: what is no comparison of numbers or times has none
SELECT * FROM pg_temp.explain('{name = ''x'',name IS NULL,card IN (1\,2),(card > 7) IS TRUE,at > NULL}');

-- claim: a part decides if the rule had turned out otherwise with it
SELECT risk_alert.create_rule('ex_pay', 'all', 'n > 0 AND (amount > 100 OR card = 7) AND NOT (card = 8 OR tries > 5)', 1);
SELECT part, condition, holds, decides FROM risk_alert.explain_event('ex_pay', '1');
SELECT part, condition, holds, decides, actual, nearest FROM risk_alert.explain_event('ex_pay', '2');
SELECT risk_alert.alter_rule('ex_pay', 'all', 'n > 5 AND card = 7 AND 1 / (card - 7) > 0');
SELECT part, holds, decides, nearest, error FROM risk_alert.explain_event('ex_pay', '1');

SELECT risk_alert.unwatch('ex_pay');
DROP TABLE ex_pay;

-- claim: of a JSON column, only the fields that a part extracts are shown
CREATE TABLE ex_doc (id int PRIMARY KEY, name text, doc jsonb, raw json, at timestamptz DEFAULT '2026-01-01Z');
INSERT INTO ex_doc VALUES (1, 'card', '{"card": "c1", "sum": 5, "shop": {"id": 7, "pin": 1}, "pan": "secret"}', '[1, 2]');
SELECT risk_alert.watch('ex_doc', 'at');
SELECT risk_alert.create_rule('ex_doc', 'fields', $$(doc ->> 'sum')::int > id AND doc -> 'shop' ->> 'id' = doc #>> '{shop,no}'
                                                    AND doc['card'] = '"c1"' AND raw ->> 0 = name$$);
SELECT risk_alert.create_rule('ex_doc', 'whole', $$doc -> 'shop' ->> name IS NULL$$);
SELECT rule, part, holds, "values" FROM risk_alert.explain_event('ex_doc', '1') WHERE part <> '' OR rule = 'whole';
SELECT risk_alert.unwatch('ex_doc');
DROP TABLE ex_doc;
