-- Of the files that version 0.6 has written, only those that are here now remain to be processed.  A standby or a
-- backup may have further ones, which are processed already.  This is no step of _migrate(), since the row must exist
-- before the worker reads a file.
DO $$
BEGIN
    INSERT INTO risk_alert.refusal_progress
        SELECT 0, '{(,)}'::int8multirange - COALESCE(range_agg(int8range(x.number, x.number, '[]')), '{}')
          FROM pg_ls_dir('risk_alert_refusals', true, false) f,
               regexp_match(f, '^([0-9]+)[.][0-9]+[.]([0-9]{1,18})[.]([0-9]{1,10})$') n,
               LATERAL (SELECT n[2]::bigint # (n[3]::bigint << 40)) x (number), pg_database d
         WHERE d.datname = current_database() AND n[1] = d.oid::text
        ON CONFLICT DO NOTHING;
END
$$;
