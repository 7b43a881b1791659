--
-- forget() in computed entities, and in notes with other scripts and white space
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE TABLE fc (id int PRIMARY KEY, mail text, iban text, card bigint, ip inet, name text, at timestamptz);
DO $$ BEGIN
    PERFORM risk_alert.watch('fc', 'at');
    PERFORM risk_alert.create_feature('fc', 'f' || n, e, 'count(*)', '1 day'),
            risk_alert.create_rule('fc', 'r' || n, format('f%s > 0 AND id %% 10 = %1$s', n))
       FROM unnest(ARRAY['lower(COALESCE(mail, ''''))', 'card, upper(replace(replace(iban, '' '', ''''), '','', ''''))',
                         'split_part(mail, ''@'', 2)', 'lower(regexp_replace(mail, ''@.*'', ''''))']) WITH ORDINALITY x (e, n);
END $$;
INSERT INTO fc (id, mail, iban, card, at)
SELECT base + n, mail, iban, 1, '2026-01-01'
  FROM (VALUES (10, 'Ann@x.com', 'de12 3456'), (20, 'Bob@x.com', 'de12 3457')) v (base, mail, iban), generate_series(1, 4) n;
SELECT risk_alert.drain();
SELECT count(risk_alert.add_note(alert_id, n))
  FROM risk_alert.alerts,
       unnest(ARRAY['卡号4111111111111111被盗', 'บัตร4111111111111111ถูก', 'メールAnn@x.comを停止', '从192.0.2.1登录',
                    E'see Bob\nLee', U&'see Bob\00a0Lee', 'Mr.Bob Lee.pdf', 'see BobLee',
                    U&'see Eve\2011Marie', 'see Eve']) n
 WHERE stream = 'fc' AND event_key = '21';
SELECT count(risk_alert.resolve(alert_id, 'false_positive', snooze => '30 days')) FROM risk_alert.alerts WHERE stream = 'fc';

-- claim: entities that respell the value are found without their rows; its parts and Bob's stay
DELETE FROM fc;
SELECT string_agg(value || ' ' || kind, '; ') FILTER (WHERE kind LIKE 'kept%')
  FROM (VALUES ('mail', 'Ann@x.com'), ('iban', 'de12 3456'), ('card', '4111111111111111'), ('ip', '192.0.2.1'),
               ('name', 'Bob Lee'), ('name', 'Eve')) v (c, value), risk_alert.forget('fc', c, value);
SELECT event_key, substring(entity, '[^=]*$') FROM risk_alert.alerts WHERE stream = 'fc' ORDER BY 1;
SELECT substring(entity, '[^=]*$') COLLATE "C" FROM risk_alert.snoozes WHERE stream = 'fc' ORDER BY 1;

-- claim: a value that equals a part of other people's values does not remove their entity
SELECT sum(removed) FROM risk_alert.forget('fc', 'mail', 'bob');

-- claim: only BobLee and Eve-Marie are other words
SELECT c.note FROM risk_alert.alert_change c JOIN risk_alert.alert a USING (alert_id)
 WHERE a.stream = 'fc' AND c.note IS NOT NULL ORDER BY c.change_id;

SELECT risk_alert.unwatch('fc');
DELETE FROM risk_alert.alert WHERE stream = 'fc';
DELETE FROM risk_alert.erasure WHERE stream = 'fc';
DROP TABLE fc;
