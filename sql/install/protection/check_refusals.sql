-- The files of refused rows: which are processed, and the checks of view protection.  src/screen/refusal/refusal_file.c
-- describes their names.

-- A dump leaves this table out, as it does the files
CREATE TABLE risk_alert.refusal_progress (
    series      bigint PRIMARY KEY,
    done        int8multirange NOT NULL
) WITH (fillfactor = 10);
COMMENT ON TABLE risk_alert.refusal_progress IS 'the numbers of the processed files of refused rows, for each series';

CREATE FUNCTION risk_alert_internal._refusal_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        -- a storm can leave many files, for which a regular expression that captures would be slow
        WITH file AS (
            SELECT s.stream_id, s.name AS stream, f AS name, f LIKE '%.damaged' AS damaged,
                   timestamp '2000-01-01' + split_part(f, '.', 3)::float8 * interval '1 microsecond' AS utc
              FROM pg_ls_dir('risk_alert_refusals', true, false) f, risk_alert.stream s, pg_database d
             WHERE d.datname = current_database()
               AND (split_part(f, '.', 1), split_part(f, '.', 2)) = (d.oid::text, s.stream_id::text)
               AND f ~ '^[0-9]+[.][0-9]+[.][0-9]{1,18}(?:[.][0-9]+){1,2}(?:[.]damaged)?$'
               AND NOT pg_is_in_recovery())
        SELECT DISTINCT f.stream_id, 'refusal_alerts', NULL, 'degraded', 'error', 'refused rows have not got their alerts',
               'They wait in the directory risk_alert_refusals.', 'Correct the error that the server''s log shows.'
          FROM file f WHERE NOT f.damaged AND f.utc AT TIME ZONE 'UTC' < now() - interval '30 seconds'
         UNION ALL
        -- the text changes with each further damaged file, so that accepting the problem does not cover later ones
        SELECT f.stream_id, 'damaged_refusal', NULL, 'degraded', 'error', 'refused rows have lost their alerts',
               format('Damaged files in the directory risk_alert_refusals: %s. The last is %s, for a refusal at %s UTC.',
                      count(*), max(f.name), to_char(max(f.utc), 'YYYY-MM-DD HH24:MI:SS')),
               'Check the disk, and find the refusals in the server''s log. Then remove the files, or: '
               || risk_alert_internal._accept_call(f.stream, 'damaged_refusal', NULL)
          FROM file f WHERE f.damaged GROUP BY f.stream_id, f.stream;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refusal_problems() IS 'internal: files of refused rows that wait or are damaged';
