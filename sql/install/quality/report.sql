-- A self-contained HTML report on a stream's alerts: it needs no other file, script or network.
--
-- All user-supplied text goes through _html(), also in attributes.  If the database encoding is
-- UTF8, the page contains only ASCII characters, so it is the same in whatever encoding psql saves
-- it.

CREATE FUNCTION risk_alert_internal._html(value text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- control characters are not allowed in HTML
    value := regexp_replace(value, E'[\\x01-\\x08\\x0b\\x0c\\x0e-\\x1f\\x7f]', '?', 'g');
    value := replace(replace(replace(replace(replace(
        value, '&', '&amp;'), '<', '&lt;'), '>', '&gt;'), '"', '&quot;'), '''', '&#39;');
    IF octet_length(value) > length(value) AND getdatabaseencoding() = 'UTF8' THEN
        value := (SELECT string_agg(CASE WHEN ascii(c) > 127 THEN format('&#%s;', ascii(c)) ELSE c END, '' ORDER BY n)
                    FROM regexp_split_to_table(value, '') WITH ORDINALITY r (c, n));
    END IF;
    RETURN value;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._html(text) IS 'internal: text as it is written in HTML, in elements and in attributes';

CREATE FUNCTION risk_alert_internal._html_number(value bigint) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT regexp_replace(value::text, E'(\\d)(?=(\\d\\d\\d)+$)', E'\\1,', 'g') $$;
COMMENT ON FUNCTION risk_alert_internal._html_number(bigint) IS 'internal: 12,345';

CREATE FUNCTION risk_alert_internal._html_share(part numeric, digits int DEFAULT 0) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT COALESCE(round(100 * part, digits) || ' %', '&ndash;') $$;
COMMENT ON FUNCTION risk_alert_internal._html_share(numeric, int) IS 'internal: 0.25 as 25 %';

CREATE FUNCTION risk_alert_internal._html_span(seconds float8) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE
           WHEN seconds IS NULL THEN '&ndash;'
           WHEN seconds < 0.001 THEN '< 1 ms'
           WHEN seconds < 1 THEN round(seconds * 1000) || ' ms'
           WHEN seconds < 120 THEN round(seconds::numeric, CASE WHEN seconds < 10 THEN 1 ELSE 0 END) || ' s'
           WHEN seconds < 7200 THEN round(seconds / 60) || ' min'
           WHEN seconds < 172800 THEN round(seconds / 3600) || ' h'
           ELSE round(seconds / 86400) || ' days'
           END
$$;
COMMENT ON FUNCTION risk_alert_internal._html_span(float8) IS 'internal: a length of time, as people say it';

-- Draws a stacked bar chart as SVG.  "bars" is like [{"label": "3 Mar", "title": "Tuesday", "parts": [1, 0, 7]}].
-- "classes" has the CSS class of each part, from the bottom up.
CREATE FUNCTION risk_alert_internal._html_bars(caption text, classes text[], bars jsonb) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    width CONSTANT numeric := 640;
    height CONSTANT numeric := 200;
    n CONSTANT int := jsonb_array_length(bars);
    slot CONSTANT numeric := width / greatest(n, 1);
    highest numeric := (SELECT max((SELECT sum(p.value::numeric) FROM jsonb_array_elements_text(b.value -> 'parts') p))
                          FROM jsonb_array_elements(bars) b);
    step numeric;
    every int;
    svg text;
    bar record;
    part record;
    base numeric;
    tall numeric;
BEGIN
    -- choose a round step that gives about four to ten grid lines
    highest := greatest(highest, 1);
    step := power(10, floor(log(highest)));
    step := greatest(1, step * CASE WHEN highest / step < 2 THEN 0.2 WHEN highest / step < 5 THEN 0.5 ELSE 1 END);
    highest := ceil(highest / step) * step;
    -- label only every nth bar, since a label needs 52 units of width
    every := ceil(n * 52 / width);

    svg := format(E'<svg viewBox="0 0 %s %s" role="img" aria-label="%s">\n', width + 52, height + 32,
                  risk_alert_internal._html(caption));
    FOR line IN 0 .. (highest / step)::int LOOP
        base := round(8 + height - height * line * step / highest, 1);
        svg := svg || format(E'<line x1="48" x2="%s" y1="%s" y2="%s"/><text x="42" y="%s" class="scale">%s</text>\n',
                             48 + width, base, base, base + 4, risk_alert_internal._html_number((line * step)::bigint));
    END LOOP;
    FOR bar IN SELECT b.value, b.ordinality - 1 AS i FROM jsonb_array_elements(bars) WITH ORDINALITY b LOOP
        svg := svg || format('<g><title>%s</title>', risk_alert_internal._html(bar.value ->> 'title'));
        base := 8 + height;
        FOR part IN
            SELECT p.value::numeric AS value, classes[p.ordinality] AS class
              FROM jsonb_array_elements_text(bar.value -> 'parts') WITH ORDINALITY p
        LOOP
            CONTINUE WHEN part.value = 0;
            tall := height * part.value / highest;
            base := base - tall;
            svg := svg || format('<rect x="%s" y="%s" width="%s" height="%s" class="%s"/>',
                                 round(48 + slot * (bar.i + 0.1), 1), round(base, 1), round(slot * 0.8, 1),
                                 round(tall, 1), part.class);
        END LOOP;
        IF bar.i % every = 0 THEN
            svg := svg || format('<text x="%s" y="%s" class="label">%s</text>', round(48 + slot * (bar.i + 0.5), 1),
                                 height + 26, risk_alert_internal._html(bar.value ->> 'label'));
        END IF;
        svg := svg || E'</g>\n';
    END LOOP;
    RETURN svg || E'</svg>\n';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._html_bars(text, text[], jsonb) IS 'internal: a bar chart as SVG';

-- Builds a table from header cells and rows that are HTML already.  "align" has a letter for each column, r to
-- align it right.
CREATE FUNCTION risk_alert_internal._html_table(header text[], align text, rows text[]) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN cardinality(rows) = 0 THEN E'<p>None.</p>\n'
           ELSE E'<div class="wide"><table>\n<tr>'
                || (SELECT string_agg(format('<th class="%s">%s</th>', substr(align, h.ordinality::int, 1), h.cell), '' ORDER BY h.ordinality)
                      FROM unnest(header) WITH ORDINALITY h (cell))
                || E'</tr>\n' || array_to_string(rows, '') || E'</table></div>\n'
           END
$$;
COMMENT ON FUNCTION risk_alert_internal._html_table(text[], text, text[]) IS 'internal: a table with a header';

CREATE FUNCTION risk_alert_internal._html_row(align text, VARIADIC cells text[]) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT '<tr>' || string_agg(format('<td class="%s">%s</td>', substr(align, c.ordinality::int, 1), c.cell), '' ORDER BY c.ordinality)
           || E'</tr>\n'
      FROM unnest(cells) WITH ORDINALITY c (cell)
$$;
COMMENT ON FUNCTION risk_alert_internal._html_row(text, text[]) IS 'internal: a row of _html_table()';

-- Returns the median of the seconds from the COMMIT of an event to that of its alert, for the latest 1,000 alerts.
-- Returns NULL if track_commit_timestamp is off, the caller may not read the table, or its key has several columns.
CREATE FUNCTION risk_alert_internal._report_delay(stream text, from_time timestamptz, to_time timestamptz) RETURNS float8
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.streams;
    delay float8;
BEGIN
    SELECT * INTO s FROM risk_alert.streams v WHERE v.stream = _report_delay.stream;
    IF NOT FOUND OR NOT current_setting('track_commit_timestamp')::bool OR cardinality(s.key) <> 1
       OR NOT has_schema_privilege((parse_ident(s.table_name))[1], 'USAGE') OR NOT has_table_privilege(s.table_name, 'SELECT') THEN
        RETURN NULL;
    END IF;
    EXECUTE format('SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY d.seconds)'
                   '  FROM (SELECT a.event_key, risk_alert_internal._alert_xid(a.alert_id) AS xid FROM risk_alert.alerts a'
                   '         WHERE a.stream = $1 AND a.event_key IS NOT NULL AND a.raised_at >= $2 AND a.raised_at < $3'
                   '         ORDER BY a.raised_at DESC LIMIT 1000) a'
                   ' CROSS JOIN LATERAL (SELECT extract(epoch FROM pg_xact_commit_timestamp(a.xid) - pg_xact_commit_timestamp(t.xmin))::float8'
                   '                       FROM %s t WHERE t.%I %s) d (seconds)'
                   ' WHERE d.seconds >= 0',
                   s.table_name, s.key[1],
                   replace((SELECT risk_alert_internal._equals(c.atttypid) FROM pg_attribute c
                             WHERE c.attrelid = s.table_name::regclass AND c.attname = s.key[1]), '$1', 'a.event_key'))
        INTO delay USING stream, from_time, to_time;
    RETURN delay;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_delay(text, timestamptz, timestamptz) IS
    'internal: how long it takes from the COMMIT of an event to its alert, or NULL';

CREATE FUNCTION risk_alert_internal._report_figures(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(E'<dl>\n<div><dt>Alerts</dt><dd>%s</dd></div>\n<div><dt>Not resolved yet</dt><dd>%s</dd></div>\n'
                  '<div><dt>True positives</dt><dd>%s</dd></div>\n<div><dt>Precision</dt><dd>%s</dd></div>\n'
                  '<div><dt>%s to alert, median</dt><dd>%s</dd></div>\n<div><dt>Alert to outcome, median</dt><dd>%s</dd></div>\n</dl>\n',
                  risk_alert_internal._html_number(count(a.alert_id)),
                  risk_alert_internal._html_number(count(a.alert_id) FILTER (WHERE a.outcome IS NULL)),
                  risk_alert_internal._html_number(count(*) FILTER (WHERE a.outcome = 'true_positive')),
                  risk_alert_internal._html_share(count(*) FILTER (WHERE a.outcome = 'true_positive')::numeric
                                                  / NULLIF(count(*) FILTER (WHERE a.outcome LIKE '%positive'), 0)),
                  CASE WHEN d.seconds IS NULL THEN 'Event' ELSE 'Commit' END,
                  risk_alert_internal._html_span(COALESCE(
                      d.seconds, percentile_cont(0.5) WITHIN GROUP (ORDER BY extract(epoch FROM a.raised_at - a.event_time))
                                 FILTER (WHERE a.raised_at >= a.event_time))),
                  risk_alert_internal._html_span(percentile_cont(0.5) WITHIN GROUP (ORDER BY extract(epoch FROM a.resolved_at - a.raised_at))))
      FROM risk_alert_internal._report_delay(stream, from_time, to_time) d (seconds)
      LEFT JOIN risk_alert.alerts a
        ON a.stream = _report_figures.stream AND a.event_key IS NOT NULL AND a.decision <> 'approve'
       AND a.raised_at >= from_time AND a.raised_at < to_time
     GROUP BY d.seconds
$$;
COMMENT ON FUNCTION risk_alert_internal._report_figures(text, timestamptz, timestamptz) IS 'internal: the figures at the top of report()';

-- Charts the alerts by hour, day, week, month or year, in the session's time zone.  It picks the smallest unit that
-- gives at most about 62 bars.
CREATE FUNCTION risk_alert_internal._report_times(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    span CONSTANT interval := to_time - from_time;
    unit CONSTANT text := CASE WHEN span <= '50 hours' THEN 'hour' WHEN span <= '62 days' THEN 'day'
                               WHEN span <= '430 days' THEN 'week' WHEN span <= '1860 days' THEN 'month' ELSE 'year' END;
    label CONSTANT text := CASE unit WHEN 'hour' THEN 'HH24:MI' WHEN 'day' THEN 'FMDD Mon' WHEN 'week' THEN 'FMDD Mon'
                                     WHEN 'month' THEN 'Mon YYYY' ELSE 'YYYY' END;
BEGIN
    RETURN (
        WITH raised AS (
            SELECT date_trunc(unit, a.raised_at) AS at, a.severity, count(*) AS alerts
              FROM risk_alert.alerts a
             WHERE a.stream = _report_times.stream AND a.event_key IS NOT NULL AND a.decision <> 'approve'
               AND a.raised_at >= from_time AND a.raised_at < to_time
             GROUP BY 1, 2
        ), bar AS (
            SELECT t.at, COALESCE(sum(r.alerts) FILTER (WHERE r.severity = 'critical'), 0) AS critical,
                   COALESCE(sum(r.alerts) FILTER (WHERE r.severity = 'high'), 0) AS high,
                   COALESCE(sum(r.alerts) FILTER (WHERE r.severity = 'medium'), 0) AS medium,
                   COALESCE(sum(r.alerts) FILTER (WHERE r.severity = 'low'), 0) AS low
              FROM generate_series(date_trunc(unit, from_time), to_time - interval '1 microsecond', ('1 ' || unit)::interval) t (at)
              LEFT JOIN raised r USING (at)
             GROUP BY t.at
        )
        SELECT format(E'<h2>Alerts by %s</h2>\n', unit)
               || risk_alert_internal._html_bars(format('Alerts by %s and severity', unit), '{critical,high,medium,low}',
                    jsonb_agg(jsonb_build_object(
                        'label', to_char(b.at, label),
                        'title', format('%s: %s critical, %s high, %s medium, %s low', to_char(b.at, 'Dy ' || CASE unit WHEN 'hour' THEN 'FMDD Mon HH24:MI' ELSE 'FMDD Mon YYYY' END),
                                        b.critical, b.high, b.medium, b.low),
                        'parts', jsonb_build_array(b.critical, b.high, b.medium, b.low)) ORDER BY b.at))
               || E'<p class="key"><i class="critical"></i>critical <i class="high"></i>high <i class="medium"></i>medium <i class="low"></i>low</p>\n'
          FROM bar b);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_times(text, timestamptz, timestamptz) IS 'internal: alerts over time, for report()';

CREATE FUNCTION risk_alert_internal._report_scores(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH scored AS (
        SELECT least(a.score / 10, 9) AS ten, count(*) AS alerts
          FROM risk_alert.alerts a
         WHERE a.stream = _report_scores.stream AND a.event_key IS NOT NULL AND a.decision <> 'approve'
           AND a.raised_at >= from_time AND a.raised_at < to_time
         GROUP BY 1
    )
    SELECT E'<h2>Alerts by score</h2>\n' || risk_alert_internal._html_bars('Alerts by score', '{score}',
               jsonb_agg(jsonb_build_object(
                   'label', b.label,
                   'title', format('score %s: %s alerts', b.label, COALESCE(s.alerts, 0)),
                   'parts', jsonb_build_array(COALESCE(s.alerts, 0))) ORDER BY b.ten))
      FROM (SELECT ten, format('%s-%s', ten * 10, CASE ten WHEN 9 THEN 100 ELSE ten * 10 + 9 END) FROM generate_series(0, 9) ten) b (ten, label)
      LEFT JOIN scored s USING (ten)
$$;
COMMENT ON FUNCTION risk_alert_internal._report_scores(text, timestamptz, timestamptz) IS 'internal: the scores of alerts, for report()';

-- Builds the table of rules.  If there is a fraud label, it also shows how many of the labelled events each rule
-- has found.
CREATE FUNCTION risk_alert_internal._report_rules(stream text, from_time timestamptz, to_time timestamptz, label text,
                                                  label_delay interval) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    header text[] := '{Rule,Status,Fired,Alerts,True positives,False positives,Not resolved,Precision}';
    align text := 'ldrrrrrr';
    found jsonb := '{}';
    has_label bool := risk_alert_internal._has_label(stream, label);
    has_amount bool := EXISTS (SELECT FROM risk_alert.streams s WHERE s.stream = _report_rules.stream
                                  AND num_nonnulls(s.amount, s.amount_sql) > 0 AND NOT risk_alert_internal._currencies() ? s.stream);
BEGIN
    IF has_amount THEN
        header := header || '{Amount confirmed}'::text[];
        align := align || 'r';
    END IF;
    IF has_label THEN
        header := header || '{Recall}'::text[];
        align := align || 'r';
        found := (SELECT jsonb_object_agg(b.rule, b.recall)
                    FROM risk_alert.backtest(stream, from_time, to_time, label, label_delay) b WHERE b.rule IS NOT NULL);
    END IF;
    RETURN E'<h2>Rules</h2>\n' || risk_alert_internal._html_table(header, align, ARRAY(
        SELECT risk_alert_internal._html_row(align, VARIADIC
                   ARRAY[risk_alert_internal._html(q.rule), q.status,
                         risk_alert_internal._html_number(q.fired), risk_alert_internal._html_number(q.alerts),
                         risk_alert_internal._html_number(q.true_positives), risk_alert_internal._html_number(q.false_positives),
                         risk_alert_internal._html_number(q.open), risk_alert_internal._html_share(q.precision)]
                   || CASE WHEN has_amount THEN ARRAY[risk_alert_internal._html_amount(q.amount_caught)] END
                   || CASE WHEN has_label THEN ARRAY[risk_alert_internal._html_share((found ->> q.rule)::numeric)] END)
          FROM risk_alert_internal._rule_quality(stream, from_time, to_time) q
         ORDER BY q.alerts DESC, q.fired DESC, q.rule));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_rules(text, timestamptz, timestamptz, text, interval) IS 'internal: the rules and what they found, for report()';

CREATE FUNCTION risk_alert_internal._report_entities(stream text, from_time timestamptz, to_time timestamptz) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT E'<h2>Entities with most alerts</h2>\n'
           || risk_alert_internal._html_table('{Entity,Alerts,Events,Highest score,True positives,Last alert}', 'lrrrrd', ARRAY(
        SELECT risk_alert_internal._html_row('lrrrrd', risk_alert_internal._html(left(a.entity, 200)),
                   risk_alert_internal._html_number(count(*)), risk_alert_internal._html_number(sum(a.events)::bigint), max(a.score)::text,
                   risk_alert_internal._html_number(count(*) FILTER (WHERE a.outcome = 'true_positive')),
                   to_char(max(a.raised_at), 'FMDD Mon HH24:MI'))
          FROM risk_alert.alerts a
         WHERE a.stream = _report_entities.stream AND a.event_key IS NOT NULL AND a.entity IS NOT NULL AND a.decision <> 'approve'
           AND a.raised_at >= from_time AND a.raised_at < to_time
         GROUP BY a.entity
         ORDER BY count(*) DESC, sum(a.events) DESC, a.entity
         LIMIT 10))
$$;
COMMENT ON FUNCTION risk_alert_internal._report_entities(text, timestamptz, timestamptz) IS 'internal: those with most alerts, for report()';

-- Describes how an object differs between two versions of the rule set.  Short values are shown; for long ones,
-- such as conditions, only the attribute is named.
CREATE FUNCTION risk_alert_internal._report_change(before jsonb, after jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(CASE WHEN length(concat(before ->> k, after ->> k)) > 40 THEN k
                           ELSE format('%s %s, was %s', k, COALESCE(after ->> k, d.omitted),
                                       COALESCE(before ->> k, d.omitted)) END, '; ' ORDER BY k)
      FROM jsonb_object_keys(before || after) k,
           -- a definition omits attributes that have their default
           COALESCE('{"rollout": 100, "priority": 0, "counts": "stored", "scope": "node"}'::jsonb ->> k, 'none') d (omitted)
     WHERE before -> k IS DISTINCT FROM after -> k AND k NOT IN ('owner', 'former_owner')
$$;
COMMENT ON FUNCTION risk_alert_internal._report_change(jsonb, jsonb) IS
    'internal: the fields of an object that have changed, in words';

CREATE FUNCTION risk_alert_internal._report_changes(stream text, from_time timestamptz,
                                                    to_time timestamptz)
    RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH made AS MATERIALIZED (
        SELECT h.version, h.made_at, h.made_by, h.definition AS after,
               COALESCE(p.definition, '{"rules": [], "features": []}') AS before
          FROM risk_alert.rule_set_history h
          LEFT JOIN risk_alert.rule_set_history p
            ON p.stream = h.stream AND p.version = h.version - 1 AND p.made_at <= h.made_at
         WHERE h.stream = _report_changes.stream AND h.made_at >= from_time AND h.made_at < to_time
         ORDER BY h.made_at DESC, h.version DESC
         LIMIT 20
    ), change AS (
        SELECT m.version, m.made_at, m.made_by, 0 AS place, '' AS name,
               risk_alert_internal._report_change(m.before - '{rules,features}'::text[],
                                                  m.after - '{rules,features}'::text[]) AS what
          FROM made m
         WHERE m.before ? 'stream'
        UNION ALL
        SELECT m.version, m.made_at, m.made_by, 1, p.name,
               CASE WHEN p.before IS NULL THEN format('new %s %s', p.kind, p.name)
                    WHEN p.after IS NULL THEN format('%s %s dropped', p.kind, p.name)
                    ELSE format('%s %s: %s', p.kind, p.name,
                                risk_alert_internal._report_change(p.before, p.after)) END
          FROM made m
         CROSS JOIN LATERAL (
                SELECT e.kind, e.part ->> 'name' AS name, (array_agg(e.part) FILTER (WHERE e.is_new))[1] AS after,
                       (array_agg(e.part) FILTER (WHERE NOT e.is_new))[1] AS before
                  FROM (SELECT 'rule', true, jsonb_array_elements(m.after -> 'rules')
                        UNION ALL SELECT 'rule', false, jsonb_array_elements(m.before -> 'rules')
                        UNION ALL SELECT 'feature', true, jsonb_array_elements(m.after -> 'features')
                        UNION ALL SELECT 'feature', false, jsonb_array_elements(m.before -> 'features')
                        UNION ALL SELECT 'reference', true, jsonb_array_elements(m.after -> 'references')
                        UNION ALL SELECT 'reference', false, jsonb_array_elements(m.before -> 'references'))
                       e (kind, is_new, part)
                 GROUP BY 1, 2) p
         WHERE p.before - 'owner' IS DISTINCT FROM p.after - 'owner'
    )
    SELECT E'<h2>Changes of the rules</h2>\n'
           || risk_alert_internal._html_table('{When,By,What}', 'dll', ARRAY(
        SELECT risk_alert_internal._html_row('dll', to_char(c.made_at, 'FMDD Mon HH24:MI'),
                   risk_alert_internal._html(c.made_by),
                   string_agg(risk_alert_internal._html(left(c.what, 300)), '<br>' ORDER BY c.place, c.name))
          FROM change c
         WHERE c.what IS NOT NULL
         GROUP BY c.version, c.made_at, c.made_by
         ORDER BY c.made_at DESC, c.version DESC))
$$;
COMMENT ON FUNCTION risk_alert_internal._report_changes(text, timestamptz, timestamptz) IS
    'internal: the latest changes of the rule set, for report()';

CREATE FUNCTION risk_alert_internal._report_page(title text, period text, body text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN format(E'<!DOCTYPE html>\n<html lang="en">\n<head>\n<meta charset="utf-8">\n'
                  '<meta name="viewport" content="width=device-width">\n<title>%s</title>\n',
                  risk_alert_internal._html(title))
        || $css$<style>
:root { color-scheme: light dark; --ink: #1b2330; --dim: #5d6879; --line: #d5dae2; --card: #f4f6f9;
  --critical: #a5123a; --high: #e0602a; --medium: #e9ac24; --low: #8fa5c0; --score: #3c70b4 }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e5e9f0; --dim: #9aa6b8; --line: #394252; --card: #1e2531; --critical: #d93a62; --score: #6d9edd }
  body { background: #141922 } }
body { font: 15px/1.45 system-ui, "Liberation Sans", sans-serif; color: var(--ink); max-width: 60rem; margin: 0 auto; padding: 1.5rem }
h1 { font-size: 1.7rem; margin: 0; overflow-wrap: anywhere }
h2 { font-size: 1.1rem; margin: 2rem 0 .6rem }
p { color: var(--dim); margin: .3rem 0 }
dl { display: grid; grid-template-columns: repeat(auto-fit, minmax(9rem, 1fr)); gap: .7rem; margin: 1.3rem 0 0 }
dl div { background: var(--card); border-radius: .5rem; padding: .7rem .9rem }
dt { color: var(--dim); font-size: .8rem }
dd { margin: 0; font-size: 1.5rem; font-variant-numeric: tabular-nums }
svg { display: block; width: 100%; height: auto }
svg text { fill: var(--dim); font-size: 11px }
svg line { stroke: var(--line) }
.scale { text-anchor: end }
.label { text-anchor: middle }
.critical { fill: var(--critical); background: var(--critical) }
.high { fill: var(--high); background: var(--high) }
.medium { fill: var(--medium); background: var(--medium) }
.low { fill: var(--low); background: var(--low) }
.score { fill: var(--score) }
.key i { display: inline-block; width: .8rem; height: .8rem; border-radius: .15rem; margin: 0 .3rem 0 1rem; vertical-align: -.1rem }
.wide { overflow-x: auto }
table { border-collapse: collapse; width: 100%; font-variant-numeric: tabular-nums }
th { color: var(--dim); font-size: .8rem; font-weight: 600; vertical-align: bottom }
th, td { border-bottom: 1px solid var(--line); padding: .35rem .6rem; text-align: left }
td { overflow-wrap: anywhere }
.r { text-align: right }
td.r, .d { white-space: nowrap }
@media print { body { max-width: none; padding: 0 } h2 { break-after: avoid } svg, tr, dl { break-inside: avoid }
  * { print-color-adjust: exact } }
</style>
</head>
<body>
$css$
        || format(E'<h1>%s</h1>\n<p>%s</p>\n%s</body>\n</html>\n', risk_alert_internal._html(title), period, body);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_page(text, text, text) IS 'internal: the frame of report(); the period and the body are HTML';

CREATE FUNCTION risk_alert.report(stream text, from_time timestamptz DEFAULT now() - interval '7 days',
                                  to_time timestamptz DEFAULT now(), label text DEFAULT NULL,
                                  label_delay interval DEFAULT NULL) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    period text;
BEGIN
    IF stream IS NOT NULL AND NOT EXISTS (SELECT FROM risk_alert.alerts a WHERE a.stream = report.stream) THEN
        PERFORM risk_alert_internal._rule_quality(stream, 'infinity', NULL);    -- fails if there is no such stream
    END IF;
    IF from_time IS NULL OR to_time IS NULL OR NOT isfinite(from_time) OR NOT isfinite(to_time) OR from_time >= to_time THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'a report needs a period that begins before it ends',
            DETAIL = format('from_time is %s, to_time is %s.', COALESCE(from_time::text, 'null'), COALESCE(to_time::text, 'null')),
            HINT = format('SELECT risk_alert.report(%L, from_time => now() - interval ''7 days'', to_time => now())', stream);
    END IF;
    period := format('%s to %s', to_char(from_time, 'FMDD Month YYYY HH24:MI'), to_char(to_time, 'FMDD Month YYYY HH24:MI'));
    period := format('%s (%s)', regexp_replace(period, ' +', ' ', 'g'), risk_alert_internal._html(current_setting('TimeZone')));
    PERFORM risk_alert_internal._warn_one_node('report', s.name,
        ARRAY[to_jsonb(from_time) #>> '{}', to_jsonb(to_time) #>> '{}', label]
        || CASE WHEN label_delay IS NOT NULL THEN ARRAY[label_delay::text] END)
       FROM (SELECT v.stream FROM risk_alert.streams v WHERE (v.stream = report.stream) IS NOT FALSE) s (name);
    IF EXISTS (SELECT FROM risk_alert.streams v WHERE (v.stream = report.stream) IS NOT FALSE AND risk_alert_internal._spans_nodes(v.stream)) THEN
        period := format('%s, node %s only', period, risk_alert_internal._html(risk_alert_internal._this_node()));
    END IF;
    IF stream IS NULL THEN
        RETURN risk_alert_internal._report_page('Payments of all streams', period,
            risk_alert_internal._report_payments(NULL, from_time, to_time) || risk_alert_internal._report_analysts(NULL, from_time, to_time));
    END IF;
    RETURN risk_alert_internal._report_page('Alerts of ' || stream, period,
        risk_alert_internal._report_figures(stream, from_time, to_time)
        || risk_alert_internal._report_payments(stream, from_time, to_time)
        || risk_alert_internal._report_analysts(stream, from_time, to_time)
        || risk_alert_internal._report_periods(stream, from_time, to_time, label)
        || risk_alert_internal._report_times(stream, from_time, to_time)
        || risk_alert_internal._report_scores(stream, from_time, to_time)
        || risk_alert_internal._report_rules(stream, from_time, to_time, label, label_delay)
        || risk_alert_internal._report_sample(stream, from_time, to_time)
        || risk_alert_internal._report_entities(stream, from_time, to_time)
        || risk_alert_internal._report_changes(stream, from_time, to_time));
END
$$;
COMMENT ON FUNCTION risk_alert.report(text, timestamptz, timestamptz, text, interval) IS
    'returns a self-contained HTML page about a stream''s payments and alerts in a period, with its figures(). '
    '`label` and `label_delay` are as in backtest(), and add the rules'' recall. With a null `stream`, it has the '
    'figures and verdicts of all streams together';
REVOKE ALL ON FUNCTION risk_alert.report(text, timestamptz, timestamptz, text, interval) FROM PUBLIC;
