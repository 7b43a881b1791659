--
-- The scanner tells what stored expressions and reasons use
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET search_path = risk_alert_internal, risk_alert, public;

-- claim: each kind of term is recognized, and a call has the texts of its arguments
SELECT * FROM _expression_terms(
    $$s."F(x"(ARRAY[1, 2], b => ('a,'')'::text COLLATE s."C"))
      OPERATOR(s.<=) (fx."U""sd")::numeric(9,2)$$);
SELECT arguments FROM _expression_terms('now()');
SELECT _expression_list($$a, "b,c", f(d, ','::text), (ARRAY[1, 2])[1]$$);

-- claim: strings, functions, types, collations, fields, labels and keywords are not names
SELECT _expression_names(e) FROM (VALUES
    ($$(a = 'b'' fx.c "d'::text) AND ("e' f" = "g""h"."AND") AND true$$),
    ($$fx.f(a, b => c) OPERATOR(fx.=) ((d)::fx.t COLLATE fx.c)$$),
    ($$(a).fx.b = c[1].d$$),
    ($$EXTRACT(day FROM (at AT TIME ZONE zone)) > day$$),
    ($$(a)::timestamp(3) with time zone, (b)::double precision, (c)::interval day to second$$),
    ($$XMLELEMENT(NAME a, XMLATTRIBUTES(name AS b), value)$$),
    ($$fx.a DESC NULLS LAST, fx.first$$),
    ($$day in Europe/Berlin$$), (''), (NULL)) v (e);
SELECT _mentions_reference('fx', $$fx.f('fx.a'::fx.t, "fx.a", (a).fx.b, afx.a)$$),
       _mentions_reference('F x', NULL, '"F x".a');

-- claim: for canonical texts, the scanner finds the same names as PostgreSQL's grammar
CREATE TYPE public.sc_place AS (day int, zone text);
CREATE TABLE public.sc (id int PRIMARY KEY, at timestamptz, day int, zone text, name text,
                        "time" time, "A ""b" int[], "true" bool, place sc_place, doc jsonb);
SELECT FROM watch('sc', 'at');
SELECT count(create_rule('sc', 'r' || n, e, status => 'draft')) FROM unnest(ARRAY[
    $$extract(day FROM at AT TIME ZONE zone) BETWEEN day AND 9 AND "true" IS NOT FALSE$$,
    $$(place).day IN (day, 2) OR "A ""b"[day:2] = '{}' OR name COLLATE "C" LIKE zone$$,
    $$CASE day WHEN 1 THEN "time"::time(2) with time zone END IS DISTINCT FROM NULL$$,
    $$make_interval(days => day)::interval day to second > '1 day' AND true$$,
    $$trim(BOTH zone FROM name) = substring(doc ->> 'name' FROM day FOR 2)::varchar(3)$$,
    $$position(zone IN name) > -day::float8 AND overlay(name PLACING zone FROM day) <> ''$$
    ]) WITH ORDINALITY u (e, n);
SELECT rule, _expression_names(condition),
       _expression_names(condition) = ARRAY(SELECT quote_ident(name)
                                              FROM _split_expression(condition) WHERE name <> '')
  FROM rules WHERE stream = 'sc' ORDER BY 1;

-- claim: a text that is not SQL raises no error, and its rest is one term
SELECT kind, written FROM _expression_terms($$a + 'b$$);
SELECT kind, written, arguments FROM _expression_terms('f(a, g(b.');
SELECT _expression_names('a::', 'b COLLATE', 'OPERATOR(', ')) c', 'f(d =>');

-- claim: a backslash is an ordinary character in any session
SELECT set_config('standard_conforming_strings',
                  (current_setting('server_version_num')::int >= 190000)::text, false) \gset x_
SELECT _expression_names($$(a = '\'::text) AND (b = 'c'::text)$$);
RESET standard_conforming_strings;

-- claim: the argument of in_list() is found at any depth
SELECT list, length(argument)
  FROM _list_arguments($$risk_alert.in_list('it''s'::text, $$ || repeat('f(', 1000) || $$')'$$
                       || repeat(')', 1001));
SELECT * FROM _list_arguments(
    $$"risk_alert.in_list('a'::text, b)" = 'risk_alert.in_list(''a''::text, b)'$$);

-- claim: a list is in use also if the arguments of in_list() are named
SELECT FROM create_list('sc_names');
SELECT FROM create_rule('sc', 'named', $$in_list(value => name, list => 'sc_names')$$);
SELECT * FROM list_lookups() WHERE stream = 'sc';
SELECT drop_list('sc_names');

-- claim: the sanctions lists of a match are found in each form of comparison
SELECT _named_lists(e) FROM (VALUES
    ($$(s.list = 'un'::text) AND (s.name = 'eu'::text)$$), ($$'uk'::text = "S s".list$$),
    ($$s.list = ANY (ARRAY['ofac'::text, 'eu'::text])$$), ($$s.list = ANY ('{un,uk}'::text[])$$),
    ($$s.list <> 'un'::text$$)) v (e);

-- claim: a limit's condition must be the call of over_limit() and nothing else
SELECT FROM create_feature('sc', 'n', 'day', 'count(*)', '1 day');
SELECT create_rule('sc', 'n', 'over_limit(used => n, maximum => 1, filter => true, adds => true, '
                              'complete => true) AND day > 1',
                   decision => 'deny', priority => 2147483647);

-- claim: a reason is split at its placeholders, which may contain braces in quotes
SELECT * FROM _scan_reason($${{a} {b}{"c}"} {it's} {(d || '}"'::text)} {} {e$$);

-- claim: a screen computes the features that only a reason names, also if the name is not SQL
CREATE INDEX ON sc (day, at);
SELECT count(create_feature('sc', quote_ident(f), 'day', 'count(*)', '1 day'))
  FROM unnest(ARRAY['it''s', '1st', 'a}b', 'Inner']) f;
SELECT FROM create_rule('sc', 'shown', 'day = 7', decision => 'deny',
                        reason => $${{n}} {it's} {1st} {"a}b"} {'}' || "Inner"}$$);
ALTER TABLE sc ADD decision text, ADD risk jsonb;
SELECT FROM add_screen('sc', decision_column => 'decision', result_column => 'risk');
INSERT INTO sc (id, at, day, name) VALUES (1, now(), 7, 'x') RETURNING decision, risk -> 'reasons';

-- claim: an aggregate is split into function and value, and joined again
SELECT p.*, _aggregate(p.function, p.value) = a AS is_same
  FROM unnest(ARRAY['count(*)', 'count(DISTINCT ROW(a, b))', 'sum(round(a, 2))', 'lag(round(a, 2))', 'lag(round(a, 2), 3)',
                    'hops(a1, event.b2, 4, 500)', 'mode() WITHIN GROUP (ORDER BY (a || '')''::text))',
                    'percentile_cont(0.95) WITHIN GROUP (ORDER BY a)']) a, _aggregate_parts(a) p;

-- claim: a call inside a string, or of another schema's function, is no call of ours
SELECT e, _calls(e, 'rescan_on_load')
  FROM unnest(ARRAY['a AND risk_alert.rescan_on_load()', 'a = ''risk_alert.rescan_on_load()''::text',
                    'public.rescan_on_load()']) e;

-- claim: a name is mentioned as a whole, also in a reason that is no SQL
SELECT string, name, _mentions(string, name)
  FROM (VALUES ('n_day > 1', 'n'), ('event."A b" > 1', 'A b'), ('card.limit > 1', 'card'), ('it''s {n}', 'n'),
               ('it''s {event.A b}', 'A b'), ('it''s {(n + 1)}', 'n'), ('A b', 'A b')) t (string, name);

-- claim: prose that the lexer dislikes causes neither an error nor a notice
SELECT _mentions($$n E'\uXXXX'$$, 'n'), _mentions('n ' || repeat('w', 70), 'n');

SELECT drain() AS drained \gset
SELECT unwatch('sc');
SELECT drop_list('sc_names');
DROP TABLE sc;
DROP TYPE sc_place;
