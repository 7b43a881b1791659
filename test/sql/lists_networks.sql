--
-- A list of networks is searched without being read
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
SELECT FROM risk_alert.create_list('ln');
CREATE TABLE ln (entry text);
INSERT INTO ln SELECT network(set_masklen(inet '10.0.0.0' + n * 769, 23 + n % 9))::text FROM generate_series(1, 2000) n;
INSERT INTO ln SELECT network(set_masklen(format('2001:db8:%s::', to_hex(n * 7))::inet, 46 + n % 5))::text FROM generate_series(1, 500) n;
INSERT INTO ln VALUES ('192.0.2.9/28'), ('2001:DB9::/32'), ('::ffff:198.51.100.0/120'), ('2001:dba::/112'), ('128.0.0.0/3'), ('x/1');
INSERT INTO risk_alert.list_entries (list, value) SELECT DISTINCT 'ln', entry FROM ln;
CREATE TABLE ln_address AS
    SELECT inet '10.0.0.0' + n * 523 AS ip FROM generate_series(1, 300) n
    UNION ALL SELECT format('2001:db8:%s::1', to_hex(n))::inet FROM generate_series(1, 100) n
    UNION ALL SELECT unnest('{192.0.2.1, 192.0.2.17, 2001:db9::1, 2001:dba::1, 2001:dba::1:1, 130.1.1.1, 130.0.0.0/8, 128.0.0.0/2}'::inet[]);
CREATE VIEW ln_read AS
    SELECT sum(pg_stat_get_xact_tuples_returned(indexrelid)) AS entries FROM pg_index WHERE indrelid = 'risk_alert.list_entry'::regclass;

-- claim: a session's first lookup reads one batch of the list, and not all networks
\c
BEGIN;
SELECT risk_alert.in_list('ln', inet '10.0.3.1');
SELECT entries < 600 FROM ln_read;
COMMIT;

-- claim: the answers are those of <<=, and IPv4 matches in both notations
SELECT count(*) FILTER (WHERE listed), count(*) FILTER (WHERE listed <> risk_alert.in_list('ln', ip))
  FROM (SELECT ip, ip <<= ANY (ARRAY(SELECT entry::inet FROM ln WHERE entry <> 'x/1')) AS listed FROM ln_address) a;
SELECT risk_alert.in_list('ln', inet '::ffff:10.0.3.1'), risk_alert.in_list('ln', inet '198.51.100.1');

-- claim: a network of a new size counts at once, and a removed one does not
SELECT FROM risk_alert.list_add('ln', '11.0.0.0/8');
SELECT FROM risk_alert.list_remove('ln', '128.0.0.0/3');
SELECT risk_alert.in_list('ln', inet '11.1.1.1'), risk_alert.in_list('ln', inet '130.1.1.1');

SELECT FROM risk_alert.drop_list('ln');
DROP VIEW ln_read;
DROP TABLE ln, ln_address;
