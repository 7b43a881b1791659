-- For forget(): the value, its spellings and the names of its column.

-- Adds to a subject the spellings of its value that stored texts use, and the regular expressions that find them.
CREATE FUNCTION risk_alert_internal._with_patterns(INOUT who risk_alert_internal._subject)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    grouped CONSTANT text := risk_alert_internal._grouped_pattern(who.value);
    any_case CONSTANT bool :=
        cardinality(risk_alert_internal._equal_texts(who.cases[:2], who.value, who.type, who.collation_id)) = 2;
    store record;
    texts text[];
    written text[];         -- further spellings in free text: escaped, or as the type reads them
    others text;            -- matches these
BEGIN
    FOR store IN SELECT * FROM risk_alert_internal._store_clauses() LOOP
        EXECUTE format('SELECT $2 || ARRAY(SELECT DISTINCT jsonb_path_query(jsonb_build_array(%s, regexp_split_to_array('
                       '    %s, ''(^|, )[^,=]+='')), ''strict $.** ? (@.type() == "string" || @.type() == "number")'')'
                       '    #>> ''{}'' FROM %s t WHERE %s)', store.columns, store.entity, store.relation, store.candidates)
           INTO texts USING who, texts;
    END LOOP;
    who.spellings := ARRAY(
        SELECT unnest(who.spellings || risk_alert_internal._equal_texts(
                          array_remove(texts || ('::ffff:' || who.value) || substring(who.value, '^::ffff:(.*)'), NULL),
                          who.value, who.type, who.collation_id))
        UNION
        SELECT unnest(risk_alert_internal._equal_phrases(t, who.value, c.oid)) FROM pg_collation c, unnest(texts) t
         WHERE c.oid = who.collation_id AND NOT c.collisdeterministic AND NOT who.is_short);
    who.clipped := ARRAY(SELECT DISTINCT unnest(c || risk_alert_internal._equal_texts(texts, c, who.type, who.collation_id))
                           FROM unnest(who.clipped) c);

    -- Look for other spellings that the type accepts.  UUIDs and IP addresses are skipped, since patterns cover all
    -- their notations.
    IF NOT who.is_short AND who.category NOT IN ('S', 'E', 'I') AND who.type <> 'uuid'::regtype THEN
        WITH phrase (string) AS (
            SELECT DISTINCT p
              FROM unnest(texts) t, unnest(risk_alert_internal._typed_phrases(t, who.value, who.type, who.collation_id)) p
             WHERE p !~ '^(.{1,2}|[0-9]{1,8})$'
        )
        -- Keep only the shortest phrases: input functions skip some words, such as "on" in 'on 2027-03-04', which
        -- must not be blanked
        SELECT array_agg(p.string) INTO written FROM phrase p
         WHERE NOT EXISTS (SELECT FROM phrase q
                            WHERE strpos(p.string, q.string) > 0
                              AND regexp_count(p.string, '[[:space:]]') > regexp_count(q.string, '[[:space:]]'));
    END IF;
    written := written || ARRAY(SELECT risk_alert_internal._escaped(unnest(who.spellings)) EXCEPT SELECT unnest(who.spellings));

    SELECT '(?:' || string_agg(CASE WHEN any_case THEN risk_alert_internal._regexp_any_case(v)
                                    ELSE risk_alert_internal._regexp_quote(v) END, '|') || ')'
      INTO who.spelled FROM unnest(who.spellings || who.clipped) v;
    -- a number with thousands separators must not match within a longer number
    SELECT string_agg(format(CASE WHEN v ~ '[0-9],[0-9]' THEN '(?<![0-9],)%s(?!,[0-9])' ELSE '%s' END,
                             risk_alert_internal._regexp_quote(v)), '|')
      INTO others FROM unnest(written) v;
    -- in free text, any white space may separate the words of the value, and char(n) loses its padding
    SELECT i.word, COALESCE(i.anywhere, format('(?:%s)', concat_ws(
               '|', regexp_replace(regexp_replace(who.spelled, ' +(?=[|)])', '', 'g'),
                                   ' +', E'[\\\\s\\\\u00A0\\\\u202F\\\\u3000]+', 'g'), grouped, others)))
      INTO who.word, who.anywhere FROM risk_alert_internal._identifier_pattern(who.value, others) i;
    IF who.word IS NULL AND NOT who.is_short THEN
        who.word := CASE WHEN who.category NOT IN ('S', 'E') OR grouped IS NOT NULL
                         THEN risk_alert_internal._as_number(who.anywhere)
                         ELSE risk_alert_internal._as_word(who.anywhere, who.value ~ ' [^ ]') END;
    END IF;
    who.unique_word := CASE WHEN who.value !~ '^[[:alpha:]]+$' THEN who.word END;
    who.in_error := concat_ws('|', '"' || who.spelled || '"', who.unique_word);

    SELECT format('(?:%s|%s|%s)', who.anywhere, who.spelled, string_agg(risk_alert_internal._regexp_any_case(s.v), '|'))
      INTO who.anywhere
      FROM (SELECT DISTINCT e FROM unnest(who.spellings || who.respellings) v,
                   LATERAL (SELECT v UNION SELECT risk_alert_internal._escaped(v)) x (e)) s (v);
    who.possible := risk_alert_internal._as_number(who.anywhere);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_patterns(risk_alert_internal._subject) IS
    'internal: finds the spellings of a value';

-- Describes a column of a reference, which is named as in a rule.  "value_sql" is its value for the stream's row "t".
-- "join_sql" is a condition with which an index can find these rows; @@@ in it stands for the comparison with the value.
CREATE FUNCTION risk_alert_internal._referenced_column(
        stream_name text, written text, OUT column_name text, OUT relation regclass, OUT attname name, OUT value_sql text,
        OUT join_sql text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
BEGIN
    SELECT n.name, r.relation, a.attname, risk_alert_internal._with_references(s, 't', n.name, NULL),
           CASE WHEN EXISTS (SELECT FROM risk_alert.reference o
                              WHERE o.stream_id = s.stream_id AND o.name <> r.name AND risk_alert_internal._mentions_reference(o.name, r.match))
                THEN 'true'
                ELSE format('EXISTS (SELECT FROM %s AS %I, (SELECT t.*) AS event WHERE (%s) AND %s @@@)',
                            risk_alert_internal._qualified(r.relation), r.name, r.match, n.name) END
      INTO column_name, relation, attname, value_sql, join_sql
      FROM risk_alert.reference r JOIN pg_attribute a ON a.attrelid = r.relation AND a.attnum > 0 AND NOT a.attisdropped,
           format('%I.%I', r.name, a.attname) n (name)
     WHERE r.stream_id = s.stream_id AND written IN (n.name, r.name || '.' || a.attname);
    IF FOUND AND (risk_alert_internal._references_call_users(s.stream_id) OR column_name <> column_name::name) THEN
        RAISE feature_not_supported USING
            MESSAGE = format('cannot find the rows of stream "%s" by %s', s.name, column_name),
            DETAIL = 'A reference calls a user-defined function, which must not run with your privileges, or the name is too long.',
            HINT = 'Call forget() for the column that links the rows to the reference.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._referenced_column(text, text) IS
    'internal: the column of a reference that forget() is asked about, or NULLs';

-- Describes the value and its column.  "spellings" begins with the value as its type prints it.
CREATE FUNCTION risk_alert_internal._find_subject(stream_name text, column_name name, spellings text[],
                                                  OUT who risk_alert_internal._subject)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    who.stream := risk_alert_internal._find_stream(stream_name);
    who.column_name := column_name;
    who.value := spellings[1];
    who.is_short := length(who.value) <= 2 OR who.value ~ '^[-+]?[0-9]{1,8}([.][0-9]+)?(e[-+][0-9]+)?$';
    SELECT a.atttypid, a.attcollation, t.typcategory INTO STRICT who.type, who.collation_id, who.category
      FROM risk_alert_internal._referenced_column(stream_name, column_name) r, pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
     WHERE (a.attrelid, a.attname) = (COALESCE(r.relation, (who.stream).relation), COALESCE(r.attname, _find_subject.column_name));
    who.ids := (who.stream).stream_id || ARRAY(
        SELECT v.stream_id FROM risk_alert.rule_set v WHERE v.stream = stream_name
        EXCEPT SELECT t.stream_id FROM risk_alert.stream t);

    EXECUTE format('SELECT ARRAY[lower($1), upper($1), lower($1 COLLATE %1$s), upper($1 COLLATE %1$s)]',
                   COALESCE(NULLIF(who.collation_id, 0)::regcollation, '"default"'))
       INTO who.cases USING who.value;
    -- also search a large number in the form with an exponent, which is how a reason shows a double precision value
    -- such as a median
    IF who.category = 'N' AND who.value ~ '^-?[0-9]{16,38}([.]0+)?$' THEN
        spellings := spellings || ARRAY(SELECT t FROM risk_alert_internal._stored_text(who.value::float8) t
                                         WHERE t::numeric = who.value::numeric);
    END IF;
    who.spellings := ARRAY(SELECT DISTINCT unnest(spellings));
    -- Compute the truncated spellings: reasons keep the first 200 bytes of a value, and refused rows the first 1000
    -- or 100
    who.clipped := ARRAY(
        SELECT left(v, max(n)) || repeat('.', 3)
          FROM unnest(who.spellings) v, unnest('{100,200,1000}'::int[]) bytes, generate_series(1, bytes) n
         WHERE octet_length(v) > bytes AND octet_length(left(v, n)) <= bytes GROUP BY v, bytes);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_subject(text, name, text[]) IS 'internal: describes a value to be erased';

-- Returns the column's name and its earlier names.  A name under which the entities of the person's alerts have the
-- value also counts as an earlier name.
CREATE FUNCTION risk_alert_internal._column_names(who risk_alert_internal._subject, alerts bigint[]) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT who.column_name::text || ARRAY(
        (SELECT r.former_name::text FROM risk_alert.renamed_column r
          WHERE r.stream = (who.stream).name AND r.column_name = who.column_name
         UNION
         SELECT risk_alert_internal._former_names(who)
         UNION
         SELECT p.name FROM (SELECT DISTINCT a.entity FROM risk_alert.alert a WHERE a.alert_id = ANY (alerts)) a,
                            risk_alert_internal._entity_parts(a.entity, who) p
          WHERE p.value = ANY (who.spellings))
        -- not a name that another column has or had
        EXCEPT
        SELECT a.attname::text FROM pg_attribute a WHERE a.attrelid = (who.stream).relation
        EXCEPT
        SELECT r.former_name::text FROM risk_alert.renamed_column r
         WHERE r.stream = (who.stream).name AND r.column_name <> who.column_name)
$$;
COMMENT ON FUNCTION risk_alert_internal._column_names(risk_alert_internal._subject, bigint[]) IS
    'internal: the names that a column has had';
