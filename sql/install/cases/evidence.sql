-- The evidence of a case as one HTML file, which has no scripts and loads nothing.

-- Renders JSON records as an HTML table.  Columns without any value are left out, and so is a table without rows.
-- Times of all nodes are shown in UTC.
CREATE FUNCTION risk_alert_internal._evidence_table(heading text, records jsonb, columns text[]) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
AS $$
    WITH line AS (
        SELECT * FROM jsonb_path_query(records, '$[*]') WITH ORDINALITY r (members, n)
    ), shown AS MATERIALIZED (
        SELECT * FROM unnest(columns) WITH ORDINALITY c (name, n)
         WHERE EXISTS (SELECT FROM line l WHERE l.members ->> c.name <> '')
    )
    SELECT concat('<h3>' || risk_alert_internal._html(heading) || E'</h3>\n', risk_alert_internal._html_table(
               ARRAY(SELECT replace(s.name, '_', ' ') FROM shown s ORDER BY s.n), '',
               ARRAY(SELECT risk_alert_internal._html_row('', VARIADIC ARRAY(
                                SELECT CASE WHEN s.name ~ '_(at|time)$'
                                            THEN to_char((l.members ->> s.name)::timestamptz, '"<time>"YYYY-MM-DD HH24:MI:SS"</time>"')
                                            ELSE risk_alert_internal._html(l.members ->> s.name) END
                                  FROM shown s ORDER BY s.n))
                       FROM line l ORDER BY l.n)))
     WHERE EXISTS (SELECT FROM shown)
$$;
COMMENT ON FUNCTION risk_alert_internal._evidence_table(text, jsonb, text[]) IS
    'internal: members of JSON objects as an HTML table';

CREATE FUNCTION risk_alert_internal._alert_evidence(wanted bigint, of_case bigint) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT d || jsonb_build_object(
               'reasons', ARRAY(SELECT r || jsonb_build_object('condition', jsonb_path_query_first(
                                               c.definition, '$.rules[*] ? (@.name == $rule).condition', r, true))
                                  FROM jsonb_array_elements(d -> 'reasons') r),
               'features', ARRAY(SELECT to_jsonb(f) FROM jsonb_each(d -> 'features') f (feature, value) ORDER BY f.feature),
               'event_list', COALESCE((SELECT h.event_list FROM risk_alert.legal_holds h
                                        WHERE (h.alert_id, h.case_id) = (wanted, of_case)),
                                      risk_alert_internal._evidence_events(wanted)))
      FROM risk_alert.alert_details(wanted) d, risk_alert_internal._alert_context(wanted) c
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_evidence(bigint, bigint) IS
    'internal: alert_details() with more events, and with the conditions that its rules had';

CREATE FUNCTION risk_alert_internal._evidence_row(node text, wanted bigint, caller_path text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    cells jsonb;
BEGIN
    IF node = risk_alert_internal._this_node() THEN
        SELECT jsonb_agg(r) INTO cells FROM risk_alert_internal._alert_row(wanted, caller_path) r;
    ELSE
        SELECT jsonb_agg(r) INTO cells FROM risk_alert_internal._call_as_analyst(node, 'alert_row', ARRAY[wanted::text]) r;
    END IF;
    RETURN COALESCE(risk_alert_internal._evidence_table('Row of the event with the highest score, as it is now', cells,
                                                        '{column_name,value}'),
                    E'<p>The row is not included: it was deleted, or a policy hides it.</p>\n');
EXCEPTION WHEN insufficient_privilege OR object_not_in_prerequisite_state OR data_exception THEN
    RETURN format(E'<p>The row is not included: %s.</p>\n', risk_alert_internal._html(SQLERRM));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._evidence_row(text, bigint, text) IS
    'internal: the row of an alert as HTML, or why the caller cannot see it';

CREATE FUNCTION risk_alert_internal._case_evidence(wanted bigint, caller_path text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    c CONSTANT jsonb := risk_alert_internal._read_case(wanted, true);
    sections text;
BEGIN
    SELECT string_agg(concat(
               format(E'<h2>Alert %s</h2>\n', m.alert_id),
               risk_alert_internal._evidence_table(NULL, a, '{stream,node,entity,severity,score,decision,rule_set_version}'),
               risk_alert_internal._evidence_table('Reasons', a -> 'reasons', '{rule,points,text,condition}'),
               risk_alert_internal._evidence_table('Hits', a -> 'hits', '{name,list,entry,listed_name,score,explanation}'),
               risk_alert_internal._evidence_table('Features', a -> 'features', '{feature,value}'),
               risk_alert_internal._evidence_table(format('Events (%s of %s)', jsonb_array_length(a -> 'event_list'), m.events),
                                                   a -> 'event_list', '{event_key,event_time,event_amount,score,decision,rules}'),
               risk_alert_internal._evidence_row(m.node, m.alert_id, caller_path),
               risk_alert_internal._evidence_table('History', a -> 'history',
                                                   '{changed_at,changed_by,action,new_score,assignee,outcome,note}')),
               '' ORDER BY m.raised_at, m.alert_id) INTO sections
      FROM jsonb_to_recordset(c -> 'alerts') m (alert_id bigint, node text, events bigint, raised_at timestamptz),
           risk_alert_internal._gather(ARRAY[m.node],
                                       format('SELECT risk_alert_internal._alert_evidence(%s, %s) AS a', m.alert_id, wanted),
                                       'cannot read the alerts of node "%s"', true) g,
           jsonb_extract_path(g.result, 'a') a;
    RETURN concat(format($html$<!DOCTYPE html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width">
<title>Case %1$s</title>
<style>
body { font: 10pt/1.4 system-ui, "Liberation Sans", sans-serif; max-width: 60rem; margin: 0 auto; padding: 1rem }
h1, h2, h3 { margin: 1em 0 .3em; break-after: avoid; overflow-wrap: anywhere }
h2 { margin-top: 2em; border-bottom: 2px solid }
h3 { font-size: 1em }
table { width: 100%%; border-collapse: collapse }
tr { break-inside: avoid }
th, td { padding: .2em .8em .2em 0; border-bottom: 1px solid #ccc; text-align: left; vertical-align: top }
th { color: #555; font-weight: normal }
td { max-width: 16em; white-space: pre-wrap; overflow-wrap: break-word }
time { white-space: nowrap }
</style>
</head>
<body>
<h1>Case %1$s: %2$s</h1>
<p>The case is %3$s. Exported from database %4$s by %5$s at %6$s. All times are UTC.</p>
<p>It has the events of its alerts, and the payments and parties that were added to it. Rows and links are as they are now.</p>
$html$, wanted, risk_alert_internal._html(c ->> 'title'),
               CASE WHEN (c -> 'held')::bool THEN 'closed, and <strong>under a legal hold</strong>'
                    WHEN c ->> 'outcome' IS NULL THEN 'still open' ELSE 'closed' END,
               risk_alert_internal._html(current_database()), risk_alert_internal._html(current_user),
               to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS')),
        risk_alert_internal._evidence_table(NULL, c, '{entity,assignee,external_id,outcome,events,amount}'),
        risk_alert_internal._evidence_table('Alerts', c -> 'alerts', '{alert_id,stream,entity,raised_at,events,amount,outcome}'),
        CASE WHEN jsonb_array_length(c -> 'alerts') + jsonb_array_length(c -> 'missing') >= 1000
             THEN E'<p><strong>The case is full.</strong> Any further alerts of its entity are not included.</p>\n' END,
        (SELECT '<p>Alerts that no longer exist: ' || string_agg(m, ', ') || E'.</p>\n'
           FROM jsonb_array_elements_text(c -> 'missing') m),
        risk_alert_internal._evidence_table('History', c -> 'history', '{changed_at,changed_by,action,detail,note}'),
        (SELECT E'<h2>Parties and payments</h2>\n' || string_agg(p.part, '') FROM (
             SELECT risk_alert_internal._evidence_subject(jsonb_array_elements(c -> 'subjects'), caller_path)
             UNION ALL
             SELECT risk_alert_internal._evidence_ring(a.stream, a.entity, caller_path)
               FROM (SELECT DISTINCT * FROM jsonb_to_recordset(c -> 'alerts') a (stream text, entity text)
                      WHERE a.entity IS NOT NULL ORDER BY 1, 2 LIMIT 10) a) p (part)),
        sections, E'</body>\n</html>\n');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._case_evidence(bigint, text) IS 'internal: see case_evidence()';

CREATE FUNCTION risk_alert.case_evidence(case_id bigint) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._case_evidence(case_id, pg_catalog.current_setting('search_path'));
COMMENT ON FUNCTION risk_alert.case_evidence(bigint) IS
    'returns a case with its history, parties, payments and alerts as one printable HTML file';
REVOKE ALL ON FUNCTION risk_alert.case_evidence(bigint) FROM PUBLIC;
