-- What C provides.  C functions need no search_path of their own: they resolve
-- names under settings that src/rules/parse/expr.c fixes.

-- Without the library in every process nothing would capture, score or tell
-- about it.

CREATE FUNCTION risk_alert_internal._require_preload() RETURNS void
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_require_preload_fn';
COMMENT ON FUNCTION risk_alert_internal._require_preload() IS
    'internal: an error, with what to do, unless the library is in shared_preload_libraries';

SELECT risk_alert_internal._require_preload();

-- Capture

CREATE FUNCTION risk_alert.capture() RETURNS trigger
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_capture';
COMMENT ON FUNCTION risk_alert.capture() IS
    'trigger function that turns the rows of a watched table into events; watch() attaches it AFTER INSERT OR UPDATE '
    'OR DELETE FOR EACH ROW, and AFTER TRUNCATE';
REVOKE ALL ON FUNCTION risk_alert.capture() FROM PUBLIC;

-- Scores

CREATE FUNCTION risk_alert.risk_score(event record) RETURNS int
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_risk_score_row';
COMMENT ON FUNCTION risk_alert.risk_score(record) IS
    'returns the score (0 to 100) of a row of a watched table; the row''s type identifies the stream';
REVOKE ALL ON FUNCTION risk_alert.risk_score(record) FROM PUBLIC;

CREATE FUNCTION risk_alert.risk_score(stream text, event jsonb) RETURNS int
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_risk_score_json';
COMMENT ON FUNCTION risk_alert.risk_score(text, jsonb) IS
    'returns the score (0 to 100) of an event that is not stored yet, given as a JSON object with the table''s '
    'columns';
REVOKE ALL ON FUNCTION risk_alert.risk_score(text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.risk_assess(event record,
        OUT score int, OUT decision text, OUT reasons jsonb, OUT features jsonb, OUT rule_set_version bigint,
        OUT epoch bigint)
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_risk_assess_row';
COMMENT ON FUNCTION risk_alert.risk_assess(record) IS
    'returns the score, decision, reasons and feature values of a row of a watched table. If active rules could not be '
    'evaluated, `features` lists them under `_unknown_rules`, and the `on_failure` option of the table''s screen applies';
REVOKE ALL ON FUNCTION risk_alert.risk_assess(record) FROM PUBLIC;

CREATE FUNCTION risk_alert.risk_assess(stream text, event jsonb,
        OUT score int, OUT decision text, OUT reasons jsonb, OUT features jsonb, OUT rule_set_version bigint,
        OUT epoch bigint)
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_risk_assess_json';
COMMENT ON FUNCTION risk_alert.risk_assess(text, jsonb) IS
    'returns the score, decision, reasons and feature values of an event that is not stored yet, given as a JSON '
    'object with the table''s columns';
REVOKE ALL ON FUNCTION risk_alert.risk_assess(text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.screen() RETURNS trigger
    LANGUAGE c AS 'MODULE_PATHNAME', 'ra_screen';
COMMENT ON FUNCTION risk_alert.screen() IS
    'trigger function (BEFORE, FOR EACH ROW) that scores a row before it is stored and can refuse it; add_screen() '
    'attaches it, or you create the trigger yourself: see doc/screening.md';
REVOKE ALL ON FUNCTION risk_alert.screen() FROM PUBLIC;

-- Lists in conditions

CREATE FUNCTION risk_alert.in_list(list text, value text) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_in_list';
COMMENT ON FUNCTION risk_alert.in_list(text, text) IS
    'returns true if the value is on the list and has not expired';
REVOKE ALL ON FUNCTION risk_alert.in_list(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.in_list(list text, value anyelement) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_in_list_any';
COMMENT ON FUNCTION risk_alert.in_list(text, anyelement) IS
    'returns true if the list has an unexpired entry that equals the value by its type, '
    'or a network that contains it';
REVOKE ALL ON FUNCTION risk_alert.in_list(text, anyelement) FROM PUBLIC;

-- "char" has an implicit cast to text but is no string type, so it would match both of the above
CREATE FUNCTION risk_alert.in_list(list text, value "char") RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_in_list_any';
COMMENT ON FUNCTION risk_alert.in_list(text, "char") IS
    'returns true if the one-byte value is on the list and has not expired';
REVOKE ALL ON FUNCTION risk_alert.in_list(text, "char") FROM PUBLIC;

-- For conditions about places
CREATE FUNCTION risk_alert.distance_km(lat1 double precision, lon1 double precision, lat2 double precision, lon2 double precision)
    RETURNS double precision
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_distance_km';
COMMENT ON FUNCTION risk_alert.distance_km(double precision, double precision, double precision, double precision) IS
    'returns the distance in kilometres between two places on earth, given in degrees; NULL if a coordinate is '
    'invalid';
REVOKE ALL ON FUNCTION risk_alert.distance_km(double precision, double precision, double precision, double precision) FROM PUBLIC;

CREATE FUNCTION risk_alert.speed_kmh(lat1 double precision, lon1 double precision, time1 timestamptz,
                                     lat2 double precision, lon2 double precision, time2 timestamptz)
    RETURNS double precision
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_speed_kmh';
COMMENT ON FUNCTION risk_alert.speed_kmh(double precision, double precision, timestamptz, double precision, double precision, timestamptz) IS
    'returns the speed in km/h that it takes to be at two places at the given times; infinity for different places at '
    'the same time';
REVOKE ALL ON FUNCTION risk_alert.speed_kmh(double precision, double precision, timestamptz, double precision, double precision, timestamptz) FROM PUBLIC;

-- Operating

CREATE FUNCTION risk_alert.drain(timeout interval DEFAULT '30 seconds') RETURNS bool
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_drain';
COMMENT ON FUNCTION risk_alert.drain(interval) IS
    'waits until all events committed before the call are processed and all rows refused before it are recorded; '
    'returns false if the timeout expires first';
REVOKE ALL ON FUNCTION risk_alert.drain(interval) FROM PUBLIC;

-- Internal: for the functions and views below

CREATE FUNCTION risk_alert_internal._library_version() RETURNS text
    LANGUAGE c STABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_library_version';
COMMENT ON FUNCTION risk_alert_internal._library_version() IS 'internal: the extension version that the loaded library goes with';

CREATE FUNCTION risk_alert_internal._ticket() RETURNS bigint
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_ticket';
COMMENT ON FUNCTION risk_alert_internal._ticket() IS
    'internal: tells a SECURITY DEFINER function of the extension, through _caller(), who calls it';

CREATE FUNCTION risk_alert_internal._caller(ticket bigint) RETURNS regrole
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_redeem_ticket';
COMMENT ON FUNCTION risk_alert_internal._caller(bigint) IS
    'internal: the role that took the ticket; a ticket is valid once';

CREATE FUNCTION risk_alert_internal._sees_values(relation oid, reader name) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_sees_values_fn';
COMMENT ON FUNCTION risk_alert_internal._sees_values(oid, name) IS
    'internal: may the role see values of a watched table, and rules about it?  0: of all of them';

CREATE FUNCTION risk_alert_internal._columns(relation regclass, list text) RETURNS name[]
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_columns';
COMMENT ON FUNCTION risk_alert_internal._columns(regclass, text) IS
    'internal: the columns that a comma-separated list names, as SQL reads identifiers';

CREATE FUNCTION risk_alert_internal._equals(type regtype) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_equality';
COMMENT ON FUNCTION risk_alert_internal._equals(regtype) IS
    'internal: SQL that compares a column of this type with $1, a text';

CREATE FUNCTION risk_alert_internal._show_invisible(name text) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_show_invisible';
COMMENT ON FUNCTION risk_alert_internal._show_invisible(text) IS
    'internal: the name with the invisible characters shown that new names must not have; NULL: it has none';

CREATE FUNCTION risk_alert_internal._sample(relation regclass, query text) RETURNS float8
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_sample';
COMMENT ON FUNCTION risk_alert_internal._sample(regclass, text) IS
    'internal: the number that a query about a table finds, run as the table''s owner; NULL: it failed';

CREATE FUNCTION risk_alert_internal._owner_denial(
        relation regclass, event_time name, columns name[], OUT reason text, OUT remedy text)
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_owner_denial';
COMMENT ON FUNCTION risk_alert_internal._owner_denial(regclass, name, name[]) IS
    'internal: what keeps the owner of a table from reading it by these columns, and what helps';

CREATE FUNCTION risk_alert_internal._check_feature(
        stream_id int, entity text, lookup text, aggregate text, filter text, within interval, search_path text,
        owner oid, source_id int, last int,
        OUT entity_columns name[], OUT lookup_columns name[], OUT function text, OUT value_text text,
        OUT filter_text text, OUT result_type regtype, OUT entity_sql text, OUT lookup_sql text)
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_feature';
COMMENT ON FUNCTION risk_alert_internal._check_feature(int, text, text, text, text, interval, text, oid, int, int) IS
    'internal: checks a feature''s definition and says how it is stored';

CREATE FUNCTION risk_alert_internal._check_condition(stream_id int, condition text, search_path text, owner oid) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_condition';
COMMENT ON FUNCTION risk_alert_internal._check_condition(int, text, text, oid) IS
    'internal: checks a rule''s condition and says how it is stored';

CREATE FUNCTION risk_alert_internal._check_value(stream_id int, expression text, search_path text, owner oid) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_value';
COMMENT ON FUNCTION risk_alert_internal._check_value(int, text, text, oid) IS
    'internal: the canonical text of an expression of any type over columns and references';

CREATE FUNCTION risk_alert_internal._check_entity(stream_id int, entity text, caller oid) RETURNS name[]
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_entity';
COMMENT ON FUNCTION risk_alert_internal._check_entity(int, text, oid) IS
    'internal: checks the entity of a stream or rule, and returns its columns; NULL for an empty list';

CREATE FUNCTION risk_alert_internal._entity_expressions(stream_id int, entity text, search_path text, author oid)
    RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_entity_expressions';
COMMENT ON FUNCTION risk_alert_internal._entity_expressions(int, text, text, oid) IS
    'internal: checks the entity of a rule, and returns it as it is stored; NULL if it has only columns';

CREATE FUNCTION risk_alert_internal._check_label(stream_id int, label text, search_path text, caller oid) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_label';
COMMENT ON FUNCTION risk_alert_internal._check_label(int, text, text, oid) IS
    'internal: checks a stream''s label and returns it as it is stored';

CREATE FUNCTION risk_alert_internal._check_option(stream_id int, expression text, search_path text, caller oid, what text)
    RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_option';
COMMENT ON FUNCTION risk_alert_internal._check_option(int, text, text, oid, text) IS
    'internal: checks the amount, a party or a state of a stream, and returns it as it is stored';

CREATE FUNCTION risk_alert_internal._check_reason(stream_id int, reason text, owner oid,
                                                  search_path text DEFAULT 'pg_catalog') RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_reason';
COMMENT ON FUNCTION risk_alert_internal._check_reason(int, text, oid, text) IS
    'internal: checks a rule''s reason template and says how it is stored';

CREATE FUNCTION risk_alert_internal._uses_feature(stream_id int, feature name, condition text, reason text, owner oid) RETURNS bool
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_uses_feature';
COMMENT ON FUNCTION risk_alert_internal._uses_feature(int, name, text, text, oid) IS
    'internal: does a rule with this condition and reason use the feature?';

CREATE FUNCTION risk_alert_internal._refresh_stream(stream_id int) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_refresh_stream';
COMMENT ON FUNCTION risk_alert_internal._refresh_stream(int) IS
    'internal: validates a changed stream, renews what it captures and depends on, and makes all processes reload it';

CREATE FUNCTION risk_alert_internal._retype_stream(stream_id int, caller regrole) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_retype_stream';
COMMENT ON FUNCTION risk_alert_internal._retype_stream(int, regrole) IS
    'internal: renews what is stored about the types of columns that have another one now';

CREATE FUNCTION risk_alert_internal._refresh_rule(stream_id int, condition text, reason text, status text, owner oid,
                                                  entity text) RETURNS void
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_refresh_rule';
COMMENT ON FUNCTION risk_alert_internal._refresh_rule(int, text, text, text, oid, text) IS
    'internal: after a change of one rule; the stream is refreshed later in the transaction';

CREATE FUNCTION risk_alert_internal._refresh_put_off(stream_id int) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_refresh_put_off';
COMMENT ON FUNCTION risk_alert_internal._refresh_put_off(int) IS 'internal: refreshes a stream if the transaction still has to';

CREATE FUNCTION risk_alert_internal._invalidate_stream(stream_id int) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_invalidate_stream';
COMMENT ON FUNCTION risk_alert_internal._invalidate_stream(int) IS
    'internal: makes all processes reload a stream, and discards the shared windows that this node owns';

CREATE FUNCTION risk_alert_internal._invalidate_rules(stream_id int) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_invalidate_rules';
COMMENT ON FUNCTION risk_alert_internal._invalidate_rules(int) IS
    'internal: makes all processes reload a stream, but keeps its windows';

CREATE FUNCTION risk_alert_internal._forget_windows(relation regclass) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_forget_windows';
COMMENT ON FUNCTION risk_alert_internal._forget_windows(regclass) IS
    'internal: has the worker read the entities of a watched table anew';

CREATE FUNCTION risk_alert_internal._config_changed() RETURNS trigger
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_config_changed';
COMMENT ON FUNCTION risk_alert_internal._config_changed() IS
    'internal: trigger function that makes all processes look at the lists again';

CREATE FUNCTION risk_alert_internal._entity_index(relation regclass, entity name[], event_time name) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_entity_index';
COMMENT ON FUNCTION risk_alert_internal._entity_index(regclass, name[], name) IS
    'internal: has the table an index that finds an entity''s latest events?';

CREATE FUNCTION risk_alert_internal._worker_status(
        OUT database name, OUT pid int, OUT state text, OUT started_at timestamptz, OUT batches bigint,
        OUT events bigint, OUT wakeups bigint, OUT last_batch_at timestamptz, OUT last_error text)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_worker_status';
COMMENT ON FUNCTION risk_alert_internal._worker_status() IS 'internal: see view stat_workers';

-- The same as the role may see it: check_setup() runs as the extension's owner.  workers: how many there are,
-- workers_missing: there was no room for more
CREATE FUNCTION risk_alert_internal._worker_status_for(
        reader name, OUT database name, OUT pid int, OUT state text, OUT started_at timestamptz,
        OUT batches bigint, OUT events bigint, OUT wakeups bigint, OUT last_batch_at timestamptz,
        OUT last_error text, OUT workers int, OUT workers_missing bool)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_worker_status';
COMMENT ON FUNCTION risk_alert_internal._worker_status_for(name) IS
    'internal: view stat_workers, as a role sees it';

CREATE FUNCTION risk_alert_internal._queued(OUT stream_id int, OUT events bigint, OUT oldest timestamptz)
    RETURNS SETOF record
    LANGUAGE c STABLE PARALLEL RESTRICTED ROWS 100 AS 'MODULE_PATHNAME', 'ra_waiting';
COMMENT ON FUNCTION risk_alert_internal._queued() IS 'internal: committed events that are not processed yet, per stream';

CREATE FUNCTION risk_alert_internal._screen_status(
        OUT stream_id int, OUT approved bigint, OUT challenged bigint, OUT review bigint, OUT denied bigint,
        OUT skipped bigint, OUT refused bigint, OUT failed bigint, OUT timed_out bigint,
        OUT unrecorded bigint, OUT time_us bigint, OUT max_time_us bigint,
        OUT last_error_at timestamptz, OUT last_error text, OUT last_error_plain text)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_screen_status';
COMMENT ON FUNCTION risk_alert_internal._screen_status() IS 'internal: see view stat_screen';

CREATE FUNCTION risk_alert_internal._cache_status(
        OUT stream_id int, OUT entity text, OUT entities bigint, OUT memory bigint, OUT hits bigint,
        OUT rebuilds bigint, OUT evictions bigint, OUT uncached bigint, OUT checked bigint,
        OUT differing bigint, OUT seen bigint)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_cache_status';
COMMENT ON FUNCTION risk_alert_internal._cache_status() IS 'internal: see view stat_features';

CREATE FUNCTION risk_alert_internal._cache_places(OUT used int, OUT places int) RETURNS record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_cache_places';
COMMENT ON FUNCTION risk_alert_internal._cache_places() IS 'internal: entities (by columns) that windows are kept for, of all databases, and how many there can be';

CREATE FUNCTION risk_alert_internal._check_snapshot(subject text, query text,
                                                    VARIADIC parameters "any") RETURNS void
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_snapshot';
COMMENT ON FUNCTION risk_alert_internal._check_snapshot(text, text, "any") IS
    'internal: fails if a query has another result now than in the snapshot of the transaction';

CREATE FUNCTION risk_alert_internal._read_csv(content bytea, encoding text, delimiter text) RETURNS SETOF text[]
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_read_csv';
COMMENT ON FUNCTION risk_alert_internal._read_csv(bytea, text, text) IS
    'internal: the fields of each row of a CSV file, as COPY reads them';
