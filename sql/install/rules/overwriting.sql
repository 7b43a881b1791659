-- Keeps an import or a restore from undoing what its author has not seen.
--
-- The checks run after the rule set was applied, so that they compare canonical forms; their error rolls it back.

-- Returns the version after which another role than the caller has first changed a stream, from version "since" on.  Returns
-- NULL if none has.
CREATE FUNCTION risk_alert_internal._before_others(s risk_alert.stream, since bigint, caller regrole) RETURNS bigint
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN (SELECT pg_catalog.min(v.version) - 1 FROM risk_alert.rule_set v
             WHERE v.stream_id = s.stream_id AND v.version > since AND v.made_by <> pg_catalog.pg_get_userbyid(caller));
COMMENT ON FUNCTION risk_alert_internal._before_others(risk_alert.stream, bigint, regrole) IS
    'internal: the last version before another role has changed a stream';

-- Returns the latest version that the author of a file has seen, or NULL for the present state.
--
-- If the file was exported from this stream, as "based_on" shows, that is the exported version ("is_base"), or the caller's later
-- import of a file from the same export.  Any other file continues the latest import of such a file.  If there was none,
-- the author has seen what the caller did.
CREATE FUNCTION risk_alert_internal._seen_by_file(s risk_alert.stream, INOUT based_on text, present jsonb, caller regrole,
                                                  OUT version bigint, OUT is_base bool)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_variable
DECLARE
    base CONSTANT bigint := (SELECT max(v.version) FROM risk_alert.rule_set v WHERE (v.stream_id, v.digest) = (s.stream_id, based_on));
    role CONSTANT text := pg_get_userbyid(caller);
BEGIN
    is_base := COALESCE(based_on = risk_alert_internal._digest_of(risk_alert_internal._document(present)), false);
    IF is_base THEN
        RETURN;
    END IF;
    based_on := CASE WHEN base IS NOT NULL THEN based_on END;
    SELECT GREATEST(base, max(v.version)) INTO version FROM risk_alert.rule_set v
     WHERE v.stream_id = s.stream_id
       AND CASE WHEN base IS NULL THEN v.imported -> 'based_on' = 'null'
                ELSE v.imported = jsonb_build_object('by', role, 'based_on', based_on) END;
    is_base := COALESCE(version = base, false);
    version := COALESCE(version, risk_alert_internal._before_others(s, 1, caller));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._seen_by_file(risk_alert.stream, text, jsonb, regrole) IS
    'internal: the version on which the author of a file has built';

-- Fails if an attribute has changed between version "seen" and the definition "before", and has now been changed again.
-- Leaving a rule switched off that was retired meanwhile undoes nothing.  An author who has seen the version that this
-- transaction is making has seen everything.
CREATE FUNCTION risk_alert_internal._refuse_unseen(s risk_alert.stream, seen bigint, before jsonb) RETURNS void
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    undone text;
BEGIN
    SELECT string_agg(DISTINCT CASE WHEN u.kind = 'screen' THEN 'the screen' ELSE format('%s "%s"', u.kind, u.name) END, ', ') INTO undone
      FROM risk_alert_internal._differences(risk_alert_internal._version(s.name, seen), before) u
      JOIN risk_alert_internal._differences(before, risk_alert_internal._whole_definition(s)) a USING (kind, name, attribute)
     WHERE u.attribute NOT LIKE '%owner' AND (u.new IS DISTINCT FROM 'retired' OR a.new = 'active')
       AND NOT EXISTS (SELECT FROM risk_alert.rule_set v WHERE (v.stream_id, v.version) = (s.stream_id, seen) AND v.definition IS NULL);
    IF undone IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rule set would undo changes of stream "%s" that its author has not seen', s.name),
            DETAIL = format('Since version %s, %s changed %s.', seen, (
                SELECT COALESCE(string_agg(DISTINCT v.made_by::text, ' and '), 'somebody') FROM risk_alert.rule_set v
                 WHERE v.stream_id = s.stream_id AND v.version > seen AND v.version <= s.version), undone),
            HINT = format('SELECT * FROM risk_alert.rule_set_diff(%L, %s, %s) -- then copy these changes, or pass overwrite => true',
                          s.name, seen, s.version);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_unseen(risk_alert.stream, bigint, jsonb) IS
    'internal: refuses a rule set that has undone changes made since a version';

CREATE FUNCTION risk_alert_internal._binding_rules(of_stream int) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(r.name) FROM risk_alert.rule r
     WHERE (r.stream_id, r.status) = (of_stream, 'active')
       AND (r.kind = 'limit' OR EXISTS (
            SELECT FROM risk_alert.reference t
             WHERE t.stream_id = of_stream AND risk_alert_internal._mentions_reference(t.name, r.condition)
               AND t.relation IN ('risk_alert.sanctioned_names'::regclass, 'risk_alert.sanctions_cause'::regclass)))
$$;
COMMENT ON FUNCTION risk_alert_internal._binding_rules(int) IS
    'internal: the names of a stream''s active limits and sanctions rules';

-- Fails if one of the rules in "binding" is no longer active, unless it is retired.  With the definition "before", it also fails if
-- the screen or a condition of the life cycle has gone.  A rule set that lacks these may simply be older than they are.
CREATE FUNCTION risk_alert_internal._refuse_switching_off(s risk_alert.stream, binding text[], before jsonb) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    lost text[] := ARRAY(SELECT unnest(binding) EXCEPT SELECT unnest(risk_alert_internal._binding_rules(s.stream_id))
                         EXCEPT SELECT r.name FROM risk_alert.rule r WHERE (r.stream_id, r.status) = (s.stream_id, 'retired') ORDER BY 1);
BEGIN
    IF lost <> '{}' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rule set would switch off limits or sanctions checks of stream "%s"', s.name),
            DETAIL = format('These rules are active now, but not in that rule set: %s.', array_to_string(lost, ', ')),
            HINT = format('SELECT %s -- and try again, or pass overwrite => true, if they are meant to go',
                          (SELECT string_agg(format('risk_alert.alter_rule(%L, %L, status => ''retired'')', s.name, n), ', ') FROM unnest(lost) n));
    END IF;
    lost := ARRAY(SELECT k FROM unnest('{draft,paid,void,forced,screen}'::text[]) k, risk_alert_internal._whole_definition(s) after
                   WHERE before ? k AND (NOT after ? k OR after -> k = '{}' AND before -> k <> '{}'));
    IF lost <> '{}' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rule set would remove the life cycle or the screen of stream "%s"', s.name),
            DETAIL = format('The stream has these attributes now, but the rule set lacks them: %s.', array_to_string(lost, ', ')),
            HINT = format('SELECT risk_alert.export_rules(%L) -- then copy them, or pass overwrite => true, if they are meant to go', s.name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_switching_off(risk_alert.stream, text[], jsonb) IS
    'internal: refuses a rule set that has removed a limit, a sanctions check, the life cycle or the screen';

CREATE FUNCTION risk_alert_internal._overridden_limits(stream_name text) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
    SELECT array_agg(DISTINCT a.name) FROM risk_alert.party_actions a
     WHERE (a.action, a.stream, a.state) = ('limit', stream_name, 'active') AND a.maximum IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._overridden_limits(text) IS 'internal: the limits of a stream for which a customer has another maximum';

-- Fails if one of the limits in "overridden" still exists, but has lost its overrides by getting another entity.
CREATE FUNCTION risk_alert_internal._refuse_ending_overrides(s risk_alert.stream, overridden text[]) RETURNS void
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    ended CONSTANT text := (SELECT min(r.name) FROM risk_alert.rule r WHERE r.stream_id = s.stream_id AND r.name = ANY (overridden)
                               AND r.name <> ALL (COALESCE(risk_alert_internal._overridden_limits(s.name), '{}')));
BEGIN
    IF ended IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rule set would end the overrides of limit "%s"', ended),
            DETAIL = 'The limit gets another entity, so the maximums of single customers would no longer apply.',
            HINT = format('SELECT * FROM risk_alert.party_actions WHERE (stream, name, state) = (%L, %L, ''active'') '
                          '-- then pass overwrite => true, and give them again', s.name, ended);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_ending_overrides(risk_alert.stream, text[]) IS
    'internal: refuses a rule set that has ended the overrides of a limit';
