-- Global transactions: how statements travel to nodes, over connections to this server itself

SET client_min_messages = warning;
\set SHOW_CONTEXT never

SELECT format($$CREATE SERVER node_a FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host %L, port %L, dbname %L)$$,
              split_part(current_setting('unix_socket_directories'), ',', 1), current_setting('port'), current_database()) AS make \gset
:make;
CREATE USER MAPPING FOR CURRENT_USER SERVER node_a;
SELECT replace(:'make', 'node_a', 'node_b') AS make \gset
:make;
ALTER SERVER node_b OPTIONS (ADD node_name 'node_a');
CREATE USER MAPPING FOR CURRENT_USER SERVER node_b;
CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL CHECK (balance >= 0));
INSERT INTO account SELECT g, 100 FROM generate_series(1, 9) g;

-- claim: parameters are the same for all nodes, or a row for each
SELECT risk_alert.global_execute_all('{node_a,node_b}', '{UPDATE account SET balance = balance + $2 WHERE id = $1}', '{{1,-10},{2,10}}');
SELECT risk_alert.global_execute_all('{node_a,node_b}', '{UPDATE account SET balance = balance - $2 WHERE id = $1,UPDATE account SET balance = balance + $2 WHERE id IN ($1\, 4)}', '{{3,10},{5,5}}', prepare => true);
SELECT * FROM account WHERE balance <> 100 ORDER BY id;
SELECT risk_alert.global_execute_all('{node_a}', '{UPDATE account SET balance = $1 WHERE id = 1}', '{{100}}');
SELECT risk_alert.global_execute_all('{node_b}', '{UPDATE account SET balance = 100 WHERE id > 1}', '{}');
SELECT risk_alert.global_execute_all('{node_a,node_b}', '{SELECT $1::int + $2::int}', '{{1,NULL},{2,3}}');
SELECT risk_alert.global_execute_all('{node_a,node_b}', '{SELECT $1::int}', '{{1},{2},{3}}');
\echo :SQLSTATE
SELECT risk_alert.global_execute_all('{node_a,node_b}', '{SELECT $1::int}', '{{{1}},{{2}}}');
SELECT risk_alert.global_execute_all('{{node_a,node_b}}', '{SELECT 1}');
SELECT risk_alert.global_execute('node_a', 'SELECT $1::int', '{{1},{2}}');
\echo :SQLSTATE

-- claim: a repeated statement sees the types of today
CREATE DOMAIN amount AS int;
ALTER TABLE account ALTER balance TYPE bigint;
DO $$ BEGIN FOR i IN 1..4 LOOP PERFORM risk_alert.global_execute('node_a', 'UPDATE account SET balance = $1::amount', '{1}'); END LOOP; END $$;
DROP DOMAIN amount;
CREATE DOMAIN amount AS bigint;
SELECT risk_alert.global_execute('node_a', 'UPDATE account SET balance = $1::amount', '{6000000000}');
SELECT DISTINCT balance FROM account;
DROP DOMAIN amount;

-- claim: users may take prepared statements away
SELECT risk_alert.global_execute('node_b', 'DEALLOCATE ALL');
SELECT risk_alert.global_execute('node_b', 'DELETE FROM account WHERE id = $1::int', '{1}');
SELECT risk_alert.global_execute('node_a', $$DO 'BEGIN EXECUTE ''DEALLOCATE ALL''; END'$$);
\echo :SQLSTATE
SELECT risk_alert.global_execute('node_a', 'DELETE FROM account WHERE id = $1::int', '{2}');
SELECT count(*) FROM account;

DROP SERVER node_a CASCADE;
DROP SERVER node_b CASCADE;
DROP TABLE account;
