-- Model quality and input drift.
--
-- All versions in use score the same past events, so a challenger can be evaluated as soon as it is
-- loaded, and nothing is stored per event.

CREATE FUNCTION risk_alert.backtest_models(stream text, from_time timestamptz DEFAULT NULL,
                                           to_time timestamptz DEFAULT NULL, label text DEFAULT NULL,
                                           label_delay interval DEFAULT NULL)
    RETURNS TABLE (event_key text, event_time timestamptz, decision text, fraud bool, model text, version int,
                   probability float8, inputs float8[])
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_backtest_models';
COMMENT ON FUNCTION risk_alert.backtest_models(text, timestamptz, timestamptz, text, interval) IS
    'scores past events with every model in use, and returns the inputs and probability for each event and model';
REVOKE ALL ON FUNCTION risk_alert.backtest_models(text, timestamptz, timestamptz, text, interval) FROM PUBLIC;

-- Computes the population stability index of two samples.  The bins are the deciles of the earlier values.  NULL
-- has a bin of its own, and so has a value that fills a whole decile, or else a flag that is seldom set would never
-- show drift. 0.5 is added to each bin's count, so that none is empty.
CREATE FUNCTION risk_alert_internal._stability_index(earlier float8[], later float8[]) RETURNS float8
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH deciles AS MATERIALIZED (
        SELECT COALESCE(percentile_disc('{.1,.2,.3,.4,.5,.6,.7,.8,.9}'::float8[]) WITHIN GROUP (ORDER BY x), '{}') AS edges
          FROM unnest(earlier) x
    ), bins AS (
        SELECT count(*) FILTER (WHERE NOT v.is_later) + 0.5::float8 AS a, count(*) FILTER (WHERE v.is_later) + 0.5::float8 AS b
          FROM deciles d, (SELECT false, unnest(earlier) UNION ALL SELECT true, unnest(later)) v (is_later, x)
         GROUP BY width_bucket(v.x, d.edges), v.x = d.edges[width_bucket(v.x, d.edges) - 1]
    )
    SELECT sum((a - b) * ln(a / b)) FROM (SELECT a / sum(a) OVER (), b / sum(b) OVER () FROM bins) shares (a, b)
$$;
COMMENT ON FUNCTION risk_alert_internal._stability_index(float8[], float8[]) IS
    'internal: the population stability index of two samples';

CREATE FUNCTION risk_alert.compare_models(stream text, from_time timestamptz DEFAULT NULL,
                                          to_time timestamptz DEFAULT NULL, label text DEFAULT NULL,
                                          label_delay interval DEFAULT NULL, drift_since timestamptz DEFAULT NULL)
    RETURNS TABLE (model text, version int, status text, events bigint, errors bigint, labelled bigint, frauds bigint,
                   auc float8, alert_rate float8, "precision" float8, score_drift float8, input_drift jsonb)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET enable_nestloop = off       -- the planner can't know how many events there are
    SET jit = off
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._warn_one_node('compare_models', stream, NULL,
               'Pass a label. Without one, all events are scored, but only this node''s alerts provide outcomes.')
     WHERE label IS NULL;

    WITH outcomes AS (
        SELECT e.event_key, e.event_time, bool_or(e.is_fraud) AS fraud FROM risk_alert_internal._judgements e
         WHERE label IS NULL AND e.stream = compare_models.stream AND e.is_fraud IS NOT NULL
           AND e.event_time >= COALESCE(from_time, '-infinity') AND e.event_time < COALESCE(to_time, 'infinity')
         GROUP BY 1, 2
    ), scored AS MATERIALIZED (
        SELECT b.model, b.version, b.event_time, b.decision, b.probability, b.inputs,
               COALESCE(b.fraud, o.fraud) AS fraud, hashtext(b.event_key) AS lot
          FROM risk_alert.backtest_models(stream, from_time, to_time, label, label_delay) b
          LEFT JOIN outcomes o USING (event_key, event_time)
    ), totals AS (
        SELECT model, version, count(*) AS events, count(*) - count(probability) AS errors, count(fraud) AS labelled,
               count(*) FILTER (WHERE fraud) AS frauds, count(*) FILTER (WHERE decision <> 'approve') AS alerts,
               min(event_time) + (max(event_time) - min(event_time)) / 2 AS middle
          FROM scored GROUP BY 1, 2
    ), levels AS (
        -- Group the events by probability, and count those ranked above each group.  Events whose scoring failed
        -- rank last.
        SELECT model, version, count(*) AS n, count(*) FILTER (WHERE fraud)::float8 AS bad,
               count(*) FILTER (WHERE NOT fraud)::float8 AS good,
               sum(count(*)::float8) OVER down - count(*) AS above,
               sum(count(*) FILTER (WHERE fraud)::float8) OVER down - count(*) FILTER (WHERE fraud) AS bad_above
          FROM scored GROUP BY model, version, probability
        WINDOW down AS (PARTITION BY model, version ORDER BY probability DESC NULLS LAST)
    ), quality AS (
        SELECT model, version, sum(good * (bad_above + bad / 2)) / NULLIF(sum(good) * sum(bad), 0) AS auc,
               sum(alerted * bad) / NULLIF(sum(alerted * (bad + good)), 0) AS "precision"
          FROM levels JOIN totals USING (model, version),
               LATERAL (SELECT GREATEST(0, LEAST(1, (alerts - above) / n))) part (alerted)
         GROUP BY 1, 2
    ), drift AS (
        -- Drift of each input, on a sample of about 20,000 events at most.  Input 0 stands for the model's output
        -- probability.
        SELECT model, version, v.n - 1 AS input, risk_alert_internal._stability_index(
                   array_agg(v.x) FILTER (WHERE event_time < COALESCE(drift_since, middle)),
                   array_agg(v.x) FILTER (WHERE event_time >= COALESCE(drift_since, middle))) AS index
          FROM (SELECT * FROM scored JOIN totals USING (model, version)
                 WHERE probability IS NOT NULL AND lot % (events / 20000 + 1) = 0 OFFSET 0) sample,
               unnest(probability || inputs) WITH ORDINALITY v (x, n)
         GROUP BY 1, 2, 3
    )
    SELECT model, version, m.status, COALESCE(t.events, 0), COALESCE(t.errors, 0), COALESCE(t.labelled, 0),
           COALESCE(t.frauds, 0), q.auc, t.alerts::float8 / t.events, q."precision",
           (SELECT d.index FROM drift d WHERE (d.model, d.version) = (m.model, m.version) AND d.input = 0),
           (SELECT jsonb_object_agg(m.inputs[d.input], round(d.index::numeric, 4))
              FROM drift d WHERE (d.model, d.version) = (m.model, m.version) AND d.input > 0)
      FROM (SELECT * FROM risk_alert.models v WHERE v.stream = compare_models.stream AND v.status <> 'retired') m
      FULL JOIN totals t USING (model, version)
      LEFT JOIN quality q USING (model, version)
     ORDER BY 1, 2
$$;
COMMENT ON FUNCTION risk_alert.compare_models(text, timestamptz, timestamptz, text, interval, timestamptz) IS
    'measures on past events how well each model in use separates frauds from other events, and how far its inputs '
    'have drifted; the result''s columns are described in view model_performance';
REVOKE ALL ON FUNCTION risk_alert.compare_models(text, timestamptz, timestamptz, text, interval, timestamptz)
    FROM PUBLIC;

CREATE VIEW risk_alert.model_performance AS
    SELECT s.stream, c.*
      FROM (SELECT t.stream, t.last_event_time FROM risk_alert.stat_streams t
             WHERE EXISTS (SELECT FROM risk_alert.model m JOIN risk_alert.stream u USING (stream_id)
                             JOIN pg_catalog.pg_class r ON r.oid = u.relation
                            WHERE u.name = t.stream AND m.status <> 'retired'
                           OFFSET 0)) s    -- no join: it is asked before the backtest
     CROSS JOIN LATERAL risk_alert.compare_models(
               s.stream, LEAST(s.last_event_time, pg_catalog.now()) - interval '30 days') c;
COMMENT ON VIEW risk_alert.model_performance IS
    'the result of compare_models() for the last 30 days, with the outcomes of alerts as labels; every query of this '
    'view runs a backtest';
COMMENT ON COLUMN risk_alert.model_performance.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.model_performance.model IS 'name of the model';
COMMENT ON COLUMN risk_alert.model_performance.version IS 'version of the model';
COMMENT ON COLUMN risk_alert.model_performance.status IS 'active or shadow';
COMMENT ON COLUMN risk_alert.model_performance.events IS 'number of events';
COMMENT ON COLUMN risk_alert.model_performance.errors IS 'number of events for which an input failed';
COMMENT ON COLUMN risk_alert.model_performance.labelled IS 'number of events whose label is known';
COMMENT ON COLUMN risk_alert.model_performance.frauds IS 'number of events labelled as fraud';
COMMENT ON COLUMN risk_alert.model_performance.auc IS
    'area under the ROC curve: the probability that a fraud ranks above a labelled legitimate event';
COMMENT ON COLUMN risk_alert.model_performance.alert_rate IS 'share of events that the current rules review or deny';
COMMENT ON COLUMN risk_alert.model_performance."precision" IS
    'share of frauds among the labelled events that this version alone would select at the same alert rate';
COMMENT ON COLUMN risk_alert.model_performance.score_drift IS
    'population stability index of the probability, second half of the period against the first';
COMMENT ON COLUMN risk_alert.model_performance.input_drift IS 'population stability index of each input';
