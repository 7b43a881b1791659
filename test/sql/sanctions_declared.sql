-- A sanctions check is stored as its arguments, and a file has those and what users have changed
\set VERBOSITY terse
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;
SET search_path = public, risk_alert;
BEGIN;
SELECT FROM add_sanctions_file('list.csv', E'id,schema,name,aliases,birth_date,countries,identifiers\n'
                                            '1,Person,Ottokar Wendelgast,,1961-05-17,pa,X1234567\n2,Company,Marnoque Shipping,,,pa,');
SELECT FROM load_sanctions('opensanctions');
COMMIT;
SELECT FROM create_list('sd_closed'), list_add('sd_closed', 'AQ');
CREATE TABLE sd_banks (id int PRIMARY KEY, bic text);
CREATE TABLE sd (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name varchar(80), born date, country char(2), "Papers" text, purpose text,
                 address text, iban text, bank int, amount int DEFAULT 50, decision text, at timestamptz NOT NULL DEFAULT now());
CREATE TABLE sd_copy (LIKE sd INCLUDING ALL);
SELECT watch('sd', 'at'), watch('sd_copy', 'at');
SELECT FROM alter_stream('sd', reads_decision => true, review_within => '1 day'), add_screen('sd', decision_column => 'decision');
SELECT FROM create_reference('sd', 'b', 'sd_banks', 'b.id = event.bank');

CREATE FUNCTION sd_file(stream text) RETURNS jsonb RETURN substring(export_rules(stream), '\$rules\$(.*)\$rules\$')::jsonb;
CREATE FUNCTION sd_decisions(stream regclass) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    decisions text;
BEGIN
    EXECUTE format($i$WITH i AS (INSERT INTO %s (name, born, "Papers", purpose, iban, amount) VALUES
        ('Anna Berg', NULL, NULL, NULL, NULL, 50), ('Ottokar Wendelgast', NULL, NULL, NULL, NULL, 50),
        ('Ottokar Wendelgast', NULL, NULL, NULL, NULL, 5), ('Ottokar Wendelgast', '1999-01-01', NULL, NULL, NULL, 50),
        ('Anna Berg', NULL, 'X1234567', NULL, NULL, 50), ('Anna Berg', NULL, NULL, 'for Marnoque Shipping', NULL, 50),
        ('Anna Berg', NULL, NULL, NULL, 'AQ12 3456 7890', 50), (NULL, NULL, NULL, NULL, NULL, 50) RETURNING id, decision)
        SELECT string_agg(decision, ' ' ORDER BY id) FROM i$i$, stream) INTO decisions;
    RETURN decisions;
END $$;
CREATE VIEW sd_ids AS SELECT string_agg(name || reference_id, ' ' ORDER BY reference_id) AS ids FROM reference;

-- every argument; "name" is also a column of the lists
SELECT cardinality(create_sanctions_rules('sd', 'upper(event.name)', 'born', 'country', '"Papers"', 'purpose', threshold => 0.75,
                   lists => 'opensanctions', embargo => 'sd_closed', iban => 'iban', bic => 'b.bic', address => 'address'));
SELECT sd_file('sd') -> 'sanctions', sd_file('sd') -> 'rules', jsonb_path_query_array(sd_file('sd'), '$.references[*].name');
SELECT sd_decisions('sd');
SELECT version AS plain FROM streams WHERE stream = 'sd' \gset

-- a bare table gets the same, although the check uses a reference of the same file
SELECT FROM import_rules('sd_copy', sd_file('sd'));
SELECT sd_file('sd_copy') = sd_file('sd'), sd_decisions('sd_copy');

-- users' changes are exported, and survive an upgrade
SELECT FROM rules, alter_rule(stream, rule, condition => condition || ' AND amount > 10', severity => 'high') WHERE (stream, rule) = ('sd', 'sanctions');
SELECT FROM stream_references, alter_reference(stream, reference, match => replace(match, '0.75', '0.9')) WHERE (stream, reference) = ('sd', 'sanctions_text');
SELECT FROM alter_rule('sd', 'sanctions_identifier', condition => 'sanctions_identifier.entry = ''2'''), drop_rule('sd', 'sanctions_script');
SELECT upgrade_sanctions_rules('sd');
SELECT jsonb_path_query(sd_file('sd'), '$.sanctions[0].altered_rules[*]') UNION ALL SELECT sd_file('sd') #> '{sanctions,0,altered_references}';
SELECT FROM import_rules('sd_copy', sd_file('sd'), overwrite => true);
SELECT sd_file('sd_copy') = sd_file('sd'), sd_decisions('sd'), sd_decisions('sd_copy');

-- an unchanged file changes nothing, and a changed argument keeps the references' ids
SELECT version, ids FROM streams, sd_ids WHERE stream = 'sd' \gset
SELECT import_rules('sd', sd_file('sd')) = :version;
SELECT import_rules('sd', jsonb_set(sd_file('sd'), '{sanctions,0,threshold}', '0.8')) = :version + 1;
SELECT ids = :'ids' FROM sd_ids;
SELECT reference, substring(match, '0\.\d+') FROM stream_references WHERE stream = 'sd' AND reference IN ('sanctions', 'sanctions_text') ORDER BY 1;

-- a rename changes the arguments, also those of a restored version
ALTER TABLE sd RENAME name TO payee;
SELECT sd_file('sd') #> '{sanctions,0,party}', jsonb_array_length(sd_file('sd') #> '{sanctions,0,altered_rules}');
SELECT FROM restore_rule_set('sd', :plain, overwrite => true);
SELECT sd_file('sd') -> 'sanctions';
ALTER TABLE sd RENAME payee TO name;
SELECT sd_decisions('sd');

-- a field whose references are dropped leaves the check, and a later call can add it again
SELECT FROM drop_rule('sd', 'sanctions_identifier'), drop_reference('sd', 'sanctions_identifier');
SELECT create_sanctions_rules('sd', identifier => 'iban', status => 'shadow');
SELECT create_sanctions_rules('sd', identifier => 'purpose');
SELECT create_sanctions_rules('sd', 'purpose');
SELECT sd_file('sd') #> '{sanctions,0,identifier}', sd_file('sd') #> '{sanctions,1}';

-- mistakes in a file
SELECT format('SELECT import_rules(''sd_copy'', %L, overwrite => true)', sd_file('sd_copy') || jsonb_build_object('sanctions', jsonb_build_array(c)))
  FROM unnest(ARRAY['{"partie": "name"}', '{"party": "nome"}', '{"party": "name", "lists": "ofca"}', '{"party": "name", "threshold": 7}',
                    '{"party": "name", "altered_rules": [{"name": "sanction_word", "dropped": true}]}']::jsonb[]) c \set ECHO none \gexec
\set ECHO all

-- a check of stored customers
SELECT FROM import_rules('sd_copy', '{"features": [], "rules": [], "sanctions": [{"party": "name", "customers": true, "decision": "review", "name": "Own"}]}', overwrite => true);
SELECT sd_file('sd_copy') -> 'sanctions', string_agg(concat_ws(' ', rule, decision, entity), ', ' ORDER BY rule COLLATE "C") FROM rules WHERE stream = 'sd_copy';

SELECT FROM drain();
SELECT count(settle_review(stream, event_key, 'deny')) > 0 FROM reviews WHERE stream IN ('sd', 'sd_copy') AND state = 'waiting';
DROP VIEW sd_ids;
DROP FUNCTION sd_file, sd_decisions;
SELECT unwatch('sd'), unwatch('sd_copy');
DROP TABLE sd, sd_copy, sd_banks;
DELETE FROM alert WHERE stream IN ('sd', 'sd_copy');
SELECT FROM drop_sanctions('opensanctions'), drop_list('sd_closed');
RESET ALL;
