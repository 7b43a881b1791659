-- backtest.sql: the queries that bench/backtest measures.

-- How often each rule fires, by one query: features are window functions, rules expressions
CREATE FUNCTION bench.window_query() RETURNS text LANGUAGE sql STABLE AS $$
    SELECT format('SELECT r.rule, r.fired'
                  ' FROM (SELECT %s FROM (SELECT p.*, %s FROM payments p) e) s,'
                  ' LATERAL (VALUES %s) r (rule, fired)',
        (SELECT string_agg(format('count(*) FILTER (WHERE %s) AS %I', condition, name), ', ')
           FROM bench.rule),
        (SELECT string_agg(format('%s OVER (PARTITION BY %I ORDER BY created_at'
                                  ' RANGE BETWEEN %L PRECEDING AND CURRENT ROW) AS %I',
                                  aggregate, entity, within - interval '1 microsecond', name), ', ')
           FROM bench.feature),
        (SELECT string_agg(format('(%L, %I)', name, name), ', ') FROM bench.rule))
$$;

-- Runs a query into a temporary table, and returns the events per second
CREATE FUNCTION bench.rate(result text, query text) RETURNS float8
LANGUAGE plpgsql AS $$
DECLARE
    events bigint := (SELECT count(*) FROM payments);
    began timestamptz := clock_timestamp();
BEGIN
    EXECUTE format('CREATE TEMP TABLE %I ON COMMIT DROP AS %s', result, query);
    RETURN events / extract(epoch FROM clock_timestamp() - began);
END
$$;

-- Events per second of backtest() and of the query
CREATE FUNCTION bench.time_backtest(OUT alone float8, OUT windows float8)
LANGUAGE plpgsql AS $$
DECLARE
    ours text := 'SELECT rule, fired FROM risk_alert.backtest(''payments'') WHERE rule IS NOT NULL';
    different bigint;
BEGIN
    alone := bench.rate('found', ours);
    windows := bench.rate('expected', bench.window_query());

    SELECT count(*) INTO different
      FROM found f FULL JOIN expected e USING (rule)
     WHERE f.fired IS DISTINCT FROM e.fired;
    IF different > 0 OR (SELECT sum(fired) FROM found) = 0 THEN
        RAISE 'backtest() and the query differ for % rules, or find nothing', different;
    END IF;
END
$$;

-- Events per second of rule_variants() with one threshold, and with 100 of them
CREATE FUNCTION bench.time_variants(OUT one float8, OUT hundred float8) LANGUAGE plpgsql AS $$
DECLARE
    variants text := $q$SELECT * FROM risk_alert.rule_variants('payments',
        ARRAY(SELECT 'card_sum_1d > ' || 400 + 10 * n FROM generate_series(1, %s) n))$q$;
BEGIN
    one := bench.rate('one_variant', format(variants, 1));
    hundred := bench.rate('all_variants', format(variants, 100));
    IF EXISTS (TABLE one_variant EXCEPT TABLE all_variants) THEN
        RAISE 'a condition has another result among 100 variants than alone';
    END IF;
END
$$;

-- Events per second of a first rule_variants(), including keep_features(), and of one with another threshold
CREATE FUNCTION bench.time_kept(OUT first_run float8, OUT changed float8) LANGUAGE plpgsql AS $$
DECLARE
    impact text := $q$SELECT * FROM risk_alert.rule_variants('payments', ARRAY['card_sum_1d > %s'], kept => %L)$q$;
    keeping float8 := bench.rate('kept', $q$SELECT risk_alert.keep_features('payments', 'bench')$q$);
BEGIN
    first_run := 1 / (1 / keeping + 1 / bench.rate('first_rule', format(impact, 500, 'bench')));
    changed := bench.rate('changed_rule', format(impact, 600, 'bench'));
    PERFORM bench.rate('computed', format(impact, 600, NULL)), risk_alert.drop_kept_features('payments', 'bench');
    IF EXISTS (TABLE changed_rule EXCEPT TABLE computed) THEN
        RAISE 'a condition has another result with kept features than without';
    END IF;
END
$$;
