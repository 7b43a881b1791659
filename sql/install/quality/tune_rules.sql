-- tune_rules(): fits the thresholds of a stream's rules to its history and to a budget of alerts.
--
-- 1. Take the rules apart (thresholds.sql), and have training_data() compute their values.
-- 2. Fit the thresholds to a sample of that (src/backtest/api/tune.c), with the labels of only the earlier period.
-- 3. Backtest the old and the new conditions on the later period.
--
-- All of it runs with the caller's privileges.

CREATE TYPE risk_alert_internal._tuned_rule AS (
    rule text, old_condition text, new_condition text, old_status text, new_status text, old_per_thousand numeric,
    new_per_thousand numeric, old_recall numeric, new_recall numeric, new_precision numeric, amount_recall numeric, note text);
COMMENT ON TYPE risk_alert_internal._tuned_rule IS 'internal: a row of tune_rules()';

CREATE FUNCTION risk_alert_internal._fit_rules(query text, counts int[], is_strict bool[], originals float8[], share float8,
        OUT is_on bool[], OUT is_rare bool[], OUT thresholds float8[], OUT amount float8, OUT frauds float8,
        OUT caught float8, OUT by_frauds bool)
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_fit_rules';
COMMENT ON FUNCTION risk_alert_internal._fit_rules(text, int[], bool[], float8[], float8) IS
    'internal: the rules that are on and their thresholds, of which NULL ones stay; and the amount that the same share of events exceeds';

-- Returns the expressions that training_data() must compute to tune a rule: first the parts without a threshold, then
-- the value that each threshold is compared with.  An upper bound is fitted as a lower bound of the negated value.
-- Values are clamped, since an infinite one would drop the event.
CREATE FUNCTION risk_alert_internal._tuning_inputs(condition text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH part AS (SELECT * FROM risk_alert_internal._thresholds(condition))
    SELECT o.others || ARRAY(SELECT format('CASE WHEN %s THEN float8smaller(float8larger(%s %s, -1e30), 1e30) END', o.others,
                                           CASE WHEN p.is_upper THEN '-' END, p.value) FROM part p WHERE p.number IS NOT NULL ORDER BY p.place)
      FROM (SELECT COALESCE(string_agg('(' || p.part || ')', ' AND ' ORDER BY p.place), 'true') FROM part p WHERE p.number IS NULL) o (others)
$$;
COMMENT ON FUNCTION risk_alert_internal._tuning_inputs(text) IS 'internal: the expressions from which the thresholds of a condition are fitted';

CREATE FUNCTION risk_alert_internal._why_not_tunable(stream text, condition text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$
BEGIN
    PERFORM FROM risk_alert.training_data(stream, risk_alert_internal._tuning_inputs(condition), 'false', NULL, '1900-01-01', '1900-01-02');
    RETURN NULL;
EXCEPTION WHEN insufficient_privilege THEN
    RAISE;
WHEN syntax_error_or_access_rule_violation OR feature_not_supported OR data_exception THEN
    RETURN 'its thresholds cannot be fitted, since ' || SQLERRM;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._why_not_tunable(text, text) IS 'internal: why the values of a condition cannot be computed, or NULL';

-- Could tuning this rule change which events are denied?  It could if its points can add up to a denial, or if its
-- priority can override one.
CREATE FUNCTION risk_alert_internal._bears_on_denials(s risk_alert.streams, r risk_alert.rules) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (r.points <> 0 AND sum(GREATEST(o.points, 0)) FILTER (WHERE o.decision IS DISTINCT FROM 'deny') >= s.deny_at)
           OR (r.decision = 'review' AND NOT risk_alert_internal._calls(r.condition, 'at_least')
               AND r.priority > LEAST(min(o.priority) FILTER (WHERE o.decision = 'deny'), CASE WHEN sum(GREATEST(o.points, 0)) >= s.deny_at THEN 0 END))
      FROM risk_alert.rules o WHERE o.stream = s.stream AND o.status IN ('active', 'shadow')
$$;
COMMENT ON FUNCTION risk_alert_internal._bears_on_denials(risk_alert.streams, risk_alert.rules) IS 'internal: see _rules_to_tune()';

-- Returns the stream's rules, with a note for those that must not be tuned.  A rule from an older pack may lack the
-- marker fixed_thresholds(), so it is also recognized by its name in the present packs.
CREATE FUNCTION risk_alert_internal._rules_to_tune(s risk_alert.streams) RETURNS SETOF risk_alert_internal._tuned_rule
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT r.rule, r.condition, r.condition, r.status, r.status, NULL::numeric, NULL::numeric, NULL::numeric, NULL::numeric,
           NULL::numeric, NULL::numeric,
           'left alone: ' || CASE
               WHEN r.rule IN (SELECT l.name FROM risk_alert.limits l WHERE l.stream = s.stream) THEN 'it is a limit'
               WHEN EXISTS (SELECT FROM risk_alert.stream_references f, risk_alert_internal._expression_terms(r.condition) t
                             WHERE (f.stream, f.reference) = (s.stream, t.qualifier)
                               AND (f.table_name IN ('risk_alert.sanctioned_names', 'risk_alert.sanctions_cause')
                                    OR risk_alert_internal._calls(f.match, 'name_score', 'name_score_in_text')))
                   THEN 'it is a sanctions check'
               WHEN risk_alert_internal._calls(r.condition, 'fixed_thresholds')
                    OR r.rule IN (SELECT p.rule FROM risk_alert.pack_rules p WHERE risk_alert_internal._calls(p.condition, 'fixed_thresholds'))
                   THEN 'a law or a scheme sets its thresholds'
               WHEN risk_alert_internal._calls(r.condition, 'in_list', 'is_blocked') AND NOT EXISTS (
                        SELECT FROM risk_alert_internal._thresholds(r.condition) t WHERE t.number <> 0) THEN 'it checks a list'
               WHEN r.decision = 'deny' OR (r.decision IS NULL AND r.points >= s.deny_at) THEN 'it refuses payments'
               WHEN r.decision <> 'review' OR (r.decision IS NULL AND r.points < s.review_at) THEN 'it raises no alert by itself'
               WHEN risk_alert_internal._has_screen(s.stream) AND risk_alert_internal._bears_on_denials(s, r)
                   THEN 'its points or its priority bear on refusals; to tune it, give it the decision review and neither'
               WHEN r.tripped_at IS NOT NULL THEN 'its circuit breaker has tripped'
               WHEN r.wait > '0' THEN 'it has a wait'
               WHEN r.rollout < 100 THEN 'it is being rolled out'
               ELSE risk_alert_internal._why_not_tunable(s.stream, r.condition) END
      FROM risk_alert.rules r WHERE r.stream = s.stream AND r.status IN ('active', 'shadow') ORDER BY r.rule COLLATE "C"
$$;
COMMENT ON FUNCTION risk_alert_internal._rules_to_tune(risk_alert.streams) IS
    'internal: the active and shadow rules of a stream; those with a note are left alone';

-- Divides the latest two million events whose labels are known into periods.  The first 10 % only fill the windows.
-- The last 30 % ("later") must keep the alert budget by themselves, and their labels are held out to test the result.
CREATE FUNCTION risk_alert_internal._tuning_periods(s risk_alert.streams, from_time timestamptz, to_time timestamptz, label_delay interval,
        OUT begins timestamptz, OUT later timestamptz, OUT ends timestamptz, OUT events bigint, OUT per_day float8)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    times timestamptz[];
BEGIN
    to_time := LEAST(to_time, now() - COALESCE(label_delay, '0'));
    EXECUTE format('SELECT percentile_disc(''{0,0.1,0.7,1}''::float8[]) WITHIN GROUP (ORDER BY at), count(*) FROM ('
                   'SELECT %1$I::timestamptz FROM %2$s WHERE %1$I > ''-infinity'' AND %1$I >= $1 AND %1$I < $2 ORDER BY %1$I DESC LIMIT 2000000) t (at)',
                   s.event_time, s.table_name) INTO times, events USING COALESCE(from_time, '-infinity'), to_time;
    begins := times[CASE WHEN from_time IS NULL THEN 2 ELSE 1 END];
    later := times[3];
    ends := times[4] + interval '1 microsecond';
    IF events < 1000 OR begins >= later THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('stream "%s" has too little history to tune its rules', s.stream),
            DETAIL = format('It has %s events before %s, but needs 1,000 with different times.', events, to_time),
            HINT = 'Load earlier events into the table, or leave the rules in shadow until there are enough.';
    END IF;
    per_day := 0.3 * events / GREATEST(extract(epoch FROM ends - later) / 86400, 0.3);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._tuning_periods(risk_alert.streams, timestamptz, timestamptz, interval) IS
    'internal: the periods on which rules are fitted and tested';

-- Fits the thresholds of the conditions, and returns the new conditions.  All events but the earlier period's frauds are
-- sampled by a hash of their keys, and the budget is cut by twice the sample's standard error.  "path" is the caller's
-- search_path, under which the label and the amount are evaluated.
CREATE FUNCTION risk_alert_internal._fit_conditions(stream text, conditions text[], label text, label_delay interval, amount text,
        begins timestamptz, later timestamptz, ends timestamptz, events bigint, share float8, path text,
        OUT new_conditions text[], OUT is_rare bool[], OUT amount_condition text, OUT frauds float8, OUT recall float8, OUT by_frauds bool)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
DECLARE
    sampled CONSTANT float8 := LEAST(1, GREATEST(300000, 1000 / share) / (0.6 * events));
    parts CONSTANT jsonb := (
        SELECT jsonb_agg(p) FROM (
            SELECT c.n AS rule, t.*, CASE WHEN t.number IS NOT NULL THEN count(t.number) OVER (ORDER BY c.n, t.place) END AS position
              FROM unnest(conditions) WITH ORDINALITY c (condition, n), risk_alert_internal._thresholds(c.condition) t) p);
    given record;
    fit record;
BEGIN
    WITH part AS (SELECT * FROM jsonb_to_recordset(parts)
                      p (rule int, place int, part text, number float8, is_upper bool, is_strict bool, value text))
    SELECT ARRAY(SELECT count(p.number)::int FROM part p GROUP BY p.rule ORDER BY p.rule) AS counts,
           ARRAY(SELECT p.is_strict FROM part p WHERE p.number IS NOT NULL ORDER BY p.rule, p.place) AS is_strict,
           ARRAY(SELECT CASE WHEN p.is_upper THEN -p.number ELSE p.number END FROM part p WHERE p.number IS NOT NULL
                  ORDER BY p.rule, p.place) AS originals,
           ARRAY(SELECT unnest(risk_alert_internal._tuning_inputs(c)) FROM unnest(conditions) c) AS inputs INTO given;
    PERFORM set_config('search_path', concat_ws(', ', 'pg_catalog', NULLIF(path, '')), true);
    fit := risk_alert_internal._fit_rules(
        format('SELECT CASE WHEN f.fraud THEN 1 ELSE 1 / %1$L::float8 END, f.fraud, t.event_time >= %2$L, t.inputs '
               'FROM risk_alert.training_data(%3$L, %4$L, %5$L, %6$L, %7$L, %8$L) t, LATERAL (SELECT t.label IS TRUE AND t.event_time < %2$L) f (fraud) '
               'WHERE f.fraud OR hashtext(t.event_key) & 1048575 < %1$L::float8 * 1048576',
               sampled, later, stream, format('(%s)::float8', COALESCE(amount, 'NULL')) || given.inputs, COALESCE(label, 'false'),
               label_delay, begins, ends),
        given.counts, given.is_strict, given.originals, share * (1 - 2 * sqrt((1 - sampled) / (0.3 * events * sampled * share))));
    PERFORM set_config('search_path', 'pg_catalog, pg_temp', true);

    new_conditions := ARRAY(
        SELECT CASE WHEN NOT fit.is_on[p.rule] THEN NULL
                    WHEN count(t.threshold) = 0 THEN conditions[p.rule]
                    ELSE string_agg(CASE WHEN t.threshold IS NULL THEN p.part
                                         ELSE '(' || format(p.template, (CASE WHEN p.is_upper THEN -1 ELSE 1 END * t.threshold)::numeric) || ')' END,
                                    ' AND ' ORDER BY p.place) END
          FROM jsonb_to_recordset(parts) p (rule int, place int, part text, is_upper bool, template text, position int),
               LATERAL (SELECT fit.thresholds[p.position]) t (threshold) GROUP BY p.rule ORDER BY p.rule);
    is_rare := fit.is_rare;
    amount_condition := '(' || amount || ') > ' || fit.amount::numeric;
    frauds := fit.frauds;
    recall := fit.caught / NULLIF(fit.frauds, 0);
    by_frauds := fit.by_frauds;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fit_conditions(text, text[], text, interval, text, timestamptz, timestamptz, timestamptz, bigint, float8, text) IS
    'internal: the conditions with fitted thresholds, or NULL for those to turn off';

CREATE FUNCTION risk_alert_internal._as_fitted(r risk_alert_internal._tuned_rule, condition text, is_rare bool, by_frauds bool)
    RETURNS risk_alert_internal._tuned_rule
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF condition IS NOT NULL THEN
        r.new_condition := condition;
        r.new_status := 'active';
        r.note := (SELECT 'it now ignores small values, where it had a bound of 0' FROM risk_alert_internal._thresholds(r.old_condition) t
                    WHERE t.number = 0 AND strpos(condition, t.part) = 0 LIMIT 1);
    ELSIF is_rare THEN
        r.note := 'it fires too rarely to be judged';
    ELSE
        r.new_status := 'shadow';
        r.note := CASE WHEN by_frauds THEN 'within the budget, it adds too few frauds to those of the other rules'
                       ELSE 'it fires too often for its share of the budget' END;
    END IF;
    RETURN r;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._as_fitted(risk_alert_internal._tuned_rule, text, bool, bool) IS
    'internal: a rule with its fitted condition, which is NULL if the fit has turned it off';

CREATE FUNCTION risk_alert_internal._warn_of_tuning(total risk_alert_internal._tuned_rule, label text, by_frauds bool,
                                                    earlier_frauds float8, earlier_recall float8, later_frauds bigint, lost jsonb) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF label IS NULL THEN
        RAISE NOTICE 'the thresholds are set by percentile, since no fraud is known'
            USING HINT = 'To fit them to frauds, pass a label, as in label => ''is_fraud''.';
    ELSIF LEAST(earlier_frauds, later_frauds) < 30 OR NOT by_frauds THEN
        RAISE WARNING 'there are too few frauds to tell how good the rules are'
            USING DETAIL = format('The earlier period has %s, and the later one %s.%s', earlier_frauds, later_frauds,
                                  CASE WHEN NOT by_frauds THEN ' So the thresholds are set by percentile.' END),
                  HINT = 'Tune again when more frauds are known.';
    END IF;
    IF total.amount_recall > total.new_recall THEN
        RAISE WARNING 'a plain threshold on the amount catches more frauds than the tuned rules'
            USING DETAIL = format('On the later period, its recall is %s, and theirs %s.', total.amount_recall, total.new_recall),
                  HINT = 'Create a rule on the amount, or features that describe your frauds, and tune again.';
    END IF;
    IF by_frauds AND total.new_recall < 0.7 * earlier_recall THEN
        RAISE WARNING 'the tuned rules do much worse on the later period'
            USING DETAIL = format('Their recall falls from %s to %s.', round(earlier_recall::numeric, 3), total.new_recall),
                  HINT = 'Traffic or frauds may have changed. Pass a later from_time, and watch the rules in shadow first.';
    END IF;
    IF (lost ->> 'fired')::bigint > 0 THEN
        RAISE WARNING 'the tuned rules let % events of the later period pass that the active rules send to review', lost ->> 'fired'
            USING DETAIL = COALESCE('Of those, ' || (lost ->> 'frauds') || ' are frauds.', 'It is not known how many are frauds.'),
                  HINT = 'To keep a rule as it is, add AND risk_alert.fixed_thresholds() to its condition.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_tuning(risk_alert_internal._tuned_rule, text, bool, float8, float8, bigint, jsonb) IS
    'internal: says if the result of tune_rules() deserves doubt';

CREATE FUNCTION risk_alert_internal._apply_tuning(s risk_alert.streams, rules risk_alert_internal._tuned_rule[], from_time timestamptz,
                                                  to_time timestamptz, note text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    statements CONSTANT text := (
        SELECT string_agg(format('SELECT risk_alert.alter_rule(%L, %L, condition => %L, status => %L, unchanged_since => %s);', s.stream, r.rule,
                                 NULLIF(r.new_condition, r.old_condition), NULLIF(r.new_status, r.old_status), s.version), E'\n')
          FROM unnest(rules) r WHERE (r.new_condition, r.new_status) <> (r.old_condition, r.old_status));
    proposal bigint;
BEGIN
    IF statements IS NULL THEN
        RETURN;
    ELSIF pg_has_role('risk_alert_admin', 'USAGE')
          AND (NOT risk_alert_internal._approval_required() OR (SELECT r.rolsuper FROM pg_roles r WHERE r.rolname = current_user)) THEN
        EXECUTE statements;
    ELSE
        proposal := risk_alert.propose_changes(s.stream, statements, note, from_time, to_time);
        RAISE NOTICE 'the changes take effect once an administrator approves proposal %', proposal
            USING HINT = format('SELECT * FROM risk_alert.proposal_diff(%s)', proposal);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._apply_tuning(risk_alert.streams, risk_alert_internal._tuned_rule[], timestamptz, timestamptz, text) IS
    'internal: changes the rules, or proposes that';

CREATE FUNCTION risk_alert_internal._tune_rules(stream_name text, per_thousand float8, apply bool, per_day float8, label text,
                                                label_delay interval, amount text, from_time timestamptz, to_time timestamptz, path text)
    RETURNS TABLE (result risk_alert_internal._tuned_rule, thousands_a_day numeric)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    s CONSTANT risk_alert.streams := (SELECT v FROM risk_alert.streams v WHERE v.stream = stream_name);
    rules risk_alert_internal._tuned_rule[] := ARRAY(SELECT r FROM risk_alert_internal._rules_to_tune(s) r);
    tuned CONSTANT int[] := ARRAY(SELECT i FROM generate_subscripts(rules, 1) i WHERE (rules[i]).note IS NULL);
    total risk_alert_internal._tuned_rule;
    period record;
    fit record;
    lost text;          -- the condition for events that would no longer alert
    measured jsonb;     -- by condition, what rule_variants() finds on the later period
BEGIN
    PERFORM risk_alert_internal._not_null('stream,per_thousand,apply', stream_name, per_thousand::text, apply::text);
    IF s.stream IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('stream "%s" does not exist', stream_name), HINT = 'SELECT stream FROM risk_alert.streams';
    ELSIF cardinality(tuned) NOT BETWEEN 1 AND 90 THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('stream "%s" has %s rules to tune, but there must be 1 to 90', s.stream, cardinality(tuned)),
            DETAIL = COALESCE((SELECT string_agg(r.rule || ' is ' || r.note, E'\n') FROM unnest(rules[:10]) r WHERE tuned = '{}'),
                              'These are the active and shadow rules that ask for a review by themselves.'),
            HINT = CASE WHEN tuned = '{}' THEN 'SELECT * FROM risk_alert.packs -- and call install_pack()' ELSE 'Make some rules drafts meanwhile.' END;
    END IF;
    label := COALESCE(label, s.label, (SELECT 'risk_alert.confirmed()' FROM risk_alert_internal._judged_events(s.stream, '-infinity', 'infinity', NULL) j
                                        WHERE j.state = 'fraud' LIMIT 1));
    label_delay := COALESCE(label_delay, s.label_delay);
    amount := COALESCE(amount, s.amount_sql, quote_ident(s.amount), (
        SELECT 'amount' FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
         WHERE (a.attrelid, a.attname, t.typcategory) = (s.table_name::regclass, 'amount', 'N') AND t.typname <> 'money'));
    period := risk_alert_internal._tuning_periods(s, from_time, to_time, CASE WHEN label IS NOT NULL THEN label_delay END);
    per_thousand := COALESCE(1000 * per_day / period.per_day, per_thousand);
    IF NOT (per_thousand > 0 AND per_thousand <= 500) THEN
        RAISE invalid_parameter_value USING MESSAGE = 'the budget must be above 0, and at most 500 alerts for 1,000 events',
            DETAIL = format('The stream has about %s events a day.', round(period.per_day));
    END IF;
    RAISE NOTICE 'fitting on the events from % to %, and testing on those until %', period.begins, period.later, period.ends;
    fit := risk_alert_internal._fit_conditions(s.stream, ARRAY(SELECT (rules[i]).old_condition FROM unnest(tuned) i), label, label_delay,
                                               amount, period.begins, period.later, period.ends, period.events, per_thousand / 1000, path);
    FOR n IN 1 .. cardinality(tuned) LOOP
        rules[tuned[n]] := risk_alert_internal._as_fitted(rules[tuned[n]], fit.new_conditions[n], fit.is_rare[n], fit.by_frauds);
    END LOOP;

    -- Compare with the active rules, or if none is active with the shadow rules, which the user would otherwise
    -- activate
    SELECT COALESCE(string_agg('(' || (rules[i]).old_condition || ')', ' OR ') FILTER (WHERE (rules[i]).old_status = 'active'),
                    string_agg('(' || (rules[i]).old_condition || ')', ' OR ')),
           COALESCE(string_agg('(' || (rules[i]).new_condition || ')', ' OR ') FILTER (WHERE (rules[i]).new_status = 'active'), 'false')
      INTO total.old_condition, total.new_condition FROM unnest(tuned) i;
    lost := (SELECT format('(%s) AND (%s) IS NOT TRUE', total.old_condition, total.new_condition) FROM unnest(tuned) i
              WHERE (rules[i]).old_status = 'active' LIMIT 1);
    PERFORM set_config('search_path', concat_ws(', ', 'pg_catalog', NULLIF(path, '')), true);
    SELECT jsonb_object_agg(v.condition, jsonb_build_object(
               'fired', v.fired, 'per_thousand', round(1000.0 * v.fired / NULLIF(v.events, 0), 2), 'recall', round(v.recall::numeric, 3),
               'precision', round(v.precision::numeric, 3), 'frauds', v.true_positives)) INTO measured
      FROM risk_alert.rule_variants(s.stream, ARRAY(
               SELECT DISTINCT c FROM unnest(tuned) i, unnest(ARRAY[(rules[i]).old_condition, (rules[i]).new_condition, total.old_condition,
                                                                    total.new_condition, fit.amount_condition, lost, 'true']) c WHERE c IS NOT NULL),
               period.later, period.ends, label, label_delay, new_columns => false) v;
    PERFORM set_config('search_path', 'pg_catalog, pg_temp', true);

    -- Keep the old rules if they catch more frauds within the budget.  That happens if the frauds are so recent
    -- that the fit has seen few of them.
    IF lost IS NOT NULL AND (measured #> ARRAY[total.old_condition, 'recall']) > (measured #> ARRAY[total.new_condition, 'recall'])
       AND (measured #>> ARRAY[total.old_condition, 'per_thousand'])::float8 <= per_thousand THEN
        RAISE NOTICE 'the active rules stay as they are, since they catch more frauds on the later period within the budget';
        rules := ARRAY(SELECT jsonb_populate_record(r, jsonb_build_object('new_condition', r.old_condition, 'new_status', r.old_status,
                                                                          'note', CASE WHEN r.note ^@ 'left alone' THEN r.note END)) FROM unnest(rules) r);
        total.new_condition := total.old_condition;
        lost := NULL;
    END IF;
    rules := ARRAY(
        SELECT jsonb_populate_record(r, CASE WHEN r.note ^@ 'left alone' THEN '{}' ELSE jsonb_build_object(
                   'old_per_thousand', o.m -> 'per_thousand', 'old_recall', o.m -> 'recall', 'new_per_thousand', n.m -> 'per_thousand',
                   'new_recall', n.m -> 'recall', 'new_precision', n.m -> 'precision') END)
          FROM unnest(total || rules) r, LATERAL (SELECT measured -> r.old_condition) o (m),
               LATERAL (SELECT measured -> r.new_condition WHERE r.new_status IS DISTINCT FROM 'shadow' UNION ALL SELECT NULL LIMIT 1) n (m));
    total := rules[1];
    total.old_condition := NULL;
    total.new_condition := NULL;
    total.amount_recall := measured #>> ARRAY[fit.amount_condition, 'recall'];
    total.note := concat('all tuned rules together', format('; %s fires for ', fit.amount_condition)
                         || (measured #>> ARRAY[fit.amount_condition, 'per_thousand']) || ' of 1,000');
    PERFORM risk_alert_internal._warn_of_tuning(total, label, fit.by_frauds, fit.frauds, fit.recall,
                                                (measured #>> '{true,frauds}')::bigint, CASE WHEN label IS NULL THEN (measured -> lost) - 'frauds' ELSE measured -> lost END);
    IF EXISTS (SELECT FROM unnest(rules) t JOIN risk_alert.rules r USING (rule)
                WHERE r.stream = s.stream AND (t.new_condition, t.new_status) <> (t.old_condition, t.old_status)
                  AND risk_alert_internal._bears_on_denials(s, r)) THEN
        RAISE WARNING 'tuning also changes which events get the decision deny'
            USING DETAIL = 'The points of tuned rules can add up to it, or their priority can override it.';
    END IF;
    PERFORM risk_alert_internal._apply_tuning(s, rules[2:], period.later, period.ends, concat(
                format('tune_rules(): %s alerts in 1,000 instead of %s', total.new_per_thousand, total.old_per_thousand),
                ', and a recall of ' || total.new_recall || ' instead of ' || total.old_recall)) WHERE apply;
    RETURN QUERY SELECT r, period.per_day::numeric / 1000 FROM unnest(total || rules[2:]) r;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._tune_rules(text, float8, bool, float8, text, interval, text, timestamptz, timestamptz, text) IS
    'internal: see tune_rules()';

CREATE FUNCTION risk_alert.tune_rules(stream text, per_thousand double precision DEFAULT 10, apply bool DEFAULT false,
                                      per_day double precision DEFAULT NULL, label text DEFAULT NULL, label_delay interval DEFAULT NULL,
                                      amount text DEFAULT NULL, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (rule text, old_condition text, new_condition text, old_status text, new_status text, old_per_thousand numeric,
                   new_per_thousand numeric, old_recall numeric, new_recall numeric, new_precision numeric, amount_recall numeric, note text,
                   old_per_day numeric, new_per_day numeric)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 20
BEGIN ATOMIC
    SELECT (t.result).*, pg_catalog.round((t.result).old_per_thousand * t.thousands_a_day, 1),
           pg_catalog.round((t.result).new_per_thousand * t.thousands_a_day, 1)
      FROM risk_alert_internal._tune_rules(stream, per_thousand, apply, per_day, label, label_delay, amount, from_time, to_time,
                                           pg_catalog.current_setting('search_path')) t;
END;
COMMENT ON FUNCTION risk_alert.tune_rules(text, double precision, bool, double precision, text, interval, text, timestamptz, timestamptz) IS
    'fits the thresholds of a stream''s active and shadow rules to its history, so that together they fire for at '
    'most `per_thousand` of 1,000 events, or for `per_day` events. It returns a row for each rule; the one whose '
    '`rule` is NULL covers all tuned rules. Only `apply` changes anything. See doc/tuning.md';
REVOKE ALL ON FUNCTION risk_alert.tune_rules(text, double precision, bool, double precision, text, interval, text, timestamptz, timestamptz) FROM PUBLIC;
