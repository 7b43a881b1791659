-- The keys of "risk-alert-console api".  src/base/api_key.c checks them, and switches to their roles.
--
-- A key is hashed twice.  The API server sends its SHA-256, the digest, so that the key never appears in PostgreSQL's
-- log.  The table has the digest's SHA-256, so that nothing in a dump opens a request.

CREATE TABLE risk_alert.api_key (
    hash        bytea PRIMARY KEY,
    name        text NOT NULL,
    role        risk_alert_internal._role NOT NULL,
    expires     timestamptz,
    created_by  name NOT NULL,
    created_at  timestamptz NOT NULL DEFAULT pg_catalog.now(),
    revoked_by  name,
    revoked_at  timestamptz
);
CREATE UNIQUE INDEX api_key_name ON risk_alert.api_key (name) WHERE revoked_at IS NULL;
COMMENT ON INDEX risk_alert.api_key_name IS 'the name of a revoked key can be used again';
COMMENT ON TABLE risk_alert.api_key IS 'keys of the HTTP API; see view api_keys';
COMMENT ON COLUMN risk_alert.api_key.hash IS 'SHA-256 of the SHA-256 of the key';
COMMENT ON COLUMN risk_alert.api_key.name IS 'unique among the keys that are not revoked';
COMMENT ON COLUMN risk_alert.api_key.role IS 'role that its requests run as';
COMMENT ON COLUMN risk_alert.api_key.expires IS 'when it stops working; NULL: never';
COMMENT ON COLUMN risk_alert.api_key.created_by IS 'who created it';
COMMENT ON COLUMN risk_alert.api_key.created_at IS 'when it was created';
COMMENT ON COLUMN risk_alert.api_key.revoked_by IS 'who revoked it';
COMMENT ON COLUMN risk_alert.api_key.revoked_at IS 'when it was revoked';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.api_key', '');

CREATE VIEW risk_alert.api_keys AS
    SELECT k.name, r.oid::regrole AS role,
           CASE WHEN k.revoked_at IS NOT NULL THEN 'revoked' WHEN k.expires <= pg_catalog.now() THEN 'expired'
                WHEN NOT r.rolsuper THEN 'valid' ELSE 'unusable' END AS state,
           k.expires, k.created_by, k.created_at, k.revoked_by, k.revoked_at, k.hash
      FROM risk_alert.api_key k LEFT JOIN pg_catalog.pg_roles r ON r.oid = k.role::oid;
COMMENT ON VIEW risk_alert.api_keys IS 'the keys of the HTTP API, including those that no longer work';
COMMENT ON COLUMN risk_alert.api_keys.name IS 'name of the key';
COMMENT ON COLUMN risk_alert.api_keys.role IS 'role that its requests run as; NULL if that was dropped';
COMMENT ON COLUMN risk_alert.api_keys.state IS
    'valid, expired, revoked, or unusable if its role was dropped or has become a superuser';
COMMENT ON COLUMN risk_alert.api_keys.expires IS 'when it stops working; NULL: never';
COMMENT ON COLUMN risk_alert.api_keys.created_by IS 'who created it';
COMMENT ON COLUMN risk_alert.api_keys.created_at IS 'when it was created';
COMMENT ON COLUMN risk_alert.api_keys.revoked_by IS 'who revoked it';
COMMENT ON COLUMN risk_alert.api_keys.revoked_at IS 'when it was revoked';
COMMENT ON COLUMN risk_alert.api_keys.hash IS '`sha256(sha256(key::bytea))`, by which a leaked key can be found';

CREATE FUNCTION risk_alert_internal._create_api_key(key_name text, role_name name, expiry timestamptz, ticket bigint)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    key text := 'ra_' || replace(gen_random_uuid()::text || gen_random_uuid(), '-', '');
    -- From PostgreSQL 16 on, membership alone does not allow SET ROLE, so check the SET privilege
    may_act text := CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END;
    r record;
BEGIN
    PERFORM risk_alert_internal._not_null('name,role', key_name, role_name);
    PERFORM risk_alert_internal._label('key', key_name);
    SELECT u.oid, u.rolsuper INTO r FROM pg_roles u WHERE u.rolname = role_name;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('role "%s" does not exist', role_name),
            HINT = format('CREATE ROLE %I IN ROLE risk_alert_scorer', role_name);
    ELSIF r.rolsuper THEN
        RAISE insufficient_privilege USING
            MESSAGE = 'an API key cannot be created for a superuser',
            HINT = 'Create a role with only the privileges that the application needs.';
    ELSIF NOT pg_has_role(caller, r.oid, may_act) THEN
        RAISE insufficient_privilege USING
            MESSAGE = format('only a member of role "%s" can create an API key for it', role_name),
            HINT = format('GRANT %I TO %s', role_name, caller);
    ELSIF expiry <= now() THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'expires must be in the future',
            DETAIL = format('It is %s.', expiry);
    END IF;

    INSERT INTO risk_alert.api_key (hash, name, role, expires, created_by)
        VALUES (sha256(sha256(key::bytea)), key_name, r.oid, expiry, pg_get_userbyid(caller))
        ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = format('API key "%s" already exists', key_name),
            DETAIL = 'A name is free again when its key is revoked.',
            HINT = 'Choose another name, and revoke the old key when the application uses the new one.';
    END IF;
    RETURN key;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_api_key(text, name, timestamptz, bigint) IS
    'internal: see create_api_key()';

CREATE FUNCTION risk_alert.create_api_key(name text, role name, expires timestamptz DEFAULT NULL) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._create_api_key(name, role, expires, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.create_api_key(text, name, timestamptz) IS
    'creates a key of the HTTP API whose requests run as `role`, and returns it; only its hash is stored. The caller '
    'must be a member of that role, which cannot be a superuser';
REVOKE ALL ON FUNCTION risk_alert.create_api_key(text, name, timestamptz) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._revoke_api_key(key_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
BEGIN
    PERFORM risk_alert_internal._not_null('name', key_name);
    UPDATE risk_alert.api_key k SET revoked_by = pg_get_userbyid(caller), revoked_at = now()
     WHERE k.name = key_name AND k.revoked_at IS NULL;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('API key "%s" does not exist, or is revoked already', key_name),
            HINT = 'SELECT * FROM risk_alert.api_keys';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._revoke_api_key(text, bigint) IS 'internal: see revoke_api_key()';

CREATE FUNCTION risk_alert.revoke_api_key(name text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._revoke_api_key(name, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.revoke_api_key(text) IS
    'revokes a key of the HTTP API; requests that begin after the commit are refused';
REVOKE ALL ON FUNCTION risk_alert.revoke_api_key(text) FROM PUBLIC;

CREATE FUNCTION risk_alert.begin_api_request(digest bytea) RETURNS void
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_begin_api_request';
COMMENT ON FUNCTION risk_alert.begin_api_request(bytea) IS
    'for the API server: checks the key whose SHA-256 is `digest`, and runs the rest of the transaction as its role';
REVOKE ALL ON FUNCTION risk_alert.begin_api_request(bytea) FROM PUBLIC;

CREATE FUNCTION risk_alert.end_api_request() RETURNS void
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_end_api_request';
COMMENT ON FUNCTION risk_alert.end_api_request() IS
    'for the API server, after the transaction of a request: resets the session as DISCARD ALL does, but keeps plans';
REVOKE ALL ON FUNCTION risk_alert.end_api_request() FROM PUBLIC;
