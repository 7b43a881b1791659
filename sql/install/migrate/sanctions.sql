-- Before version 0.7, a sanctions check was stored only as references and rules.  This file reads the arguments back from their texts.
-- The references and rules stay as they are, so a wrong guess shows only as an alteration in an export.

-- Returns an argument of the first call of a function in a stored expression.
CREATE FUNCTION risk_alert_internal._call_argument(expression text, function text, n int DEFAULT 1) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN (SELECT t.arguments[n] FROM risk_alert_internal._expression_terms(expression) t WHERE t.kind = 'call' AND t.name = function
             ORDER BY t.place LIMIT 1);
COMMENT ON FUNCTION risk_alert_internal._call_argument(text, text, int) IS 'internal: an argument of a call in a stored expression';

-- Returns the definition of a stream, with declarations for the checks that have none.  Imported files and restored versions can
-- bring such checks at any time.
--
-- Each field of a check gives some arguments, in which an empty string means that the call did not have the argument.  A field
-- belongs to the first call with that name unless their arguments conflict.
CREATE FUNCTION risk_alert_internal._with_old_sanctions(s risk_alert.stream) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    here jsonb := risk_alert_internal._definition(s.stream_id);
    declared CONSTANT text[] := ARRAY(SELECT o.name FROM jsonb_array_elements(here -> 'sanctions') x, risk_alert_internal._sanctions_objects(here, x) o);
    checks jsonb := '{}';       -- by name
    f record;
    c jsonb;
    version text;
BEGIN
    FOR f IN
        SELECT left(r.name, length(r.name) - length(k.suffix)) AS id, k.argument, r.match, r.order_by, r.comparison, u.condition, u.status, u.decision,
               u.priority, r.name, r.owner::oid, risk_alert_internal._call_argument(r.match, 'name_grade', 4) IS NOT NULL AS has_parts
          FROM risk_alert.reference r JOIN risk_alert.rule u ON (u.stream_id, u.name) = (r.stream_id, r.name::text)
          JOIN (VALUES (1, 'party', '', '{"field": "name"}'::jsonb), (2, 'identifier', '_identifier', '{"function": "identifier_forms"}'),
                       (3, 'free_text', '_text', '{"field": "text"}'), (4, 'address', '_address', '{"field": "address"}'),
                       (5, 'embargo', '_embargo', NULL), (6, 'embargo', '_text_country', NULL), (7, 'embargo', '_address_country', NULL))
               k (place, argument, suffix, compares)
            ON right(r.name, length(k.suffix)) = k.suffix
           AND CASE WHEN k.compares IS NULL THEN r.relation = 'risk_alert.sanctions_cause'::regclass AND risk_alert_internal._calls(u.condition, 'in_list')
                    ELSE r.relation = 'risk_alert.sanctioned_names'::regclass AND r.comparison @> k.compares AND NOT r.comparison ? 'part'
                         AND (k.argument = 'identifier' OR CASE WHEN r.comparison ->> 'threshold' ~ '^[0-9.]+$'
                                                                THEN (r.comparison ->> 'threshold')::float8 BETWEEN 0.5 AND 1 END) END
         WHERE r.stream_id = s.stream_id AND r.name <> ALL (declared) ORDER BY k.place, r.reference_id
    LOOP
        CONTINUE WHEN f.argument = 'embargo' AND (checks -> f.id ? 'embargo' OR checks ? (f.id || '_embargo'));
        version := COALESCE(checks -> f.id ->> 'version', '');
        c := jsonb_build_object('name', f.id, 'status', f.status, 'customers', risk_alert_internal._calls(f.match, 'rescan_on_load'),
                                'decision', CASE WHEN f.argument IN ('party', 'identifier') OR f.name = f.id || '_embargo'
                                                 THEN CASE f.decision WHEN 'review' THEN 'review' ELSE 'deny' END END)
             || CASE f.argument WHEN 'embargo' THEN jsonb_build_object(
                    'embargo', (SELECT min(l) FROM risk_alert_internal._lists_used(f.condition) l), 'version', version,
                    'iban', risk_alert_internal._call_argument(f.condition, 'iban_country'),
                    'bic', risk_alert_internal._call_argument(f.condition, 'bic_country'),
                    'country', COALESCE(risk_alert_internal._call_argument(f.condition, 'country_code'), ''),
                    'party', CASE WHEN risk_alert_internal._call_argument(f.match, 'concat_ws', 2) = 'NULL::text' THEN '' END)
                ELSE jsonb_build_object(f.argument, f.comparison -> 'operand', 'threshold', (f.comparison ->> 'threshold')::float8,
                                        'lists', array_to_string(risk_alert_internal._named_lists(f.match), ', ')) END
             || CASE f.argument WHEN 'embargo' THEN '{}' WHEN 'party' THEN jsonb_build_object(
                    'version', CASE f.comparison ->> 'version' WHEN '2' THEN '0.4' WHEN '4' THEN '' ELSE CASE WHEN f.has_parts THEN '0.6' ELSE '0.5' END END,
                    'birth_date', risk_alert_internal._call_argument(f.match, 'to_jsonb'),
                    'country', COALESCE(risk_alert_internal._call_argument(f.order_by, 'country_agrees'), ''),
                    'uncertain_hits', CASE WHEN f.decision IS DISTINCT FROM 'review' THEN COALESCE(
                        substring(risk_alert_internal._named(here -> 'rules', f.id || '_possible') ->> 'decision', 'review|deny'),
                        CASE WHEN risk_alert_internal._calls(f.condition, 'name_grade') THEN 'deny' ELSE 'as_certain' END) END)
                WHEN 'identifier' THEN jsonb_build_object('version', CASE f.priority WHEN 0 THEN '0.4' ELSE version END,
                                                          'party', CASE WHEN strpos(f.match, 'part_of_hit(concat_ws('', ''::text, ') = 0 THEN '' END)
                ELSE jsonb_build_object('version', CASE WHEN f.has_parts THEN CASE version WHEN '' THEN '' ELSE '0.6' END
                                                        WHEN f.priority = 0 THEN '0.4' ELSE '0.5' END) END;
        c := regexp_replace(jsonb_strip_nulls(c)::text, '"\((\w+\.\w+)\)::text"', '"\1"', 'g');     -- the generator adds this cast
        c := c || risk_alert_internal._canonical_check(s, c - ARRAY(SELECT a.key FROM jsonb_each_text(c) a WHERE a.value = ''), 'pg_catalog', f.owner, false);
        IF checks -> f.id || c <> c || (checks -> f.id) OR risk_alert_internal._named(here -> 'sanctions', f.id) IS NOT NULL THEN
            c := c || jsonb_build_object('adds_to', f.id, 'name', risk_alert_internal._addition_name(jsonb_build_object('name', f.id, f.argument, true)));
        END IF;
        checks[c ->> 'name'] := COALESCE(checks -> (c ->> 'name'), '{}') || c;
    END LOOP;
    FOR c IN SELECT e.value FROM jsonb_each(checks) e LOOP
        here['sanctions'] := COALESCE(here -> 'sanctions', '[]')
            || (c - ARRAY(SELECT a.key FROM jsonb_each(c) a WHERE a.value IN ('""', risk_alert_internal._sanctions_defaults() -> a.key)));
    END LOOP;
    RETURN here;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_old_sanctions(risk_alert.stream) IS
    'internal: a stream''s definition, with the arguments of the sanctions checks that an earlier version has made';

-- No meaning changes, so the stream gets no new version.  A check belongs to the owner of its first reference.
CREATE FUNCTION risk_alert_internal._migrate_sanctions(s risk_alert.stream) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.declaration (stream_id, member, name, arguments, owner)
        SELECT DISTINCT ON (c ->> 'name') s.stream_id, 'sanctions', c ->> 'name', c - 'name', r.owner
          FROM risk_alert_internal._with_old_sanctions(s) here, jsonb_array_elements(here -> 'sanctions') c,
               risk_alert_internal._sanctions_objects(here, c) o
          JOIN risk_alert.reference r ON (r.stream_id, r.name::text) = (s.stream_id, o.name)
         ORDER BY c ->> 'name', r.reference_id
        ON CONFLICT DO NOTHING
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_sanctions(risk_alert.stream) IS 'internal: stores the arguments of an earlier version''s sanctions checks';
