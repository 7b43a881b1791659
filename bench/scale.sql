-- scale.sql: the tables and streams of bench/scale.  The features are those of setup.sql.

CREATE EXTENSION pg_stat_statements;

CREATE PROCEDURE bench.create_table(name text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %1$I (
                        card_id     int,
                        merchant_id int NOT NULL DEFAULT floor(random() * 600),
                        amount      numeric(10,2) NOT NULL DEFAULT random() * 100,
                        created_at  timestamptz NOT NULL DEFAULT clock_timestamp(),
                        payment_id  bigserial,
                        PRIMARY KEY (card_id, payment_id));
                    CREATE INDEX ON %1$I (card_id, created_at);
                    CREATE INDEX ON %1$I (merchant_id, created_at)', name);
END
$$;

-- Creates the features of these entities, and for each a rule that reads it but never fires
CREATE PROCEDURE bench.create_rules(stream text, entities text[]) LANGUAGE sql AS $$
    SELECT risk_alert.create_feature(stream, name, entity, aggregate, within),
           risk_alert.create_rule(stream, name || '_high', name || ' > 1000000000', points => 50)
    FROM bench.feature WHERE entity = ANY (entities)
$$;

-- This database's counters.  Messages come from pg_stat_statements, because an idle backend reports
-- to pg_stat_user_functions up to 10 seconds late.
CREATE VIEW bench.counters AS
    SELECT w.batches, m.messages, m.reads, p.pids
    FROM (SELECT batches FROM risk_alert.stat_workers WHERE database = current_database()) w,
         (SELECT coalesce(sum(calls), 0) AS messages, coalesce(sum(calls) FILTER (WHERE query ~ '_read_rows'), 0) AS reads
          FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid
          WHERE datname = current_database()
            AND query ~ '^SELECT .*risk_alert_internal\._(serve|read_rows)\(') m,
         (SELECT string_agg(pid::text, ' ') AS pids FROM pg_stat_activity
          WHERE datname = current_database() AND application_name NOT IN ('psql', 'pgbench')
            AND backend_type ~ '^(client backend|risk_alert (worker|exchange|relay))') p;
