--
-- A list gets its type from a cast and from a reference's column, as from a column of the stream
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE TABLE le (id int PRIMARY KEY, ip text, details jsonb, at timestamptz);
CREATE TABLE le_device (id int PRIMARY KEY, ip inet);
DO $$ BEGIN
    PERFORM risk_alert.watch('le', 'at'), risk_alert.create_reference('le', 'd', 'le_device', 'd.id = event.id');
    PERFORM risk_alert.create_list(name), risk_alert.list_add(name, '2001:DB8::1'), risk_alert.list_add(name, '10.0.0.300'),
            risk_alert.create_rule('le', name, format('in_list(%L, %s)', name, value))
       FROM (VALUES ('le_cast', 'ip::inet'), ('le_json', '(details ->> ''ip'')::inet'), ('le_reference', 'd.ip'),
                    ('le_text', 'lower(ip::inet::text)')) v (name, value);
END $$;

-- claim: entries are checked, and removed in every spelling, except where the rule compares text
SELECT object, detail FROM risk_alert.check_setup() WHERE object ~ '^le_' ORDER BY 1;
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cast', '10.0.0.301');
SELECT list, risk_alert.list_remove(list, '2001:db8::1') FROM risk_alert.lists WHERE list ~ '^le_' ORDER BY 1;

-- claim: COLLATE is taken into account
SELECT risk_alert.alter_rule('le', 'le_text', 'in_list(''le_text'', ip COLLATE "POSIX")');
SELECT type::regtype, collation_id::regcollation FROM risk_alert_internal._list_calls() WHERE list = 'le_text';

-- claim: a call inside the argument of another is found
SELECT risk_alert.alter_rule('le', 'le_json', 'in_list(''le_cast'', CASE WHEN in_list(''le_json'', id) THEN ip END)');
SELECT type::regtype FROM risk_alert_internal._list_calls('le_json');

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('le');
SELECT count(risk_alert.drop_list(list)) FROM risk_alert.lists WHERE list ~ '^le_';
DELETE FROM risk_alert.list_past WHERE list ~ '^le_';
DROP TABLE le, le_device;
