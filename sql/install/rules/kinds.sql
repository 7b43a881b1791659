-- Records what a rule or a reference is, in the columns rule.kind and reference.comparison.  Read those, not the texts.
--
-- The columns are derived here when a definition is stored.  No caller could pass them instead: exports, versions,
-- proposals and publications have only the text, and users may edit that.

CREATE FUNCTION risk_alert_internal._rule_kind(condition text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE WHEN pg_catalog.starts_with(condition, 'risk_alert.over_limit(') THEN 'limit'
                WHEN pg_catalog.strpos(condition, 'name_grade') = 0 THEN NULL
                WHEN EXISTS (SELECT FROM risk_alert_internal._expression_terms(condition) t      -- see _field_parts()
                              WHERE t.kind = 'call' AND t.qualifier = 'risk_alert' AND t.name = 'name_grade'
                                AND pg_catalog.strpos(condition, t.written || ' = ''certain''::text') > 0) THEN 'certain hit' END;
COMMENT ON FUNCTION risk_alert_internal._rule_kind(text) IS 'internal: the kind that a rule with this condition gets';

CREATE FUNCTION risk_alert_internal._record_kind() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF TG_TABLE_NAME = 'rule' THEN
        NEW.kind := risk_alert_internal._rule_kind(NEW.condition);
        RETURN NEW;
    END IF;

    -- the comparison with which create_sanctions_rules() begins a match
    SELECT NULLIF(jsonb_strip_nulls(jsonb_build_object(
               'function', min(c.name), 'operand', min(c.arguments[1]), 'threshold', min(n.written),
               'version', CASE min(c.name) WHEN 'name_score' THEN COALESCE(min(c.arguments[3]), '3') ELSE min(c.arguments[3]) END,
               'field', CASE WHEN min(c.name) = 'name_score'
                             THEN CASE WHEN COALESCE(min(c.arguments[3]), '3') IN ('2', '3', '4') THEN 'name' END
                             WHEN strpos(NEW.match, '.kind, ''address''::text)') > 0 THEN 'address'
                             WHEN min(c.name) = 'name_score_in_text' THEN 'text' END,
               'part', CASE WHEN NEW.order_by = format('%1$I.name <> %1$I.main_name', NEW.name)
                            THEN substring(NEW.name, '_(part|word|mention|dismissed)$') END)), '{}')
      INTO NEW.comparison
      FROM risk_alert_internal._expression_terms(NEW.match) c
      LEFT JOIN risk_alert_internal._expression_terms(NEW.match) n
             ON n.kind = 'other' AND starts_with(NEW.match, format('(%s >= (%s)::double precision) AND ', c.written, n.written))
     WHERE c.kind = 'call' AND c.qualifier = 'risk_alert' AND c.place <= 4
       AND CASE WHEN c.name IN ('name_score', 'name_score_in_text')
                THEN starts_with(NEW.match, format('(%s >= ', c.written)) AND c.arguments[2] = format('%I.name', NEW.name)
                     AND '' = ALL (c.parameters)
                WHEN c.name IN ('identifier_forms', 'rare_words') AND cardinality(c.arguments) = 1
                THEN starts_with(NEW.match, format('(%1$I.%3$s && %2$s) AND (%1$I.delisted_at IS NULL)', NEW.name, c.written,
                                                   CASE c.name WHEN 'rare_words' THEN 'rare_words' ELSE 'identifier_keys' END))
           END;
    RETURN NEW;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._record_kind() IS 'internal: sets rule.kind or reference.comparison';

CREATE TRIGGER record_kind BEFORE INSERT OR UPDATE OF condition ON risk_alert.rule
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._record_kind();
CREATE TRIGGER record_kind BEFORE INSERT OR UPDATE OF name, match, order_by ON risk_alert.reference
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._record_kind();
COMMENT ON TRIGGER record_kind ON risk_alert.rule IS 'sets column kind';
COMMENT ON TRIGGER record_kind ON risk_alert.reference IS 'sets column comparison';

-- Enable the triggers ALWAYS, since a restore may run with session_replication_role = replica.
DO $$
BEGIN
    ALTER TABLE risk_alert.rule ENABLE ALWAYS TRIGGER record_kind;
    ALTER TABLE risk_alert.reference ENABLE ALWAYS TRIGGER record_kind;
END
$$;
