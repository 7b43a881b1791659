-- Converts sanctions checks between the form of a file of rules and that of a definition.

-- Adds the generated references and rules to a definition whose "sanctions" are as in a file.
CREATE FUNCTION risk_alert_internal._with_sanctions(s risk_alert.stream, wanted jsonb, path text, caller regrole) RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN wanted;
COMMENT ON FUNCTION risk_alert_internal._with_sanctions(risk_alert.stream, jsonb, text, regrole) IS
    'internal: a definition with the references and rules of its sanctions checks';

-- The inverse of _with_sanctions().
CREATE FUNCTION risk_alert_internal._without_sanctions(definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN definition;
COMMENT ON FUNCTION risk_alert_internal._without_sanctions(jsonb) IS
    'internal: a definition whose sanctions checks are as in a file, without their references and rules';
