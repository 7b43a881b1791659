-- Applies a definition, in the format of _definition(), to a stream's configuration.  Used for
-- publications, earlier versions, imported texts and altered features.
--
-- Unchanged objects keep their windows, statistics and owners.

-- Does this SQLSTATE mean that a definition is invalid, as opposed to a transient error such as a deadlock?
CREATE FUNCTION risk_alert_internal._blames_definition(state text) RETURNS bool
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT state ~ '^(0A|22|42|54|P0)'
$$;
COMMENT ON FUNCTION risk_alert_internal._blames_definition(text) IS
    'internal: is an error of this SQLSTATE that of a definition?';

-- Raises an error about a definition again, with the name of the object that caused it, since a definition may have
-- hundreds of rules.
CREATE FUNCTION risk_alert_internal._refuse(stream_name text, what text, state text, message text,
                                            detail text, hint text)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE EXCEPTION USING
        ERRCODE = state,
        MESSAGE = format('%s of stream "%s" cannot be used', what, stream_name),
        DETAIL = rtrim(format('%s%s. %s', upper(left(message, 1)), substr(message, 2), detail)),
        HINT = COALESCE(NULLIF(hint, ''), 'Nothing was changed. Correct it, and try again.');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse(text, text, text, text, text, text) IS
    'internal: raises an error again, and names the rule or feature that it is about';

-- Sets or removes a rule's former condition, which applies outside its rollout.  "before" is the rule before the
-- change, or NULL.  A condition that the rule had already keeps its owner; any other becomes the caller's.
CREATE FUNCTION risk_alert_internal._put_former(s risk_alert.stream, rule_name text, before risk_alert.rule,
                                                its_condition text, its_points int, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule := risk_alert_internal._find_rule(s, rule_name);
BEGIN
    IF its_condition IS NULL AND its_points IS NOT NULL OR its_condition IS NOT NULL AND r.rollout = 100 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'a former condition needs a rollout below 100, and former points need a former condition',
            DETAIL = 'They apply to the entities outside the rollout.',
            HINT = 'Leave out former_condition and former_points, or give them with a rollout.';
    END IF;
    PERFORM risk_alert_internal._check_rule_settings(rule_name, its_points, NULL, NULL, NULL);
    IF its_condition IS NOT NULL AND (its_condition IN (before.former_condition, before.condition)) IS NOT TRUE THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, false);
        its_condition := risk_alert_internal._check_condition(s.stream_id, its_condition, 'pg_catalog, pg_temp', caller);
        PERFORM risk_alert_internal._check_model_rule(s, rule_name, its_condition, caller);
        PERFORM risk_alert_internal._warn_of_lists(rule_name, its_condition);
    END IF;
    UPDATE risk_alert.rule u
       SET former_condition = its_condition,
           former_points = CASE WHEN its_condition IS NOT NULL THEN COALESCE(its_points, u.points) END,
           former_owner = CASE WHEN its_condition = before.former_condition THEN before.former_owner::oid
                               WHEN its_condition = before.condition THEN before.owner::oid
                               WHEN its_condition IS NOT NULL THEN caller::oid END
     WHERE u.rule_id = r.rule_id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_former(risk_alert.stream, text, risk_alert.rule, text, int, regrole) IS
    'internal: sets or removes the former condition of a rule';

-- Applies the stream options that differ between "here" and "wanted".  Unchanged ones are skipped, so that they
-- need no privileges, but the label is checked again if references have changed.
CREATE FUNCTION risk_alert_internal._apply_options(s risk_alert.stream, here jsonb, wanted jsonb, path text, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._change_options(
               s,
               NULLIF(COALESCE(wanted ->> 'entity', ''), COALESCE(here ->> 'entity', '')),
               NULLIF(COALESCE(wanted ->> 'amount', ''), COALESCE(here ->> 'amount', '')),
               CASE WHEN wanted -> 'label' IS DISTINCT FROM here -> 'label'
                         OR risk_alert_internal._portable(wanted) -> 'references'
                            IS DISTINCT FROM risk_alert_internal._portable(here) -> 'references'
                    THEN COALESCE(wanted ->> 'label', '') END,
               COALESCE(wanted ->> 'label_delay', '0')::interval, path, caller)
     WHERE (here || wanted) ?| '{entity,amount,label,label_delay}';
    IF wanted -> 'currency' IS DISTINCT FROM here -> 'currency' THEN
        PERFORM risk_alert_internal._change_currency(s, COALESCE(wanted ->> 'currency', ''), caller);
    END IF;
    IF wanted -> 'parties' IS DISTINCT FROM here -> 'parties' THEN
        PERFORM risk_alert_internal._change_parties(s, COALESCE(NULLIF(wanted -> 'parties', 'null'), '{}'), caller);
    END IF;
    IF EXISTS (SELECT FROM unnest('{draft,paid,void,forced}'::text[]) k WHERE wanted ->> k IS DISTINCT FROM here ->> k) THEN
        PERFORM risk_alert_internal._change_lifecycle(s, wanted, path, caller);
    END IF;
    IF EXISTS (SELECT FROM unnest('{review_within,on_review_timeout,reads_decision}'::text[]) k
                WHERE wanted ->> k IS DISTINCT FROM here ->> k) THEN
        PERFORM risk_alert_internal._change_reviews(s, COALESCE(wanted ->> 'review_within', '0')::interval,
                                                    COALESCE(wanted ->> 'on_review_timeout', 'deny'), wanted ? 'reads_decision');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._apply_options(risk_alert.stream, jsonb, jsonb, text, regrole) IS
    'internal: makes a stream''s optional settings those of a definition';

-- Deletes the features and retires the models that differ in the wanted definition, and returns whether there
-- were any.  "here" and "former" are the definition and the features before the change.
CREATE FUNCTION risk_alert_internal._remove_changed(s risk_alert.stream, here jsonb, wanted jsonb,
                                                    former risk_alert.feature[])
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    removed bool;
BEGIN
    -- delete the features that have changed, and those that use them; they are re-created later
    DELETE FROM risk_alert.feature f
     WHERE f.stream_id = s.stream_id
       AND NOT EXISTS (SELECT FROM jsonb_array_elements(here -> 'features') x
                         JOIN jsonb_array_elements(wanted -> 'features') y
                           ON x - 'owner' = y - 'owner'
                        WHERE x ->> 'name' = f.name);
    removed := FOUND;
    DELETE FROM risk_alert.feature f USING unnest(former) g
     WHERE f.stream_id = s.stream_id AND f.last IS NOT NULL AND risk_alert_internal._feature_uses_feature(f, g)
       AND g.feature_id NOT IN (SELECT t.feature_id FROM risk_alert.feature t);
    UPDATE risk_alert.model m SET status = 'retired'
     WHERE m.stream_id = s.stream_id AND m.status <> 'retired'
       AND (m.name, m.version, m.status, m.inputs, m.digest) NOT IN (
               SELECT * FROM jsonb_to_recordset(wanted -> 'models')
                             x (name name, version int, status text, inputs text[], digest text));
    RETURN removed OR FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._remove_changed(risk_alert.stream, jsonb, jsonb, risk_alert.feature[]) IS
    'internal: removes the features and models that a definition changes';

-- Creates or changes one rule.  w has the members of the rule in the wanted definition.
CREATE FUNCTION risk_alert_internal._apply_rule(s risk_alert.stream, w record, path text, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule;
    new_condition text;             -- NULL: it stays
BEGIN
    w.rollout := COALESCE(w.rollout, 100);
    SELECT * INTO r FROM risk_alert.rule u WHERE u.stream_id = s.stream_id AND u.name = w.name;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._add_rule(s, w.name, w.condition, w.points, w.severity,
                                              w.reason, w.status, w.rollout, path, caller);
    END IF;
    IF num_nonnulls(w.decision, w.priority, w.wait, r.decision, r.wait) > 0 THEN
        PERFORM risk_alert_internal._change_effect(s, w.name, COALESCE(w.decision, ''), COALESCE(w.priority, 0),
                                                   COALESCE(w.wait, '0'));
    END IF;
    IF w.alert_on_refusal IS DISTINCT FROM r.alert_on_refusal THEN
        PERFORM risk_alert_internal._change_refusal(s, w.name, w.alert_on_refusal);
    END IF;
    IF w.entity IS DISTINCT FROM COALESCE(r.entity_sql, risk_alert_internal._column_list(r.entity)) THEN
        PERFORM risk_alert_internal._change_entity(s, w.name, COALESCE(w.entity, ''), path, caller);
    END IF;
    IF w.condition <> r.condition THEN          -- or just written in another way
        new_condition := NULLIF(
            risk_alert_internal._check_condition(s.stream_id, w.condition, path, caller),
            r.condition);
    END IF;
    IF new_condition IS NOT NULL
       OR r.rule_id IS NOT NULL AND (r.points, r.severity, r.reason, r.status, r.rollout)
                                    IS DISTINCT FROM (w.points, w.severity, w.reason, w.status, w.rollout) THEN
        PERFORM risk_alert_internal._change_rule(
            s, w.name, new_condition, w.points, w.severity, NULLIF(w.reason, r.reason),
            NULLIF(w.status, r.status), w.rollout, path, caller);
    END IF;
    IF num_nonnulls(w.approvals, r.approvals) > 0 THEN
        PERFORM risk_alert_internal._change_approvals(s, w.name, COALESCE(w.approvals, 1));
    END IF;
    IF num_nonnulls(w.former_condition, w.former_points, r.former_condition) > 0 THEN
        PERFORM risk_alert_internal._put_former(s, w.name, r, w.former_condition, w.former_points, caller);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._apply_rule(risk_alert.stream, record, text, regrole) IS
    'internal: makes a rule that of a definition';

-- Resumes the suspended rules that use one of these models, whose earlier version may have made them fail
CREATE FUNCTION risk_alert_internal._resume_rules(s risk_alert.stream, new_models name[])
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule;
BEGIN
    FOR r IN SELECT * FROM risk_alert.rule u WHERE u.stream_id = s.stream_id AND u.suspended_at IS NOT NULL
    LOOP
        IF EXISTS (SELECT FROM unnest(new_models) m
                    WHERE risk_alert_internal._rule_uses_feature(r, m, false)) THEN
            UPDATE risk_alert.rule u SET suspended_at = NULL, suspended_for = NULL WHERE u.rule_id = r.rule_id;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resume_rules(risk_alert.stream, name[]) IS
    'internal: resumes the rules of models that have a new version';

-- Sets the breakers, thresholds, scope, rescored columns and audit sample of a definition
CREATE FUNCTION risk_alert_internal._apply_settings(s risk_alert.stream, wanted jsonb)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._change_breaker(u.rule_id, x.breaker)
       FROM jsonb_to_recordset(wanted -> 'rules') x (name text, breaker float8)
       JOIN risk_alert.rule u ON u.stream_id = s.stream_id AND u.name = x.name
      WHERE u.breaker IS DISTINCT FROM x.breaker;

    PERFORM risk_alert_internal._check_thresholds((wanted ->> 'review_at')::int,
                                                  (wanted ->> 'deny_at')::int,
                                                  (wanted ->> 'suppress')::interval);
    UPDATE risk_alert.stream u
       SET review_at = (wanted ->> 'review_at')::int,
           deny_at = (wanted ->> 'deny_at')::int,
           suppress = (wanted ->> 'suppress')::interval
     WHERE u.stream_id = s.stream_id;
    PERFORM risk_alert_internal._change_scope(s, wanted ->> 'scope', wanted ->> 'distributed_by');
    PERFORM risk_alert_internal._change_rescore(s, COALESCE(wanted ->> 'rescore', ''));
    PERFORM risk_alert_internal._change_audit_sample(s.stream_id,
                                                     (wanted ->> 'audit_share')::float8);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._apply_settings(risk_alert.stream, jsonb) IS
    'internal: makes a stream''s settings those of a definition';

-- Makes a stream's configuration equal to a definition, as a step in changing the stream.  The SET clauses are
-- those under which definitions are written.  Anything that cannot be applied here, such as a missing or unreadable
-- column, is an error.  "path" is the search_path for expressions that are not in canonical form.
CREATE FUNCTION risk_alert_internal._apply_definition(s risk_alert.stream, wanted jsonb,
                                                      caller regrole, path text DEFAULT 'pg_catalog, pg_temp')
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET timezone = 'UTC'
    SET transform_null_equals = off
AS $$
DECLARE
    problem record;
    here jsonb := risk_alert_internal._definition(s.stream_id);
    former risk_alert.feature[] := ARRAY(SELECT f FROM risk_alert.feature f WHERE f.stream_id = s.stream_id);
    w record;
    features_changed bool;          -- or models
    new_models name[];              -- those that have got another version
    what text;                      -- is being looked at
    message text;
    detail text;
    hint text;
BEGIN
    wanted := risk_alert_internal._declare_limits(risk_alert_internal._take_files(s.stream_id, wanted));
    features_changed := risk_alert_internal._apply_references(s, wanted -> 'references', path, caller);
    what := 'an option';
    PERFORM risk_alert_internal._apply_options(s, here, wanted, path, caller);
    FOR w IN
        SELECT l FROM jsonb_array_elements(wanted -> 'limits') l WHERE risk_alert_internal._named(wanted -> 'features', l ->> 'name') IS NULL
    LOOP
        what := format('limit "%s"', w.l ->> 'name');
        wanted := risk_alert_internal._with_limit(s, here, wanted, w.l, path, caller);
    END LOOP;
    what := NULL;

    DELETE FROM risk_alert.rule u
     WHERE u.stream_id = s.stream_id AND u.name NOT IN (SELECT x ->> 'name' FROM jsonb_array_elements(wanted -> 'rules') x);
    PERFORM risk_alert_internal._end_overrides(s.name, ARRAY(
        SELECT l ->> 'name' FROM jsonb_array_elements(here -> 'limits') l
         WHERE l -> 'entity' IS DISTINCT FROM risk_alert_internal._named(wanted -> 'limits', l ->> 'name') -> 'entity'),
        pg_get_userbyid(caller));

    features_changed := risk_alert_internal._remove_changed(s, here, wanted, former) OR features_changed;
    FOR w IN
        SELECT x ->> 'name' AS name, risk_alert_internal._portable_feature(x) AS given
          FROM jsonb_array_elements(wanted -> 'features') x
         WHERE NOT EXISTS (SELECT FROM risk_alert.feature f
                            WHERE f.stream_id = s.stream_id AND f.name = x ->> 'name')
         ORDER BY x ->> 'last' IS NOT NULL, x ->> 'name' COLLATE "C"     -- those with "last" may use the others
    LOOP
        features_changed := true;
        what := format('feature "%s"', w.name);
        PERFORM risk_alert_internal._check_nested(w.name, wanted -> 'features');
        PERFORM risk_alert_internal._add_feature(s, w.given, path, caller);
    END LOOP;

    -- if features have changed, check the unchanged models again too, since their inputs may mean something else
    FOR w IN
        SELECT x.*
          FROM jsonb_to_recordset(wanted -> 'models')
               x (name name, version int, status text, inputs text[], digest text)
         WHERE features_changed OR NOT risk_alert_internal._model_has(s, x.name, x.status)
    LOOP
        what := format('model "%s"', w.name);
        IF NOT risk_alert_internal._model_has(s, w.name, w.status)
           AND NOT risk_alert_internal._model_has(s, w.name, 'active') THEN
            new_models := new_models || w.name;
        END IF;
        PERFORM risk_alert_internal._put_model(s, w.name, w.version, w.status, w.inputs, w.digest,
                                               path, caller);
    END LOOP;

    FOR w IN
        SELECT x.*
          FROM jsonb_to_recordset(wanted -> 'rules')
               x (name text, condition text, points int, severity text, reason text, status text,
                  rollout int, decision text, priority int, wait interval, entity text, former_condition text,
                  former_points int, alert_on_refusal bool, approvals int)
         ORDER BY x.name
    LOOP
        what := format('rule "%s"', w.name);
        PERFORM risk_alert_internal._apply_rule(s, w, path, caller);
    END LOOP;

    -- if features have changed, check that the unchanged rules can still be loaded
    FOR problem IN
        SELECT * FROM risk_alert_internal._load_problems(s.stream_id) p WHERE features_changed AND p.kind LIKE '%rule'
    LOOP
        what := format('rule "%s"', problem.name);
        RAISE USING ERRCODE = problem.code, MESSAGE = problem.message, HINT = problem.hint;
    END LOOP;
    what := NULL;

    PERFORM risk_alert_internal._store_declarations(s.stream_id, wanted, caller);
    PERFORM risk_alert_internal._settle_sanctions(s, here, wanted, path, caller);
    PERFORM risk_alert_internal._store_limit_contexts(s, true);
    PERFORM risk_alert_internal._resume_rules(s, new_models);
    PERFORM risk_alert_internal._apply_settings(s, wanted);
EXCEPTION WHEN OTHERS THEN
    IF what IS NULL OR NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
        RAISE;
    END IF;
    GET STACKED DIAGNOSTICS
        message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
    PERFORM risk_alert_internal._refuse(s.name, what, SQLSTATE, message, detail, hint);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._apply_definition(risk_alert.stream, jsonb, regrole, text) IS
    'internal: makes a stream''s thresholds, features and rules those of a definition';
