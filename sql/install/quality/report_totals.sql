-- The parts of report() about frauds and money: the period beside the one before, and the audit sample.

CREATE FUNCTION risk_alert_internal._html_amount(value numeric) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN value IS NULL THEN '&ndash;' WHEN NOT abs(value) < 1e30 THEN value::text
                ELSE regexp_replace(round(value, 2)::text, E'(\\d)(?=(\\d\\d\\d)+[.])', E'\\1,', 'g') END
$$;
COMMENT ON FUNCTION risk_alert_internal._html_amount(numeric) IS 'internal: 12,345.60';

CREATE FUNCTION risk_alert_internal._has_label(stream text, label text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT label IS NOT NULL OR EXISTS (
        SELECT FROM risk_alert.streams s JOIN pg_class c ON c.relname = (parse_ident(s.table_name, false))[2]
         WHERE s.stream = _has_label.stream AND s.label IS NOT NULL AND risk_alert_internal._qualified(c.oid) = s.table_name
           AND has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid))
$$;
COMMENT ON FUNCTION risk_alert_internal._has_label(text, text) IS
    'internal: is a label given, or does the stream have one that the caller can use?';

-- The figures of one period as HTML, in the order of _report_periods(); NULL where they do not apply
CREATE FUNCTION risk_alert_internal._period_figures(stream text, from_time timestamptz, to_time timestamptz, label text)
    RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    has_amount bool := EXISTS (SELECT FROM risk_alert.streams s WHERE s.stream = _period_figures.stream
                                  AND num_nonnulls(s.amount, s.amount_sql) > 0 AND NOT risk_alert_internal._currencies() ? s.stream);
    figures text[];
BEGIN
    SELECT ARRAY[risk_alert_internal._html_number(COALESCE(sum(d.alerts), 0)::bigint),
                 risk_alert_internal._html_number(COALESCE(sum(d.true_positives), 0)::bigint),
                 risk_alert_internal._html_share(sum(d.true_positives) / NULLIF(sum(d.true_positives + d.false_positives), 0)),
                 CASE WHEN has_amount THEN risk_alert_internal._html_amount(COALESCE(sum(d.amount_confirmed), 0)) END]
      INTO figures FROM risk_alert_internal._daily_alerts(stream, from_time, to_time, 'UTC') d;
    IF risk_alert_internal._has_label(stream, label) THEN
        SELECT figures || ARRAY[risk_alert_internal._html_number(COALESCE(sum(d.frauds), 0)::bigint),
                                risk_alert_internal._html_number(COALESCE(sum(d.caught), 0)::bigint),
                                risk_alert_internal._html_number(COALESCE(sum(d.frauds - d.caught), 0)::bigint)]
          INTO figures FROM risk_alert.daily_frauds(stream, from_time, to_time, label) d;
    END IF;
    RETURN figures;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._period_figures(text, timestamptz, timestamptz, text) IS
    'internal: alerts, frauds and money of a period, for report()';

CREATE FUNCTION risk_alert_internal._html_money(amounts jsonb, stream text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(concat_ws(' ', risk_alert_internal._html_amount(a.value::numeric), risk_alert_internal._html(NULLIF(a.key, stream))),
                      '<br>' ORDER BY a.key) FROM jsonb_each(amounts) a
$$;
COMMENT ON FUNCTION risk_alert_internal._html_money(jsonb, text) IS 'internal: amounts by currency, one in each line';

-- Builds the table of payment figures, which are those of the console's Overview page, under the same names.
CREATE FUNCTION risk_alert_internal._report_payments(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
    SET client_min_messages = error
AS $$
BEGIN
    RETURN (SELECT E'<h2>Payments</h2>\n' || risk_alert_internal._html_table('{Figure,This period}', 'lr', ARRAY(
                SELECT risk_alert_internal._html_row('lr', v.name, v.shown) FROM (VALUES
                    ('Money lost', risk_alert_internal._html_money(f.money_lost, stream)),
                    ('Money stopped', risk_alert_internal._html_money(f.money_stopped, stream)),
                    ('Honest customers stopped', risk_alert_internal._html_number(f.honest_customers_stopped)),
                    ('Decline rate', risk_alert_internal._html_share(f.decline_rate, 2)),
                    ('Fraud rate', risk_alert_internal._html_share(f.fraud_rate, 2)),
                    ('Payments', risk_alert_internal._html_number(f.payments)), ('Paid', risk_alert_internal._html_number(f.paid)),
                    ('Refused', risk_alert_internal._html_number(f.refused)),
                    ('Denied by a person', risk_alert_internal._html_number(f.denied)),
                    ('Denied at the deadline', risk_alert_internal._html_number(f.expired)),
                    ('Deadlines missed', risk_alert_internal._html_number(f.missed_deadlines))) v (name, shown)
                 WHERE v.shown IS NOT NULL))
              FROM risk_alert.figures(stream, from_time, to_time) f);
EXCEPTION WHEN insufficient_privilege OR undefined_object OR undefined_table OR object_not_in_prerequisite_state THEN
    RETURN format(E'<p>The figures of payments are left out: %s.</p>\n', risk_alert_internal._html(SQLERRM));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_payments(text, timestamptz, timestamptz) IS 'internal: figures(), for report()';

CREATE FUNCTION risk_alert_internal._report_analysts(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(E'<h2>Verdicts</h2>\n' || risk_alert_internal._html_table('{Analyst,Approved,Denied}', 'lrr', array_agg(v.line ORDER BY v.name)), '')
      FROM (SELECT r.decided_by, risk_alert_internal._html_row('lrr', risk_alert_internal._html(r.decided_by),
                       risk_alert_internal._html_number(count(*) FILTER (WHERE r.state = 'approved')),
                       risk_alert_internal._html_number(count(*) FILTER (WHERE r.state = 'denied')))
              FROM risk_alert_internal._own_reviews r WHERE (r.stream = $1) IS NOT FALSE AND r.decided_by IS NOT NULL
               AND r.decided_at >= from_time AND r.decided_at < to_time
             GROUP BY 1) v (name, line)
$$;
COMMENT ON FUNCTION risk_alert_internal._report_analysts(text, timestamptz, timestamptz) IS 'internal: each analyst''s verdicts, for report()';

CREATE FUNCTION risk_alert_internal._report_periods(stream text, from_time timestamptz, to_time timestamptz, label text)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- Start of the previous period.  It is left empty for a period of 1,000 years or more, where the subtraction
    -- could overflow.
    before timestamptz := CASE WHEN to_time - from_time < '1000 years' AND from_time > '0001-01-01Z'
                               THEN from_time - (to_time - from_time) ELSE from_time END;
BEGIN
    RETURN E'<h2>Against the period before</h2>\n' || risk_alert_internal._html_table(
        '{Figure,This period,The period before}', 'lrr', ARRAY(
            SELECT risk_alert_internal._html_row('lrr', f.name, f.this, f.before)
              FROM unnest('{Alerts,True positives,Precision,Amount confirmed,Frauds by the label,Frauds caught,Frauds missed}'::text[],
                          risk_alert_internal._period_figures(stream, from_time, to_time, label),
                          risk_alert_internal._period_figures(stream, before, from_time, label)) f (name, this, before)
             WHERE f.this IS NOT NULL));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_periods(text, timestamptz, timestamptz, text) IS
    'internal: the period beside an equally long one before it, for report()';

-- Builds the section on the audit sample.  Warnings are suppressed, since report() has already warned if other
-- nodes are left out.
CREATE FUNCTION risk_alert_internal._report_sample(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$
DECLARE
    m record;
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.alerts a
                    WHERE a.stream = _report_sample.stream AND a.decision = 'approve'
                      AND a.raised_at >= from_time AND a.raised_at < to_time) THEN
        RETURN '';
    END IF;
    SELECT * INTO m FROM risk_alert.missed_estimate(stream, from_time, to_time);
    RETURN E'<h2>Audit sample of approved events</h2>\n' || risk_alert_internal._html_table(
        '{Sampled,Reviewed,Frauds found,Share,At least,At most}', 'rrrrrr',
        ARRAY[risk_alert_internal._html_row(
            'rrrrrr', risk_alert_internal._html_number(m.sampled), risk_alert_internal._html_number(m.resolved),
            risk_alert_internal._html_number(m.missed), risk_alert_internal._html_share(m.share, 2),
            risk_alert_internal._html_share(m.at_least, 2), risk_alert_internal._html_share(m.at_most, 2))]);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_sample(text, timestamptz, timestamptz) IS
    'internal: what reviews of the audit sample have found, for report()';
