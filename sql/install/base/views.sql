-- What users read.  A view runs with the rights of its owner, so the grants on
-- the views (base/rights.sql) say who reads what.
--
-- Those who monitor the server read statistics, which must not tell them values of a watched table,
-- nor conditions and thresholds.  Where a column could, _sees_values() decides what it shows.

-- The tables that receive rows from a subscription, directly or as part of a partitioned table
CREATE VIEW risk_alert_internal._subscribed AS
    WITH RECURSIVE below (relid, state) AS (
        SELECT b.srrelid, b.srsubstate FROM pg_catalog.pg_subscription_rel b
        UNION ALL
        SELECT c.oid, t.state
          FROM below t JOIN pg_catalog.pg_inherits i ON i.inhparent = t.relid
          JOIN pg_catalog.pg_class c ON c.oid = i.inhrelid AND c.relispartition)
    SELECT COALESCE(a.relid, t.relid::regclass) AS relation,
           pg_catalog.bool_or(t.state IN ('i', 'd')) AS copying
      FROM below t LEFT JOIN LATERAL pg_catalog.pg_partition_ancestors(t.relid) a ON true
     GROUP BY 1;
COMMENT ON VIEW risk_alert_internal._subscribed IS 'internal: tables that subscriptions write to';

-- What is wrong with the capture of each table, or NULL.  A trigger on all of INSERT, UPDATE and DELETE
-- has 4, 8 and 16 in its type.
CREATE VIEW risk_alert_internal._captures AS
    SELECT c.oid::regclass AS relation,
           CASE
               WHEN t.firing & 28 = 28 THEN NULL
               WHEN t.any_trigger & 28 = 28 THEN 'trigger disabled'
               WHEN t.any_trigger IS NULL THEN 'no trigger'
               ELSE 'trigger incomplete' END AS problem
      FROM pg_catalog.pg_class c
      LEFT JOIN (SELECT g.tgrelid,
                        pg_catalog.bit_or(g.tgtype::int) FILTER (
                            WHERE (g.tgenabled IN ('O', 'A')
                                   OR g.tgenabled = 'R' AND g.tgrelid IN (
                                       SELECT b.relation FROM risk_alert_internal._subscribed b))
                              AND g.tgqual IS NULL
                              AND pg_catalog.cardinality(g.tgattr::int2[]) = 0) AS firing,
                        pg_catalog.bit_or(g.tgtype::int) FILTER (
                            WHERE g.tgqual IS NULL AND pg_catalog.cardinality(g.tgattr::int2[]) = 0) AS any_trigger
                   FROM pg_catalog.pg_trigger g
                  WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure
                    AND g.tgtype & 1 = 1 AND g.tgtype & 66 = 0
                  GROUP BY g.tgrelid) t ON t.tgrelid = c.oid;
COMMENT ON VIEW risk_alert_internal._captures IS 'internal: why rows of a table are not captured, or NULL';

-- Configuration

-- src/features/define/currency.c chooses the same column.
CREATE FUNCTION risk_alert_internal._currency_of(relation regclass) RETURNS name
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT a.attname FROM pg_attribute a
             WHERE a.attrelid = $1 AND a.attnum > 0 AND NOT a.attisdropped AND COALESCE(
                       a.attname = (SELECT o.currency FROM risk_alert.stream s JOIN risk_alert.stream_option o USING (stream_id) WHERE s.relation = $1),
                       a.attname ~* 'currency|^(ccy|asset)(_id|_code)?$' AND a.atttypid <> ALL ('{numeric,float8,float4}'::regtype[]::oid[]))
             ORDER BY octet_length(a.attname), a.attnum LIMIT 1);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._currency_of(regclass) IS 'internal: the column of a table that holds the currency, or NULL';

CREATE FUNCTION risk_alert_internal._currencies() RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(jsonb_object_agg(s.name, c.sql), '{}')
      FROM risk_alert.stream s JOIN risk_alert.stream_option o USING (stream_id),
           risk_alert_internal._currency_sql(s, o) c (sql)
     WHERE num_nonnulls(o.amount, o.amount_sql) > 0 AND c.sql IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._currencies() IS
    'internal: the streams whose amounts must not be added up, each with the column that has its currency';

-- Returns an alert's amount, or NULL if its events may have different currencies.  They cannot if the currency is a
-- part of the alert's entity.  Pass _currencies() as a subquery, so that it runs at most once.
CREATE FUNCTION risk_alert_internal._alert_amount(amount numeric, events bigint, stream text, entity text, currencies jsonb)
    RETURNS numeric
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN amount IS NULL OR events = 1
                  OR (pg_catalog.strpos(', ' || COALESCE(entity, ''), ', ' || (currencies ->> stream) || '=') > 0) IS NOT FALSE
                THEN amount END;
COMMENT ON FUNCTION risk_alert_internal._alert_amount(numeric, bigint, text, text, jsonb) IS
    'internal: the amount of an alert, unless it would mix currencies';

CREATE VIEW risk_alert.streams AS
    SELECT s.name AS stream,
           COALESCE(risk_alert_internal._qualified(s.relation), s.relation::oid::text) AS table_name,
           s.key,
           s.event_time,
           CASE WHEN reader.sees THEN s.review_at END AS review_at,
           CASE WHEN reader.sees THEN s.deny_at END AS deny_at,
           s.suppress,
           s.version,
           s.epoch,
           s.epoch_version <> s.version AS modified,
           (SELECT pg_catalog.count(*) FROM risk_alert.feature f WHERE f.stream_id = s.stream_id) AS features,
           (SELECT pg_catalog.count(*) FROM risk_alert.rule r WHERE r.stream_id = s.stream_id) AS rules,
           pg_catalog.pg_get_userbyid(s.owner) AS owner,
           s.created_at,
           (SELECT a.share FROM risk_alert.audit_sample a WHERE a.stream_id = s.stream_id) AS audit_share,
           (SELECT r.columns FROM risk_alert.rescore r WHERE r.stream_id = s.stream_id) AS rescore,
           CASE risk_alert_internal._citus_kind(s.relation) WHEN 'distributed' THEN 'cluster'
                ELSE COALESCE(c.scope, 'node') END AS scope,
           risk_alert_internal._distribution_column(s.relation) AS distributed_by,
           c.owners::text[],
           o.entity,
           o.amount,
           CASE WHEN reader.sees THEN o.label END AS label,
           o.label_delay,
           o.review_within,
           o.on_review_timeout,
           o.set_later,
           o.late_in_packs,
           o.payload,
           CASE WHEN reader.sees THEN o.amount_sql END AS amount_sql,
           risk_alert_internal._parties(o.parties, o.party_kinds) AS parties,
           CASE WHEN reader.sees THEN o.draft END AS draft,
           CASE WHEN reader.sees THEN o.paid END AS paid,
           CASE WHEN reader.sees THEN o.void END AS void,
           CASE WHEN reader.sees THEN o.forced END AS forced,
           risk_alert_internal._currency_of(s.relation) AS currency,
           o.reads_decision IS TRUE AS reads_decision,
           o.currency_code
      FROM risk_alert.stream s
      LEFT JOIN risk_alert.stream_option o ON o.stream_id = s.stream_id
      LEFT JOIN risk_alert.cluster_stream c ON c.stream_id = s.stream_id
     CROSS JOIN LATERAL (
            SELECT risk_alert_internal._sees_values(s.relation, current_user)) reader (sees);
COMMENT ON VIEW risk_alert.streams IS 'the watched tables, one row per stream';
COMMENT ON COLUMN risk_alert.streams.table_name IS 'the watched table';
COMMENT ON COLUMN risk_alert.streams.features IS 'number of features';
COMMENT ON COLUMN risk_alert.streams.rules IS 'number of rules';
COMMENT ON COLUMN risk_alert.streams.owner IS 'role that called watch()';
COMMENT ON COLUMN risk_alert.streams.created_at IS 'when the stream was created';
COMMENT ON COLUMN risk_alert.streams.stream IS 'name of the stream, as passed to functions';
COMMENT ON COLUMN risk_alert.streams.key IS 'columns that identify a row';
COMMENT ON COLUMN risk_alert.streams.event_time IS 'column that holds the event time';
COMMENT ON COLUMN risk_alert.streams.review_at IS
    'lowest score with the decision review, which raises an alert; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.streams.deny_at IS 'lowest score with the decision deny; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.streams.suppress IS
    'deduplication period: within it, further events of the same entity and lead rule join the open alert';
COMMENT ON COLUMN risk_alert.streams.version IS 'latest version of the rule set, see rule_set_history';
COMMENT ON COLUMN risk_alert.streams.epoch IS
    'latest publication to the cluster, see publish_cluster(); NULL if there was none';
COMMENT ON COLUMN risk_alert.streams.audit_share IS
    'share of approved events that is sent to review as an audit sample; NULL if none is';
COMMENT ON COLUMN risk_alert.streams.modified IS
    'true if the rule set was changed on this node after its latest publication';
COMMENT ON COLUMN risk_alert.streams.rescore IS 'columns whose UPDATE has a row scored again; NULL for those that active rules read';
COMMENT ON COLUMN risk_alert.streams.scope IS 'node, or cluster if features count the rows of all nodes';
COMMENT ON COLUMN risk_alert.streams.distributed_by IS 'column that decides which node has a row';
COMMENT ON COLUMN risk_alert.streams.owners IS 'nodes that keep the windows of shared entities; NULL for all';
COMMENT ON COLUMN risk_alert.streams.entity IS 'columns that an alert is about if its lead rule has no entity';
COMMENT ON COLUMN risk_alert.streams.amount IS 'column with the money that an event is about';
COMMENT ON COLUMN risk_alert.streams.amount_sql IS 'the amount, if it is an expression; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.streams.parties IS 'the columns that say who takes part in a payment, each with its kind';
COMMENT ON COLUMN risk_alert.streams.draft IS 'condition that is true for a draft, see set_lifecycle(); NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.streams.paid IS 'likewise for a payment whose money leaves or has left';
COMMENT ON COLUMN risk_alert.streams.void IS 'likewise for a payment that will not be made';
COMMENT ON COLUMN risk_alert.streams.currency IS 'the column with the currency, as declared or recognized by its name; or NULL';
COMMENT ON COLUMN risk_alert.streams.currency_code IS 'the currency of all amounts, if one was declared';
COMMENT ON COLUMN risk_alert.streams.forced IS 'likewise for a row that reports what has happened already';
COMMENT ON COLUMN risk_alert.streams.label IS
    'condition that is true for a fraud, which backtests and reports use by default; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.streams.label_delay IS 'how long after an event its label is known';
COMMENT ON COLUMN risk_alert.streams.review_within IS 'how long a payment waits for a verdict; NULL if none does';
COMMENT ON COLUMN risk_alert.streams.on_review_timeout IS 'what becomes of it then: approve or deny';
COMMENT ON COLUMN risk_alert.streams.reads_decision IS 'whether the application reads the decisions and acts on them itself';
COMMENT ON COLUMN risk_alert.streams.set_later IS
    'columns that get their values after a row was scored; a backtest hides them from the row itself';
COMMENT ON COLUMN risk_alert.streams.late_in_packs IS
    'columns that an installed pack expects to be set later; a backtest hides them from rows that were updated';
COMMENT ON COLUMN risk_alert.streams.payload IS 'column that takes the whole of an event in JSON; NULL if its fields name columns';

CREATE VIEW risk_alert.features AS
    SELECT s.name AS stream,
           f.name AS feature,
           f.entity,
           f.lookup,
           risk_alert_internal._aggregate(f.function, f.value) AS aggregate,
           CASE WHEN f.function <> 'first_seen' AND (f.since LIKE 'ever in %') IS NOT TRUE THEN f.within END AS within,
           f.filter,
           f.include_current,
           f.result_type,
           pg_catalog.pg_get_userbyid(f.owner) AS owner,
           f.created_at,
           f.counts,
           f.since,
           f.delay,
           (SELECT t.name FROM risk_alert.stream t WHERE t.stream_id = f.source_id) AS source,
           f.last,
           f.entity_sql,
           f.lookup_sql
      FROM risk_alert.feature f JOIN risk_alert.stream s USING (stream_id);
COMMENT ON VIEW risk_alert.features IS 'the features of all streams';
COMMENT ON COLUMN risk_alert.features.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.features.feature IS 'name of the feature, as used in conditions';
COMMENT ON COLUMN risk_alert.features.aggregate IS 'aggregate that is computed over the events in the window';
COMMENT ON COLUMN risk_alert.features.result_type IS 'type of the feature''s value';
COMMENT ON COLUMN risk_alert.features.created_at IS 'when the feature was created';
COMMENT ON COLUMN risk_alert.features.entity IS
    'columns that identify the entity; each distinct value has its own window';
COMMENT ON COLUMN risk_alert.features.lookup IS
    'columns of the current event that select the window; usually the same as entity';
COMMENT ON COLUMN risk_alert.features.within IS 'length of the sliding window';
COMMENT ON COLUMN risk_alert.features.filter IS 'condition that an event must meet to count; NULL if all count';
COMMENT ON COLUMN risk_alert.features.include_current IS 'true if the event being scored counts in its own window';
COMMENT ON COLUMN risk_alert.features.counts IS
    'which rows count: stored (those in the table), refused (those refused by screening) or all';
COMMENT ON COLUMN risk_alert.features.since IS
    'start of the window: a calendar period in a time zone, or a condition, after whose latest matching event the '
    'window starts; NULL if only within applies';
COMMENT ON COLUMN risk_alert.features.delay IS
    'how long before the event the window ends; NULL if it ends at the event';
COMMENT ON COLUMN risk_alert.features.owner IS
    'role whose privileges are used to evaluate the aggregate and the filter';
COMMENT ON COLUMN risk_alert.features.source IS 'stream whose rows it aggregates; NULL for its own stream';
COMMENT ON COLUMN risk_alert.features.last IS 'number of latest events that count; NULL if all do';
COMMENT ON COLUMN risk_alert.features.entity_sql IS 'expressions of a computed entity; `entity` then has their labels in alerts';
COMMENT ON COLUMN risk_alert.features.lookup_sql IS 'expressions of a computed lookup';

CREATE VIEW risk_alert.rules AS
    SELECT s.name AS stream,
           r.name AS rule,
           r.condition,
           r.points,
           r.severity,
           r.reason,
           r.status,
           r.suspended_at,
           pg_catalog.pg_get_userbyid(r.owner) AS owner,
           r.created_at,
           r.breaker,
           r.tripped_at,
           r.rollout,
           r.decision,
           r.priority,
           r.wait,
           r.entity,
           r.former_condition,
           r.former_points,
           r.entity_sql,
           COALESCE(r.alert_on_refusal, r.kind IS DISTINCT FROM 'limit') AS alert_on_refusal,
           r.kind,
           COALESCE(r.approvals, 1) AS approvals
      FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id);
COMMENT ON VIEW risk_alert.rules IS 'the rules of all streams';
COMMENT ON COLUMN risk_alert.rules.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.rules.rule IS 'name of the rule';
COMMENT ON COLUMN risk_alert.rules.condition IS 'boolean expression; the rule fires if it is true';
COMMENT ON COLUMN risk_alert.rules.severity IS 'low, medium, high or critical';
COMMENT ON COLUMN risk_alert.rules.created_at IS 'when the rule was created';
COMMENT ON COLUMN risk_alert.rules.points IS 'points that the rule adds to the score when it is active and fires';
COMMENT ON COLUMN risk_alert.rules.reason IS 'template of the text that alerts show';
COMMENT ON COLUMN risk_alert.rules.status IS
    'draft (not evaluated), shadow (evaluated and counted, but without effect), active or retired';
COMMENT ON COLUMN risk_alert.rules.suspended_at IS 'when the rule was suspended after repeated errors, see stat_rules';
COMMENT ON COLUMN risk_alert.rules.breaker IS
    'circuit breaker: the rule becomes shadow when it fires for this multiple of its usual share of events; NULL if '
    'it has none';
COMMENT ON COLUMN risk_alert.rules.tripped_at IS
    'when the circuit breaker made the rule shadow; NULL if it has not tripped';
COMMENT ON COLUMN risk_alert.rules.rollout IS
    'percentage of entities for which the rule counts; the others keep former_condition if there is one, and '
    'otherwise it is a shadow rule for them';
COMMENT ON COLUMN risk_alert.rules.owner IS
    'role whose privileges are used to evaluate the condition: the last one to write it';
COMMENT ON COLUMN risk_alert.rules.decision IS 'what the rule decides when it fires; NULL if it only has points';
COMMENT ON COLUMN risk_alert.rules.priority IS 'priority of its decision; the highest wins';
COMMENT ON COLUMN risk_alert.rules.alert_on_refusal IS 'whether a refused row for which it fires raises an alert';
COMMENT ON COLUMN risk_alert.rules.approvals IS 'how many different analysts must approve a payment that it holds for review: 1 or 2';
COMMENT ON COLUMN risk_alert.rules.wait IS 'how long after the event it is evaluated; NULL if at once';
COMMENT ON COLUMN risk_alert.rules.entity IS
    'columns that its alerts are about; NULL if they are those of `entity_sql`, its first feature, or else the stream''s';
COMMENT ON COLUMN risk_alert.rules.entity_sql IS 'what its alerts are about, if that has expressions; otherwise NULL';
COMMENT ON COLUMN risk_alert.rules.former_condition IS
    'while a change is rolled out, the condition that the entities outside the rollout keep; otherwise NULL';
COMMENT ON COLUMN risk_alert.rules.former_points IS 'points of the former condition';
COMMENT ON COLUMN risk_alert.rules.kind IS
    '`limit` for the rule of a limit, `certain hit` for one that fires only for certain sanctions hits, otherwise NULL';

CREATE VIEW risk_alert.lists AS
    SELECT l.name AS list,
           c.entries,
           c.expired,
           c.last_added_at,
           NULLIF(p.epoch, 0) AS epoch,
           CASE WHEN p.epoch > 0 THEN l.modified END AS modified,
           pg_catalog.pg_get_userbyid(l.owner) AS owner,
           l.created_at
      FROM risk_alert.list l
      LEFT JOIN risk_alert.list_epoch p ON p.name = l.name
      -- the planner removes this join from a query that uses none of its columns
      LEFT JOIN LATERAL (
            SELECT pg_catalog.count(*) AS entries,
                   pg_catalog.count(*) FILTER (WHERE e.expires <= pg_catalog.now()) AS expired,
                   pg_catalog.max(e.added_at) AS last_added_at
              FROM risk_alert.list_entry e WHERE e.list_id = l.list_id) c ON true;
COMMENT ON VIEW risk_alert.lists IS 'the lists that conditions can search with in_list()';
COMMENT ON COLUMN risk_alert.lists.list IS 'name of the list';
COMMENT ON COLUMN risk_alert.lists.last_added_at IS 'when a value was last added';
COMMENT ON COLUMN risk_alert.lists.owner IS 'role that created the list';
COMMENT ON COLUMN risk_alert.lists.created_at IS 'when the list was created';
COMMENT ON COLUMN risk_alert.lists.entries IS 'number of values';
COMMENT ON COLUMN risk_alert.lists.expired IS 'number of values that have expired and no longer match';
COMMENT ON COLUMN risk_alert.lists.epoch IS 'number of cluster-wide changes of the list; NULL if there was none';
COMMENT ON COLUMN risk_alert.lists.modified IS 'true if a cluster-wide list was also changed on this node alone';

CREATE VIEW risk_alert.list_entries AS
    SELECT l.name AS list, e.value, e.expires, e.note, e.added_by, e.added_at
      FROM risk_alert.list_entry e JOIN risk_alert.list l USING (list_id);
COMMENT ON VIEW risk_alert.list_entries IS
    'the values of all lists; COPY, INSERT, UPDATE and DELETE on this view change the lists';
COMMENT ON COLUMN risk_alert.list_entries.list IS 'name of the list';
COMMENT ON COLUMN risk_alert.list_entries.value IS 'the value that in_list() matches, as text';
COMMENT ON COLUMN risk_alert.list_entries.expires IS 'when the value stops matching; NULL if it never expires';
COMMENT ON COLUMN risk_alert.list_entries.note IS 'why the value is on the list';
COMMENT ON COLUMN risk_alert.list_entries.added_by IS 'role that added the value';
COMMENT ON COLUMN risk_alert.list_entries.added_at IS 'when the value was added';

CREATE VIEW risk_alert.rule_set_history AS
    SELECT r.stream,
           r.version,
           r.made_at,
           r.made_by,
           r.epoch,
           pg_catalog.jsonb_array_length(r.definition -> 'features') AS features,
           pg_catalog.jsonb_array_length(r.definition -> 'rules') AS rules,
           r.definition
      FROM risk_alert.rule_set r;
COMMENT ON VIEW risk_alert.rule_set_history IS
    'every version of every stream''s rule set; all changes of one transaction make one version';
COMMENT ON COLUMN risk_alert.rule_set_history.stream IS 'name of the stream at that time';
COMMENT ON COLUMN risk_alert.rule_set_history.version IS 'version number, counted per stream from 1';
COMMENT ON COLUMN risk_alert.rule_set_history.made_at IS 'when the rule set was changed';
COMMENT ON COLUMN risk_alert.rule_set_history.made_by IS 'role that changed it';
COMMENT ON COLUMN risk_alert.rule_set_history.features IS 'number of features in this version';
COMMENT ON COLUMN risk_alert.rule_set_history.rules IS 'number of rules in this version';
COMMENT ON COLUMN risk_alert.rule_set_history.epoch IS
    'publication to the cluster that created this version; NULL for a change on this node alone';
COMMENT ON COLUMN risk_alert.rule_set_history.definition IS
    'thresholds, references, features, models and rules of this version';

CREATE VIEW risk_alert.cluster_rule_sets AS
    SELECT c.stream, c.node, c.epoch, c.version, c.modified, c.error
      FROM risk_alert_internal._cluster_rule_sets() c
     ORDER BY c.stream, c.node;
COMMENT ON VIEW risk_alert.cluster_rule_sets IS
    'the rule set version and epoch that each node uses for each stream; queries all nodes through the caller''s user '
    'mappings';
COMMENT ON COLUMN risk_alert.cluster_rule_sets.stream IS 'name of the stream; NULL if the node does not answer';
COMMENT ON COLUMN risk_alert.cluster_rule_sets.node IS 'name of the node';
COMMENT ON COLUMN risk_alert.cluster_rule_sets.epoch IS 'latest publication in use on the node; NULL if there is none';
COMMENT ON COLUMN risk_alert.cluster_rule_sets.version IS 'the node''s own version number of the rule set';
COMMENT ON COLUMN risk_alert.cluster_rule_sets.modified IS
    'true if the rule set was changed on the node after that publication';
COMMENT ON COLUMN risk_alert.cluster_rule_sets.error IS 'why the node does not answer';

-- Alerts

-- Who resolved an alert, and when, is looked up in its history, for queries that ask for it.  The
-- latest change is not picked by ORDER BY and LIMIT: then the server might read all changes of all
-- alerts backwards.
CREATE VIEW risk_alert.alerts AS
    SELECT a.alert_id, a.stream, a.event_key, a.entity, a.event_time, a.raised_at, a.score, a.decision,
           a.severity, a.rules, a.reasons, a.features, a.status,
           pg_catalog.pg_get_userbyid(a.assignee) AS assignee,
           a.outcome, a.events, a.last_event_time, a.lead_rule, a.rule_set_version, a.epoch,
           CASE WHEN a.status = 'resolved' THEN
               (SELECT (pg_catalog.array_agg(c.changed_by ORDER BY c.change_id DESC))[1]
                  FROM risk_alert.alert_change c
                 WHERE c.alert_id = a.alert_id AND c.action = 'resolved') END AS resolved_by,
           CASE WHEN a.status = 'resolved' THEN
               (SELECT (pg_catalog.array_agg(c.changed_at ORDER BY c.change_id DESC))[1]
                  FROM risk_alert.alert_change c
                 WHERE c.alert_id = a.alert_id AND c.action = 'resolved') END AS resolved_at,
           (SELECT pg_catalog.string_agg(r.value ->> 'text', '; ' ORDER BY r.n)
              FROM pg_catalog.jsonb_array_elements(a.reasons) WITH ORDINALITY r (value, n)) AS reason,
           a.raised_at + (SELECT d.within FROM risk_alert.alert_deadline d WHERE d.severity = a.severity) AS due_at,
           risk_alert_internal._alert_amount(a.amount, a.events, a.stream, a.entity,
                                             (SELECT risk_alert_internal._currencies())) AS alert_amount
      FROM risk_alert.alert a;
COMMENT ON VIEW risk_alert.alerts IS 'all alerts, including resolved ones';
COMMENT ON COLUMN risk_alert.alerts.alert_id IS 'identifier of the alert, as passed to functions';
COMMENT ON COLUMN risk_alert.alerts.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.alerts.event_time IS 'event time of the alert''s first event';
COMMENT ON COLUMN risk_alert.alerts.raised_at IS 'when the alert was raised';
COMMENT ON COLUMN risk_alert.alerts.decision IS
    'worst decision among the alert''s events, review or deny; approve for an audit sample, see set_audit_sample()';
COMMENT ON COLUMN risk_alert.alerts.severity IS
    'highest severity among the alert''s events: low, medium, high or critical';
COMMENT ON COLUMN risk_alert.alerts.assignee IS 'role that the alert is assigned to';
COMMENT ON COLUMN risk_alert.alerts.last_event_time IS 'event time of the alert''s latest event';
COMMENT ON COLUMN risk_alert.alerts.event_key IS
    'key of the row that raised the alert; NULL if the alert is about a rule, a column or a list';
COMMENT ON COLUMN risk_alert.alerts.entity IS
    'the entity that the alert is about: the lead rule''s own, else that of its first feature, else the stream''s';
COMMENT ON COLUMN risk_alert.alerts.score IS 'highest score among the alert''s events';
COMMENT ON COLUMN risk_alert.alerts.rules IS 'rules that fired for the event with the highest score';
COMMENT ON COLUMN risk_alert.alerts.reasons IS
    'name, points and text of each rule that fired for the event with the highest score, and its rollout if below 100; '
    '`former` is true if the rule''s former condition fired';
COMMENT ON COLUMN risk_alert.alerts.features IS 'feature values of the event with the highest score';
COMMENT ON COLUMN risk_alert.alerts.status IS 'open, acknowledged, investigating or resolved';
COMMENT ON COLUMN risk_alert.alerts.outcome IS
    'true_positive, false_positive or inconclusive; NULL until the alert is resolved';
COMMENT ON COLUMN risk_alert.alerts.events IS
    'number of events in the alert: the first one and those deduplicated into it, less those that moved to a later alert';
COMMENT ON COLUMN risk_alert.alerts.lead_rule IS
    'the rule that decided, or else the fired rule with the most points; alerts are deduplicated by it';
COMMENT ON COLUMN risk_alert.alerts.rule_set_version IS
    'version of the rule set that scored the event with the highest score, see rule_set_history';
COMMENT ON COLUMN risk_alert.alerts.epoch IS
    'publication to the cluster that this rule set came from; NULL if it was changed on this node alone';
COMMENT ON COLUMN risk_alert.alerts.resolved_by IS 'role that resolved the alert; NULL until then';
COMMENT ON COLUMN risk_alert.alerts.resolved_at IS 'when the alert was resolved';
COMMENT ON COLUMN risk_alert.alerts.due_at IS
    'deadline for the alert''s severity, see set_deadline(); NULL if there is none';
COMMENT ON COLUMN risk_alert.alerts.reason IS
    'all reason texts in one string: lead rule first, then by descending points';
-- A column "amount" would make existing joins with users' tables ambiguous.
COMMENT ON COLUMN risk_alert.alerts.alert_amount IS
    'sum of the amounts of the alert''s events; NULL if the stream has no amount, or they may differ in currency';

-- For spreadsheets.  They take a text for a formula that begins like one.
CREATE FUNCTION risk_alert_internal._cell(value text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN value ~ '^[-=+@[:cntrl:]]' AND value !~ '^[-+]?[0-9]+([.][0-9]+)?$'
                THEN '''' || value ELSE value END;
COMMENT ON FUNCTION risk_alert_internal._cell(text) IS
    'internal: a text with an apostrophe in front if spreadsheets would take it for a formula';

CREATE VIEW risk_alert.alerts_export AS
    SELECT a.alert_id,
           risk_alert_internal._cell(a.stream) AS stream,
           pg_catalog.date_trunc('second', a.raised_at)::timestamp AS raised_at,
           pg_catalog.date_trunc('second', a.event_time)::timestamp AS event_time,
           pg_catalog.date_trunc('second', a.last_event_time)::timestamp AS last_event_time,
           a.severity, a.decision, a.score, a.events,
           risk_alert_internal._cell(a.entity) AS entity,
           risk_alert_internal._cell(a.event_key) AS event_key,
           risk_alert_internal._cell(pg_catalog.array_to_string(a.rules, ', ')) AS rules,
           risk_alert_internal._cell(a.reason) AS reason,
           a.status,
           risk_alert_internal._cell(a.assignee::text) AS assignee,
           a.outcome,
           risk_alert_internal._cell(a.resolved_by::text) AS resolved_by,
           pg_catalog.date_trunc('second', a.resolved_at)::timestamp AS resolved_at,
           a.alert_amount
      FROM risk_alert.alerts a;
COMMENT ON VIEW risk_alert.alerts_export IS
    'all alerts in plain columns, for spreadsheets; rules are separated by commas, and times are in the session''s '
    'time zone';

CREATE VIEW risk_alert.open_alerts AS
    SELECT a.alert_id, a.stream, a.severity, a.score, a.decision, a.entity, a.reasons, a.events, a.status,
           pg_catalog.pg_get_userbyid(a.assignee) AS assignee,
           pg_catalog.date_trunc('second', pg_catalog.clock_timestamp() - a.raised_at) AS age,
           a.event_key, a.event_time, a.raised_at, a.last_event_time, a.rules, a.lead_rule, a.features,
           a.rule_set_version, a.epoch,
           (SELECT pg_catalog.string_agg(r.value ->> 'text', '; ' ORDER BY r.n)
              FROM pg_catalog.jsonb_array_elements(a.reasons) WITH ORDINALITY r (value, n)) AS reason,
           a.raised_at + (SELECT d.within FROM risk_alert.alert_deadline d WHERE d.severity = a.severity) AS due_at,
           risk_alert_internal._alert_amount(a.amount, a.events, a.stream, a.entity,
                                             (SELECT risk_alert_internal._currencies())) AS alert_amount
      FROM risk_alert.alert a
     WHERE a.status <> 'resolved'
     ORDER BY pg_catalog.array_position('{critical,high,medium}'::text[], a.severity),  -- low: NULL, the last
              a.score + CASE a.decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END DESC,  -- as in alert_worst
              a.magnitude DESC, a.raised_at, a.alert_id;
COMMENT ON VIEW risk_alert.open_alerts IS 'the alerts that are not resolved yet, worst first: by severity, decision and score';

-- Columns are matched by name, since other nodes may run another version.  A node that is known not
-- to be live is not asked, which could only take time.  Without a connection to a coordination
-- service that is not known, so all are asked.
CREATE FUNCTION risk_alert_internal._cluster_alerts(OUT node text, OUT alert risk_alert.open_alerts, OUT missing_nodes text[])
    RETURNS SETOF record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 100
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = 'postgres'
AS $$
DECLARE
    own CONSTANT text := risk_alert_internal._this_node();
    failure CONSTANT text := 'alerts of node "%s" are missing';
    -- a node without alerts returns one row too
    query CONSTANT text :=
        'SELECT n.name, a AS alert'
        ' FROM pg_catalog.current_setting(''risk_alert.node_name'', true) n (name)'
        ' LEFT JOIN risk_alert.open_alerts a ON true';
    asked text[] := '{}';
    alerts risk_alert.open_alerts[];
    holders text[];     -- the node of each of these alerts
    n record;
BEGIN
    missing_nodes := '{}';
    FOR n IN
        SELECT * FROM (SELECT v.*, bool_or(v.self AND v.live) OVER () AS is_connected
                         FROM risk_alert.nodes v) v
         WHERE v.name <> own ORDER BY v.name COLLATE "C"
    LOOP
        missing_nodes := missing_nodes || n.name;       -- until it has answered
        IF NOT n.added THEN
            RAISE WARNING '%: this database has no server for it', format(failure, n.name)
                USING HINT = format('Make one with CREATE SERVER, named %I and of the '
                                    'foreign-data wrapper risk_alert_node.', n.name);
        ELSIF n.is_connected AND NOT n.live
              AND current_setting('risk_alert.lock_provider') <> 'local' THEN
            RAISE WARNING '%: it is not a live member of the cluster', format(failure, n.name);
        ELSE
            asked := asked || n.name;
        END IF;
    END LOOP;

    FOR n IN
        SELECT g.node, min(g.result ->> 'name') AS calls_itself,
               array_remove(array_agg(g.result -> 'alert'), 'null') AS alerts
          FROM risk_alert_internal._gather(asked, query, failure) g GROUP BY 1 ORDER BY 1
    LOOP
        IF n.calls_itself NOT IN ('', n.node) THEN
            RAISE WARNING '%: it calls itself "%"', format(failure, n.node), n.calls_itself
                USING DETAIL = 'Its alerts might be counted twice.',
                      HINT = format('SELECT * FROM risk_alert.check_node(%L)', n.node);
            CONTINUE;
        END IF;
        BEGIN
            alerts := alerts || ARRAY(SELECT jsonb_populate_record(NULL::risk_alert.open_alerts, j)
                                        FROM unnest(n.alerts) j);
            holders := holders || array_fill(n.node, ARRAY[cardinality(n.alerts)]);
            missing_nodes := array_remove(missing_nodes, n.node);
        EXCEPTION WHEN data_exception THEN
            RAISE WARNING '%: %', format(failure, n.node), SQLERRM;
        END;
    END LOOP;

    RETURN QUERY SELECT NULLIF(own, ''), a, missing_nodes FROM risk_alert.open_alerts a;
    RETURN QUERY SELECT unnest(holders), unnest(alerts), missing_nodes;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._cluster_alerts() IS 'internal: see view cluster_alerts';

CREATE VIEW risk_alert.cluster_alerts AS
    SELECT c.node, (c.alert).alert_id, (c.alert).stream, (c.alert).severity, (c.alert).score,
           (c.alert).decision, (c.alert).entity, (c.alert).reasons, (c.alert).events,
           (c.alert).status, (c.alert).assignee, (c.alert).age, (c.alert).event_key,
           (c.alert).event_time, (c.alert).raised_at, (c.alert).last_event_time, (c.alert).rules,
           (c.alert).lead_rule, (c.alert).features, (c.alert).rule_set_version, (c.alert).epoch,
           c.missing_nodes, (c.alert).reason, (c.alert).due_at, (c.alert).alert_amount
      FROM risk_alert_internal._cluster_alerts() c
     ORDER BY CASE (c.alert).severity WHEN 'critical' THEN 1 WHEN 'high' THEN 2 WHEN 'medium' THEN 3 ELSE 4 END,
              CASE (c.alert).decision WHEN 'deny' THEN 1 WHEN 'review' THEN 2 ELSE 3 END,
              (c.alert).score DESC, (c.alert).events DESC, (c.alert).raised_at, c.node, (c.alert).alert_id;
COMMENT ON VIEW risk_alert.cluster_alerts IS
    'the open alerts of all reachable nodes, worst first; queries them through the caller''s user mappings, and '
    'raises a warning for each node that does not answer';
COMMENT ON COLUMN risk_alert.cluster_alerts.node IS
    'node that holds the alert; NULL for this server if it has no node name';
COMMENT ON COLUMN risk_alert.cluster_alerts.missing_nodes IS
    'nodes whose alerts are missing from the result, the same in every row; empty if all answered';

COMMENT ON COLUMN risk_alert.open_alerts.age IS 'time since the alert was raised, by the clock of its node';

-- the others are those of alerts
DO $$
DECLARE
    c record;
BEGIN
    FOR c IN
        SELECT v.attrelid::regclass::text AS view, v.attname,
               COALESCE(pg_catalog.col_description(a.attrelid, a.attnum),
                        pg_catalog.col_description(o.attrelid, o.attnum)) AS text
          FROM pg_catalog.pg_attribute v
          LEFT JOIN pg_catalog.pg_attribute o ON o.attrelid OPERATOR(pg_catalog.=) 'risk_alert.open_alerts'::regclass
                                             AND o.attname OPERATOR(pg_catalog.=) v.attname
          LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid OPERATOR(pg_catalog.=) 'risk_alert.alerts'::regclass
                                             AND a.attname OPERATOR(pg_catalog.=) v.attname
         WHERE v.attrelid OPERATOR(pg_catalog.=) ANY (
                   '{risk_alert.open_alerts,risk_alert.cluster_alerts,risk_alert.alerts_export}'::regclass[])
           AND (o.attname IS NOT NULL OR a.attname IS NOT NULL)
           AND v.attnum OPERATOR(pg_catalog.>) 0
    LOOP
        EXECUTE pg_catalog.format('COMMENT ON COLUMN %s.%I IS %L', c.view, c.attname, c.text);
    END LOOP;
END
$$;

-- Reads a stored format: the events of versions 0.1 and 0.2 have no decision, so it is estimated from the alert.  The
-- estimate can be wrong if the alert has several events.  _migrate() therefore does not store it, and reviews and
-- forget() treat such a decision as unknown.
CREATE VIEW risk_alert.alert_events AS
    SELECT e.alert_id, a.stream, e.event_key, e.event_time, e.score, e.rules,
           NULLIF(GREATEST(e.wait, 0), 0) * interval '1 microsecond' AS wait,
           e.amount AS event_amount,
           CASE WHEN e.decision IS NOT NULL THEN e.decision
                WHEN a.decision <> 'deny' OR e.score >= a.score THEN a.decision
                WHEN e.score >= (SELECT (v.definition ->> 'deny_at')::int FROM risk_alert.rule_set v
                                  WHERE v.stream_id = a.stream_id AND v.version = a.rule_set_version) THEN 'deny'
                ELSE 'review' END AS decision,
           risk_alert_internal._is_refused(e.wait) AS refused
      FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id);
COMMENT ON VIEW risk_alert.alert_events IS
    'the events of each alert: the one that raised it and those deduplicated into it';
COMMENT ON COLUMN risk_alert.alert_events.alert_id IS 'identifier of the alert';
COMMENT ON COLUMN risk_alert.alert_events.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.alert_events.event_key IS 'key of the row';
COMMENT ON COLUMN risk_alert.alert_events.event_time IS 'event time of the row';
COMMENT ON COLUMN risk_alert.alert_events.score IS 'score of the event, 0 to 100';
COMMENT ON COLUMN risk_alert.alert_events.rules IS
    'rules that fired for the event: lead rule first, then by descending points';
COMMENT ON COLUMN risk_alert.alert_events.refused IS 'whether the row was refused; it is then in view refused_events';
COMMENT ON COLUMN risk_alert.alert_events.wait IS 'wait of the rules that fired; NULL for rules without one';
COMMENT ON COLUMN risk_alert.alert_events.event_amount IS 'amount of the event when it was scored; NULL if the stream has none';
COMMENT ON COLUMN risk_alert.alert_events.decision IS 'decision about the event, which may be milder than the alert''s';

CREATE VIEW risk_alert.alert_history AS
    SELECT h.alert_id, a.stream, h.changed_at, h.changed_by, h.action, h.old_status, h.new_status,
           h.assignee, h.outcome, h.note, h.event_key, h.old_score, h.new_score, h.old_decision,
           h.new_decision, h.old_severity, h.new_severity
      FROM (SELECT r.alert_id, r.raised_at AS changed_at, NULL::name AS changed_by, 'raised' AS action,
                   NULL AS old_status, 'open' AS new_status, NULL::name AS assignee, NULL AS outcome,
                   NULL AS note, 0 AS change_id, r.event_key, NULL::int AS old_score,
                   COALESCE(e.old_score, r.score) AS new_score, NULL AS old_decision,
                   COALESCE(e.old_decision, r.decision) AS new_decision, NULL AS old_severity,
                   COALESCE(e.old_severity, r.severity) AS new_severity
              FROM risk_alert.alert r
              LEFT JOIN LATERAL (
                    SELECT x.old_score, x.old_decision, x.old_severity
                      FROM risk_alert.alert_change x
                     WHERE x.alert_id = r.alert_id AND x.action = 'escalated'
                     ORDER BY x.change_id LIMIT 1) e ON true
             UNION ALL
            SELECT c.alert_id, c.changed_at, c.changed_by, c.action, c.old_status, c.new_status,
                   c.assignee, c.outcome, c.note, c.change_id, c.event_key, c.old_score,
                   c.new_score, c.old_decision, c.new_decision, c.old_severity, c.new_severity
              FROM risk_alert.alert_change c) h
      JOIN risk_alert.alert a USING (alert_id)
     ORDER BY h.alert_id, h.change_id;
COMMENT ON VIEW risk_alert.alert_history IS
    'the audit trail of each alert, from when it was raised: what was done, by whom and when';
COMMENT ON COLUMN risk_alert.alert_history.alert_id IS 'identifier of the alert';
COMMENT ON COLUMN risk_alert.alert_history.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.alert_history.changed_at IS 'when the action took place';
COMMENT ON COLUMN risk_alert.alert_history.action IS 'raised, escalated, approved, denied, withdrawn, acknowledged, assigned, unassigned, noted, resolved, reopened, snoozed, unsnoozed, cleared or uncleared';
COMMENT ON COLUMN risk_alert.alert_history.old_status IS 'status before the action';
COMMENT ON COLUMN risk_alert.alert_history.new_status IS 'status after the action';
COMMENT ON COLUMN risk_alert.alert_history.assignee IS 'role that the alert was assigned to';
COMMENT ON COLUMN risk_alert.alert_history.outcome IS 'outcome with which the alert was resolved';
COMMENT ON COLUMN risk_alert.alert_history.note IS 'note given with the action';
COMMENT ON COLUMN risk_alert.alert_history.event_key IS 'key of the row that raised or escalated the alert, or got a verdict';
COMMENT ON COLUMN risk_alert.alert_history.old_score IS 'score before the alert was escalated';
COMMENT ON COLUMN risk_alert.alert_history.new_score IS 'score after the alert was raised or escalated';
COMMENT ON COLUMN risk_alert.alert_history.old_decision IS 'decision before the alert was escalated';
COMMENT ON COLUMN risk_alert.alert_history.new_decision IS 'decision after the alert was raised or escalated';
COMMENT ON COLUMN risk_alert.alert_history.old_severity IS 'severity before the alert was escalated';
COMMENT ON COLUMN risk_alert.alert_history.new_severity IS 'severity after the alert was raised or escalated';
COMMENT ON COLUMN risk_alert.alert_history.changed_by IS 'role that took the action; NULL if risk_alert itself did';

CREATE VIEW risk_alert.refused_events AS
    SELECT r.refused_id, r.stream, r.event_key, r.entity, r.event_time, r.refused_at, r.score,
           'deny' AS decision, r.rules, r.reasons, r.features, r.event, r.error, r.role,
           r.application_name, r.rule_set_version,
           (SELECT e.alert_id FROM risk_alert.alert_event e
             WHERE (e.stream_id, e.event_id, e.event_time, e.wait)
                   = (r.stream_id, risk_alert_internal._event_id(r.event_key), COALESCE(r.event_time, r.refused_at),
                      COALESCE(pg_catalog.jsonb_hash_extended(r.event, 0) | (1::bigint << 63), -1)))
           AS alert_id
      FROM risk_alert.refused_event r;
COMMENT ON COLUMN risk_alert.refused_events.alert_id IS 'its alert, if it has raised one';
COMMENT ON VIEW risk_alert.refused_events IS
    'rows that screening has refused with an error or skipped; each attempt is a separate row';
COMMENT ON COLUMN risk_alert.refused_events.refused_id IS 'identifier of the attempt';
COMMENT ON COLUMN risk_alert.refused_events.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.refused_events.event_key IS 'key that the row would have had';
COMMENT ON COLUMN risk_alert.refused_events.entity IS 'the entity concerned, chosen as for an alert';
COMMENT ON COLUMN risk_alert.refused_events.event_time IS 'event time of the row';
COMMENT ON COLUMN risk_alert.refused_events.refused_at IS 'when the row was refused';
COMMENT ON COLUMN risk_alert.refused_events.score IS 'score of the row; NULL if it could not be scored';
COMMENT ON COLUMN risk_alert.refused_events.decision IS 'always deny';
COMMENT ON COLUMN risk_alert.refused_events.rules IS
    'rules that fired: lead rule first, then by descending points';
COMMENT ON COLUMN risk_alert.refused_events.reasons IS 'name, points and text of each rule that fired';
COMMENT ON COLUMN risk_alert.refused_events.features IS 'feature values of the row';
COMMENT ON COLUMN risk_alert.refused_events.event IS
    'the row''s amount and the columns that rules and features use, in the form that risk_assess() takes';
COMMENT ON COLUMN risk_alert.refused_events.error IS
    'why the row could not be scored, or which rule failed; NULL if nothing failed';
COMMENT ON COLUMN risk_alert.refused_events.role IS 'role that the session logged in as';
COMMENT ON COLUMN risk_alert.refused_events.application_name IS 'application_name of the session';
COMMENT ON COLUMN risk_alert.refused_events.rule_set_version IS 'version of the rule set, see rule_set_history';

-- Statistics

-- Per stream, what waits in the queue: the complement of what queue_position
-- says is processed.  Rows of running transactions cannot be seen.
CREATE VIEW risk_alert_internal._waiting AS
    SELECT q.stream_id, q.events, q.oldest FROM risk_alert_internal._queued() q;
COMMENT ON VIEW risk_alert_internal._waiting IS 'internal: committed events that are not processed yet';

-- Tables that somebody keeps for himself, or waits to; until he is done nobody else gets a lock on them.
-- That of an index counts as one of its table, and that of a partition as one of the watched table.
CREATE VIEW risk_alert_internal._table_locks AS
    SELECT COALESCE(pg_catalog.pg_partition_root(COALESCE(i.indrelid, l.relation)::regclass)::oid, i.indrelid, l.relation) AS relation,
           COALESCE(l.pid, 0) AS pid
      FROM pg_catalog.pg_locks l LEFT JOIN pg_catalog.pg_index i ON i.indexrelid = l.relation
     WHERE l.locktype = 'relation' AND l.mode = 'AccessExclusiveLock'
       AND l.database = (SELECT d.oid FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database());
COMMENT ON VIEW risk_alert_internal._table_locks IS 'internal: tables that nobody else can read, and because of whom; 0: of a prepared transaction';

CREATE VIEW risk_alert.stat_workers AS
    SELECT w.database, w.pid, w.state, w.started_at, w.batches, w.events, w.wakeups, w.last_batch_at, w.last_error
      FROM risk_alert_internal._worker_status() w;
COMMENT ON VIEW risk_alert.stat_workers IS 'worker activity since the server started, one row per database';
COMMENT ON COLUMN risk_alert.stat_workers.database IS 'name of the database';
COMMENT ON COLUMN risk_alert.stat_workers.pid IS 'process ID of the worker';
COMMENT ON COLUMN risk_alert.stat_workers.started_at IS 'when the worker started';
COMMENT ON COLUMN risk_alert.stat_workers.batches IS 'number of batches (transactions) committed';
COMMENT ON COLUMN risk_alert.stat_workers.events IS 'number of events processed';
COMMENT ON COLUMN risk_alert.stat_workers.wakeups IS 'number of times the worker was woken';
COMMENT ON COLUMN risk_alert.stat_workers.last_batch_at IS 'when the latest batch was committed';
COMMENT ON COLUMN risk_alert.stat_workers.state IS
    'running; rebuilding (running, and reading windows from a table); starting; waiting (to be started); paused (for '
    'a command such as DROP DATABASE); failed (restarted after a pause); waiting for ALTER EXTENSION risk_alert '
    'UPDATE; or standby (no worker runs until the server is promoted)';
COMMENT ON COLUMN risk_alert.stat_workers.last_error IS
    'error of the worker''s latest failure; monitoring roles see only its SQLSTATE';

CREATE VIEW risk_alert.stat_streams AS
    SELECT s.name AS stream,
           COALESCE(w.events, 0) AS queued,
           COALESCE(st.processed, 0) AS processed,
           COALESCE(st.scored, 0) AS scored,
           COALESCE(st.alerts, 0) AS alerts,
           COALESCE(st.folded, 0) AS folded,
           COALESCE(st.skipped, 0) AS skipped,
           CASE WHEN reader.sees THEN st.last_skip
                ELSE st.last_skip_plain END AS last_skip,
           COALESCE(GREATEST(pg_catalog.clock_timestamp() - w.oldest, '0'), '0'::interval) AS lag,
           st.last_event_time,
           st.last_processed_at,
           s.version,
           COALESCE(CASE WHEN c.relation IS NULL THEN 'table dropped' ELSE c.problem END,
                    CASE WHEN pg_catalog.pg_is_in_recovery() THEN 'standby'
                         WHEN k.state NOT IN ('running', 'rebuilding') THEN 'worker ' || k.state
                         WHEN l.denied IS NOT NULL THEN 'permission denied'
                         WHEN l.stream_id IS NOT NULL
                              AND s.relation::oid IN (SELECT t.relation FROM risk_alert_internal._table_locks t) THEN 'table locked'
                         ELSE k.state END,
                    'no worker') AS state,
           CASE WHEN reader.sees THEN COALESCE(l.denied, st.problem, l.reason)
                WHEN l.denied IS NOT NULL THEN 'the owner of its table may not read it'
                ELSE COALESCE(st.problem_plain, l.reason_plain) END AS problem,
           COALESCE(st.repeated, 0) AS repeated,
           COALESCE(st.snoozed, 0) AS snoozed
      FROM risk_alert.stream s
      LEFT JOIN risk_alert.stream_stat st USING (stream_id)
      LEFT JOIN risk_alert_internal._waiting w USING (stream_id)
      LEFT JOIN risk_alert.queue_lane l ON l.stream_id = s.stream_id AND l.xid IS NULL
      LEFT JOIN risk_alert_internal._captures c ON c.relation = s.relation
      LEFT JOIN risk_alert_internal._worker_status() k ON k.database = pg_catalog.current_database()
     CROSS JOIN LATERAL (
            SELECT risk_alert_internal._sees_values(s.relation, current_user)) reader (sees);
COMMENT ON VIEW risk_alert.stat_streams IS
    'progress, backlog and state of each stream; check_setup() explains any problem';
COMMENT ON COLUMN risk_alert.stat_streams.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stat_streams.last_event_time IS 'latest event time seen';
COMMENT ON COLUMN risk_alert.stat_streams.last_processed_at IS 'when events were last processed';
COMMENT ON COLUMN risk_alert.stat_streams.version IS 'latest version of the rule set';
COMMENT ON COLUMN risk_alert.stat_streams.queued IS 'number of committed events waiting in the event queue';
COMMENT ON COLUMN risk_alert.stat_streams.processed IS
    'number of events taken from the event queue: inserts, updates and deletes';
COMMENT ON COLUMN risk_alert.stat_streams.scored IS 'number of events for which rules were evaluated';
COMMENT ON COLUMN risk_alert.stat_streams.alerts IS 'number of alerts raised';
COMMENT ON COLUMN risk_alert.stat_streams.folded IS 'number of events deduplicated into an open alert';
COMMENT ON COLUMN risk_alert.stat_streams.skipped IS 'number of events that could not be scored';
COMMENT ON COLUMN risk_alert.stat_streams.repeated IS
    'number of events ignored because an event with the same key and event time already has an alert';
COMMENT ON COLUMN risk_alert.stat_streams.snoozed IS
    'number of events that raised no alert because their rules were snoozed for the entity, see snooze()';
COMMENT ON COLUMN risk_alert.stat_streams.last_skip IS
    'why the latest skipped event was skipped; monitoring roles see only the SQLSTATE of an error';
COMMENT ON COLUMN risk_alert.stat_streams.lag IS
    'how long the oldest queued event has waited, by the server''s clock; 0 if the clock was set back past its '
    'arrival';
COMMENT ON COLUMN risk_alert.stat_streams.problem IS
    'why the table''s owner cannot read the table, or which feature or rule was unusable for the latest events and '
    'why; NULL if there is no problem';
COMMENT ON COLUMN risk_alert.stat_streams.state IS
    'running, rebuilding or standby, see stat_workers; table locked (events wait until the worker can lock the '
    'table); permission denied (events wait until the table''s owner may read it); or another reason why the stream '
    'does not run';

-- Figures only: who monitors the server may not read alerts.  A stream has its four rows whether
-- there are alerts or not, so that a graph shows 0.
CREATE VIEW risk_alert.stat_alerts AS
    SELECT u.stream, u.severity,
           pg_catalog.count(u.raised_at) AS open,
           pg_catalog.count(u.raised_at) FILTER (
               WHERE u.raised_at < pg_catalog.statement_timestamp() - interval '1 hour')
               AS over_hour,
           pg_catalog.count(u.raised_at) FILTER (
               WHERE u.raised_at < pg_catalog.statement_timestamp() - interval '1 day')
               AS over_day,
           GREATEST(pg_catalog.statement_timestamp() - pg_catalog.min(u.raised_at), '0') AS oldest
      FROM (SELECT a.stream, a.severity, a.raised_at
              FROM risk_alert.alert a WHERE a.status <> 'resolved'
             UNION ALL
            SELECT s.name, v.severity, NULL AS raised_at
              FROM risk_alert.stream s
             CROSS JOIN pg_catalog.unnest('{critical,high,medium,low}'::text[]) v (severity)) u
     GROUP BY u.stream, u.severity;
COMMENT ON VIEW risk_alert.stat_alerts IS 'number and age of unresolved alerts, per stream and severity';
COMMENT ON COLUMN risk_alert.stat_alerts.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stat_alerts.severity IS 'low, medium, high or critical';
COMMENT ON COLUMN risk_alert.stat_alerts.open IS 'number of unresolved alerts';
COMMENT ON COLUMN risk_alert.stat_alerts.over_hour IS 'number of unresolved alerts raised more than an hour ago';
COMMENT ON COLUMN risk_alert.stat_alerts.over_day IS 'number of unresolved alerts raised more than a day ago';
COMMENT ON COLUMN risk_alert.stat_alerts.oldest IS 'age of the oldest unresolved alert; 0 if there is none';

CREATE VIEW risk_alert.stat_rules AS
    SELECT s.name AS stream,
           r.name AS rule,
           r.status,
           COALESCE(st.evaluated, 0) AS evaluated,
           COALESCE(st.fired, 0) AS fired,
           COALESCE(st.errors, 0) AS errors,
           COALESCE(st.errors_in_row, 0) AS errors_in_row,
           CASE WHEN reader.sees THEN st.last_error
                ELSE st.last_error_plain END AS last_error,
           st.last_error_at,
           COALESCE(st.time_us, 0) / 1000.0::float8 AS total_time,
           st.time_us / NULLIF(st.evaluated, 0)::float8 / 1000.0 AS mean_time,
           r.suspended_at,
           CASE WHEN reader.sees THEN r.suspended_for
                ELSE r.suspended_for_plain END AS suspended_for,
           r.tripped_at,
           CASE WHEN st.usual_since = r.usual_since AND st.usual_evaluated >= 1000 AND r.breaker IS NOT NULL
                THEN st.usual_fired / st.usual_evaluated END AS usual_share,
           r.rollout
      FROM risk_alert.rule r
      JOIN risk_alert.stream s USING (stream_id)
      LEFT JOIN risk_alert.rule_stat st USING (rule_id)
     CROSS JOIN LATERAL (
            SELECT risk_alert_internal._sees_values(s.relation, current_user)) reader (sees);
COMMENT ON VIEW risk_alert.stat_rules IS 'evaluation counts, errors and timing of each rule';
COMMENT ON COLUMN risk_alert.stat_rules.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stat_rules.rule IS 'name of the rule';
COMMENT ON COLUMN risk_alert.stat_rules.status IS 'draft, shadow, active or retired';
COMMENT ON COLUMN risk_alert.stat_rules.evaluated IS 'number of events for which the condition was evaluated';
COMMENT ON COLUMN risk_alert.stat_rules.fired IS 'number of events for which the condition was true';
COMMENT ON COLUMN risk_alert.stat_rules.last_error IS 'latest error; monitoring roles see only its SQLSTATE';
COMMENT ON COLUMN risk_alert.stat_rules.last_error_at IS 'when the latest error occurred';
COMMENT ON COLUMN risk_alert.stat_rules.errors IS
    'number of events for which the condition raised an error; the rule did not fire for them';
COMMENT ON COLUMN risk_alert.stat_rules.errors_in_row IS 'number of consecutive errors';
COMMENT ON COLUMN risk_alert.stat_rules.total_time IS
    'time spent on the condition, in milliseconds, estimated from a sample';
COMMENT ON COLUMN risk_alert.stat_rules.mean_time IS 'mean time per evaluation, in milliseconds';
COMMENT ON COLUMN risk_alert.stat_rules.suspended_at IS 'when the rule was suspended after repeated errors';
COMMENT ON COLUMN risk_alert.stat_rules.suspended_for IS
    'error that caused the suspension; monitoring roles see only its SQLSTATE';
COMMENT ON COLUMN risk_alert.stat_rules.tripped_at IS 'when the circuit breaker made the rule shadow';
COMMENT ON COLUMN risk_alert.stat_rules.rollout IS 'percentage of entities for which the rule counts';
COMMENT ON COLUMN risk_alert.stat_rules.usual_share IS
    'share of events for which the rule usually fires; NULL if it has no circuit breaker or the share is not known '
    'yet';

CREATE VIEW risk_alert.stat_screen AS
    SELECT s.name AS stream,
           c.approved + c.challenged + c.review + c.denied AS screened,
           c.approved, c.review, c.denied, c.skipped, c.refused, c.failed, c.timed_out,
           CASE WHEN reader.sees THEN c.last_error ELSE c.last_error_plain END AS last_error,
           c.last_error_at,
           c.time_us / NULLIF(c.approved + c.challenged + c.review + c.denied, 0)::float8 / 1000.0 AS mean_time,
           c.max_time_us / 1000.0::float8 AS max_time,
           c.unrecorded,
           c.challenged
      FROM risk_alert_internal._screen_status() c
      JOIN risk_alert.stream s USING (stream_id)
     CROSS JOIN LATERAL (
            SELECT risk_alert_internal._sees_values(s.relation, current_user)) reader (sees);
COMMENT ON VIEW risk_alert.stat_screen IS 'screening counts and latency since the server started, per stream';
COMMENT ON COLUMN risk_alert.stat_screen.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stat_screen.screened IS 'number of rows screened: approved + challenged + review + denied';
COMMENT ON COLUMN risk_alert.stat_screen.approved IS 'number of rows that passed';
COMMENT ON COLUMN risk_alert.stat_screen.review IS 'number of rows marked for review';
COMMENT ON COLUMN risk_alert.stat_screen.denied IS 'number of rows denied';
COMMENT ON COLUMN risk_alert.stat_screen.skipped IS 'number of denied rows that were skipped without an error';
COMMENT ON COLUMN risk_alert.stat_screen.refused IS 'number of denied rows whose statement failed';
COMMENT ON COLUMN risk_alert.stat_screen.failed IS
    'number of rows that could not be scored, or for which a rule failed; on_failure decides what happens to them';
COMMENT ON COLUMN risk_alert.stat_screen.timed_out IS 'number of failed rows that exceeded the timeout';
COMMENT ON COLUMN risk_alert.stat_screen.last_error IS
    'cause of the latest failure; monitoring roles see only its SQLSTATE';
COMMENT ON COLUMN risk_alert.stat_screen.last_error_at IS 'when the latest failure occurred';
COMMENT ON COLUMN risk_alert.stat_screen.mean_time IS 'mean time per row in milliseconds, including waits';
COMMENT ON COLUMN risk_alert.stat_screen.max_time IS 'longest time for a row, in milliseconds';
COMMENT ON COLUMN risk_alert.stat_screen.unrecorded IS
    'number of skipped or refused rows that are missing from refused_events for lack of room';
COMMENT ON COLUMN risk_alert.stat_screen.challenged IS 'rows with the decision challenge';

CREATE VIEW risk_alert.failed_evaluations AS
    SELECT s.name AS stream,
           CASE WHEN reader.sees THEN f.event_key END AS event_key,
           CASE WHEN reader.sees THEN f.event_time END AS event_time,
           r.name AS rule,
           t.name AS feature,
           f.sqlstate,
           CASE WHEN reader.sees THEN f.message END AS message,
           f.failed_at
      FROM risk_alert.failed_evaluation f
      JOIN risk_alert.stream s USING (stream_id)
      LEFT JOIN risk_alert.rule r ON NOT f.is_feature AND r.rule_id = f.id
      LEFT JOIN risk_alert.feature t ON f.is_feature AND t.feature_id = f.id
     CROSS JOIN LATERAL (
            SELECT risk_alert_internal._sees_values(s.relation, current_user)) reader (sees)
     WHERE r.rule_id IS NOT NULL OR t.feature_id IS NOT NULL;
COMMENT ON VIEW risk_alert.failed_evaluations IS
    'the latest 100 errors of each rule and feature; after an error the rule does not fire for the event, or the '
    'event does not count for the feature';
COMMENT ON COLUMN risk_alert.failed_evaluations.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.failed_evaluations.event_key IS 'key of the event''s row; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.failed_evaluations.event_time IS 'event time of the row; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.failed_evaluations.rule IS
    'rule that failed, or whose alert could not show all values; NULL if a feature failed';
COMMENT ON COLUMN risk_alert.failed_evaluations.feature IS
    'feature whose value or filter failed; NULL if a rule failed';
COMMENT ON COLUMN risk_alert.failed_evaluations.sqlstate IS
    'SQLSTATE of the error; 57014 means that risk_alert.rule_timeout was exceeded';
COMMENT ON COLUMN risk_alert.failed_evaluations.message IS 'error message; NULL for monitoring roles';
COMMENT ON COLUMN risk_alert.failed_evaluations.failed_at IS 'when the error occurred';

CREATE VIEW risk_alert.stat_features AS
    SELECT s.name AS stream, c.entity, c.entities, c.memory, c.hits, c.rebuilds, c.evictions, c.uncached,
           c.checked, c.differing
      FROM risk_alert_internal._cache_status() c JOIN risk_alert.stream s USING (stream_id);
COMMENT ON VIEW risk_alert.stat_features IS
    'the window cache in shared memory since the worker started, per stream and set of entity columns';
COMMENT ON COLUMN risk_alert.stat_features.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stat_features.entity IS
    'entity columns; features with the same columns share their windows. Separate windows are marked (refused) if '
    'they hold only refused rows, (all) if they hold stored and refused rows, (first) if they hold only first '
    'events, (short) if they are for short features beside long ones, '
    'and (unscreened) if they are for features that no screen reads';
COMMENT ON COLUMN risk_alert.stat_features.entities IS 'number of entities in memory';
COMMENT ON COLUMN risk_alert.stat_features.memory IS 'bytes of risk_alert.feature_memory that their windows use';
COMMENT ON COLUMN risk_alert.stat_features.hits IS 'number of times an entity was found in memory';
COMMENT ON COLUMN risk_alert.stat_features.rebuilds IS 'number of times a window was read from the table';
COMMENT ON COLUMN risk_alert.stat_features.evictions IS 'number of windows evicted to make room';
COMMENT ON COLUMN risk_alert.stat_features.uncached IS
    'number of entities whose values have too many digits for a window, and are computed from the table for every '
    'event';
COMMENT ON COLUMN risk_alert.stat_features.checked IS
    'number of windows that the worker has compared with the table (risk_alert.window_check_interval)';
COMMENT ON COLUMN risk_alert.stat_features.differing IS
    'number of comparisons that found a difference; the window was rebuilt and a warning logged';
