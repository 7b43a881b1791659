-- What the configuration functions have in common.
--
-- A configuration function is a pair.  The outer one, which users call, is
-- SECURITY INVOKER and one SQL expression, resolved when it is created: so it
-- needs no search_path of its own and can pass on the caller's, under which
-- the caller's expressions are to be read.  The inner one, of the same name with an
-- underscore before it, is SECURITY DEFINER and checks everything itself; its
-- last argument is a ticket that tells who calls (src/rules/trust/caller.c).  Both
-- may be executed by those whom the role matrix in base/rights.sql names.
--
-- Changes of one stream are serialised by the lock on its row, which a change
-- holds until its transaction ends.

CREATE FUNCTION risk_alert_internal._preloaded() RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.current_setting('shared_preload_libraries')
           ~ '(^|[,/[:space:]"])risk_alert([.]so)?"?[[:space:]]*(,|$)'
$$;
COMMENT ON FUNCTION risk_alert_internal._preloaded() IS 'internal: is the library in shared_preload_libraries?';

CREATE FUNCTION risk_alert_internal._preload_hint() RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.format('ALTER SYSTEM SET shared_preload_libraries = %s -- then restart the server',
                             pg_catalog.string_agg(pg_catalog.quote_literal(pg_catalog.btrim(l.library, ' "')), ', ' ORDER BY l.n))
      FROM pg_catalog.unnest(pg_catalog.string_to_array(pg_catalog.current_setting('shared_preload_libraries'), ',') || 'risk_alert'::text)
           WITH ORDINALITY l (library, n)
     WHERE l.library <> ''
$$;
COMMENT ON FUNCTION risk_alert_internal._preload_hint() IS 'internal: how to preload the library';

CREATE FUNCTION risk_alert_internal._qualified(relation regclass) RETURNS text
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT pg_catalog.format('%I.%I', n.nspname, c.relname)
              FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
             WHERE c.oid = relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._qualified(regclass) IS 'internal: a table''s quoted and qualified name, NULL if it is gone';

-- As pg_partition_tree(), which locks all partitions: there may be more than the server can lock.
-- check_setup() calls it several times for each stream: PL/pgSQL keeps the query's plan, SQL does
-- not.
CREATE FUNCTION risk_alert_internal._partitions(relation regclass, OUT relid regclass, OUT parentrelid regclass, OUT isleaf bool)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH RECURSIVE tree AS (
            SELECT c.oid, NULL::oid AS parent, c.relkind
              FROM pg_catalog.pg_class c WHERE c.oid = relation
            UNION ALL
            SELECT c.oid, i.inhparent, c.relkind
              FROM tree t
              JOIN pg_catalog.pg_inherits i ON i.inhparent = t.oid
              JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid
             WHERE t.relkind = 'p' AND NOT i.inhdetachpending
        )
        SELECT t.oid::regclass, t.parent::regclass, t.relkind <> 'p' FROM tree t;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._partitions(regclass) IS 'internal: a table and its partitions';

CREATE FUNCTION risk_alert_internal._column_list(columns name[]) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    list text;
    col name;
BEGIN
    FOREACH col IN ARRAY columns LOOP
        list := pg_catalog.concat_ws(', ', list, pg_catalog.quote_ident(col));
    END LOOP;
    RETURN list;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._column_list(name[]) IS 'internal: columns as a quoted, comma-separated list';

CREATE FUNCTION risk_alert_internal._is_partitioned(relation regclass) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = relation AND c.relkind = 'p')
$$;
COMMENT ON FUNCTION risk_alert_internal._is_partitioned(regclass) IS 'internal: is it a partitioned table?';

-- CONCURRENTLY where it works: the table is in use
CREATE FUNCTION risk_alert_internal._create_index(relation regclass, columns name[], is_unique bool) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.format('CREATE %sINDEX %sON %s (%s)',
                             CASE WHEN is_unique THEN 'UNIQUE ' ELSE '' END,
                             CASE WHEN risk_alert_internal._is_partitioned(relation) THEN '' ELSE 'CONCURRENTLY ' END,
                             risk_alert_internal._qualified(relation), risk_alert_internal._column_list(columns))
$$;
COMMENT ON FUNCTION risk_alert_internal._create_index(regclass, name[], bool) IS 'internal: the statement that makes such an index';

-- Index columns in any order; with a predicate, an expression, or checked at
-- commit only, it does not tell rows apart at all times.
CREATE FUNCTION risk_alert_internal._key_index(relation regclass, key name[]) RETURNS oid
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT i.indexrelid
      FROM pg_catalog.pg_index i
     WHERE i.indrelid = relation
       AND i.indisunique AND i.indimmediate AND i.indisvalid AND i.indisready AND i.indislive
       AND i.indpred IS NULL AND i.indexprs IS NULL
       AND i.indnkeyatts = pg_catalog.cardinality(key)
       AND (SELECT pg_catalog.bool_and(a.attname = ANY (key))
              FROM pg_catalog.generate_series(0, i.indnkeyatts - 1) n
              JOIN pg_catalog.pg_attribute a ON a.attrelid = relation AND a.attnum = i.indkey[n])
     ORDER BY i.indisprimary DESC, i.indexrelid
     LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._key_index(regclass, name[]) IS
    'internal: the unique index that makes the columns a key of the table, or NULL';

CREATE FUNCTION risk_alert_internal._not_null(argument text, VARIADIC given text[]) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    arguments text[] := pg_catalog.string_to_array(argument, ',');
BEGIN
    FOR i IN 1 .. pg_catalog.cardinality(arguments) LOOP
        IF given[i] IS NULL THEN
            RAISE null_value_not_allowed USING
                MESSAGE = pg_catalog.format('argument "%s" must not be NULL', arguments[i]);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._not_null(text, text[]) IS 'internal: refuses NULL arguments, by name';

-- Limits of what users write.  doc/exact/features.md names them all.  They are for users' calls, which ask
-- before they do anything with a text.  What is there already goes on working, is restored from a dump
-- and published to other nodes, even if it exceeds them.
CREATE FUNCTION risk_alert_internal._check_length(what text, given text) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    most int := CASE what WHEN 'name' THEN 63 WHEN 'reason' THEN 10000 WHEN 'note' THEN 100000 ELSE 1000000 END;
BEGIN
    -- a name may be longer as long as it is quoted; _label() and _identifier() look closer
    IF pg_catalog.octet_length(given) > (CASE what WHEN 'name' THEN 1000 ELSE most END) THEN
        RAISE EXCEPTION USING
            ERRCODE = CASE what WHEN 'name' THEN 'name_too_long' ELSE 'program_limit_exceeded' END,
            MESSAGE = pg_catalog.format('%s is too long', what),
            DETAIL = pg_catalog.format('It has %s bytes; at most %s are possible.', pg_catalog.octet_length(given), most),
            HINT = CASE
                WHEN what = 'name' THEN 'Choose a shorter one.'
                WHEN what = 'reason' THEN 'Say in a line why the rule fires; the alert shows the features, too.'
                WHEN what = 'note' THEN 'Keep the text elsewhere, and note where.'
                WHEN what IN ('condition', 'aggregate', 'filter', 'label')
                    THEN 'Put values on a list, for in_list(), and long expressions into a function.'
                ELSE 'Name the columns, separated by commas.'
            END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_length(text, text) IS 'internal: refuses a text that is too long for what it is';

CREATE FUNCTION risk_alert_internal._too_many(what text, most int) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE program_limit_exceeded USING
        MESSAGE = pg_catalog.format('there are too many %s', what),
        DETAIL = pg_catalog.format('At most %s are possible.', most),
        HINT = 'Drop those that are no longer used.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._too_many(text, int) IS 'internal: refuses one more of something';

-- Names of streams, rules and lists are labels, not identifiers: any text that
-- can be shown on one line.
CREATE FUNCTION risk_alert_internal._label(kind text, label text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF label IS NULL OR label = '' OR label ~ '[[:cntrl:]]' OR label <> pg_catalog.btrim(label) THEN
        RAISE invalid_name USING
            MESSAGE = pg_catalog.format('"%s" cannot be the name of a %s', label, kind),
            DETAIL = 'A name must not be empty, begin or end with a space, or hold control characters.';
    ELSIF pg_catalog.octet_length(label) > 63 THEN
        RAISE name_too_long USING
            MESSAGE = pg_catalog.format('name "%s" of a %s is too long', label, kind),
            DETAIL = pg_catalog.format('It has %s bytes; at most 63 are possible.', pg_catalog.octet_length(label));
    END IF;
    RETURN label;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._label(text, text) IS 'internal: checks the name of a stream, rule or list';

-- Names of features are identifiers: conditions use them beside columns.  So
-- they are read as SQL reads identifiers, folded to lower case unless quoted.
CREATE FUNCTION risk_alert_internal._identifier(kind text, identifier text) RETURNS name
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    parts text[];
BEGIN
    BEGIN
        parts := pg_catalog.parse_ident(identifier);
    EXCEPTION WHEN invalid_parameter_value THEN
        parts := NULL;
    END;
    IF parts IS NULL OR pg_catalog.cardinality(parts) <> 1 OR parts[1] ~ '[[:cntrl:]]' THEN
        RAISE invalid_name USING
            MESSAGE = pg_catalog.format('"%s" cannot be the name of a %s', identifier, kind),
            DETAIL = 'It is used in conditions like a column, so it must be an identifier.',
            HINT = 'Use letters, digits and underscores, beginning with a letter; or put it in double quotes.';
    ELSIF pg_catalog.octet_length(parts[1]) > 63 THEN
        RAISE name_too_long USING
            MESSAGE = pg_catalog.format('name "%s" of a %s is too long', parts[1], kind),
            DETAIL = pg_catalog.format('It has %s bytes; at most 63 are possible.', pg_catalog.octet_length(parts[1]));
    ELSIF EXISTS (SELECT FROM pg_catalog.pg_get_keywords() k
                   WHERE k.word = parts[1] AND k.catcode IN ('R', 'T'))
          AND pg_catalog.btrim(identifier) !~ '^"' THEN
        RAISE reserved_name USING
            MESSAGE = pg_catalog.format('"%s" cannot be the name of a %s', parts[1], kind),
            DETAIL = 'It is a reserved word of SQL.',
            HINT = pg_catalog.format('Choose another name, or write it in double quotes here and in conditions: "%s".', parts[1]);
    END IF;
    RETURN parts[1]::name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._identifier(text, text) IS 'internal: reads and checks the name of a feature';

-- Checks the name of a new object.  Stored names are not checked again.
CREATE FUNCTION risk_alert_internal._check_new_name(kind text, name text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    shown text;
BEGIN
    PERFORM risk_alert_internal._check_length('name', name);
    shown := risk_alert_internal._show_invisible(CASE WHEN kind IN ('feature', 'reference')
                                                      THEN risk_alert_internal._identifier(kind, name)::text
                                                      ELSE risk_alert_internal._label(kind, name) END);
    IF shown IS NOT NULL THEN
        RAISE invalid_name USING
            MESSAGE = pg_catalog.format('"%s" cannot be the name of a %s', shown, kind),
            DETAIL = 'It has characters that cannot be seen, or that change the direction of text. They are shown by their numbers here.',
            HINT = 'Choose a name without them.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_new_name(text, text) IS 'internal: refuses names that look like others';

CREATE FUNCTION risk_alert_internal._check_thresholds(review_at int, deny_at int, suppress interval) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF review_at NOT BETWEEN 0 AND 100 OR deny_at NOT BETWEEN 0 AND 100 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'thresholds must be between 0 and 100',
            DETAIL = pg_catalog.format('review_at is %s, deny_at is %s.', review_at, deny_at),
            HINT = 'They are compared with the score, which is 0 to 100.';
    ELSIF review_at > deny_at THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'review_at must not be above deny_at',
            DETAIL = pg_catalog.format('review_at is %s, deny_at is %s.', review_at, deny_at);
    ELSIF suppress < interval '0' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'suppress must not be negative',
            DETAIL = pg_catalog.format('It is %s.', suppress),
            HINT = 'Use interval ''0'' for an alert of its own for every event.';
    ELSIF suppress > interval '10 years' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'suppress must be at most 10 years',
            DETAIL = pg_catalog.format('It is %s.', suppress);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_thresholds(int, int, interval) IS 'internal: checks a stream''s settings';

-- What features and conditions may read of the table is the parser's to check,
-- column by column.  Row-level security would be undone by features: windows
-- hold all rows.
CREATE FUNCTION risk_alert_internal._check_access(relation regclass, caller regrole, to_watch bool) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    owner oid;
    secured bool;
    missing text;
BEGIN
    SELECT c.relowner, c.relrowsecurity INTO owner, secured
      FROM pg_catalog.pg_class c WHERE c.oid = relation;
    IF pg_catalog.pg_has_role(caller, owner, 'USAGE') THEN
        RETURN;
    END IF;

    SELECT pg_catalog.string_agg(p, ', ') INTO missing
      FROM pg_catalog.unnest('{SELECT,TRIGGER}'::text[]) p
     WHERE NOT pg_catalog.has_table_privilege(caller, relation, p);
    IF to_watch AND missing IS NOT NULL THEN
        RAISE insufficient_privilege USING
            MESSAGE = pg_catalog.format('permission denied for table %s', risk_alert_internal._qualified(relation)),
            DETAIL = pg_catalog.format('Role "%s" lacks the right to: %s.',
                                       pg_catalog.pg_get_userbyid(caller), missing),
            HINT = pg_catalog.format('GRANT %s ON %s TO %I', missing, risk_alert_internal._qualified(relation),
                                     pg_catalog.pg_get_userbyid(caller));
    END IF;
    IF secured AND NOT EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.oid = caller AND (r.rolbypassrls OR r.rolsuper)) THEN
        RAISE insufficient_privilege USING
            MESSAGE = pg_catalog.format('permission denied for table %s', risk_alert_internal._qualified(relation)),
            DETAIL = 'It has row-level security, and features are computed over all of its rows.',
            HINT = 'Let the owner of the table, or a role with BYPASSRLS, do this.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_access(regclass, regrole, bool) IS
    'internal: may the caller watch the table, or make features and rules over it?';

-- Windows are read with the rights of the table's owner.  What keeps him from it?
CREATE FUNCTION risk_alert_internal._denied(s risk_alert.stream, OUT reason text, OUT remedy text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT d.reason, d.remedy
      FROM risk_alert_internal._owner_denial(s.relation, s.event_time, s.key || ARRAY(
               SELECT DISTINCT e.name
                 FROM risk_alert.feature f CROSS JOIN LATERAL pg_catalog.unnest(f.entity) e (name)
                WHERE COALESCE(f.source_id, f.stream_id) = s.stream_id AND f.entity_sql IS NULL)) d
$$;
COMMENT ON FUNCTION risk_alert_internal._denied(risk_alert.stream) IS
    'internal: what keeps the owner of a stream''s table from reading it, and what helps';

CREATE FUNCTION risk_alert_internal._warn_of_owner(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    d record;
    fullname text;
BEGIN
    SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = of_stream;
    d := risk_alert_internal._denied(s);
    fullname := risk_alert_internal._qualified(s.relation);
    IF d.reason IS NOT NULL THEN
        RAISE WARNING USING
            ERRCODE = 'insufficient_privilege',
            MESSAGE = pg_catalog.format('the owner of table %s may not read it', fullname),
            DETAIL = pg_catalog.format('Features are computed with his rights: %s.', d.reason),
            HINT = COALESCE(d.remedy, 'Give him the right.');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_owner(int) IS
    'internal: warns if the owner of a stream''s table may not read it';

-- A role can be dropped although rules belong to it
CREATE FUNCTION risk_alert_internal._role_exists(role oid) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.oid = role)
$$;
COMMENT ON FUNCTION risk_alert_internal._role_exists(oid) IS 'internal: is there such a role?';

-- How a rule or a feature becomes somebody else's: he writes the same
CREATE FUNCTION risk_alert_internal._take_rule(stream text, rule text, condition text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.format('SELECT risk_alert.alter_rule(%L, %L, condition => %L)',
                             stream, rule, condition)
$$;
COMMENT ON FUNCTION risk_alert_internal._take_rule(text, text, text) IS
    'internal: the statement by which a rule becomes the caller''s';

-- An entity or lookup as users write it
CREATE FUNCTION risk_alert_internal._entity_text(columns name[], expressions text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(expressions, risk_alert_internal._column_list(columns), '')
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_text(name[], text) IS 'internal: an entity or lookup as users write it';

CREATE FUNCTION risk_alert_internal._take_feature(stream text, f risk_alert.feature) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
    SELECT pg_catalog.concat(
        pg_catalog.format('SELECT risk_alert.create_feature(%L, %L, entity => %L, aggregate => %L',
                          stream, pg_catalog.quote_ident(f.name),
                          risk_alert_internal._entity_text(f.entity, f.entity_sql),
                          risk_alert_internal._aggregate(f.function, f.value)),
        pg_catalog.format(', within => %L', f.within),
        CASE WHEN f.filter IS NOT NULL THEN pg_catalog.format(', filter => %L', f.filter) END,
        CASE WHEN NOT f.include_current THEN ', include_current => false' END,
        CASE WHEN (f.lookup, f.lookup_sql) IS DISTINCT FROM (f.entity, f.entity_sql) THEN
            pg_catalog.format(', lookup => %L', risk_alert_internal._entity_text(f.lookup, f.lookup_sql)) END,
        CASE WHEN f.counts <> 'stored' THEN pg_catalog.format(', counts => %L', f.counts) END,
        CASE WHEN f.since IS NOT NULL THEN pg_catalog.format(', since => %L', f.since) END,
        CASE WHEN f.delay IS NOT NULL THEN pg_catalog.format(', delay => %L', f.delay) END,
        (SELECT pg_catalog.format(', source => %L', t.name) FROM risk_alert.stream t WHERE t.stream_id = f.source_id),
        ', last => ' || f.last,
        ')')
$$;
COMMENT ON FUNCTION risk_alert_internal._take_feature(text, risk_alert.feature) IS
    'internal: the statement by which a feature becomes the caller''s';

-- Options are left out unless they are used, so that a new option leaves a definition equal to its stored copies
CREATE FUNCTION risk_alert_internal._feature_definition(f risk_alert.feature) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
    SELECT jsonb_build_object(
               'name', f.name,
               'entity', to_jsonb(f.entity),
               'lookup', to_jsonb(f.lookup),
               'aggregate', risk_alert_internal._aggregate(f.function, f.value),
               'within', f.within::text,
               'filter', f.filter,
               'include_current', f.include_current,
               'owner', pg_get_userbyid(f.owner))
           || jsonb_strip_nulls(jsonb_build_object(
               'counts', NULLIF(f.counts, 'stored'),
               'since', f.since,
               'delay', f.delay::text,
               'source', (SELECT t.name FROM risk_alert.stream t WHERE t.stream_id = f.source_id),
               'last', f.last,
               'entity_sql', f.entity_sql,
               'lookup_sql', f.lookup_sql))
$$;
COMMENT ON FUNCTION risk_alert_internal._feature_definition(risk_alert.feature) IS 'internal: a feature as definitions have it';

-- The columns are stored as a list, so that a rename reaches them like any expression.
CREATE FUNCTION risk_alert_internal._parties(list text, kinds text[]) RETURNS jsonb
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_object_agg(btrim(p.parts[1]), kinds[p.n]) FROM regexp_matches(list, '(?:"[^"]*"|[^,"])+', 'g') WITH ORDINALITY p (parts, n)
$$;
COMMENT ON FUNCTION risk_alert_internal._parties(text, text[]) IS 'internal: the parties of a stream, as alter_stream() takes them';

CREATE FUNCTION risk_alert_internal._definition(of_stream int) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
    SELECT pg_catalog.jsonb_build_object(
        'stream', s.name,
        'table', COALESCE(risk_alert_internal._qualified(s.relation), s.relation::oid::text),
        'key', pg_catalog.to_jsonb(s.key),
        'event_time', s.event_time,
        'review_at', s.review_at,
        'deny_at', s.deny_at,
        'suppress', s.suppress::text,
        'features', COALESCE((
            SELECT pg_catalog.jsonb_agg(risk_alert_internal._feature_definition(f) ORDER BY f.name)
              FROM risk_alert.feature f WHERE f.stream_id = s.stream_id), '[]'),
        'rules', COALESCE((
            SELECT pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object(
                       'name', r.name,
                       'condition', r.condition,
                       'points', r.points,
                       'severity', r.severity,
                       'reason', r.reason,
                       'status', r.status,
                       'owner', pg_catalog.pg_get_userbyid(r.owner))
                       || CASE WHEN r.breaker IS NULL THEN '{}'
                               ELSE pg_catalog.jsonb_build_object('breaker', r.breaker) END
                       || CASE WHEN r.rollout = 100 THEN '{}'
                               ELSE pg_catalog.jsonb_build_object('rollout', r.rollout) END
                       || pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object(
                              'decision', r.decision, 'priority', NULLIF(r.priority, 0), 'wait', r.wait::text,
                              'entity', COALESCE(r.entity_sql, risk_alert_internal._column_list(r.entity)),
                              'alert_on_refusal', r.alert_on_refusal, 'approvals', r.approvals,
                              'former_condition', r.former_condition, 'former_points', r.former_points,
                              'former_owner', pg_catalog.pg_get_userbyid(r.former_owner)))
                   ORDER BY r.name)
              FROM risk_alert.rule r WHERE r.stream_id = s.stream_id), '[]'))
        || pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object(
               'references', (SELECT pg_catalog.jsonb_agg(risk_alert_internal._reference_definition(r) ORDER BY r.reference_id)
                                FROM risk_alert.reference r WHERE r.stream_id = s.stream_id),
               'rescore', (SELECT risk_alert_internal._column_list(pg_catalog.array_agg(c.name ORDER BY c.n))
                             FROM risk_alert.rescore r, pg_catalog.unnest(r.columns) WITH ORDINALITY c (name, n)
                            WHERE r.stream_id = s.stream_id     -- without columns that CASCADE has dropped
                              AND EXISTS (SELECT FROM pg_catalog.pg_attribute a
                                           WHERE a.attrelid = s.relation AND a.attname = c.name))))
        || COALESCE((SELECT pg_catalog.jsonb_build_object('scope', c.scope, 'distributed_by',
                                                          COALESCE(pg_catalog.quote_ident(c.distributed_by), ''))
                       FROM risk_alert.cluster_stream c
                      WHERE c.stream_id = s.stream_id AND c.scope IS NOT NULL
                        AND risk_alert_internal._citus_kind(s.relation) IS NULL), '{}')
        || COALESCE((SELECT pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object(
                                'entity', risk_alert_internal._column_list(o.entity),
                                'amount', COALESCE(o.amount_sql, pg_catalog.quote_ident(o.amount)),
                                'currency', COALESCE(o.currency_code, pg_catalog.quote_ident(o.currency)),
                                'parties', risk_alert_internal._parties(o.parties, o.party_kinds),
                                'draft', o.draft, 'paid', o.paid, 'void', o.void, 'forced', o.forced,
                                'label', o.label, 'label_delay', o.label_delay::text,
                                'review_within', o.review_within::text, 'on_review_timeout', o.on_review_timeout,
                                'reads_decision', o.reads_decision))
                       FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id), '{}')
        || risk_alert_internal._declarations(s.stream_id)
        || COALESCE((SELECT pg_catalog.jsonb_build_object('audit_share', a.share)
                       FROM risk_alert.audit_sample a WHERE a.stream_id = s.stream_id), '{}')
        || (SELECT pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object('models', pg_catalog.jsonb_agg(
                       pg_catalog.jsonb_build_object(
                           'name', m.name,
                           'version', m.version,
                           'status', m.status,
                           'inputs', m.inputs,
                           'digest', m.digest,
                           'owner', pg_catalog.pg_get_userbyid(m.owner)) ORDER BY m.name, m.status)))
              FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.status <> 'retired')
      FROM risk_alert.stream s
     WHERE s.stream_id = of_stream
$$;
COMMENT ON FUNCTION risk_alert_internal._definition(int) IS 'internal: a stream''s configuration as kept in rule_set';

CREATE FUNCTION risk_alert_internal._database_requires_approval() RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase, unnest(s.setconfig) c
                    WHERE d.datname = current_database() AND s.setrole = 0
                      AND CASE split_part(c, '=', 1) WHEN 'risk_alert.require_approval' THEN split_part(c, '=', 2)::bool END)
$$;
COMMENT ON FUNCTION risk_alert_internal._database_requires_approval() IS 'internal: has ALTER DATABASE made approval mandatory?';

-- PostgreSQL applies ALTER DATABASE only to new sessions, but approval must also bind those that a pool keeps open
CREATE FUNCTION risk_alert_internal._approval_required() RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN current_setting('risk_alert.require_approval', true)::bool THEN true
                WHEN NOT risk_alert_internal._database_requires_approval() THEN false
                ELSE NOT EXISTS (SELECT FROM pg_settings s WHERE s.name = 'risk_alert.require_approval'
                                    AND s.source IN ('user', 'database user', 'client', 'session')) END
$$;
COMMENT ON FUNCTION risk_alert_internal._approval_required() IS 'internal: is four-eyes approval mandatory for this session?';

-- At commit: what the transaction leaves is what the version says
CREATE FUNCTION risk_alert_internal._complete_rule_set() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    needed text;
BEGIN
    PERFORM risk_alert_internal._write_version(r.stream_id, r.version) FROM risk_alert.rule_set r
      WHERE r.stream_id = NEW.stream_id AND r.version = NEW.version AND r.definition IS NULL;
    IF risk_alert_internal._approval_required() THEN
        PERFORM risk_alert_internal._check_approval(NEW.stream_id, NEW.version);
    END IF;
    PERFORM risk_alert_internal._refresh_put_off(NEW.stream_id);
    needed := (SELECT risk_alert_internal._node_needed_for_change(s.stream_id) FROM risk_alert.stream s
                WHERE s.stream_id = NEW.stream_id AND risk_alert_internal._is_spread(s));
    IF needed IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('cannot change the shared features that stream "%s" uses while node "%s" is down', NEW.stream, needed),
            DETAIL = 'Their windows would have to be loaded from all nodes again. Until then, shared limits would refuse all payments.',
            HINT = 'Wait until the node is back, or remove it. Thresholds, maximums and lists can be changed meanwhile.';
    END IF;
    IF TG_OP = 'INSERT' AND EXISTS (SELECT FROM risk_alert.stream s
                                     WHERE s.stream_id = NEW.stream_id AND s.version = NEW.version
                                       AND s.epoch_version IS DISTINCT FROM s.version
                                       AND risk_alert_internal._is_spread(s)) THEN
        RAISE NOTICE 'other nodes do not have this change of stream "%" yet', NEW.stream
            USING HINT = pg_catalog.format('SELECT risk_alert.publish_cluster(%L)', NEW.stream);
    END IF;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._complete_rule_set() IS 'internal: trigger function that fills in a new version of a rule set';

-- Not on the configuration tables: it must not fire when a dump is restored.
-- Rows from a dump have their definition.
CREATE CONSTRAINT TRIGGER complete_rule_set
    AFTER INSERT OR UPDATE OF definition ON risk_alert.rule_set
    DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW WHEN (NEW.definition IS NULL)
    EXECUTE FUNCTION risk_alert_internal._complete_rule_set();
COMMENT ON TRIGGER complete_rule_set ON risk_alert.rule_set IS 'fills in a new version when the transaction that made it commits';

CREATE FUNCTION risk_alert_internal._find_stream(stream_name text) RETURNS risk_alert.stream
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
BEGIN
    PERFORM risk_alert_internal._not_null('stream', stream_name);
    SELECT * INTO s FROM risk_alert.stream WHERE name = stream_name;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('stream "%s" does not exist', stream_name),
            HINT = COALESCE((SELECT 'Streams are: ' || pg_catalog.string_agg(t.name, ', ' ORDER BY t.name) || '.'
                               FROM (SELECT name FROM risk_alert.stream ORDER BY name LIMIT 10) t),
                            'Make one with risk_alert.watch().');
    END IF;
    RETURN s;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_stream(text) IS 'internal: the stream of that name';

-- Before a change: the stream, locked against changes by others, with this
-- transaction's version of it begun.
CREATE FUNCTION risk_alert_internal._begin_change(stream_name text, caller regrole) RETURNS risk_alert.stream
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
BEGIN
    SELECT * INTO s FROM risk_alert_internal._find_stream(stream_name);
    SELECT * INTO s FROM risk_alert.stream WHERE stream_id = s.stream_id FOR UPDATE;
    IF NOT FOUND THEN               -- gone while we waited for the lock
        s := risk_alert_internal._find_stream(stream_name);
    END IF;

    -- Transaction ids of rows from a dump are another server's; their age
    -- tells them from ours.  What was published stays what it was.
    IF NOT EXISTS (SELECT FROM risk_alert.rule_set r
                    WHERE r.stream_id = s.stream_id AND r.version = s.version AND r.epoch IS NULL
                      AND r.xid = pg_catalog.pg_current_xact_id()
                      AND r.made_at >= pg_catalog.transaction_timestamp()) THEN
        UPDATE risk_alert.stream SET version = version + 1
         WHERE stream_id = s.stream_id
         RETURNING version INTO s.version;
        INSERT INTO risk_alert.rule_set (stream_id, stream, version, made_by)
            VALUES (s.stream_id, s.name, s.version, pg_catalog.pg_get_userbyid(caller));

        -- backtests need to know which events committed before this version did
        PERFORM risk_alert_internal._note_commit();
    END IF;
    RETURN s;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._begin_change(text, regrole) IS 'internal: locks a stream and begins a new version of it';

-- The version has a definition already if constraints are checked at once (SET
-- CONSTRAINTS ... IMMEDIATE): have it made anew.
CREATE FUNCTION risk_alert_internal._renew_definition(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_limit_rules(of_stream);
    UPDATE risk_alert.rule_set r SET definition = NULL
      FROM risk_alert.stream s
     WHERE s.stream_id = of_stream AND r.stream_id = s.stream_id AND r.version = s.version
       AND r.xid = pg_catalog.pg_current_xact_id() AND r.definition IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._renew_definition(int) IS 'internal: has a version written down again that is not the last one of its transaction';

-- After a change
CREATE FUNCTION risk_alert_internal._end_change(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_spread(of_stream);
    PERFORM risk_alert_internal._renew_definition(of_stream);
    PERFORM risk_alert_internal._refresh_stream(of_stream);
    PERFORM risk_alert_internal._note_tables(ARRAY[of_stream]);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._end_change(int) IS 'internal: makes a change of a stream known';

-- After a change of one rule, which must not cost by the number of the others
CREATE FUNCTION risk_alert_internal._end_change(of_stream int, rule_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule;              -- NULL: it was dropped
BEGIN
    SELECT * INTO r FROM risk_alert.rule u WHERE u.stream_id = of_stream AND u.name = rule_name;
    PERFORM risk_alert_internal._refresh_rule(of_stream, r.condition, r.reason, r.status, r.owner,
                                              COALESCE(r.entity_sql, risk_alert_internal._column_list(r.entity)));
    IF r.former_condition IS NOT NULL THEN
        PERFORM risk_alert_internal._refresh_rule(of_stream, r.former_condition, '', r.status, r.former_owner, NULL);
    END IF;
    PERFORM risk_alert_internal._check_spread(of_stream)
      WHERE r.status = 'active' AND EXISTS (SELECT FROM risk_alert.feature f WHERE f.stream_id = of_stream AND f.source_id <> of_stream);
    PERFORM risk_alert_internal._renew_definition(of_stream);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._end_change(int, text) IS 'internal: makes a change of one rule known';

CREATE FUNCTION risk_alert_internal._check_table_exists(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = s.relation) THEN
        RAISE undefined_table USING
            MESSAGE = pg_catalog.format('the table of stream "%s" no longer exists', s.name),
            HINT = pg_catalog.format('SELECT risk_alert.unwatch(%L)', s.name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_table_exists(risk_alert.stream) IS 'internal: refuses a stream whose table was dropped';

-- Lists that a condition (as stored, in canonical spelling) names by a literal
CREATE FUNCTION risk_alert_internal._lists_used(condition text) RETURNS SETOF text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT l.list FROM risk_alert_internal._list_arguments(condition) l
     WHERE pg_catalog.strpos(condition, 'in_list(') > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._lists_used(text) IS 'internal: lists that a condition uses';

-- Those of them that are not there
CREATE FUNCTION risk_alert_internal._missing_lists(condition text) RETURNS text[]
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.array_agg(u.name)
      FROM risk_alert_internal._lists_used(condition) u (name)
     WHERE NOT EXISTS (SELECT FROM risk_alert.list l WHERE l.name = u.name)
$$;
COMMENT ON FUNCTION risk_alert_internal._missing_lists(text) IS 'internal: lists that a condition uses and that do not exist, or NULL';

-- Not an error: the list may be made after the rule
CREATE FUNCTION risk_alert_internal._warn_of_lists(rule_name text, condition text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    list text;
BEGIN
    FOREACH list IN ARRAY COALESCE(risk_alert_internal._missing_lists(condition), '{}') LOOP
        RAISE WARNING USING
            MESSAGE = pg_catalog.format('list "%s" does not exist', list),
            DETAIL = pg_catalog.format('Rule "%s" will fail until it does.', rule_name),
            HINT = pg_catalog.format('SELECT risk_alert.create_list(%L)', list);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_lists(text, text) IS 'internal: warns of lists that a rule uses and that do not exist';

-- A rule's name as a template: braces stand for themselves
CREATE FUNCTION risk_alert_internal._plain_reason(label text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.replace(pg_catalog.replace(label, '{', '{{'), '}', '}}')
$$;
COMMENT ON FUNCTION risk_alert_internal._plain_reason(text) IS 'internal: the reason template that shows just this text';

-- The aggregate as users write it.  The function of a percentile has its fraction: percentile_cont(0.95).
CREATE FUNCTION risk_alert_internal._aggregate(function text, value text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN function = 'count_distinct' THEN 'count(DISTINCT '
                WHEN function ~ '^hops_' THEN 'hops('
                WHEN function LIKE '%)' THEN function || ' WITHIN GROUP (ORDER BY '
                WHEN function ~ '^lag_' THEN 'lag('
                ELSE function || '(' END
           || CASE WHEN function ~ '^hops_' THEN left(substr(value, length('ROW(') + 1), -1) ELSE COALESCE(value, '*') END
           || COALESCE(replace(substring(function, '^(?:lag|hops)(_.*)'), '_', ', '), '') || ')'
$$;
COMMENT ON FUNCTION risk_alert_internal._aggregate(text, text) IS 'internal: a feature''s aggregate as users write it';

-- The inverse of _aggregate().  The constants of lag() and hops() are part of the function: lag_3.
CREATE FUNCTION risk_alert_internal._aggregate_parts(aggregate text, OUT function text, OUT value text)
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN c.written <> aggregate THEN c.written
                WHEN starts_with(aggregate, 'count(DISTINCT ') THEN 'count_distinct'
                ELSE array_to_string(c.name || constants, '_') END,
           CASE WHEN c.written <> aggregate
                THEN left(substr(aggregate, length(c.written || ' WITHIN GROUP (ORDER BY ') + 1), -1)
                WHEN starts_with(aggregate, 'count(DISTINCT ') THEN substr(c.arguments[1], length('DISTINCT ') + 1)
                WHEN c.name = 'hops' THEN format('ROW(%s, %s)', VARIADIC c.arguments)
                ELSE COALESCE(c.arguments[1], '') END
      FROM risk_alert_internal._expression_terms(aggregate) c,
           LATERAL (SELECT c.arguments[CASE c.name WHEN 'hops' THEN 3 ELSE 2 END:]) a (constants)
     WHERE c.place = 1
$$;
COMMENT ON FUNCTION risk_alert_internal._aggregate_parts(text) IS 'internal: function and value as table feature has them';

-- Runs a query under the caller's search_path, on which a policy's functions may depend
CREATE FUNCTION risk_alert_internal._run_query(query text, caller_path text) RETURNS SETOF jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
BEGIN
    PERFORM set_config('search_path', concat_ws(', ', 'pg_catalog', NULLIF(NULLIF(caller_path, ''), '""')), true);
    RETURN QUERY EXECUTE pg_catalog.format('SELECT pg_catalog.to_jsonb(r.*) FROM (%s) r', query);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._run_query(text, text) IS 'internal: the rows of a query on users'' tables';
