-- Sanctions lists, the checks against them, and clearances.

-- The two limits are applied as in the view protection, which reports only the lists that a stream is checked against.
-- route: read sanctions_lists()
SELECT *, loaded_at < now() - NULLIF(stale_after, '0') AS is_late,
       least(changed_at, published_at) < now() - NULLIF(unchanged_after, '0') AS is_old
FROM risk_alert.sanctions_lists ORDER BY list;

-- The best name of each entry.  If nothing is found, one row still says whether the name can be compared.
-- As in the rules, a hit of a former or trading name is graded as possible.
-- route: slow search_sanctions(name, max_rows)
SELECT risk_alert.name_is_comparable($1::text) AS comparable, count(e.entry) OVER () AS found, e.*,
       risk_alert.explain_name_score($1::text, e.name, 4) AS explanation
FROM (SELECT) one LEFT JOIN (
    SELECT DISTINCT ON (list, entry) list, entry, name, main_name, kind, birth_dates, countries, programmes,
           round(risk_alert.name_score($1::text, name, 4)::numeric, 3) AS score,
           CASE WHEN weak AND grade <> 'none' THEN 'weak' ELSE grade END AS grade,
           array_position('{certain,possible,none}', grade) + 2 * weak::int AS rank
    FROM risk_alert.sanctioned_names, risk_alert.name_grade($1::text, name, kind) whole,
         LATERAL (SELECT CASE WHEN whole = 'none' AND risk_alert.name_grade($1::text, name, kind, 'name') <> 'none'
                              THEN 'possible' ELSE whole END) g (grade)
    WHERE delisted_at IS NULL AND risk_alert.name_score($1::text, name, 4) >= 0.7
    ORDER BY list, entry, rank, score DESC, name) e ON true
ORDER BY e.rank, e.score DESC, e.list, e.entry LIMIT $2;

-- For each stream: its references to the lists, the rules that use these or check embargoes, and whether payments wait
-- route: read sanctions_checks()
SELECT s.stream,
       s.review_within IS NOT NULL
           AND COALESCE(risk_alert.stream_rules(s.stream) -> 'screen' ?| '{decision_column,result_column}', false) AS holds,
       (SELECT COALESCE(jsonb_agg(jsonb_build_object('reference', f.reference, 'match', f.match) ORDER BY f.reference), '[]')
        FROM risk_alert.stream_references f
        WHERE f.stream = s.stream AND f.table_name = 'risk_alert.sanctioned_names') AS references,
       (SELECT COALESCE(jsonb_agg(to_jsonb(r) ORDER BY r.decision, r.rule), '[]')
        FROM (SELECT rule, condition, kind, status, rollout, decision, points FROM risk_alert.rules r
              WHERE r.stream = s.stream AND r.status <> 'retired'
                AND EXISTS (SELECT FROM risk_alert.stream_references f
                            WHERE f.stream = s.stream
                              AND f.table_name IN ('risk_alert.sanctioned_names', 'risk_alert.sanctions_cause')
                              AND strpos(' ' || translate(r.condition, '([', '  '),
                                         ' ' || quote_ident(f.reference) || '.') > 0)) r) AS rules
FROM risk_alert.streams s ORDER BY s.stream;

-- The arguments' names come from a fixed list and their values are quoted, so the statement is always one call.
-- route: write set_up_sanctions(stream, upgrade, fields, propose, note)
SELECT risk_alert.retry_on_lock(CASE WHEN $4::bool THEN format('SELECT risk_alert.propose_changes(%L, %L, %L)',
                                                               $1::text, change, $5::text) ELSE change END) AS result
FROM format('SELECT risk_alert.%s_sanctions_rules(%L%s)', CASE WHEN $2::bool THEN 'upgrade' ELSE 'create' END, $1::text,
            (SELECT string_agg(format(', %s => %L', field, $3::jsonb ->> field), '')
             FROM unnest('{party,birth_date,country,identifier,free_text,customers,name,threshold,decision,status}'::text[]
                         || '{lists,embargo,iban,bic,address}') field
             WHERE $3::jsonb ->> field <> '')) change;

-- route: read clearances(state, search, before, max_rows)
SELECT * FROM risk_alert.clearances
WHERE ($1::text IS NULL OR state = $1) AND ($3::bigint IS NULL OR clearance_id < $3)
  AND strpos(lower(concat_ws(' ', name, listed_name, entity, cleared_by)), lower(COALESCE($2::text, ''))) > 0
ORDER BY clearance_id DESC LIMIT $4;
