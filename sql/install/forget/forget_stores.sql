-- For forget(): the tables that can mention a value, how such rows are found, and how it is blanked.

-- The keys are described in src/alerts/search_keys.c
CREATE FUNCTION risk_alert_internal._search_keys(VARIADIC texts "any") RETURNS int[]
    LANGUAGE c IMMUTABLE PARALLEL SAFE COST 100 AS 'MODULE_PATHNAME', 'ra_search_keys';
COMMENT ON FUNCTION risk_alert_internal._search_keys("any") IS 'internal: the keys by which forget() finds a row';

CREATE FUNCTION risk_alert_internal._word_keys(spelling text) RETURNS int[]
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_word_keys';
COMMENT ON FUNCTION risk_alert_internal._word_keys(text) IS 'internal: the search keys of texts with these words';

CREATE FUNCTION risk_alert_internal._ending_key(number text) RETURNS int
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_ending_key';
COMMENT ON FUNCTION risk_alert_internal._ending_key(text) IS 'internal: the search key of a number in groups';

-- A row has many keys, so GIN's pending list speeds up inserts.  The list is kept short, because each search reads
-- all of it.
CREATE INDEX alert_search ON risk_alert.alert
    USING gin (risk_alert_internal._search_keys(entity, features, reasons)) WITH (gin_pending_list_limit = 512);
COMMENT ON INDEX risk_alert.alert_search IS 'finds the alerts that may mention a value';
CREATE INDEX alert_event_search ON risk_alert.alert_event
    USING gin (risk_alert_internal._search_keys(event_key)) WITH (gin_pending_list_limit = 512)
    WHERE pg_catalog.ltrim(event_key, '0123456789') <> '';
COMMENT ON INDEX risk_alert.alert_event_search IS 'finds the keys that may contain a value, other than integers';
CREATE INDEX alert_event_reasons ON risk_alert.alert_event
    USING gin (risk_alert_internal._search_keys(reasons)) WITH (gin_pending_list_limit = 512) WHERE reasons IS NOT NULL;
COMMENT ON INDEX risk_alert.alert_event_reasons IS 'finds the events whose reasons may mention a value';
CREATE INDEX alert_change_search ON risk_alert.alert_change
    USING gin (risk_alert_internal._search_keys(note)) WITH (gin_pending_list_limit = 512) WHERE note IS NOT NULL;
COMMENT ON INDEX risk_alert.alert_change_search IS 'finds the notes that may mention a value';
CREATE INDEX snooze_search ON risk_alert.snooze
    USING gin (risk_alert_internal._search_keys(entity, reason)) WITH (gin_pending_list_limit = 512);
COMMENT ON INDEX risk_alert.snooze_search IS 'finds the snoozes that may mention a value';
CREATE INDEX refused_event_search ON risk_alert.refused_event
    USING gin (risk_alert_internal._search_keys(event_key, entity, features, reasons, event, error))
    WITH (gin_pending_list_limit = 512);
COMMENT ON INDEX risk_alert.refused_event_search IS 'finds the refused rows that may mention a value';

CREATE FUNCTION risk_alert_internal._recorded_columns(event jsonb) RETURNS int
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN COALESCE(pg_catalog.jsonb_hash(pg_catalog.jsonb_path_query_array(event, '$.keyvalue().key', '{}', true)), 0);
COMMENT ON FUNCTION risk_alert_internal._recorded_columns(jsonb) IS 'internal: a hash of the names in a JSON object';
CREATE INDEX refused_event_columns ON risk_alert.refused_event (stream, risk_alert_internal._recorded_columns(event));
COMMENT ON INDEX risk_alert.refused_event_columns IS 'finds the refused rows that do not record a column';

-- The tables in which forget() blanks mentions of a value.  A new table needs a row here, and an index on
-- _search_keys() if it grows with the alerts.  Expressions call the table t and the subject $1.
--
-- "title" is what the report calls the table's free text, or NULL if it has none.  "columns" are those to blank.
-- Columns named features, reasons, event and error are treated as in table refused_event, and need its columns
-- stream_id and rule_set_version; all others are free text.
--
-- "id" is an indexed column, usually the primary key, and "search" the expression of the index; both are NULL if the
-- table is read in full.  "entity" and "value" are expressions for what the row is about, or NULL.  "condition"
-- selects the rows to consider.
CREATE FUNCTION risk_alert_internal._stores()
    RETURNS TABLE (relation text, title text, columns text[], id text, search text, entity text, value text,
                   condition text)
    LANGUAGE sql IMMUTABLE PARALLEL SAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
    VALUES ('alert', NULL, '{features,reasons}'::text[], 'alert_id', 'entity, features, reasons', 't.entity', NULL,
            't.stream_id = ANY (($1).ids || ($1).readers) AND t.event_key IS NOT NULL'),
           ('alert_event', NULL, '{reasons}', 'alert_id', 'reasons', NULL, NULL,
            't.stream_id + 0 = ANY (($1).ids || ($1).readers)'),      -- "+ 0" prevents a scan of the primary key
           ('refused_event', NULL, '{features,reasons,event,error}', 'refused_id',
            'event_key, entity, features, reasons, event, error', 't.entity', NULL,
            't.stream_id = ANY (($1).ids || ($1).readers)'),
           ('alert_change', 'notes on alerts', '{note}', 'change_id', 'note',
            '(SELECT a.entity FROM risk_alert.alert a WHERE a.alert_id = t.alert_id)', NULL, 'true'),
           ('case_file', 'titles of cases', '{title,external_id}', 'case_id', 'entity, title, external_id', 't.entity', NULL,
            'true'),
           ('case_change', 'notes on cases', '{note}', 'change_id', 'note',
            '(SELECT c.entity FROM risk_alert.case_file c WHERE c.case_id = t.case_id)', NULL, 'true'),
           ('snooze', 'reasons of snoozes', '{reason}', 'snooze_id', 'entity, reason', 't.entity', NULL,
            't.stream_id = ANY (($1).ids)'),
           ('clearance', 'reasons of clearances', '{reason,withdrawn_for}', NULL, NULL, 't.entity', NULL, 'true'),
           ('party_action', 'reasons of actions about parties', '{note}', NULL, NULL, NULL, NULL, 'true'),
           -- list_past must come before list_entry, whose trigger adds rows to list_past
           ('list_past', 'notes on earlier list entries', '{note}', NULL, NULL, NULL, 't.value', 'true'),
           ('list_entry', 'notes on list entries', '{note}', NULL, NULL, NULL, 't.value', 'true'),
           ('proposal', 'notes on proposals', '{note,reason}', NULL, NULL, NULL, NULL, 'true'),
           ('global_lost', 'notes on lost transactions', '{note}', NULL, NULL, NULL, NULL, 'true')
$$;
COMMENT ON FUNCTION risk_alert_internal._stores() IS 'internal: the tables that can mention a person';

-- Does a reason join the value to other text, as 'card{card_id}' does?  The indexes cannot find it then, since they
-- have whole words only.
CREATE FUNCTION risk_alert_internal._is_joined_in_reasons(who risk_alert_internal._subject) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (
        SELECT FROM risk_alert.rule_set v, jsonb_path_query(v.definition, '$.rules[*].reason') reason,
                    LATERAL (SELECT p.placeholder, concat(right(lag(p.written) OVER places, 1), left(lead(p.written) OVER places, 1))
                               FROM risk_alert_internal._scan_reason(reason #>> '{}') WITH ORDINALITY p
                             WINDOW places AS (ORDER BY p.ordinality)) m (placeholder, neighbors),
                    risk_alert_internal._row_scope(v.stream_id, v.version, who) r
         WHERE v.stream_id = ANY (who.ids || who.readers) AND placeholder IS NOT NULL AND neighbors ~ '[A-Za-z0-9{}]'
           AND (r.scope ? placeholder
                OR CASE WHEN placeholder ~ '^[(][^''"]*[)]$'
                        THEN risk_alert_internal._form_of(placeholder, r.scope, who) IS NOT NULL
                        ELSE placeholder !~ '^[a-z0-9_]+$' END))    -- one with quotes is not parsed, and may show it
$$;
COMMENT ON FUNCTION risk_alert_internal._is_joined_in_reasons(risk_alert_internal._subject) IS
    'internal: does a reason show the value right beside letters or digits?';

-- Returns arrays of search keys, as texts.  A row that mentions the value has all keys of one array.
CREATE FUNCTION risk_alert_internal._search_queries(who risk_alert_internal._subject) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH known (spelling) AS (
        SELECT unnest(who.spellings || who.respellings || who.cases || who.clipped || who.short_entities)
    ), identifier (compact) AS (
        SELECT translate(who.value, ' {}:-', '')
         WHERE COALESCE(risk_alert_internal._grouped_pattern(who.value),
                        (risk_alert_internal._identifier_pattern(who.value, NULL)).word) IS NOT NULL
    ), address (hex) AS (
        SELECT encode(substr(inet_send(a::inet), 5), 'hex')
          FROM substring(who.value, '^(?:::ffff:)?([0-9]+(?:[.][0-9]+){3})$') a
         WHERE risk_alert_internal._invalid_texts(array_remove(ARRAY[a], NULL), 'inet'::regtype) = '{}' AND a IS NOT NULL
    ), written (spelling) AS (
        -- search a decimal by its integer part only: its fraction may be stored with more zeros, and is not indexed
        -- in features
        SELECT regexp_replace(k.spelling, '^([-+]?[0-9]+)[.][0-9]+$', E'\\1') FROM known k
        -- also search a number with an exponent in plain digits, which is how features store it
        UNION SELECT trunc(k.spelling::numeric)::text FROM known k
               WHERE k.spelling ~ '^[-+]?[0-9]+([.][0-9]+)?[eE][-+]?[0-9]{1,3}$'
        UNION SELECT i.compact FROM identifier i
        UNION SELECT regexp_replace(i.compact, '(.{4})', E'\\1 ', 'g') FROM identifier i
        UNION SELECT regexp_replace(who.value, '^::ffff:', '') FROM address
        UNION SELECT left(a.hex, 4) || ':' || right(a.hex, 4) FROM address a
    ), lenient (is_ascii) AS (
        SELECT who.value ~ '^[[:ascii:]]*$' FROM pg_collation c
         WHERE c.oid = who.collation_id AND NOT c.collisdeterministic
    )
    SELECT ARRAY(
        SELECT risk_alert_internal._word_keys(w.spelling)::text FROM written w
        UNION SELECT ARRAY[k]::text FROM identifier i, risk_alert_internal._ending_key(i.compact) k WHERE k IS NOT NULL
        -- If the collation may ignore accents, widen the search: '{0}' finds all texts that are not ASCII, and '{}'
        -- all rows
        UNION SELECT CASE WHEN l.is_ascii THEN '{0}' ELSE '{}' END FROM lenient l
        -- read all rows for dates, times and booleans, which can be spelled with quite different words
        UNION SELECT '{}' WHERE who.category IN ('D', 'T', 'B') OR risk_alert_internal._is_joined_in_reasons(who))
$$;
COMMENT ON FUNCTION risk_alert_internal._search_queries(risk_alert_internal._subject) IS
    'internal: the search keys of the rows that may mention a value';

-- Returns the ids of the rows of an indexed store that have all keys of one of the queries
CREATE FUNCTION risk_alert_internal._search(relation text, queries text[], OUT ids bigint[])
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- OFFSET 0 forces one index scan for each query.  An index on a single column is partial, and needs the IS NOT
    -- NULL.
    EXECUTE (SELECT format('SELECT ARRAY(SELECT DISTINCT f.id FROM unnest($1) q, LATERAL ('
                           '    SELECT %I FROM risk_alert.%I'
                           '     WHERE risk_alert_internal._search_keys(%s) @> q::int[] %s OFFSET 0) f (id))',
                           s.id, s.relation, s.search,
                           CASE WHEN strpos(s.search, ',') = 0 THEN format('AND %s IS NOT NULL', s.search) END)
               FROM risk_alert_internal._stores() s WHERE s.relation = _search.relation)
       INTO ids USING queries;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._search(text, text[]) IS 'internal: finds rows by their search keys';

-- Returns SQL fragments for each table of _stores(), in which $1 is the subject: conditions for the rows that may
-- mention it, the list of columns, and their values with the subject blanked.  The conditions exclude rows under a
-- legal hold; "holders" is a query for the cases that hold such rows.
CREATE FUNCTION risk_alert_internal._store_clauses()
    RETURNS TABLE (relation text, title text, entity text, candidates text, mentions text, columns text,
                   blanked text, holders text)
    LANGUAGE sql STABLE PARALLEL SAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'risk_alert.' || s.relation, s.title, COALESCE(s.entity, 'NULL::text'), w.candidates || not_held,
           m.mentions || not_held, c.list, c.blanked,
           'SELECT unnest(' || h.holds || format(') FROM risk_alert.%s t WHERE %s', s.relation, m.mentions)
      FROM risk_alert_internal._stores() s,
           concat(s.condition, ' AND t.' || s.id || format(
               ' = ANY ((SELECT risk_alert_internal._search(%L, ($1).queries))::bigint[])', s.relation)) w (candidates),
           LATERAL (
               SELECT string_agg(n, ', '), string_agg(format('risk_alert_internal.' || CASE
                          WHEN n IN ('features', 'event') THEN '_values_without(t.%I, t.stream_id, t.rule_set_version, $1)'
                          WHEN s.relation = 'alert_event' THEN '_reasons_without(t.%I, ''{}'', t.stream_id, t.rule_set_version, $1)'
                          WHEN n = 'reasons' THEN '_reasons_without(t.%I, t.features, t.stream_id, t.rule_set_version, $1)'
                          WHEN n = 'error' THEN '_text_without(t.%I, ($1).in_error, NULL)'
                          ELSE '_note_without(t.%I, %s, %s, $1)' END,
                          n, COALESCE(s.entity, 'NULL'), COALESCE(s.value, 'NULL')), ', ')
                 FROM unnest(s.columns) n) c (list, blanked),
           format('%s AND CASE WHEN %s THEN ROW(%s) IS DISTINCT FROM ROW(%s) END', w.candidates,
                  CASE WHEN s.title IS NULL THEN 'true' ELSE format('concat_ws('' '', %s) ~ ($1).anywhere', c.list) END,
                  c.list, c.blanked) m (mentions),
           LATERAL (SELECT CASE
               WHEN s.relation IN ('alert', 'alert_event', 'alert_change', 'clearance') THEN 'risk_alert_internal._holds_on(t.alert_id)'
               WHEN s.relation IN ('case_file', 'case_change')
               THEN '(SELECT ARRAY[c.case_id] FROM risk_alert.case_file c WHERE c.case_id = t.case_id AND c.held)' END) h (holds),
           concat(' AND ' || h.holds || ' IS NULL') not_held
$$;
COMMENT ON FUNCTION risk_alert_internal._store_clauses() IS 'internal: parts of the statements of forget()';

-- Replaces the matches of "word" by (forgotten), except within "keep", which is another entity's value: forgetting
-- Ann must not change 'Ann Lee'.
CREATE FUNCTION risk_alert_internal._text_without(string text, word text, keep text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN word IS NULL THEN string
                WHEN keep ~ word
                THEN (SELECT string_agg(regexp_replace(p.part, word, '(forgotten)', 'g'), keep
                                        ORDER BY p.n)
                        FROM string_to_table(string, keep) WITH ORDINALITY p (part, n))
                ELSE regexp_replace(string, word, '(forgotten)', 'g') END
$$;
COMMENT ON FUNCTION risk_alert_internal._text_without(text, text, text) IS
    'internal: a text without a forgotten word';

-- Blanks the value in a note on an entity or a list entry, except where it is a part of that entity's or entry's
-- own value.
CREATE FUNCTION risk_alert_internal._note_without(note text, entity text, entry text, who risk_alert_internal._subject)
    RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._text_without(note, who.word, COALESCE(
               NULLIF(entry, who.value),
               (SELECT max(p.value) FROM risk_alert_internal._entity_parts(entity, who) p
                 WHERE who.entity_scope ? p.name AND p.value <> ALL (who.spellings))))
$$;
COMMENT ON FUNCTION risk_alert_internal._note_without(text, text, text, risk_alert_internal._subject) IS
    'internal: a note without a forgotten value';

-- Returns what can show the value in an alert or refused row, by the version of the rule set that produced the row.
-- Since then, a feature may have been dropped, or changed to show another column.  For a row of another stream
-- "word" is NULL, so its free text is not searched: the same word may mean something else there.
CREATE FUNCTION risk_alert_internal._row_scope(stream_id int, version bigint, who risk_alert_internal._subject,
                                               OUT scope jsonb, OUT word text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    scope := COALESCE(who.scopes -> (stream_id || '/' || version),
                      CASE WHEN stream_id = ANY (who.ids) THEN who.scopes -> 'present' END, '{}');
    word := CASE WHEN stream_id = ANY (who.ids) THEN who.word END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._row_scope(int, bigint, risk_alert_internal._subject) IS
    'internal: what can show a column in an alert or a refused row';

-- Blanks the value in features, or in the columns of a refused row.  A member that can show the column
-- is blanked whole.  Other strings are free text.
CREATE FUNCTION risk_alert_internal._values_without(object jsonb, stream_id int, version bigint,
                                                    who risk_alert_internal._subject) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r CONSTANT record := risk_alert_internal._row_scope(stream_id, version, who);
    m record;
BEGIN
    FOR m IN SELECT e.key, e.value, r.scope -> e.key AS form FROM jsonb_each_text(object) e WHERE e.value IS NOT NULL LOOP
        IF m.form IS NULL THEN
            CONTINUE WHEN jsonb_typeof(object -> m.key) <> 'string' OR (m.value ~ r.word) IS NOT TRUE;
            object := object || jsonb_build_object(m.key, risk_alert_internal._text_without(m.value, r.word, NULL));
        ELSIF who.is_short AND m.value !~ who.possible THEN
            CONTINUE;
        ELSIF m.value = ANY (who.clipped) OR risk_alert_internal._matching(ARRAY[m.value], m.form, who) <> '{}'
              OR (m.form @> '{"exact": false}' AND m.value ~ who.word)
              OR ((m.form ? 'array' OR m.form @> '{"own": false}') AND m.value ~ who.possible) THEN
            object := object || jsonb_build_object(m.key, '(forgotten)');
        END IF;
    END LOOP;
    RETURN object;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._values_without(jsonb, int, bigint, risk_alert_internal._subject) IS
    'internal: features or a row without a forgotten value';

-- Splits the template of a reason into placeholders and fixed texts, whose name is NULL.  "pattern"
-- matches what a piece can show, "before" and "after" the rest of the reason.
CREATE FUNCTION risk_alert_internal._reason_pieces(template text, features jsonb, relation regclass)
    RETURNS TABLE (name text, placeholder text, before text, pattern text, after text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE ROWS 5
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
AS $$
BEGIN
    RETURN QUERY
    WITH piece AS (
        SELECT m.n, p.name, m.placeholder,
               CASE WHEN p.name IS NULL THEN risk_alert_internal._regexp_quote(
                                                 replace(replace(m.written, '{{', '{'), '}}', '}'))
                    -- a number has no space, which helps to split a text such as '{card} {shop}'
                    WHEN COALESCE(jsonb_typeof(features -> p.name) = 'number', EXISTS (
                             SELECT FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                              WHERE a.attrelid = relation AND a.attname = p.name AND t.typcategory = 'N'))
                    THEN '[^ ]*' ELSE '.*' END AS pattern
          FROM risk_alert_internal._scan_reason(template)
               WITH ORDINALITY m (written, placeholder, n),
               replace(regexp_replace(m.placeholder, '^(event[.])?"?|"$', '', 'g'),
                       '""', '"') p (name)
    )
    -- the pattern for what follows also allows a colon and more text, which a model appends to list its inputs
    SELECT p.name, p.placeholder, COALESCE(string_agg(p.pattern, '') OVER before, ''), p.pattern,
           COALESCE(string_agg(p.pattern, '') OVER after, '') || '(?:: .*)?'
      FROM piece p
    WINDOW before AS (ORDER BY p.n ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING),
           after AS (ORDER BY p.n ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reason_pieces(text, jsonb, regclass) IS
    'internal: the pieces of a reason, with regular expressions that find them';

-- Blanks the value where the placeholders of a reason show it, and keeps the template's fixed text.  "blanked" has
-- the features without the value.  A reason that does not match its template is treated as free text.
CREATE FUNCTION risk_alert_internal._reason_without(string text, template text, features jsonb, blanked jsonb,
                                                    scope jsonb, word text, who risk_alert_internal._subject)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    mark CONSTANT text := E'\x01\x1A\x01';      -- stands for (forgotten), which the word may match
    given CONSTANT text := string;
    p record;
    form jsonb;
    shown text;             -- the placeholder's feature, if that was blanked whole
    pattern text;           -- captures what is before and after the value
    parts text[];
BEGIN
    FOR p IN SELECT * FROM risk_alert_internal._reason_pieces(template, features, (who.stream).relation) LOOP
        EXIT WHEN given !~ ('^' || p.before || p.pattern || p.after || '$');
        template := NULL;
        CONTINUE WHEN p.name IS NULL;
        form := CASE WHEN starts_with(p.placeholder, '(') THEN risk_alert_internal._form_of(p.placeholder, scope, who)
                     ELSE COALESCE(scope -> p.placeholder, scope -> p.name) END;
        shown := CASE WHEN blanked ->> p.name = '(forgotten)' THEN NULLIF(features ->> p.name, '(forgotten)') END;
        pattern := CASE
            -- a reason truncates a value after 200 bytes, so match a longer one by its start
            WHEN shown IS NOT NULL
            THEN format(')(?:%s|%s)(', who.spelled,
                        CASE WHEN octet_length(shown) <= 200 THEN risk_alert_internal._regexp_quote(shown)
                             ELSE risk_alert_internal._regexp_quote(left(shown, 40)) || '.*[.]{3}' END)
            WHEN form IS NULL THEN CASE WHEN p.pattern = '.*' THEN '.*)' || word || '(.*' END
            WHEN features ? p.name THEN NULL
            WHEN form @> '{"exact": true}' THEN ')' || who.spelled || '('
            ELSE p.pattern || ')' || who.possible || '(' || p.pattern END;
        CONTINUE WHEN pattern IS NULL;
        pattern := '^(' || p.before || pattern || p.after || ')$';
        IF shown IS NOT NULL AND given !~ pattern THEN
            RETURN '(forgotten)';       -- the reason writes the feature in another way
        END IF;
        FOR i IN 0 .. length(given) LOOP
            EXIT WHEN string !~ pattern;
            parts := regexp_match(string, pattern);
            -- Leave the placeholder alone if it shows null, which is an SQL NULL, or a truncated value, which may
            -- be somebody else's
            EXIT WHEN shown IS NULL AND string IN (
                SELECT parts[1] || v || parts[2] FROM unnest('null'::text || who.clipped) v
                 WHERE form IS NOT NULL OR (v = 'null' AND jsonb_typeof(features -> p.name) IS DISTINCT FROM 'string'));
            EXIT WHEN i > 0 AND string = parts[1] || parts[2];
            string := parts[1] || mark || parts[2];
        END LOOP;
    END LOOP;
    IF template IS NOT NULL OR NOT FOUND THEN
        RETURN risk_alert_internal._text_without(string, word, NULL);
    END IF;
    RETURN replace(string, mark, '(forgotten)');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reason_without(text, text, jsonb, jsonb, jsonb, text,
                                                        risk_alert_internal._subject) IS
    'internal: a reason without a forgotten value';

CREATE FUNCTION risk_alert_internal._reasons_without(reasons jsonb, features jsonb, of_stream int,
                                                     of_version bigint, who risk_alert_internal._subject)
    RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r CONSTANT record := risk_alert_internal._row_scope(of_stream, of_version, who);
    blanked CONSTANT jsonb := risk_alert_internal._values_without(features, of_stream, of_version, who);
    definition jsonb;
    string text;
BEGIN
    FOR i IN 0 .. COALESCE(jsonb_array_length(reasons), 0) - 1 LOOP
        string := reasons -> i ->> 'text';
        CONTINUE WHEN string IS NULL OR string = '(forgotten)'
                      OR (blanked IS NOT DISTINCT FROM features AND string !~ who.anywhere);
        definition := COALESCE(definition, (SELECT v.definition FROM risk_alert.rule_set v
                                             WHERE v.stream_id = of_stream AND v.version = of_version),
                               risk_alert_internal._definition((who.stream).stream_id));
        reasons := jsonb_set(reasons, ARRAY[i::text, 'text'], to_jsonb(risk_alert_internal._reason_without(
            string, jsonb_path_query_first(definition, '$.rules[*] ? (@.name == $rule).reason',
                                           jsonb_build_object('rule', reasons -> i -> 'rule')) #>> '{}',
            features, blanked, r.scope, r.word, who)));
    END LOOP;
    RETURN reasons;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reasons_without(jsonb, jsonb, int, bigint, risk_alert_internal._subject) IS
    'internal: reasons without a forgotten value';
