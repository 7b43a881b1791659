-- Models.  In a condition, a model's name stands for its probability (src/rules/load/features/models.h).
--
-- A model can have one active and one shadow version.  The name refers to the active version if
-- there is one, and otherwise to the shadow version.  A model's points are those of the rule with
-- the same name, so everything that works for rules works for models: statistics, backtests,
-- rollout and snoozing.

CREATE FUNCTION risk_alert_internal._check_input(stream_id int, input text, search_path text, owner oid) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_input';
COMMENT ON FUNCTION risk_alert_internal._check_input(int, text, text, oid) IS
    'internal: the canonical text of an input of a model; an error if it cannot be one';

CREATE FUNCTION risk_alert_internal._check_input_types(stream_id int, inputs text[], content text, owner oid,
                                                       digest text) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_input_types';
COMMENT ON FUNCTION risk_alert_internal._check_input_types(int, text[], text, oid, text) IS
    'internal: an error if an input is text where the model''s file needs a number, or the reverse';

CREATE FUNCTION risk_alert_internal._model_uses(m risk_alert.model, feature name) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM unnest(m.inputs) i
                    WHERE strpos(i, replace(feature, '"', '""')) > 0
                      AND risk_alert_internal._uses_feature(m.stream_id, feature, format('(%s) IS NULL', i), '', m.owner))
$$;
COMMENT ON FUNCTION risk_alert_internal._model_uses(risk_alert.model, name) IS
    'internal: does an input of the model use the feature?';

-- Gives a model version a status, as a step in changing the stream, and retires the version that had it.  The role
-- that wrote the input expressions stays their owner, so that its functions never run with the privileges of
-- whoever activates the version.
CREATE FUNCTION risk_alert_internal._put_model(s risk_alert.stream, id name, its_version int, its_status text,
                                               its_inputs text[], its_digest text, search_path text, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    needed int := (SELECT f.inputs FROM risk_alert.model_file f
                    WHERE f.stream_id = s.stream_id AND f.digest = its_digest);
    its_owner regrole := COALESCE(
        (SELECT m.owner::oid FROM risk_alert.model m
          WHERE m.stream_id = s.stream_id AND m.name = id AND m.version = its_version AND m.inputs = its_inputs
            AND risk_alert_internal._role_exists(m.owner)), caller);
    in_use record;
BEGIN
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    IF its_status NOT IN ('active', 'shadow') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('model "%s" cannot have the status "%s"', id, its_status),
            HINT = 'A version in use is active, or shadow (scored beside the active one, without effect).';
    ELSIF EXISTS (SELECT FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.name = id)
       OR EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = s.relation AND a.attname = id) THEN
        RAISE duplicate_object USING
            MESSAGE = format('model "%s" would have the name of a column or feature of stream "%s"', id, s.name),
            DETAIL = 'Conditions use all by their names.',
            HINT = 'Choose another name.';
    ELSIF needed IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('the file of version %s of model "%s" is not there', its_version, id),
            HINT = 'Load it with risk_alert.load_model() first.';
    ELSIF cardinality(its_inputs) <> needed THEN
        RAISE invalid_parameter_value USING
            MESSAGE = CASE WHEN its_inputs = '{}' THEN format('the model does not name its %s inputs', needed)
                           ELSE format('the model has %s inputs, not %s', needed, cardinality(its_inputs)) END,
            HINT = 'Name columns, features or expressions in the argument inputs, in the model''s order.';
    ELSIF num_nulls(VARIADIC its_inputs) > 0 THEN
        RAISE null_value_not_allowed USING
            MESSAGE = 'an input of the model is NULL',
            HINT = 'One that is always missing is ''NULL::float8''.';
    END IF;
    PERFORM risk_alert_internal._check_length('input', i) FROM unnest(its_inputs) i;
    its_inputs := ARRAY(SELECT risk_alert_internal._check_input(s.stream_id, i, search_path, its_owner)
                          FROM unnest(its_inputs) WITH ORDINALITY x (i, n) ORDER BY n);
    PERFORM risk_alert_internal._find_list(risk_alert_internal._lists_used(i)) FROM unnest(its_inputs) i;
    PERFORM risk_alert_internal._check_input_types(s.stream_id, its_inputs, f.content, its_owner, f.digest)
       FROM risk_alert.model_file f WHERE f.stream_id = s.stream_id AND f.digest = its_digest;

    -- An imported version's number may be in use here for a different file.  If so, renumber the local version.
    UPDATE risk_alert.model m
       SET version = (SELECT max(t.version) + 1 FROM risk_alert.model t WHERE t.stream_id = s.stream_id AND t.name = id)
     WHERE m.stream_id = s.stream_id AND m.name = id AND m.version = its_version AND m.digest <> its_digest;
    UPDATE risk_alert.model m SET status = 'retired'
     WHERE m.stream_id = s.stream_id AND m.name = id AND m.status = its_status;
    INSERT INTO risk_alert.model (stream_id, name, version, status, inputs, owner, digest)
        VALUES (s.stream_id, id, its_version, its_status, its_inputs, its_owner, its_digest)
        ON CONFLICT (stream_id, name, version) DO UPDATE
           SET status = excluded.status, inputs = excluded.inputs, owner = excluded.owner;

    -- Limit the models in use, because all their files are exported in one jsonb value, which holds at most 256 MB
    SELECT count(*) AS n, sum(octet_length(f.content)) AS bytes INTO in_use
      FROM risk_alert.model m JOIN risk_alert.model_file f USING (stream_id, digest)
     WHERE m.stream_id = s.stream_id AND m.status <> 'retired';
    IF in_use.n > 32 THEN
        PERFORM risk_alert_internal._too_many(format('models of stream "%s"', s.name), 32);
    ELSIF in_use.bytes > 128 << 20 THEN
        PERFORM risk_alert_internal._too_many(format('megabytes of models of stream "%s"', s.name), 128);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_model(risk_alert.stream, name, int, text, text[], text, text, regrole) IS
    'internal: puts a version of a model into use';

CREATE FUNCTION risk_alert_internal._model_has(s risk_alert.stream, id name, its_status text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.name = id AND m.status = its_status)
$$;
COMMENT ON FUNCTION risk_alert_internal._model_has(risk_alert.stream, name, text) IS
    'internal: has the model a version of that status?';

-- Creates or changes the rule that carries a model's points; called after _put_model().  The rule is in shadow mode
-- until the model has an active version.  Loading a shadow version beside an active one leaves the rule alone.
CREATE FUNCTION risk_alert_internal._put_model_rule(s risk_alert.stream, id name, its_points int, its_status text,
                                                    was_active bool, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule;
BEGIN
    SELECT * INTO r FROM risk_alert.rule u WHERE u.stream_id = s.stream_id AND u.name = id;
    IF its_status = 'shadow' AND was_active THEN
        IF its_points <> COALESCE(r.points, 0) THEN
            RAISE WARNING USING
                MESSAGE = format('model "%s" keeps its %s points', id, COALESCE(r.points, 0)),
                DETAIL = 'They are the same for all of its versions.';
        END IF;
        RETURN;
    ELSIF r.rule_id IS NULL THEN
        IF its_points > 0 THEN
            PERFORM risk_alert_internal._add_rule(s, id, format('%I > 0', id), its_points, 'medium', NULL, its_status,
                                                  100, 'pg_catalog', caller);
        END IF;
    ELSIF risk_alert_internal._uses_feature(s.stream_id, id, r.condition, '', r.owner) THEN
        PERFORM risk_alert_internal._change_rule(
            s, id, NULL, its_points, NULL, NULL,
            CASE WHEN r.status = 'shadow' AND NOT was_active THEN its_status END, NULL, 'pg_catalog', caller);
    ELSE
        RAISE duplicate_object USING
            MESSAGE = format('rule "%s" of stream "%s" exists already, and is not the model''s', id, s.name),
            HINT = 'Choose another name.';
    END IF;

    FOR r IN SELECT * FROM risk_alert.rule u
              WHERE u.stream_id = s.stream_id AND (u.suspended_at IS NOT NULL OR (u.status, its_status) = ('active', 'shadow'))
              ORDER BY u.name
    LOOP
        CONTINUE WHEN NOT risk_alert_internal._rule_uses_feature(r, id, false);
        IF (r.status, its_status) = ('active', 'shadow') THEN
            RAISE object_in_use USING
                MESSAGE = format('a shadow version of model "%s" would have an effect', id),
                DETAIL = format('The model has no active version, and the active rule "%s" uses it.', r.name),
                HINT = 'Make the present version active first, with risk_alert.alter_model().';
        END IF;
        -- Set the rule's status again to end a suspension, which the previous model version may have caused
        PERFORM risk_alert_internal._change_rule(s, r.name, NULL, NULL, NULL, NULL, r.status, NULL, 'pg_catalog', caller);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_model_rule(risk_alert.stream, name, int, text, bool, regrole) IS
    'internal: makes or changes the rule that has a model''s points';

CREATE FUNCTION risk_alert_internal._load_model(stream_name text, model_name text, definition bytea, its_format text,
                                                its_inputs text[], its_points int, its_status text, calibration jsonb,
                                                search_path text, ticket bigint) RETURNS int
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    id name;
    its_digest text;
    file record;
    new_version int;
    was_active bool;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name,definition,status', stream_name, model_name,
                                          length(definition)::text, its_status);
    PERFORM risk_alert_internal._check_new_name('model', model_name);
    IF its_points NOT BETWEEN 0 AND 100 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'points of a model must be between 0 and 100',
            DETAIL = format('They are %s.', its_points),
            HINT = 'They are multiplied by its probability, and added to the score.';
    ELSIF lower(its_format) NOT IN ('xgboost', 'lightgbm', 'logistic', 'trees') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('format "%s" of models is not known', its_format),
            HINT = 'Formats are: xgboost, lightgbm, logistic, trees.';
    END IF;
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    id := risk_alert_internal._identifier('model', model_name);
    its_digest := risk_alert_internal._store_model_file(
        s.stream_id, risk_alert_internal._with_options(risk_alert_internal._model_text(definition), calibration));
    SELECT f.format, ARRAY(SELECT quote_ident(unnest(f.names))) AS names, f.names AS plain_names INTO file
      FROM risk_alert.model_file f WHERE f.stream_id = s.stream_id AND f.digest = its_digest;
    IF file.format <> lower(its_format) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('the model''s format is %s, not %s', file.format, its_format),
            HINT = 'Leave out the argument format.';
    END IF;

    SELECT COALESCE(max(m.version), 0) + 1 INTO new_version
      FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.name = id;
    was_active := risk_alert_internal._model_has(s, id, 'active');
    PERFORM risk_alert_internal._put_model(s, id, new_version, its_status, COALESCE(its_inputs, file.names), its_digest,
                                           search_path, caller);
    PERFORM risk_alert_internal._check_input_order(its_inputs, file.plain_names);
    PERFORM risk_alert_internal._put_model_rule(s, id, its_points, its_status, was_active, caller);
    PERFORM risk_alert_internal._end_change(s.stream_id);
    RETURN new_version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._load_model(text, text, bytea, text, text[], int, text, jsonb, text, bigint) IS
    'internal: see load_model()';

CREATE FUNCTION risk_alert.load_model(stream text, name text, definition bytea, format text DEFAULT NULL,
                                      inputs text[] DEFAULT NULL, points int DEFAULT NULL, status text DEFAULT 'active',
                                      calibration jsonb DEFAULT NULL)
    RETURNS int
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._load_model(
        stream, name, definition, format, inputs, points, status, calibration,
        pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.load_model(text, text, bytea, text, text[], int, text, jsonb) IS
    'loads a model, or a new version of one, and returns the version. `definition` is the content of the model''s '
    'file; `format` is xgboost, lightgbm, logistic or trees, and is detected if omitted; `inputs` lists columns, '
    'features or expressions in the model''s order; `calibration` corrects the probability. See doc/exact/models.md';
REVOKE ALL ON FUNCTION risk_alert.load_model(text, text, bytea, text, text[], int, text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.load_model(stream text, name text, definition text, format text DEFAULT NULL,
                                      inputs text[] DEFAULT NULL, points int DEFAULT NULL, status text DEFAULT 'active',
                                      calibration jsonb DEFAULT NULL)
    RETURNS int
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._load_model(
        stream, name, pg_catalog.convert_to(definition, 'UTF8'), format, inputs, points, status, calibration,
        pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.load_model(text, text, text, text, text[], int, text, jsonb) IS
    'loads a model, or a new version of one, and returns the version. `definition` is the content of the model''s '
    'file; `format` is xgboost, lightgbm, logistic or trees, and is detected if omitted; `inputs` lists columns, '
    'features or expressions in the model''s order; `calibration` corrects the probability. See doc/exact/models.md';
REVOKE ALL ON FUNCTION risk_alert.load_model(text, text, text, text, text[], int, text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.load_model(stream text, name text, definition jsonb, format text DEFAULT NULL,
                                      inputs text[] DEFAULT NULL, points int DEFAULT NULL, status text DEFAULT 'active',
                                      calibration jsonb DEFAULT NULL)
    RETURNS int
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._load_model(
        stream, name, pg_catalog.convert_to(definition::text, 'UTF8'), format, inputs, points, status, calibration,
        pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.load_model(text, text, jsonb, text, text[], int, text, jsonb) IS
    'loads a model, or a new version of one, and returns the version. `definition` is the content of the model''s '
    'file; `format` is xgboost, lightgbm, logistic or trees, and is detected if omitted; `inputs` lists columns, '
    'features or expressions in the model''s order; `calibration` corrects the probability. See doc/exact/models.md';
REVOKE ALL ON FUNCTION risk_alert.load_model(text, text, jsonb, text, text[], int, text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._find_model(s risk_alert.stream, model_name text, its_version int)
    RETURNS risk_alert.model
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id name := risk_alert_internal._identifier('model', model_name);
    m risk_alert.model;
BEGIN
    SELECT * INTO m FROM risk_alert.model t
     WHERE t.stream_id = s.stream_id AND t.name = id AND t.version = COALESCE(its_version, t.version);
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('%smodel "%s" of stream "%s" does not exist', 'version ' || its_version || ' of ', id, s.name),
            HINT = format('SELECT model, version, status FROM risk_alert.models WHERE stream = %L', s.name);
    END IF;
    RETURN m;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_model(risk_alert.stream, text, int) IS
    'internal: that version of a model; NULL: any';

-- Checks that a model version, or the whole model if its_status is NULL, can go out of use.  The model's own rule
-- is dropped with the last version.
CREATE FUNCTION risk_alert_internal._release_model(s risk_alert.stream, id name, its_status text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    used_by text[];
BEGIN
    IF its_status = 'active' THEN
        RAISE object_in_use USING
            MESSAGE = format('that version of model "%s" is the active one', id),
            HINT = 'Make another one active first, or drop the whole model.';
    ELSIF its_status = 'retired' OR (its_status = 'shadow' AND risk_alert_internal._model_has(s, id, 'active'))
       OR EXISTS (SELECT FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.name = id) THEN
        RETURN;
    END IF;
    used_by := ARRAY(SELECT r.name FROM risk_alert.rule r
                      WHERE r.stream_id = s.stream_id
                        AND risk_alert_internal._rule_uses_feature(r, id)
                      ORDER BY r.name);
    IF id <> ANY (used_by) THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('cannot drop model "%s" of stream "%s" because rules use it', id, s.name),
            DETAIL = format('Rules: %s.', array_to_string(array_remove(used_by, id::text), ', ')),
            HINT = 'Alter or drop the rules first.';
    END IF;
    DELETE FROM risk_alert.rule r WHERE r.stream_id = s.stream_id AND r.name = ANY (used_by);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._release_model(risk_alert.stream, name, text) IS
    'internal: refuses to take a model out of use that rules need';

-- Changes the status of a model version.  The SET clauses make its stored input expressions parse as they did when
-- they were written.
CREATE FUNCTION risk_alert_internal._alter_model(stream_name text, model_name text, its_version int, its_status text,
                                                 ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET timezone = 'UTC'
    SET transform_null_equals = off
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    m risk_alert.model;
    was_active bool;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name,version,status', stream_name, model_name, its_version::text,
                                          its_status);
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    m := risk_alert_internal._find_model(s, model_name, its_version);
    was_active := risk_alert_internal._model_has(s, m.name, 'active');
    IF (m.status, its_status) = ('shadow', 'retired') AND NOT was_active THEN
        RAISE object_in_use USING
            MESSAGE = format('that is the only version of model "%s" in use', m.name),
            HINT = format('SELECT risk_alert.drop_model(%L, %L)', s.name, quote_ident(m.name));
    ELSIF its_status = 'retired' OR (m.status, its_status) = ('active', 'shadow') THEN
        PERFORM risk_alert_internal._release_model(s, m.name, m.status);
        UPDATE risk_alert.model t SET status = 'retired' WHERE t.model_id = m.model_id;
    ELSE
        PERFORM risk_alert_internal._put_model(s, m.name, m.version, its_status, m.inputs, m.digest,
                                               'pg_catalog, pg_temp', caller);
        PERFORM risk_alert_internal._put_model_rule(s, m.name, NULL, its_status, was_active, caller);
    END IF;
    PERFORM risk_alert_internal._end_change(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alter_model(text, text, int, text, bigint) IS 'internal: see alter_model()';

CREATE FUNCTION risk_alert.alter_model(stream text, name text, version int, status text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._alter_model(stream, name, version, status, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.alter_model(text, text, int, text) IS
    'sets the status of a model version to active, shadow or retired; the version that was active or shadow before it '
    'is retired';
REVOKE ALL ON FUNCTION risk_alert.alter_model(text, text, int, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._drop_model(stream_name text, model_name text, its_version int, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    m risk_alert.model;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, model_name);
    s := risk_alert_internal._begin_change(stream_name, caller);
    m := risk_alert_internal._find_model(s, model_name, its_version);
    PERFORM risk_alert_internal._release_model(s, m.name, CASE WHEN its_version IS NOT NULL THEN m.status END);
    DELETE FROM risk_alert.model t
     WHERE t.stream_id = s.stream_id AND t.name = m.name AND t.version = COALESCE(its_version, t.version);
    PERFORM risk_alert_internal._drop_model_files(s);
    PERFORM risk_alert_internal._end_change(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_model(text, text, int, bigint) IS 'internal: see drop_model()';

CREATE FUNCTION risk_alert.drop_model(stream text, name text, version int DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_model(stream, name, version, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_model(text, text, int) IS
    'drops a model, unless a rule other than its own uses it; with `version`, drops only that version, which must not '
    'be active';
REVOKE ALL ON FUNCTION risk_alert.drop_model(text, text, int) FROM PUBLIC;

CREATE FUNCTION risk_alert.predict(stream text, model text, inputs float8[], OUT margin float8, OUT probability float8)
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_predict';
COMMENT ON FUNCTION risk_alert.predict(text, text, float8[]) IS
    'evaluates a model for the given inputs, in the model''s order, and returns the raw score (margin) and the '
    'probability';
REVOKE ALL ON FUNCTION risk_alert.predict(text, text, float8[]) FROM PUBLIC;

CREATE FUNCTION risk_alert.predict_rows(stream text, model text, rows jsonb)
    RETURNS TABLE (row_number bigint, margin float8, probability float8)
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_predict_rows';
COMMENT ON FUNCTION risk_alert.predict_rows(text, text, jsonb) IS
    'evaluates a model for many rows, numbered from 1. `rows` is an array with one array of inputs for each row: '
    'numbers, booleans, strings for categories of text, or null';
REVOKE ALL ON FUNCTION risk_alert.predict_rows(text, text, jsonb) FROM PUBLIC;

CREATE VIEW risk_alert.models AS
    SELECT s.name AS stream, m.name::text AS model, m.version, m.status, f.format, m.inputs, f.trees,
           pg_catalog.octet_length(f.content) AS bytes, m.digest, pg_catalog.pg_get_userbyid(m.owner) AS owner,
           m.loaded_at,
           CASE WHEN pg_catalog.substr(f.content, 1, 12) = 'risk_alert {'
                THEN pg_catalog.substr(pg_catalog.split_part(f.content, E'\n', 1), 12)::jsonb -> 'calibration'
           END AS calibration
      FROM risk_alert.model m
      JOIN risk_alert.stream s USING (stream_id)
      LEFT JOIN risk_alert.model_file f USING (stream_id, digest);
COMMENT ON VIEW risk_alert.models IS
    'all versions of all models; in a condition, a model''s name stands for its probability';
COMMENT ON COLUMN risk_alert.models.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.models.model IS 'name of the model, as used in conditions';
COMMENT ON COLUMN risk_alert.models.version IS 'version number, counted per model from 1';
COMMENT ON COLUMN risk_alert.models.status IS 'active, shadow (scored, but without effect) or retired';
COMMENT ON COLUMN risk_alert.models.format IS 'file format: xgboost, lightgbm, logistic or trees';
COMMENT ON COLUMN risk_alert.models.inputs IS 'columns, features or expressions, in the model''s order';
COMMENT ON COLUMN risk_alert.models.trees IS 'number of trees that are used';
COMMENT ON COLUMN risk_alert.models.bytes IS 'size of the model''s file';
COMMENT ON COLUMN risk_alert.models.digest IS
    'SHA-256 of the model''s file in UTF-8, as it is stored: see doc/exact/models.md';
COMMENT ON COLUMN risk_alert.models.owner IS 'role whose privileges are used to evaluate the inputs';
COMMENT ON COLUMN risk_alert.models.loaded_at IS 'when the version was loaded on this node';
COMMENT ON COLUMN risk_alert.models.calibration IS 'the calibration that was passed to load_model(), or NULL';
