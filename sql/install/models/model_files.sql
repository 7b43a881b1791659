-- Model files.  Each is stored once per stream, and accompanies definitions that leave the
-- database.

CREATE FUNCTION risk_alert_internal._model_text(file bytea) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_model_text';
COMMENT ON FUNCTION risk_alert_internal._model_text(bytea) IS
    'internal: the text of a model''s file, whatever its encoding';

CREATE FUNCTION risk_alert_internal._read_model(content text, OUT format text, OUT inputs int, OUT names text[],
                                                OUT trees int, OUT best_rounds int, OUT coded_input int,
                                                OUT guessed_input int, OUT python_input int, OUT python_category text)
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_read_model';
COMMENT ON FUNCTION risk_alert_internal._read_model(text) IS
    'internal: what a model''s file has; an error if it cannot be used';

-- Prefixes a model file with a line of the options that load_model() has chosen (see src/core/model/model.h).  So they
-- are part of the digest, and travel with exports, publications and dumps.  Files without that line are evaluated as
-- they are.
CREATE FUNCTION risk_alert_internal._with_options(file_text text, calibration jsonb) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    options jsonb := '{}';
    rounds int;
BEGIN
    IF starts_with(file_text, 'risk_alert {') THEN
        PERFORM risk_alert_internal._read_model(file_text);
        options := substr(split_part(file_text, E'\n', 1), length('risk_alert ') + 1);
        file_text := substr(file_text, strpos(file_text, E'\n') + 1);
    ELSIF strpos(file_text, '"scikit_learn"') > 0 AND strpos(file_text, '"best_iteration"') > 0 THEN
        rounds := (risk_alert_internal._read_model(file_text)).best_rounds;
        options := jsonb_strip_nulls(jsonb_build_object('rounds', NULLIF(rounds, 0)));
    ELSIF substr(file_text, NULLIF(strpos(file_text, 'pandas_categorical'), 0), 100) ~ '^\w+"?\s*:\s*\[\s*(\[|null)' THEN
        options := '{"categories": true}';
    END IF;
    IF calibration <> 'null' THEN
        options := options || jsonb_build_object('calibration', calibration);
    END IF;
    RETURN CASE WHEN options = '{}' THEN file_text ELSE format(E'risk_alert %s\n%s', options, file_text) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_options(text, jsonb) IS
    'internal: the text to store for a model''s file and its calibration';

-- Warns if the inputs seem to be in the wrong order: input i mentions the name that the model has for input j, and
-- neither of the two mentions its own name.
CREATE FUNCTION risk_alert_internal._check_input_order(inputs text[], names text[]) RETURNS void
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF EXISTS (
        WITH mentions AS MATERIALIZED (
            SELECT i.place, n.place AS named
              FROM unnest(inputs) WITH ORDINALITY i (input, place),
                   LATERAL (SELECT i.input
                            UNION
                            SELECT t.name FROM risk_alert_internal._expression_terms(i.input) t
                             WHERE t.kind <> 'string') w (word),
                   unnest(names) WITH ORDINALITY n (name, place)
             WHERE lower(w.word) = lower(n.name))
        SELECT FROM mentions m
         WHERE NOT EXISTS (SELECT FROM mentions own WHERE own.place = own.named AND own.place IN (m.place, m.named)))
    THEN
        RAISE WARNING USING
            MESSAGE = 'the model has the same inputs in another order',
            DETAIL = format('Its own is: %s.', array_to_string(ARRAY(SELECT quote_ident(unnest(names))), ', ')),
            HINT = 'List the inputs in that order, or leave out the argument inputs.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_input_order(text[], text[]) IS
    'internal: warns if inputs seem to be in another order than the model''s names';

CREATE FUNCTION risk_alert_internal._store_model_file(of_stream int, file_text text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id text := encode(sha256(convert_to(file_text, 'UTF8')), 'hex');
    file record;
BEGIN
    PERFORM risk_alert_internal._not_null('definition', id);
    IF EXISTS (SELECT FROM risk_alert.model_file f WHERE f.stream_id = of_stream AND f.digest = id) THEN
        RETURN id;
    END IF;
    file := risk_alert_internal._read_model(file_text);
    -- Check that an imported file's line of options is valid jsonb, since view "models" casts it and is stricter
    -- than the model's parser
    IF starts_with(file_text, 'risk_alert {') THEN
        PERFORM substr(split_part(file_text, E'\n', 1), length('risk_alert ') + 1)::jsonb;
    END IF;
    IF file.best_rounds > 0 THEN
        RAISE WARNING USING
            MESSAGE = format('all %s trees of the model are used, though it was best after %s rounds',
                             file.trees, file.best_rounds),
            DETAIL = 'So does Booster.predict(), but XGBClassifier.predict_proba() stops there.',
            HINT = format('booster[:%s].save_model("model.json")', file.best_rounds);
    END IF;
    IF file.coded_input > 0 THEN
        RAISE WARNING USING
            MESSAGE = format('the model knows the categories of input %s only by their codes', file.coded_input),
            DETAIL = 'Its file does not have their values, so such an input must be the number that training used. '
                     'For a categorical column of pandas, that is the position in its categories, from 0.',
            HINT = 'XGBoost 3.1 and later, and LightGBM, save the values if they are trained on a data frame.';
    END IF;
    IF file.guessed_input > 0 THEN
        RAISE WARNING USING
            MESSAGE = format('it is not certain which categories, if any, belong to input %s', file.guessed_input),
            DETAIL = 'LightGBM does not record the columns of its lists of categories, and they fit the inputs in more '
                     'than one way. The most likely one is used.',
            HINT = 'Load the file with "risk-alert-model load" and its option --category.';
    END IF;
    IF file.python_input > 0 THEN
        RAISE WARNING USING
            MESSAGE = format('input %s of the model has the category "%s"', file.python_input, file.python_category),
            DETAIL = 'Python''s astype(str) writes missing values, booleans and whole floats in this way, but SQL does '
                     'not. A value that is spelled differently matches no category.',
            HINT = 'Check that the input spells such values as training did, for example COALESCE(x, ''nan''), '
                   'initcap(x::text) or x::numeric(20,1)::text.';
    END IF;
    INSERT INTO risk_alert.model_file (stream_id, digest, content, format, inputs, names, trees)
        VALUES (of_stream, id, file_text, file.format, file.inputs, file.names, file.trees)
        ON CONFLICT DO NOTHING;
    RETURN id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._store_model_file(int, text) IS
    'internal: checks and stores a model''s file; returns its digest';

CREATE FUNCTION risk_alert_internal._with_files(of_stream int, definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT definition || jsonb_strip_nulls(jsonb_build_object('files', jsonb_agg(f.content ORDER BY f.digest)))
      FROM risk_alert.model_file f
     WHERE f.stream_id = of_stream
       AND f.digest IN (SELECT m ->> 'digest' FROM jsonb_array_elements(definition -> 'models') m)
$$;
COMMENT ON FUNCTION risk_alert_internal._with_files(int, jsonb) IS
    'internal: a definition with the files of its models';

CREATE FUNCTION risk_alert_internal._take_files(of_stream int, definition jsonb) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._store_model_file(of_stream, f) FROM jsonb_array_elements_text(definition -> 'files') f;
    RETURN definition - 'files';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._take_files(int, jsonb) IS
    'internal: stores the files that a definition has brought; returns it without them';

-- Deletes a stream's unused model files.  Files of the last published rule set are kept for nodes that have yet to
-- catch up, and those of open proposals because these may be approved.
CREATE FUNCTION risk_alert_internal._drop_model_files(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    DELETE FROM risk_alert.model_file f
     WHERE f.stream_id = s.stream_id
       AND NOT EXISTS (SELECT FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.digest = f.digest)
       AND NOT EXISTS (SELECT FROM (SELECT r.definition FROM risk_alert.rule_set r
                                     WHERE r.stream_id = s.stream_id AND r.version = s.epoch_version
                                    UNION ALL
                                    SELECT p.definition FROM risk_alert.proposal p
                                     WHERE p.stream_id = s.stream_id AND p.approved IS NULL) d
                        WHERE d.definition -> 'models' @> jsonb_build_array(jsonb_build_object('digest', f.digest)));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_model_files(risk_alert.stream) IS
    'internal: deletes the files that nothing needs any more';
