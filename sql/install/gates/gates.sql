-- Gates: a table of payment attempts, for applications that call their provider before they write anything.
--
-- A gate is an ordinary table and stream.  Its CHECK constraint risk_alert_gate marks it, so that needs no row of ours.
-- src/screen/gates/calls.c has its calls.

CREATE FUNCTION risk_alert_internal._is_gate(relation regclass) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN EXISTS (SELECT FROM pg_catalog.pg_constraint c WHERE c.conrelid = relation AND c.conname = 'risk_alert_gate');
COMMENT ON FUNCTION risk_alert_internal._is_gate(regclass) IS 'internal: has create_gate() made this table?';

-- A gate trims its texts (src/screen/gates/payment.c), so a block or an override with a stray space would never apply to it.
CREATE FUNCTION risk_alert_internal._as_gates_store(streams text[], value text) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN EXISTS (SELECT FROM risk_alert.stream s WHERE s.name = ANY (streams) AND risk_alert_internal._is_gate(s.relation))
                THEN btrim(value, E' \t\r\n') ELSE value END
$$;
COMMENT ON FUNCTION risk_alert_internal._as_gates_store(text[], text) IS 'internal: a value, trimmed if one of the streams is a gate';

-- What the calls of a gate rely on, as a document.  The conditions are in canonical form.
CREATE FUNCTION risk_alert_internal._gate_document() RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN $${"event_time": "created_at", "amount": "amount", "paid": "state = 'spent'::text",
              "void": "state = ANY (ARRAY['cancelled'::text, 'expired'::text])", "forced": "forced",
              "screen": {"decision_column": "decision", "result_column": "result"}}$$::jsonb;
COMMENT ON FUNCTION risk_alert_internal._gate_document() IS 'internal: the life cycle and the screen of a gate';

-- A file of rules for a gate need not repeat what create_gate() has set.
CREATE FUNCTION risk_alert_internal._with_gate_defaults(s risk_alert.stream, rules jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN NOT risk_alert_internal._is_gate(s.relation) THEN rules
                ELSE (g - 'event_time')
                     || (SELECT COALESCE(jsonb_object_agg(e.key, e.value), '{}') FROM jsonb_each(risk_alert.stream_rules(s.name)) e
                          WHERE e.key IN ('amount', 'currency', 'entity', 'parties', 'paid', 'void'))
                     || rules || jsonb_build_object('screen', g -> 'screen' || COALESCE(rules -> 'screen', '{}')) END
      FROM risk_alert_internal._gate_document() g
$$;
COMMENT ON FUNCTION risk_alert_internal._with_gate_defaults(risk_alert.stream, jsonb) IS
    'internal: a document with the settings of a gate that it leaves out';

-- Refuses a change after which the calls of a gate would not be judged as they expect.  A stream that lacks both its life cycle and
-- its screen has just been watched again, and its calls fail until it has them.
CREATE FUNCTION risk_alert_internal._check_gate(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    needed CONSTANT jsonb := risk_alert_internal._gate_document() - 'amount';
    present jsonb;
BEGIN
    IF NOT risk_alert_internal._is_gate(s.relation) THEN
        RETURN;
    END IF;
    SELECT risk_alert_internal._with_screen(jsonb_strip_nulls(to_jsonb(o) || jsonb_build_object('event_time', t.event_time, 'key', t.key)),
                                            risk_alert_internal._screen_list(s))
      INTO present FROM risk_alert.stream t LEFT JOIN risk_alert.stream_option o USING (stream_id) WHERE t.stream_id = s.stream_id;
    IF present ?| '{paid,screen}' AND (NOT present @> (needed || '{"key": ["key"]}') OR present ? 'draft' OR present -> 'screen' ? 'on_deny') THEN
        RAISE feature_not_supported USING
            MESSAGE = format('gate "%s" needs the key, event time, life cycle and screen columns that it was created with', s.name),
            DETAIL = 'reserve(), spend() and cancel() rely on them, and on on_deny => ''mark''.',
            HINT = 'Leave them as they are. The other options of the screen can be changed.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_gate(risk_alert.stream) IS 'internal: keeps the life cycle and the screen of a gate';

-- Currencies and e-mail addresses get the type citext, or each way to capitalize one would have its own limit, and would escape
-- rules and blocks.  The extension is trusted, but creating it takes a privilege on the database that an administrator may lack.
CREATE FUNCTION risk_alert_internal._citext() RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = warning
AS $$
BEGIN
    CREATE EXTENSION IF NOT EXISTS citext SCHEMA public;
    RETURN (SELECT format('%s.citext', e.extnamespace::regnamespace) FROM pg_extension e WHERE e.extname = 'citext');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._citext() IS 'internal: the name of type citext, which is created if need be';

-- This runs with the caller's privileges, who owns the table afterwards.
CREATE FUNCTION risk_alert_internal._create_gate(gate text, columns text, parties jsonb, expires interval, schema_name text, path text)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
DECLARE
    fullname text;
    citext text;
    statement text;
    c record;
BEGIN
    PERFORM risk_alert_internal._not_null('name,expires', gate, expires::text);
    IF expires NOT BETWEEN '1 second' AND '1 year' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'expires must be between 1 second and 1 year', DETAIL = format('It is "%s".', expires);
    ELSIF schema_name IS NULL THEN
        RAISE invalid_schema_name USING MESSAGE = 'no schema has been selected to create in', HINT = 'SET search_path = public';
    ELSIF NOT has_schema_privilege(schema_name, 'CREATE') THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied for schema %I', schema_name),
            DETAIL = 'A gate has a table of its own.', HINT = format('GRANT CREATE ON SCHEMA %I TO %I', schema_name, current_user);
    END IF;
    fullname := format('%I.%I', schema_name, gate);
    citext := risk_alert_internal._citext();
    statement := format($table$
        CREATE TABLE %s (
            key text PRIMARY KEY,
            amount numeric NOT NULL CHECK (amount > '-Infinity' AND amount < 'Infinity'),
            currency %s NOT NULL,%s
            state text NOT NULL DEFAULT 'reserved' CONSTRAINT risk_alert_gate CHECK (state IN ('reserved', 'spent', 'cancelled', 'expired')),
            forced bool NOT NULL DEFAULT false,
            decision text,
            result jsonb,
            created_at timestamptz NOT NULL DEFAULT now(),
            expires_at timestamptz NOT NULL DEFAULT now() + %L::interval)$table$,
        fullname, citext, NULLIF(btrim(columns, E' \t\r\n,'), '') || E'\n,', expires);
    PERFORM set_config('search_path', path, true);      -- for the types of the columns
    EXECUTE statement;
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);

    FOR c IN SELECT a.attname FROM pg_attribute a
              WHERE a.attrelid = fullname::regclass AND a.atttypid IN ('text'::regtype, 'varchar'::regtype) AND a.attname ~* 'e_?mail'
    LOOP
        EXECUTE format('ALTER TABLE %s ALTER %I TYPE %s', fullname, c.attname, citext);
    END LOOP;
    EXECUTE format('CREATE INDEX ON %1$s (created_at); CREATE INDEX ON %1$s (expires_at) WHERE state = ''reserved''', fullname);
    EXECUTE format('COMMENT ON TABLE %s IS %L', fullname, 'made by risk_alert: the payments of a gate');
    EXECUTE format('GRANT SELECT ON %s TO risk_alert_analyst, risk_alert_admin', fullname);
    PERFORM risk_alert.import_rules(gate, risk_alert_internal._gate_document() || jsonb_strip_nulls(jsonb_build_object(
        'table', fullname, 'parties', parties, 'paid', $c$state = 'spent'$c$, 'void', $c$state IN ('cancelled', 'expired')$c$,
        'entity', (SELECT p.key FROM jsonb_each_text(CASE jsonb_typeof(parties) WHEN 'object' THEN parties END) p
                    ORDER BY p.value <> 'customer', p.key LIMIT 1))));
    FOR c IN SELECT p.key FROM risk_alert.streams s, jsonb_each(s.parties) p WHERE s.stream = gate ORDER BY 1 LOOP
        EXECUTE format('CREATE INDEX ON %s (%s, created_at)', fullname, c.key);
    END LOOP;
    FOR c IN SELECT s.entity[1] FROM risk_alert.streams s WHERE s.stream = gate AND _create_gate.parties <> '{}' LOOP
        EXECUTE format('CREATE INDEX ON %s (%I, currency, created_at)', fullname, c.entity);
    END LOOP;
    RETURN gate;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_gate(text, text, jsonb, interval, text, text) IS 'internal: see create_gate()';

CREATE FUNCTION risk_alert.create_gate(name text, columns text DEFAULT NULL, parties jsonb DEFAULT NULL, expires interval DEFAULT '15 minutes')
    RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._create_gate(name, columns, parties, expires, pg_catalog.current_schema(), pg_catalog.current_setting('search_path'));
COMMENT ON FUNCTION risk_alert.create_gate(text, text, jsonb, interval) IS
    'creates a table and a stream for reserve(), spend() and cancel(), and returns their name. `columns` defines the fields of a '
    'payment besides amount and currency, as in CREATE TABLE. `parties` is as in alter_stream(). A reservation that is not spent '
    '`expires` after this time. See doc/gate.md';
REVOKE ALL ON FUNCTION risk_alert.create_gate(text, text, jsonb, interval) FROM PUBLIC;

CREATE FUNCTION risk_alert.reserve(gate text, key text, payment jsonb, forced bool DEFAULT false,
        OUT decision text, OUT code text, OUT state text, OUT limit_name text, OUT resets_at timestamptz, OUT expires_at timestamptz,
        OUT duplicate bool, OUT score int, OUT reasons jsonb)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_gate_reserve';
COMMENT ON FUNCTION risk_alert.reserve(text, text, jsonb, bool) IS
    'judges a payment, and takes room for it under the limits of a gate until `expires_at`. `duplicate` is true if '
    'the call has changed nothing. With `forced`, the payment is recorded whatever the decision, and may be a refund. '
    'See doc/gate.md';
REVOKE ALL ON FUNCTION risk_alert.reserve(text, text, jsonb, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert.spend(gate text, key text, payment jsonb DEFAULT NULL, forced bool DEFAULT false,
        OUT decision text, OUT code text, OUT state text, OUT limit_name text, OUT resets_at timestamptz, OUT expires_at timestamptz,
        OUT duplicate bool, OUT score int, OUT reasons jsonb)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_gate_spend';
COMMENT ON FUNCTION risk_alert.spend(text, text, jsonb, bool) IS
    'checks a payment for the last time before its provider is called, and records it as spent unless it is denied or waits. '
    '`payment` is a new one, or has the fields that have changed, such as a smaller amount. The result is that of reserve(). '
    'It cannot run inside a transaction block';
REVOKE ALL ON FUNCTION risk_alert.spend(text, text, jsonb, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert.cancel(gate text, key text,
        OUT decision text, OUT code text, OUT state text, OUT limit_name text, OUT resets_at timestamptz, OUT expires_at timestamptz,
        OUT duplicate bool, OUT score int, OUT reasons jsonb)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_gate_cancel';
COMMENT ON FUNCTION risk_alert.cancel(text, text) IS
    'gives the room of a reserved or spent payment back, and ends its review. Its key cannot be used again. The result is that of reserve()';
REVOKE ALL ON FUNCTION risk_alert.cancel(text, text) FROM PUBLIC;

-- "reasons" are those of the payment's first answer.  A rule that is among them has been lifted, for example by a pass.
CREATE FUNCTION risk_alert_internal._is_listed_by_now(of_stream int, key text, reasons text) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := (SELECT t FROM risk_alert.stream t WHERE t.stream_id = of_stream);
    denying CONSTANT text := risk_alert_internal._denying_rule(s, key, ARRAY(
        SELECT x ->> 'rule' FROM jsonb_array_elements(reasons::jsonb) x
         UNION ALL SELECT l.name FROM risk_alert.rule l WHERE (l.stream_id, l.kind) = (of_stream, 'limit')));
BEGIN
    RETURN COALESCE(denying = 'blocked_party' OR denying = ANY (risk_alert_internal._binding_rules(of_stream)), false)
           OR EXISTS (SELECT FROM risk_alert.rule r WHERE (r.stream_id, r.name) = (of_stream, denying)
                         AND risk_alert_internal._calls(r.condition, 'in_list'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_listed_by_now(int, text, text) IS
    'internal: does a block, a list or a sanctions check deny a spent payment by now?';

-- A limit also denies a payment that lacks its entity, for which limit_status() fails.  No row is returned then.
CREATE FUNCTION risk_alert_internal._resets_at(gate text, limit_name text, event text) RETURNS SETOF timestamptz
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN NEXT (SELECT l.frees_at FROM risk_alert.limit_status(gate, limit_name, event::jsonb) l);
EXCEPTION WHEN OTHERS THEN
    RETURN;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resets_at(text, text, text) IS 'internal: when a limit next has more room for a payment, or NULL';

-- Returns the statements with which the worker ends the reservations whose time is up.  One that waits for a verdict stays, and
-- the verdict restarts its time.
CREATE FUNCTION risk_alert_internal._expiries(OUT owner oid, OUT statement text) RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT c.relowner,
           format('UPDATE %1$s SET state = ''expired'' WHERE key = ANY (ARRAY('
                  'SELECT key FROM %1$s WHERE state = ''reserved'' AND expires_at < now()%2$s ORDER BY expires_at LIMIT 5000 FOR NO KEY UPDATE SKIP LOCKED))',
                  risk_alert_internal._qualified(c.oid),
                  (SELECT ' AND decision IS DISTINCT FROM ''review''' FROM risk_alert.stream_option o
                    WHERE o.stream_id = s.stream_id
                      AND (o.review_within IS NOT NULL OR EXISTS (SELECT FROM risk_alert.review r WHERE (r.stream_id, r.state) = (s.stream_id, 'waiting')))))
      FROM risk_alert.stream s JOIN pg_class c ON c.oid = s.relation
     WHERE risk_alert_internal._is_gate(s.relation)
$$;
COMMENT ON FUNCTION risk_alert_internal._expiries() IS 'internal: for each gate, the statement that ends its expired reservations';
