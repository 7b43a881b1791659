-- Sets up the checks that screen a stream against sanctioned_names.  parts.sql generates their references and rules, which are
-- ordinary definitions with the caller's privileges, so approval and versions apply to them.

CREATE FUNCTION risk_alert.rescan_on_load() RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN true;
COMMENT ON FUNCTION risk_alert.rescan_on_load() IS
    'returns true. In the match of a reference to sanctioned_names, it has the stream''s stored rows compared with each '
    'change of the lists';
REVOKE ALL ON FUNCTION risk_alert.rescan_on_load() FROM PUBLIC;

-- This is only a marker: src/rules/load/ruleset.c looks for a call of it in a rule's condition.
CREATE FUNCTION risk_alert.at_least() RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN true;
COMMENT ON FUNCTION risk_alert.at_least() IS
    'returns true. In the condition of a rule with a decision, it keeps the rule from overriding a stricter decision, whatever '
    'its priority';
REVOKE ALL ON FUNCTION risk_alert.at_least() FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._event_columns(relation regclass, match text, order_by text) RETURNS name[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT a.attname
                   FROM pg_attribute a, risk_alert_internal._expression_names(match, order_by) names
                  WHERE a.attrelid = relation AND 'event.' || quote_ident(a.attname) = ANY (names)
                  ORDER BY a.attnum)
$$;
COMMENT ON FUNCTION risk_alert_internal._event_columns(regclass, text, text) IS 'internal: the event''s columns that a reference reads';

-- Checks the type of an argument that is a bare column.  Other expressions are checked later, when the match is
-- created.
CREATE FUNCTION risk_alert_internal._check_operand(relation regclass, parameter text, argument text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    found_type pg_type := (SELECT t FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                            WHERE a.attrelid = relation AND quote_ident(a.attname) = btrim(argument));
BEGIN
    IF found_type.typcategory = 'A' OR found_type.typname IN ('json', 'jsonb') THEN
        RAISE datatype_mismatch USING MESSAGE = format('%s must be a single value, not of type %s', parameter, found_type.oid::regtype),
            HINT = 'Pass an expression for one of the values, and call the function again with another "name" for the next.';
    ELSIF parameter = 'birth_date' AND (found_type.typname = 'timestamptz' OR found_type.typcategory = 'N') THEN
        RAISE datatype_mismatch USING MESSAGE = format('birth_date cannot be of type %s', found_type.oid::regtype),
            HINT = format('Pass an expression such as %s.', CASE found_type.typcategory WHEN 'N' THEN 'event.' || btrim(argument) || '::text'
                          ELSE format('event.%s AT TIME ZONE ''UTC''', btrim(argument)) END);
    ELSIF (SELECT bool_or(t.written = '||') AND NOT bool_or(t.name = 'coalesce')
             FROM risk_alert_internal._expression_terms(argument) t) THEN
        RAISE WARNING '% is not checked if one of its parts is NULL', parameter
            USING HINT = 'Join the parts with the function concat_ws instead of ||.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_operand(regclass, text, text) IS
    'internal: refuses an argument of create_sanctions_rules() that would match nothing';

CREATE FUNCTION risk_alert_internal._holds_payments(stream text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.stream s JOIN risk_alert.stream_option o USING (stream_id)
                    WHERE s.name = stream AND o.review_within IS NOT NULL
                      AND ((risk_alert_internal._denial_marks(s)).decision IS NOT NULL
                           OR (risk_alert_internal._has_lifecycle(s.stream_id) AND (risk_alert_internal._denial_marks(s)).columns IS NOT NULL)))
$$;
COMMENT ON FUNCTION risk_alert_internal._holds_payments(text) IS 'internal: do a stream''s payments wait for a verdict?';

CREATE FUNCTION risk_alert_internal._has_screen(stream text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.streams s JOIN pg_trigger g ON g.tgrelid = s.table_name::regclass JOIN pg_proc p ON p.oid = g.tgfoid
                    WHERE s.stream = $1 AND (p.pronamespace, p.proname) = ('risk_alert'::regnamespace, 'screen'))
$$;
COMMENT ON FUNCTION risk_alert_internal._has_screen(text) IS 'internal: does the table of a stream have a screen?';

CREATE FUNCTION risk_alert_internal._notice_unless_held(stream text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT risk_alert_internal._holds_payments(stream) AND risk_alert_internal._has_screen(stream) THEN
        RAISE NOTICE 'stream "%" cannot hold a payment for an analyst', stream
            USING DETAIL = 'So rules that deny also deny namesakes, and rules that ask for a review raise an alert but stop nothing.',
                  HINT = format('Say which rows are paid with risk_alert.set_lifecycle(), and then: '
                                'SELECT risk_alert.alter_stream(%1$L, review_within => ''1 day''); SELECT risk_alert.upgrade_sanctions_rules(%1$L)', stream);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._notice_unless_held(text) IS 'internal: says so if a screened stream cannot hold a payment';

-- Checks the arguments of a check, as in a file, and returns them without those that have their default.
CREATE FUNCTION risk_alert_internal._checked_sanctions(s risk_alert.stream, c jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_attributes('sanctions check', c,
        '{"name": "string", "party": "string", "birth_date": "string", "country": "string", "identifier": "string", "free_text": "string",
          "customers": "boolean", "threshold": "number", "decision": "string", "status": "string", "lists": "string", "embargo": "string",
          "iban": "string", "bic": "string", "address": "string", "adds_to": "string", "uncertain_hits": "string", "version": "string",
          "altered_references": "array", "altered_rules": "array"}');
    c := '{"name": "sanctions"}' || jsonb_strip_nulls(c);
    PERFORM risk_alert_internal._check_attributes('altered reference', x,
        '{"name": "STRING", "dropped": "boolean", "and": "string", "threshold": "number", "table": "string", "match": "string",
          "order_by": "string", "valid_from": "string"}') FROM jsonb_array_elements(c -> 'altered_references') x;
    PERFORM risk_alert_internal._check_attributes('altered rule', CASE WHEN x @> '{"alert_on_refusal": ""}' THEN x - 'alert_on_refusal' ELSE x END,
        '{"name": "STRING", "dropped": "boolean", "and": "string", "condition": "string", "points": "number", "severity": "string",
          "reason": "string", "status": "string", "breaker": "number", "rollout": "number", "decision": "string", "priority": "number",
          "wait": "string", "entity": "string", "former_condition": "string", "former_points": "number", "alert_on_refusal": "boolean",
          "approvals": "number"}') FROM jsonb_array_elements(c -> 'altered_rules') x;
    IF NOT c ? 'embargo' AND c ?| '{iban,bic}' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'iban and bic are checked against a list of countries, but none was given',
            HINT = 'Pass its name as the argument embargo. To look for a BIC on the sanctions lists, pass it as identifier.';
    ELSIF NOT c ? 'party' AND (NOT c ?| '{identifier,free_text,embargo,address}' OR c ? 'birth_date' OR c ? 'country' AND NOT c ? 'embargo') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no column with a name was given', HINT = 'Pass it as the argument party.';
    ELSIF (c ->> 'threshold')::float8 NOT BETWEEN 0.5 AND 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'threshold must be between 0.5 and 1';
    ELSIF c ->> 'decision' NOT IN ('deny', 'review') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'decision must be deny or review', DETAIL = 'Other decisions raise no alert.';
    ELSIF c ->> 'uncertain_hits' NOT IN ('review', 'deny', 'as_certain') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'uncertain_hits must be review, deny or as_certain';
    ELSIF c ->> 'version' NOT IN ('0.4', '0.5', '0.6') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'version must be 0.4, 0.5 or 0.6', HINT = 'Leave it out to get the latest rules.';
    ELSIF btrim(c ->> 'lists') = '' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'lists must not be empty', HINT = 'Leave it out to check against all lists.';
    END IF;
    c := c || jsonb_strip_nulls(jsonb_build_object('lists', regexp_replace(btrim(c ->> 'lists'), ' *, *', ', ', 'g'),
                                                   'threshold', (c ->> 'threshold')::float8));
    PERFORM risk_alert_internal._check_operand(s.relation, a, c ->> a)
       FROM unnest(risk_alert_internal._expression_arguments('sanctions')) a
      WHERE NOT EXISTS (SELECT FROM risk_alert.declaration d WHERE d.stream_id = s.stream_id AND d.arguments -> a = c -> a);
    RETURN c - ARRAY(SELECT d.key FROM jsonb_each(risk_alert_internal._sanctions_defaults()) d WHERE c -> d.key = d.value);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._checked_sanctions(risk_alert.stream, jsonb) IS 'internal: validates the arguments of a sanctions check';

-- Checks the lists of check c, which is one of "checks".  A file may be imported before they are loaded or filled, so that is only
-- an error if "strict".
CREATE FUNCTION risk_alert_internal._check_sanctions_lists(s risk_alert.stream, c jsonb, checks jsonb, "strict" bool) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    missing CONSTANT text := (SELECT n FROM string_to_table(c ->> 'lists', ', ') n WHERE n NOT IN (SELECT l.list FROM risk_alert.sanctions_list l)
                               ORDER BY risk_alert_internal._sanctions_format(n) IS NOT NULL, n LIMIT 1);
    wrong CONSTANT record := risk_alert_internal._uncoded_countries(c ->> 'embargo');
BEGIN
    IF missing IS NOT NULL AND ("strict" OR risk_alert_internal._sanctions_format(missing) IS NULL) THEN
        RAISE undefined_object USING MESSAGE = format('sanctions list "%s" is not loaded', missing), HINT = 'SELECT list FROM risk_alert.sanctions_lists';
    ELSIF missing IS NOT NULL THEN
        RAISE WARNING 'sanctions list "%" is not loaded', missing USING HINT = 'Load it with risk_alert.load_sanctions().';
    END IF;
    IF NOT c ? 'embargo' THEN
        RETURN;
    ELSIF NOT c ?| '{iban,bic,country}' AND NOT EXISTS (
        SELECT FROM jsonb_array_elements(checks) o
         WHERE COALESCE(o ->> 'adds_to', o ->> 'name') = COALESCE(c ->> 'adds_to', c ->> 'name') AND o ?| '{free_text,address}') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no column was given for the embargo',
            HINT = 'Pass at least one of the arguments iban, bic, country, address and free_text.';
    ELSIF "strict" AND NOT EXISTS (SELECT FROM risk_alert.list_entries l WHERE l.list = c ->> 'embargo') THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('list "%s" is empty or does not exist', c ->> 'embargo'),
            DETAIL = 'An embargo needs a list of two-letter country codes, which you keep yourself.',
            HINT = 'Make it with risk_alert.create_list() and risk_alert.list_add().';
    ELSIF "strict" AND wrong.entries IS NOT NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = format('list "%s" has entries that are no country codes', c ->> 'embargo'),
            DETAIL = format('These are not two-letter codes in capitals: %s.', wrong.entries), HINT = wrong.remedy;
    ELSIF "strict" AND c ? 'customers' AND NOT EXISTS (SELECT FROM risk_alert.sanctions_list) THEN
        RAISE WARNING 'stored customers are not checked for the embargo until a sanctions list is loaded'
            USING HINT = format('SELECT * FROM risk_alert.rescan(%L, as_of => now()) -- now, and after each change of the list', s.name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_sanctions_lists(risk_alert.stream, jsonb, jsonb, bool) IS
    'internal: refuses a sanctions check whose lists would match nothing';

-- Applies a definition whose checks are as in a file, and returns the names of the new rules.
CREATE FUNCTION risk_alert_internal._put_sanctions(s risk_alert.stream, file jsonb, caller regrole) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wanted CONSTANT jsonb := risk_alert_internal._with_sanctions(s, file, NULL, caller);
    created CONSTANT text[] := ARRAY(SELECT x ->> 'name' FROM jsonb_array_elements(wanted -> 'rules') x
                                      WHERE x ->> 'name' NOT IN (SELECT r.name FROM risk_alert.rule r WHERE r.stream_id = s.stream_id));
BEGIN
    PERFORM risk_alert_internal._put_definition(s.name, wanted, caller);
    PERFORM risk_alert_internal._complete_stream(risk_alert_internal._find_stream(s.name), caller) WHERE created <> '{}';
    RETURN created;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_sanctions(risk_alert.stream, jsonb, regrole) IS 'internal: changes the sanctions checks of a stream';

CREATE FUNCTION risk_alert_internal._create_sanctions_rules(stream text, typed jsonb, path text, ticket bigint) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    file jsonb;
    c jsonb;
    route jsonb;
    created text[] := '{}';
BEGIN
    PERFORM risk_alert_internal._not_null('stream,customers,name,threshold,decision,status', stream, typed ->> 'customers', typed ->> 'name',
                                          typed ->> 'threshold', typed ->> 'decision', typed ->> 'status');
    s := risk_alert_internal._lock_stream(stream);
    PERFORM risk_alert_internal._check_table_exists(s), risk_alert_internal._check_access(s.relation, caller, false);
    c := risk_alert_internal._canonical_check(s, risk_alert_internal._checked_sanctions(s, typed), path, caller, true);

    -- The rules may bring a screen with them, which then holds uncertain hits.  So a second round may be needed.
    LOOP
        EXIT WHEN route = risk_alert_internal._uncertain_hits(c, risk_alert_internal._holds_payments(stream), risk_alert_internal._has_screen(stream));
        file := risk_alert_internal._without_sanctions(risk_alert_internal._with_old_sanctions(s));
        IF route IS NULL AND risk_alert_internal._named(file -> 'sanctions', c ->> 'name') IS NOT NULL THEN
            c := c || jsonb_build_object('adds_to', c -> 'name', 'name', risk_alert_internal._addition_name(c));
            IF risk_alert_internal._named(file -> 'sanctions', c ->> 'name') IS NOT NULL THEN
                RAISE duplicate_object USING MESSAGE = format('sanctions check "%s" of stream "%s" exists already', c ->> 'name', s.name),
                    HINT = 'Choose another name.';
            END IF;
        END IF;
        route := risk_alert_internal._uncertain_hits(c, risk_alert_internal._holds_payments(stream), risk_alert_internal._has_screen(stream));
        file['sanctions'] := risk_alert_internal._except(file -> 'sanctions', ARRAY[c ->> 'name']) || (c || route);
        PERFORM risk_alert_internal._check_sanctions_lists(s, c, file -> 'sanctions', true);
        created := created || risk_alert_internal._put_sanctions(s, file, caller);
    END LOOP;
    PERFORM risk_alert_internal._note_spellings(s.stream_id, c, typed);

    -- Add the checked columns to the option "rescore", if it is set.  Otherwise an UPDATE could put a listed name into a row that
    -- has passed, or give a cleared name to another entity.
    PERFORM risk_alert_internal._put_definition(stream, risk_alert_internal._definition(s.stream_id)
                                                        || jsonb_build_object('rescore', string_agg(DISTINCT quote_ident(k), ', ')), caller)
       FROM risk_alert.rescore o JOIN risk_alert.reference r USING (stream_id) LEFT JOIN risk_alert.stream_option e USING (stream_id),
            unnest(o.columns || risk_alert_internal._event_columns(s.relation, r.match, r.order_by) || e.entity) k
      WHERE o.stream_id = s.stream_id AND risk_alert_internal._is_sanctions_table(r.relation)
        AND k IN (SELECT a.attname FROM pg_attribute a WHERE a.attrelid = s.relation)
     HAVING count(*) > 0;
    PERFORM risk_alert_internal._notice_unless_held(stream) WHERE NOT c ? 'customers' AND c ?| '{party,identifier,free_text,address}';
    IF NOT c ? 'customers' AND NOT risk_alert_internal._has_screen(stream) THEN
        RAISE NOTICE 'stream "%" has no screen, so a hit raises an alert but stops nothing', stream
            USING HINT = format('SELECT risk_alert.add_screen(%L)', stream);
    END IF;
    RETURN created;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_sanctions_rules(text, jsonb, text, bigint) IS 'internal: see create_sanctions_rules()';

CREATE FUNCTION risk_alert_internal._addition_name(c jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN (c ->> 'name') || CASE WHEN c ? 'party' THEN '_party' WHEN c ? 'identifier' THEN '_identifier' WHEN c ? 'free_text' THEN '_text'
                                  WHEN c ? 'address' THEN '_address' ELSE '_embargo' END;
COMMENT ON FUNCTION risk_alert_internal._addition_name(jsonb) IS 'internal: the name under which a later call with the same name is stored';

CREATE FUNCTION risk_alert.create_sanctions_rules(stream text, party text DEFAULT NULL, birth_date text DEFAULT NULL,
                                                  country text DEFAULT NULL, identifier text DEFAULT NULL, free_text text DEFAULT NULL,
                                                  customers bool DEFAULT false, name text DEFAULT 'sanctions',
                                                  threshold double precision DEFAULT 0.7, decision text DEFAULT 'deny',
                                                  status text DEFAULT 'active', lists text DEFAULT NULL,
                                                  embargo text DEFAULT NULL, iban text DEFAULT NULL, bic text DEFAULT NULL,
                                                  address text DEFAULT NULL)
    RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._create_sanctions_rules(stream, pg_catalog.jsonb_build_object(
        'name', name, 'party', party, 'birth_date', birth_date, 'country', country, 'identifier', identifier, 'free_text', free_text,
        'customers', customers, 'threshold', threshold, 'decision', decision, 'status', status, 'lists', lists, 'embargo', embargo,
        'iban', iban, 'bic', bic, 'address', address), pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.create_sanctions_rules(text, text, text, text, text, text, bool, text, double precision, text, text, text, text, text, text, text) IS
    'creates the references and rules that check a stream against the loaded sanctions lists, and returns the names '
    'of the rules, which begin with `name`. `party` is the column or expression with the name to check. `birth_date`, '
    '`country`, `identifier`, `free_text` and `address` name further columns to compare. A certain hit gets '
    '`decision` (deny or review). `lists` restricts the check to some lists, separated by commas. `embargo` names '
    'your list of country codes, against which `iban`, `bic` and `country` are checked. With `customers`, stored rows '
    'are compared too, now and after each load. See doc/sanctions.md';
REVOKE ALL ON FUNCTION risk_alert.create_sanctions_rules(text, text, text, text, text, text, bool, text, double precision, text, text, text, text, text, text, text)
    FROM PUBLIC;
