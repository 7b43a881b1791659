-- Blocks, trust and notes: the actions about a party that apply in all streams.

CREATE FUNCTION risk_alert_internal._act_on_party(action text, kind text, value text, until timestamptz, note text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    party CONSTANT text := risk_alert_internal._party_value(kind, value);
    streams text[];
    types oid[];
    unscreened text;
    other text;
    state text;
BEGIN
    IF action = 'unblock' AND NOT EXISTS (
        SELECT FROM risk_alert.party_actions a
         WHERE a.key = risk_alert_internal._action_key(kind, ARRAY[party]) AND a.action IN ('block', 'trust') AND a.state = 'active') THEN
        RAISE WARNING '% % is neither blocked nor trusted', kind, party
            USING HINT = 'SELECT * FROM risk_alert.party_actions WHERE action IN (''block'', ''trust'') AND state = ''active''';
    END IF;
    state := risk_alert_internal._take_action(action, NULL, kind, ARRAY[party], until, note);
    SELECT array_agg(DISTINCT c.stream) FILTER (WHERE NOT c.is_screened), array_agg(DISTINCT c.type) FILTER (WHERE t.typcategory <> 'S')
      INTO streams, types FROM risk_alert_internal._party_columns(_act_on_party.kind) c LEFT JOIN pg_type t ON t.oid = c.type;
    FOR unscreened IN SELECT unnest(streams) WHERE action = 'block' LOOP
        RAISE WARNING 'in stream "%", the block only raises alerts', unscreened
            USING DETAIL = 'The stream has no screen that could stop a payment.',
                  HINT = 'An administrator can add one; see doc/screening.md.';
    END LOOP;
    FOR other IN SELECT DISTINCT spelling FROM unnest(types) type, risk_alert_internal._as_type(party, type) spelling
                  WHERE spelling <> party LOOP
        RAISE WARNING 'some streams spell % % as %, and are not covered', kind, party, other
            USING HINT = 'Repeat the call with that spelling.';
    END LOOP;
    RETURN state;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._act_on_party(text, text, text, timestamptz, text) IS
    'internal: checks a party, and takes an action about it';

CREATE FUNCTION risk_alert.block_party(kind text, value anycompatible, until timestamptz DEFAULT NULL, note text DEFAULT NULL) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT risk_alert_internal._act_on_party('block', kind, value::text, until, note) $$;
COMMENT ON FUNCTION risk_alert.block_party(text, anycompatible, timestamptz, text) IS
    'denies the payments of a party in all streams, until a time or for good. `note` is required. Returns active, or '
    'pending if it needs approval. See doc/parties.md';
REVOKE ALL ON FUNCTION risk_alert.block_party(text, anycompatible, timestamptz, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.trust_party(kind text, value anycompatible, until timestamptz DEFAULT NULL, note text DEFAULT NULL) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT risk_alert_internal._act_on_party('trust', kind, value::text, until, note) $$;
COMMENT ON FUNCTION risk_alert.trust_party(text, anycompatible, timestamptz, text) IS
    'spares the payments of a party the reviews of ordinary rules. Denials, limits and sanctions hits still apply. The '
    'arguments and the result are as in block_party()';
REVOKE ALL ON FUNCTION risk_alert.trust_party(text, anycompatible, timestamptz, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.unblock_party(kind text, value anycompatible, note text DEFAULT NULL) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT risk_alert_internal._act_on_party('unblock', kind, value::text, NULL, note) $$;
COMMENT ON FUNCTION risk_alert.unblock_party(text, anycompatible, text) IS
    'ends the block of a party, or the trust in it. The arguments and the result are as in block_party()';
REVOKE ALL ON FUNCTION risk_alert.unblock_party(text, anycompatible, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.add_party_note(kind text, value anycompatible, note text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT risk_alert_internal._act_on_party('note', kind, value::text, NULL, note) $$;
COMMENT ON FUNCTION risk_alert.add_party_note(text, anycompatible, text) IS 'adds a note about a party to view party_actions';
REVOKE ALL ON FUNCTION risk_alert.add_party_note(text, anycompatible, text) FROM PUBLIC;

-- Refuses a change of a stream's parties that would remove a kind of party with active blocks, and warns if only a
-- column is removed.  "before" has the columns that held parties before the change.
CREATE FUNCTION risk_alert_internal._keep_blocks(s risk_alert.stream, before jsonb) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    lost record;
BEGIN
    SELECT p.* INTO lost FROM jsonb_each_text(before) p
     WHERE NOT EXISTS (SELECT FROM risk_alert_internal._party_columns(p.value) c WHERE c.stream = s.name)
       AND EXISTS (SELECT FROM risk_alert.party_actions a WHERE (a.action, a.name, a.state) = ('block', p.value, 'active'));
    IF FOUND THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('stream "%s" must keep a party of kind "%s"', s.name, lost.value),
            DETAIL = 'Parties of that kind are blocked, and their payments would pass.',
            HINT = format('SELECT risk_alert.unblock_party(name, value, ''why'') FROM risk_alert.party_actions '
                          'WHERE (action, name, state) = (''block'', %L, ''active'')', lost.value);
    END IF;
    FOR lost IN SELECT p.* FROM jsonb_each_text(before) p
                 WHERE (s.name, p.key) NOT IN (SELECT c.stream, c.column_name FROM risk_alert_internal._party_columns(p.value) c)
                   AND EXISTS (SELECT FROM risk_alert.party_actions a WHERE (a.action, a.name, a.state) = ('block', p.value, 'active')) LOOP
        RAISE WARNING 'the blocks of kind "%" no longer apply to column %', lost.value, lost.key;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._keep_blocks(risk_alert.stream, jsonb) IS 'internal: refuses to drop a kind of party that has blocks';
