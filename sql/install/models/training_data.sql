-- The data to train a model on (src/backtest/api/training.c)

CREATE FUNCTION risk_alert.training_data(stream text, inputs text[], label text DEFAULT NULL,
                                         label_delay interval DEFAULT NULL, from_time timestamptz DEFAULT NULL,
                                         to_time timestamptz DEFAULT NULL, kept text DEFAULT NULL)
    RETURNS TABLE (event_key text, event_time timestamptz, label bool, inputs float8[], categories text[])
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_training_data';
COMMENT ON FUNCTION risk_alert.training_data(text, text[], text, interval, timestamptz, timestamptz, text) IS
    'returns past events in order of time, each with its label and with the values that a model with these `inputs` '
    'would have got. Numbers and booleans are in `inputs`, and values of other types at the same position in '
    '`categories`. Events younger than `label_delay` are left out, as are those for which an input fails';
REVOKE ALL ON FUNCTION risk_alert.training_data(text, text[], text, interval, timestamptz, timestamptz, text) FROM PUBLIC;
