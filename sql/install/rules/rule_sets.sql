-- Whole rule sets: comparing two definitions, and replacing a stream's definition with one from another time or place.

-- Converts a feature of a definition to the arguments of create_feature().
CREATE FUNCTION risk_alert_internal._portable_feature(feature jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_strip_nulls((feature - '{owner,entity_sql,lookup_sql}'::text[]) || jsonb_build_object(
               'name', quote_ident(f.name),
               'entity', risk_alert_internal._entity_text(f.entity, f.entity_sql),
               'lookup', NULLIF(risk_alert_internal._entity_text(f.lookup, f.lookup_sql),
                                risk_alert_internal._entity_text(f.entity, f.entity_sql)),
               'include_current', CASE WHEN NOT f.include_current THEN false END,
               'counts', NULLIF(f.counts, 'stored')))
      FROM jsonb_to_record(feature) f (name text, entity name[], lookup name[], entity_sql text, lookup_sql text,
                                       include_current bool, counts text)
$$;
COMMENT ON FUNCTION risk_alert_internal._portable_feature(jsonb) IS
    'internal: a feature of a definition, as arguments of create_feature()';

-- Converts a definition to the form that import_rules() takes.  Attributes are named like the arguments of
-- create_feature() and create_rule(), and features omit those that have their default.  Owners are left out and the
-- order is fixed, so that two definitions can be compared in this form.
CREATE FUNCTION risk_alert_internal._portable(definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object(
        'review_at', definition -> 'review_at',
        'deny_at', definition -> 'deny_at',
        'suppress', definition -> 'suppress',
        'audit_share', COALESCE(definition -> 'audit_share', '0'),
        'features', COALESCE((
            SELECT jsonb_agg(risk_alert_internal._portable_feature(f) ORDER BY f ->> 'name' COLLATE "C")
              FROM jsonb_array_elements(definition -> 'features') f), '[]'),
        'rules', COALESCE((
            SELECT jsonb_agg(r - '{owner,former_owner}'::text[] ORDER BY r ->> 'name' COLLATE "C")
              FROM jsonb_array_elements(definition -> 'rules') r), '[]'))
        || (SELECT jsonb_strip_nulls(jsonb_build_object('models', jsonb_agg(
                       m - 'owner' ORDER BY m ->> 'name' COLLATE "C", m ->> 'status')))
              FROM jsonb_array_elements(definition -> 'models') m)
        || (SELECT jsonb_strip_nulls(jsonb_build_object('rescore', definition -> 'rescore',
                                                        'references', jsonb_agg(r - 'owner' ORDER BY n)))
              FROM jsonb_array_elements(definition -> 'references') WITH ORDINALITY x (r, n))
        || jsonb_strip_nulls(jsonb_build_object('limits', NULLIF(definition -> 'limits', '[]'), 'sanctions', NULLIF(definition -> 'sanctions', '[]'),
                                                'entity', definition -> 'entity', 'amount', definition -> 'amount',
                                                'currency', definition -> 'currency',
                                                'label', definition -> 'label', 'label_delay', definition -> 'label_delay',
                                                -- say that reviews are off, since they are on by default
                                                'review_within', COALESCE(definition ->> 'review_within',
                                                                          CASE WHEN definition ? 'paid' THEN '0' END),
                                                'reads_decision', definition -> 'reads_decision',
                                                'on_review_timeout', definition -> 'on_review_timeout', 'parties', definition -> 'parties',
                                                'draft', definition -> 'draft', 'paid', definition -> 'paid',
                                                'void', definition -> 'void', 'forced', definition -> 'forced'))
$$;
COMMENT ON FUNCTION risk_alert_internal._portable(jsonb) IS
    'internal: a stream''s thresholds, features and rules without owners, for other databases';

-- Would applying a definition change "base"?  The scope is compared separately, since _portable() omits it.  A
-- definition without a scope leaves it unchanged.
CREATE FUNCTION risk_alert_internal._differs_from(definition jsonb, base jsonb) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._portable(definition) <> risk_alert_internal._portable(base)
           OR (definition ->> 'scope' <> COALESCE(base ->> 'scope', 'node')
               OR definition ->> 'distributed_by' <> COALESCE(base ->> 'distributed_by', '')) IS TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._differs_from(jsonb, jsonb) IS
    'internal: would applying a definition change more of the base than its owners?';

-- Applies a definition to a stream as one new version, unless nothing would change.  Returns the resulting version.
--
-- A definition that is written differently may still mean the same.  That shows only when it has been applied, which is then
-- rolled back.
CREATE FUNCTION risk_alert_internal._put_definition(stream_name text, wanted jsonb, caller regrole,
                                                    path text DEFAULT 'pg_catalog, pg_temp')
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    version CONSTANT bigint := s.version;
    before CONSTANT jsonb := risk_alert_internal._definition(s.stream_id);
BEGIN
    IF risk_alert_internal._differs_from(wanted, before) THEN
        s := risk_alert_internal._begin_change(stream_name, caller);
        PERFORM risk_alert_internal._check_table_exists(s);
        PERFORM risk_alert_internal._apply_definition(
            s, risk_alert_internal._without_limit_parts(risk_alert_internal._declare_limits(wanted)), caller, path);
        IF NOT risk_alert_internal._differs_from(risk_alert_internal._definition(s.stream_id), before) THEN
            RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the definition is tried, and rolled back';
        END IF;
        PERFORM risk_alert_internal._end_change(s.stream_id);
        PERFORM risk_alert_internal._warn_of_owner(s.stream_id);
    END IF;
    RETURN s.version;
EXCEPTION WHEN SQLSTATE 'RA002' THEN
    RETURN version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_definition(text, jsonb, regrole, text) IS
    'internal: makes a stream''s configuration that of a definition, and returns its version';

-- Returns a file's or an earlier version's rule set, with the stream's present life cycle and review options where
-- it has none.  It may be older than these, and must not release what they hold.
CREATE FUNCTION risk_alert_internal._keep_lifecycle(s risk_alert.stream, wanted jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (wanted - '{draft,paid,void,forced,reads_decision}'::text[])
           || risk_alert_internal._merge_lifecycle(
                  -- reviews that hold no money are an ordinary option
                  CASE WHEN here ? 'paid' OR wanted ? 'paid' THEN here ELSE here - '{review_within,on_review_timeout}'::text[] END,
                  wanted)
      FROM risk_alert_internal._definition(s.stream_id) here
$$;
COMMENT ON FUNCTION risk_alert_internal._keep_lifecycle(risk_alert.stream, jsonb) IS
    'internal: a rule set with the present life cycle where it names none';

-- Locks a stream's configuration, which is to be read and then changed.
--
-- Every function that changes a stream or its screen locks in this order: the stream's row, here or in _begin_change();
-- the stream's table; the tables that it references.  Payments and the worker lock the tables in that order too.
CREATE FUNCTION risk_alert_internal._lock_stream(stream_name text) RETURNS risk_alert.stream
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM FROM risk_alert.stream t
      WHERE t.stream_id = (risk_alert_internal._find_stream(stream_name)).stream_id FOR UPDATE;
    RETURN risk_alert_internal._find_stream(stream_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_stream(text) IS
    'internal: the stream of that name, locked against changes by others';

-- Applies a whole rule set that was written at another time or place, with its screen, and completes the stream.  A screen
-- without options stays if the rule set has none, since the stream may have got it by itself.
CREATE FUNCTION risk_alert_internal._put_rule_set(s risk_alert.stream, wanted jsonb, caller regrole, path text DEFAULT 'pg_catalog, pg_temp')
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    present CONSTANT jsonb := risk_alert_internal._screen_document(risk_alert_internal._screen_list(s));
    screen CONSTANT jsonb := wanted -> 'screen';
    is_new_screen bool := screen IS DISTINCT FROM present AND (screen IS NOT NULL OR present <> '{}')
                          AND NOT risk_alert_internal._is_citus_copy(s.relation);
BEGIN
    IF is_new_screen AND (screen ? 'trigger' OR present ? 'trigger') THEN
        IF (screen ? 'trigger' AND present IS NOT NULL) IS NOT TRUE THEN
            RAISE feature_not_supported USING
                MESSAGE = format('the screen of stream "%s" was made or altered by hand', s.name),
                DETAIL = format('A rule set cannot create or replace such a trigger. It is: %s', COALESCE(screen ->> 'trigger', present ->> 'trigger')),
                HINT = 'Create or drop the trigger first.';
        END IF;
        is_new_screen := false;
    ELSIF is_new_screen AND screen IS NOT NULL THEN
        is_new_screen := present IS DISTINCT FROM risk_alert_internal._screen_document(jsonb_build_array(jsonb_build_object(
            'arguments', risk_alert_internal._screen_arguments(s, screen - 'entities')))) || jsonb_strip_nulls(jsonb_build_object('entities', screen -> 'entities'));
    END IF;

    -- take the strongest lock first, or this could deadlock with payments
    IF is_new_screen THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, true);
        EXECUTE format('LOCK TABLE %s IN %s MODE', risk_alert_internal._qualified(s.relation),
                       CASE WHEN present IS NULL THEN 'SHARE ROW EXCLUSIVE' ELSE 'ACCESS EXCLUSIVE' END);
    END IF;
    PERFORM risk_alert_internal._put_definition(s.name, wanted, caller, path);
    IF is_new_screen THEN
        PERFORM risk_alert_internal._check_decision_column(s, NULLIF(screen ->> 'decision_column', present ->> 'decision_column'))
          WHERE present IS NULL OR risk_alert_internal._citus_kind(s.relation) IS NULL;
        PERFORM risk_alert_internal._remove_screen(s, caller) WHERE present IS NOT NULL;
        PERFORM risk_alert_internal._put_screen(s, COALESCE(screen, '{}') || jsonb_build_object(
                    'has_marked', true, 'entities', NULLIF(ARRAY(SELECT jsonb_array_elements_text(screen -> 'entities')), '{}')::text), caller)
          WHERE screen IS NOT NULL OR (risk_alert_internal._need_of_screen(s)).need IS NOT NULL;
    END IF;
    PERFORM risk_alert_internal._complete_stream(s, caller);
    RETURN (risk_alert_internal._find_stream(s.name)).version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_rule_set(risk_alert.stream, jsonb, regrole, text) IS
    'internal: applies an imported, restored or approved rule set, and returns its version';
