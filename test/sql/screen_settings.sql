---
--- The settings of the session that pays make no difference to what rules mean
---
SET timezone = 'UTC';
CREATE TABLE ss_pay (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, at timestamptz DEFAULT '2026-01-01 23:30Z', day date DEFAULT '2026-01-02',
    share float8 DEFAULT 0.1, pause interval DEFAULT '1 day 02:00', card int DEFAULT 1, score int,
    opened timestamptz DEFAULT '2026-02-28 20:00Z', closed timestamptz DEFAULT '2026-03-31 20:00Z', word text DEFAULT 'word');
SELECT risk_alert.watch('ss_pay', event_time => 'at');
SELECT risk_alert.create_rule('ss_pay', 'tried', 'true', points => 100);
CREATE TRIGGER screen BEFORE INSERT ON ss_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('score', '', 'on_deny=mark');

CREATE FUNCTION ss_far(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN abs($1) = 1; END';
CREATE SCHEMA ss_other;
CREATE FUNCTION ss_other.abs(int) RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 77';

-- claim: each of these is true, whatever the session has set; else the score would be 0
CREATE FUNCTION ss_try(tried text) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    result int;
BEGIN
    PERFORM risk_alert.alter_rule('ss_pay', 'tried', condition => tried);
    PERFORM set_config('timezone', 'Asia/Tokyo', true), set_config('datestyle', 'German', true), set_config('intervalstyle', 'iso_8601', true),
        set_config('extra_float_digits', '-14', true), set_config('quote_all_identifiers', 'on', true), set_config('search_path', 'ss_other, pg_catalog, public', true);
    INSERT INTO ss_pay DEFAULT VALUES RETURNING score INTO result;
    PERFORM set_config('timezone', 'UTC', true), set_config('datestyle', 'ISO, MDY', true), set_config('intervalstyle', 'postgres', true),
        set_config('extra_float_digits', '1', true), set_config('quote_all_identifiers', 'off', true), set_config('search_path', 'public', true);
    RETURN result;
END
$$;
SELECT tried, ss_try(tried) FROM unnest(ARRAY[
    'card = 1',
    'extract(hour FROM at) = 23',
    'at < day',
    'at::date = ''2026-01-01''',
    'at::text LIKE ''2026-01-01%''',
    'share::text = ''0.1''',
    'pause::text = ''1 day 02:00:00''',
    'date_trunc(''day'', at) = ''2026-01-01 00:00Z''',
    'CASE WHEN card = 1 THEN extract(hour FROM at) = 23 END',
    'age(closed, opened) = ''1 mon 3 days''',
    'quote_ident(word) = word',
    'ss_far(card)']) AS tried;

DROP SCHEMA ss_other CASCADE;
SELECT risk_alert.unwatch('ss_pay');
DROP TABLE ss_pay;
DROP FUNCTION ss_try, ss_far;

-- claim: nor do ours to the session, if a window can't be read: here somebody has locked a partition
CREATE TABLE ss_parts (id int, region text, card int, at timestamptz DEFAULT now(), score int, PRIMARY KEY (id, region)) PARTITION BY LIST (region);
CREATE TABLE ss_here PARTITION OF ss_parts FOR VALUES IN ('here');
CREATE TABLE ss_there PARTITION OF ss_parts FOR VALUES IN ('there');
INSERT INTO ss_parts VALUES (1, 'here', 1), (2, 'there', 1);
SELECT risk_alert.watch('ss_parts', event_time => 'at');
SELECT risk_alert.create_feature('ss_parts', 'n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('ss_parts', 'many', 'n > 2', points => 100);
SELECT risk_alert.add_screen('ss_parts', 'score', on_failure => 'open');
BEGIN;
LOCK TABLE ss_there;
PREPARE TRANSACTION 'ss_lock';
SET timezone = 'Asia/Tokyo';
SET lock_timeout = '10ms';
BEGIN;
INSERT INTO ss_parts VALUES (3, 'here', 1) RETURNING score;
SELECT current_setting('search_path') AS search_path, current_setting('timezone') AS timezone;
COMMIT;
ROLLBACK PREPARED 'ss_lock';
RESET lock_timeout;
RESET timezone;
SELECT risk_alert.unwatch('ss_parts');
DROP TABLE ss_parts;
