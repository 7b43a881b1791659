--
-- Our SQL functions mean the same with standard_conforming_strings = off
--
\pset format unaligned
\pset tuples_only on
CREATE TABLE bs (id int PRIMARY KEY, card int, amount int, at timestamptz);
CREATE INDEX ON bs (card, at);
SELECT set_config('standard_conforming_strings', (current_setting('server_version_num')::int >= 190000)::text, false) \gset x_
SELECT FROM risk_alert.watch('bs', 'at');
SELECT FROM risk_alert.create_feature('bs', 'today', 'card', 'sum(amount)', since => 'day in UTC');
SELECT FROM risk_alert.create_feature('bs', 'known', 'card', 'first_seen()');
SELECT FROM risk_alert.add_screen('bs');
SELECT feature, aggregate, since FROM risk_alert.features WHERE stream = 'bs' ORDER BY 1;

-- claim: none of these warns of a nonstandard use of a backslash
SELECT count(*) > 0 FROM risk_alert.check_setup();
SELECT length(risk_alert.report('bs')) > 0;
SELECT length(risk_alert.export_rules('bs')::text) > 0;
SELECT risk_alert.file_column(convert_to(E'Card;Note\n13;x', 'UTF8'), 'Card');
RESET standard_conforming_strings;

SELECT FROM risk_alert.unwatch('bs');
DROP TABLE bs;
