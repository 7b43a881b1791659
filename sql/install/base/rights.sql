-- Grants the privileges that doc/exact/servers.md lists for each role, and those on the internal objects that they need.
--
-- Each line has roles, and what they may call, read or use: functions as name(), with whatever
-- arguments, or as name(type,type); all else by its name.  Views that a role may also change stand as
-- name=arwd.
--
-- A view calls functions with the rights of who reads it, and so does a function that is not
-- SECURITY DEFINER.  So these functions stand beside it.

DO $rights$
DECLARE
    rights CONSTANT text[] := ARRAY[
    -- Table owners write the trigger by hand.
    ['PUBLIC', 'risk_alert capture() follow_reference()'],
    ['risk_alert_admin', 'confirm()'],

    -- these only compute, and a reference may call them as the owner of its table
    ['PUBLIC', 'distance_km() speed_kmh() name_score() name_score_in_text() reference_span() over_limit()'],
    ['PUBLIC', 'calendar() near_limit() period_start() major_units()'],
    -- Views and check_setup() call these, so a role that users have granted a view needs them too.  This alone
    -- lets nobody call them directly, which needs USAGE on their schema.
    ['PUBLIC', '_queued() _sees_values() _ticket() _check_setup() _go_live() _citus_kind() _distribution_column()
                _proposal_conflict() _event_id() _parties() _expression_terms() _currency_of() _reviews_of_workers()
                _rule_kind() _currencies() _alert_amount() _claims_since()
                _parse_screen() _trigger_arguments() _is_refused() _is_gate()'],
    -- PL/pgSQL finds helpers by their names; the other roles call none that does.
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'risk_alert_internal'],

    -- configure
    ['risk_alert_admin',
     'watch() unwatch() alter_stream() _watch() _unwatch() _alter_stream() set_lifecycle() _set_lifecycle()
      screen() add_screen() alter_screen() drop_screen() _add_screen() _alter_screen() _drop_screen()
      create_limit() alter_limit() drop_limit() _change_limit() _drop_limit()
      _enforce_limit() _try_limit() _has_local_default() _refuse_limit() _try_paid() _trial_query() _query_within()
      create_reference() drop_reference() _create_reference() _drop_reference()
      alter_reference() _alter_reference()
      create_feature() alter_feature() drop_feature()
      _create_feature() _alter_feature() _drop_feature()
      load_model() alter_model() drop_model() _load_model() _alter_model() _drop_model()
      create_rule() alter_rule() drop_rule() _create_rule() _alter_rule() _drop_rule()
      set_deadline() set_breaker() _set_breaker() set_audit_sample() _set_audit_sample()
      create_list() drop_list() _create_list() _drop_list() grant_list() revoke_list() _grant_list()
      plan_rules() _plan_rules() _try_import() _describe_changes() _in_words() _describe_decisions() _compare_decisions() _lacking()
      _document_objects() _file_attributes() _file_defaults() _plain_reason() _parse_document() _exported_json() _check_document() _table_named()
      import_rules() _import_document() _import_rules() restore_rule_set() _restore_rule_set()
      _check_proposed_statements() _begin_trial() _end_trial() _propose_changes()
      approve_changes() _approve_changes() list_entries=arwd'],
    ['risk_alert_admin risk_alert_analyst', 'retry_on_lock() _retry_on_lock()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'column_values() preview_stream() _preview_query()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', '_amount_column() _event_amount() _currency_text()'],

    -- raise the alerts of stored rows
    ['risk_alert_admin', 'rescan()'],

    -- sanctions lists
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'sanctioned_names sanctions_cause'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor', 'sanctions_lists'],
    ['risk_alert_admin',
     'add_sanctions_file() load_sanctions() _load_sanctions() alter_sanctions() drop_sanctions() _drop_sanctions() compare_customers()
      _scorable_name() create_sanctions_rules() _create_sanctions_rules() upgrade_sanctions_rules() _upgrade_sanctions_rules()'],
    ['PUBLIC', 'birth_date_agrees() country_agrees() country_code() identifier_key() identifier_forms() '
               'part_of_hit() rescan_on_load() at_least() fixed_thresholds() iban_country() bic_country() name_grade() name_part() address_part() rare_words() identifiers_in() countries_in() '
               '_country_spellings() _country_code() _countries_in() '
               'name_is_comparable() '
               '_bic_key()'],
    ['pg_database_owner', 'sanctioned_names sanctions_list'],

    -- rule packs
    ['risk_alert_admin', 'install_pack() _install_pack() _add_pack() _add_pack_on_trial() _try_pack() _point_to_tuning() _alert_volume()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'packs pack_columns pack_rules _available_packs()'],

    -- Analysts propose changes, withdraw their own proposals, and change lists that were granted to them
    ['risk_alert_admin risk_alert_analyst',
     'propose_changes() reject_changes() backtest_changes() _try_changes() _propose_for_analyst() _reject_changes()
      _try_statements() _try_for_analyst() _changed_rule_set()
      list_add() list_remove() replace_list() _list_add() _list_remove() _replace_list()
      _is_published_list() _publish_entries() _publish_granted() _publish_replacement() _clean_values() _not_emptied() _limit_removals()
      list_value() list_diff() _count_changes() file_lines() file_rows() file_column() _read_csv()'],

    -- keep features for backtests
    ['risk_alert_admin risk_alert_analyst', 'keep_features() drop_kept_features() _drop_kept_features()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'kept_features _kept_staleness()'],

    -- store events, which also takes privileges on the table
    ['risk_alert_admin risk_alert_scorer', 'decide() ingest() update_event()'],

    -- use a gate, which takes none
    ['risk_alert_admin', 'create_gate() _create_gate() _citext() _gate_document()'],
    ['risk_alert_admin risk_alert_scorer', 'reserve() spend() cancel()'],

    -- score; conditions call in_list() and the like with the rights of their owner
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_scorer', 'risk_score() risk_assess() limit_left() limit_status() payable()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'limits check_limits() _limit_queries() _copy_for_limits()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'in_list() backtest() backtest_events() explain_event()
      explain_name_score() name_score_version() match_names()
      rule_variants() training_data() backtest_proposal() _proposed_rule_set()
      check_feature() _feature_check() backtest_models() compare_models() _stability_index() model_performance'],

    -- read configuration and alerts, here and on other nodes
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'models predict() predict_rows()
      features rules lists list_history list_page() latest_list_changes()
      rule_set_history _aggregate() _aggregate_parts() feature_sql()
      stream_references export_rules() stream_rules() rule_set_diff() proposals proposal_diff()
      alerts open_alerts alert_events alert_history refused_events
      rule_quality() _rule_quality() rule_overlap() missed_estimate()
      alerts_since() alerts_cursor() snoozes deadlines
      report() _html() _html_number() _html_share() _html_span() _html_bars() _html_table() _html_row()
      _report_page() _report_figures() _report_delay() _report_times() _report_scores() _report_rules() _report_entities() _report_changes()
      _report_change() _report_periods() _report_sample() _period_figures() _has_label() _html_amount() _html_money()
      _report_payments() _report_analysts()
      _rule_firings daily_alerts() daily_frauds() analyst_activity() _daily_alerts() _daily_frauds() _list_frauds()
      _alerted() _resolutions() list_grants may_change_list() _not_null()
      cluster_alerts cluster_rule_sets _cluster_alerts() _cluster_rule_sets()'],

    ['risk_alert_analyst risk_alert_reader', 'list_entries'],

    -- erase what is stored of somebody, which also takes SELECT on the table
    ['risk_alert_admin', 'forget() _forget() _forget_rows() _referenced_column() _forget_elsewhere() _stored_text()'],
    ['risk_alert_admin risk_alert_analyst', '_check_snapshot()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'erasures'],

    -- look at alerts in other ways
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'alerts_export _cell() entity_events() entity_alerts() _equals()
      _alert_xid() _event_of_alert()
      _entity_events() _entity_alert_ids() _fixed_input() _fixed_output()
      _column_base_type() _equals_text() _compares_time()
      _spans_nodes() _is_forwarded() _serves_node() _is_distributed()
      _is_coordinator() _table_of() _nodes_to_read() _on_plain_nodes() _node_of_row() _from_citus_nodes()
      _warn_one_node() _rows_of_other_nodes() _entity_events_of_nodes()'],

    -- the queue, and one alert in detail
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'alert_queue() alert_counts() _queue_page() _group_counts() _check_queue() _queue_filters()
      _check_page()
      alert_item() _spread_streams() _shared_alerts() _find_items() _items_of() _repeated_alerts()
      alert_details() alert_row() explain_alert() _shown_alert() _alert_context() _table_of_alert() _key_values()
      _alert_row() _explain_alert() _explain_as_of() _translate_alert() _fixed_text()
      _expression_names()'],

    -- events with their decisions, and where else an entity occurs
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'find_events() _find_events() _stored_events() _stored_on_citus() _stored_query() _refused_events() _alerted_keys() _stream_number()
      _recorded_decision() _screen_columns() _readable_columns() _lacks_index() _require_index() _index_statement()
      entity_streams() entity_references() _entity_references() _expression_tokens()'],

    -- the lists and snoozes of one value
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'list_lookups() entity_lists() entity_snoozes() _entity_column() _matching_entries() _unmapped()
      _list_spellings() _list_compared() _equal_texts() _invalid_texts()'],

    -- protection
    ['risk_alert_admin', 'accept_cause() _accept_cause()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor',
     'protection protection_causes _protection()'],
    ['pg_database_owner', 'accepted_cause followed known_table list_deletion migrated_stream'],

    -- alarms
    ['risk_alert_admin', 'set_rule_alarm() set_null_alarm() set_list_alarm()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'alarms'],
    ['pg_database_owner', 'alarm alarm_alarm_id_seq'],

    -- work on alerts: who writes the rules does not label the alerts, unless granted both roles
    ['risk_alert_analyst',
     'next_alert() acknowledge() assign() unassign() add_note() resolve()
      resolve_alerts() reopen() snooze() unsnooze() _snooze() _unsnooze()
      _next_alert() _acknowledge() _assign() _unassign() _add_note() _resolve()
      _resolve_alerts() _reopen() _lock_alerts() _refuse_grown() unchanged_alerts() _in_open_cases()'],

    -- reviews and what they teach
    ['risk_alert_analyst', 'approve_event() deny_event() _give_verdict() _decide_review() _node_of_review()
      next_review() claim_review() skip_review() settle_review() _next_review() _next_deadline() _hold_review() _settle_review()
      release_review() _release_review()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'reviews _own_reviews _judgements confirmed() _refuse_refused()
      linked_entities() _linked_entities() _link_columns() _column_text() _link_query() _link_events() _link_step()
      _marked_events() _link_events_on_nodes() _marked_on_nodes()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_scorer',
     'event_status() _stored_decision() _event_outcome() _held_status() _status_on_nodes()'],
    ['pg_database_owner', 'review unfiled_verdict confirmed_event audit_entry audit_entry_entry_id_seq'],

    -- parties, and the actions about them
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_scorer', 'is_blocked() is_trusted() overridden_maximum()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'party_actions party_columns() _party_columns() _party_value() _as_gates_store() _usual_spelling() _as_type() _limit_entity() _action_key()
      search() party_payments() party_limits() _search_all() _equality_links() _values_leading_to() _name_condition() _events_of()
      _unique_columns()
      _party_values() _with_fates() _party_payments() _limit_parts_of() _limit_part() _part_inputs() _party_limits()
      payment_fates() figures() _payment_fates() _fate_query() _fate_groups() _sum_fates() _run_query() _judged_events()
      _judged_anywhere() _refused_anywhere() _fate_groups_elsewhere() _refused_payments() _key_digest()'],
    ['risk_alert_admin risk_alert_analyst',
     'block_party() unblock_party() trust_party() add_party_note() override_limit() approve_action() reject_action()
      _computed_part() _act_on_party() _take_action() _record_action() _nodes_of_action() _decide_action() _decide_everywhere()'],
    ['risk_alert_analyst', 'pass_once() _latest_event() _give_pass() _pass_terms() report_fraud() _report_fraud()'],
    ['pg_database_owner', 'party_action'],

    -- hits; an administrator may withdraw a clearance too, since that only leads to more alerts
    ['risk_alert_admin risk_alert_analyst risk_alert_reader', 'hits clearances _readable_members() _entry_is_unchanged() _name_key()'],
    ['risk_alert_analyst', 'clear_hits() _clear_hits() _copy_clearances()'],
    ['risk_alert_admin risk_alert_analyst', '_approval_required() _database_requires_approval()'],
    ['risk_alert_admin risk_alert_analyst',
     'tune_rules() _tune_rules() _rules_to_tune() _tuning_periods() _fit_conditions() _fit_rules() _warn_of_tuning() _apply_tuning()
      _tuning_inputs() _as_fitted() _why_not_tunable() _bears_on_denials() _calls() _has_screen() _thresholds() _threshold_of() _split_at() _number_in()'],
    ['risk_alert_admin risk_alert_analyst', 'withdraw_clearance() _withdraw_clearance() _withdraw_copy() _act_on_nodes()'],

    -- cases, and the audit log
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'cases legal_holds case_list() case_details() alert_cases() case_evidence() audit_log()
      _home_of_case() _stored_case() _case_members() _read_case() _case_page() _cases_with()
      _case_evidence() _alert_evidence() _evidence_events() _evidence_row() _evidence_table() _evidence_ring()
      _evidence_subject() _audit_page() _audit_kinds()
      _check_page_size() _check_length() _first_id()'],
    ['risk_alert_analyst',
     'open_case() add_to_case() remove_from_case() alter_case() add_case_note() close_case() reopen_case()
      _open_case() _add_to_case() _remove_from_case() _alter_case() _add_case_note() _close_case() _reopen_case()
      _call_on() _locate_alerts() _close_case_alerts() _refuse_closed() _refuse_changed_case() _own_roles()
      _checked_subjects() _change_subjects()'],
    ['risk_alert_admin', 'lift_hold() _lift_hold() _call_on()'],
    ['pg_database_owner', 'case_file case_file_case_id_seq case_alert case_subject case_change case_change_change_id_seq legal_hold'],

    -- deliver alerts
    ['risk_alert_delivery',
     'declare_destinations() queue_deliveries() lease_deliveries() finish_deliveries() delivery_nodes()'],
    ['risk_alert_admin', 'retry_deliveries() drop_destination() _deliveries_of()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_delivery', 'deliveries'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor risk_alert_delivery',
     'stat_deliveries'],
    ['pg_database_owner', 'destination delivery delivery_delivery_id_seq'],

    -- the HTTP API
    ['risk_alert_admin', 'create_api_key() revoke_api_key() _create_api_key() _revoke_api_key() api_keys'],
    ['risk_alert_api', 'begin_api_request() end_api_request()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_scorer', 'check_events() stream_fields'],
    ['pg_database_owner', 'api_key'],

    -- statistics
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor',
     'streams stat_streams stat_workers stat_alerts stat_rules stat_features stat_screen stat_progress
      stat_lists _shared_lists() _list_checksum()
      failed_evaluations check_setup() go_live() drain() _qualified() _worker_status() _cache_status()
      _screen_status() _backtest_status()'],

    -- make nodes; user mappings are made by whom they are for, or by who owns the server
    ['risk_alert_admin', 'risk_alert_node'],

    -- ask nodes, which takes USAGE of the foreign server, too, and a user mapping; and about them
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     'on_node() on_all_nodes() pick_node() check_node() _check_node() _look_at_node() _library_version()
      _check_node_versions() _check_node_identity() _check_node_transactions() _check_node_clock()
      _check_node_access()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_locker', 'is_leader()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor',
     'nodes stat_nodes _members() _node_status() _option() cluster_health _ask_nodes() _shared_actions()'],

    -- run global transactions, and finish them.  COMMIT may tell an application to ask for the outcome.
    ['risk_alert_admin risk_alert_transactor', 'global_execute() global_execute_all()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor risk_alert_transactor',
     'global_outcome() _global_outcome()'],
    ['risk_alert_admin',
     'resolve_global() _resolve_branches() _local_outcome() _coordinator_alive()
      _branch_fate() _hear_by_hand() settle_lost_part() _parts_with() _part_committed()
      _votes_to_commit() _parts_missing() _node_answers()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor',
     'global_transactions decisions_by_hand lost_parts stat_recovery
      _gid() _global_unfinished() _recovery_status()'],

    -- run a job on one node; nodes note for each other that they do, as a member of risk_alert_admin
    ['risk_alert_admin risk_alert_locker', 'run_once() _claim_period() _run_job()'],
    ['risk_alert_admin', '_claim_run()'],

    -- publish over the cluster; nodes do their shares as a member of risk_alert_admin, too
    ['risk_alert_admin',
     'publish_cluster() _choose_scope() _check_source_scopes() pull_cluster() _publish_nodes() _publish_check() _publish_run()
      _publish_lock_all() _publish_lock() _publish_state() _current_rule_set() _published_rule_set()
      _publish_apply() _publish_apply_as() _list_contents() _list_lock() _list_state()
      _note_list_epoch() _list_apply() _publish_list() _publications() _actions_to_copy() _published()
      _adopt_rule_set() _set_list_as() _adopt_list()
      _equal_entries() publish_list() _share_list() _freeze_list() _is_unpublished() _list_status() _status_on()
      _losing_nodes() _warn_of_losses()
      set_owners() _stream_setup() _store_owners() _store_members() _prepare_stream() _state_for() _check_screen()
      _own_node_problem() _check_same_types() _collated_type()
      _sync_citus_nodes() _ensure_citus_stream() _check_citus_publication()'],

    -- nodes ask each other for rows and features, which also takes SELECT on the table
    ['risk_alert_admin', '_read_rows() _serve()'],

    -- nodes ask each other for the approval or the pass of a repeated payment
    ['risk_alert_admin', '_reviews_for_node() _approval_for_node() _pass_for_node()'],

    -- ranges of alert ids, and alerts of other nodes
    ['risk_alert_admin', '_number_nodes() _store_alert_ranges()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader',
     '_alert_ranges() _this_node() _range_of() _node_of_alert() _call_as_analyst() _answer_analyst()
      _is_elsewhere() _call_text() _literals()
      _gather() _nodes_for() _other_nodes() _readable_nodes()'],
    ['risk_alert_analyst',
     '_involves_nodes() _act_on_item() _resolve_on_nodes()
      _check_item_assignees() _report_assignee() _next_alert_of_nodes() _next_alert_rank() _next_item() _claim_alert()
      _latest_snooze() _copy_snooze() _spread_snooze() _end_snooze_copy() _unsnooze_on_nodes() _snoozes_to_end()
      _finish_snoozes() _query_alerts() _refuse_others_cases()'],

    -- the Paxos register: nodes ask each other as a member of risk_alert_admin.  What gives an
    -- acceptor its vote is left to the owner of the extension.
    ['risk_alert_admin',
     '_paxos_promise() _paxos_accept() _paxos_learn() _paxos_decided() _paxos_forget()
      _paxos_votes()'],

    -- lock
    ['risk_alert_admin risk_alert_locker',
     'advisory_lock() advisory_lock_shared() advisory_xact_lock() advisory_xact_lock_shared()
      try_advisory_lock() try_advisory_lock_shared()
      try_advisory_xact_lock() try_advisory_xact_lock_shared()
      advisory_unlock() advisory_unlock_shared() advisory_unlock_all() check_fence()'],
    ['risk_alert_admin risk_alert_analyst risk_alert_reader risk_alert_monitor risk_alert_locker',
     'advisory_locks stat_coordination _lock_entries() _lock_list() _lock_status()'],

    -- pg_dump, run by the database's owner: what pg_extension_config_dump() names
    ['pg_database_owner',
     'renamed_column renamed_member erasure erasure_erasure_id_seq
      stream audit_sample feature rule list list_entry list_grant list_past list_past_since list_epoch
      rule_set alert alert_event alert_change fence once alert_range
      refused_event refused_event_refused_id_seq snooze snooze_snooze_id_seq alert_deadline
      clearance clearance_clearance_id_seq
      declaration declaration_declaration_id_seq spelling
      stream_option reference reference_reference_id_seq rescore timer cluster_stream
      proposal proposal_proposal_id_seq model model_model_id_seq model_file
      stream_stream_id_seq feature_feature_id_seq rule_rule_id_seq list_list_id_seq
      alert_alert_id_seq alert_change_change_id_seq']];

    -- what users have changed, see sql/upgrade/begin.sql; NULL: this is no upgrade
    changed CONSTANT jsonb := NULLIF(current_setting('risk_alert_upgrade.changed', true), '');
    o record;
    r record;
BEGIN
    -- Internal functions have no REVOKE of their own.  Even one that changes nothing records the rights
    -- in pg_init_privs, without which pg_dump would write them out.
    FOR o IN
        SELECT p.oid::regprocedure AS function
          FROM pg_proc p JOIN pg_depend d ON d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e'
         WHERE p.pronamespace = 'risk_alert_internal'::regnamespace
    LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', o.function);
    END LOOP;

    -- Each object gets these rights and no others, whatever default privileges have given or taken
    -- away.  In an upgrade, what users have changed since then stays.
    FOR o IN
        WITH line AS MATERIALIZED (
            SELECT string_to_array(rights[n][1], ' ') AS roles,
                   regexp_split_to_array(rights[n][2], '[[:space:]]+') AS names
              FROM generate_subscripts(rights, 1) n
        ), any_object (class, object, kind, name, signature, privilege, owner, acl, usual) AS (
            SELECT 'pg_class'::regclass, oid,
                   CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, relname::text, NULL,
                   'SELECT', relowner, relacl,
                   acldefault(CASE relkind WHEN 'S' THEN 's'::"char" ELSE 'r' END, relowner)
              FROM pg_class
            UNION ALL
            SELECT 'pg_proc'::regclass, oid, 'FUNCTION', proname || '()',
                   format('%s(%s)', proname, replace(oidvectortypes(proargtypes), ', ', ',')),
                   'EXECUTE', proowner, proacl, acldefault('f', proowner)
              FROM pg_proc
            UNION ALL
            SELECT 'pg_namespace'::regclass, oid, 'SCHEMA', nspname, NULL,
                   'USAGE', nspowner, nspacl, acldefault('n', nspowner)
              FROM pg_namespace
            UNION ALL
            SELECT 'pg_foreign_data_wrapper'::regclass, oid, 'FOREIGN DATA WRAPPER', fdwname, NULL,
                   'USAGE', fdwowner, fdwacl, acldefault('F', fdwowner)
              FROM pg_foreign_data_wrapper
            UNION ALL
            SELECT 'pg_type'::regclass, oid, 'TYPE', typname, NULL,
                   'USAGE', typowner, typacl, acldefault('T', typowner)
              FROM pg_type
        ), by_user AS (
            SELECT u.*
              FROM jsonb_to_recordset(changed) u (class oid, object oid, given bool, grantee oid,
                                                  privilege_type text, is_grantable bool)
        )
        SELECT a.class, a.object, COALESCE(a.acl, a.usual) AS acl, s.standard, w.wanted,
               a.kind || ' ' || (pg_identify_object(a.class, a.object, 0)).identity AS target
          FROM any_object a
          JOIN pg_depend d ON d.classid = a.class AND d.objid = a.object AND d.deptype = 'e'
          JOIN pg_extension e ON e.oid = d.refobjid AND e.extname = 'risk_alert'
         CROSS JOIN LATERAL (
            -- the owner's rights, PUBLIC's on types but not on functions, and those of the list
            -- (which has no types, but tables, whose row types are named as they are)
            SELECT array_agg(i.item) AS standard
              FROM (SELECT u FROM unnest(a.usual) u
                     WHERE a.kind <> 'FUNCTION' OR NOT starts_with(u::text, '=')
                    UNION ALL
                    SELECT makeaclitem(CASE role WHEN 'PUBLIC' THEN 0 ELSE role::regrole::oid END,
                                       a.owner, a.privilege, false)
                      FROM line l CROSS JOIN unnest(l.roles) role
                     WHERE a.kind <> 'TYPE'
                       AND (a.name = ANY (l.names) OR a.signature = ANY (l.names))
                    UNION ALL
                    SELECT format('%s=arwd/%s', role, a.owner::regrole)::aclitem
                      FROM line l CROSS JOIN unnest(l.roles) role
                     WHERE a.kind = 'TABLE' AND a.name || '=arwd' = ANY (l.names)) i (item)) s
         CROSS JOIN LATERAL (
            SELECT array_agg(makeaclitem(x.grantee, a.owner, x.privilege_type, x.is_grantable))
                   AS wanted
              FROM (SELECT i.grantee, i.privilege_type, i.is_grantable FROM aclexplode(s.standard) i
                    EXCEPT
                    SELECT u.grantee, u.privilege_type, false FROM by_user u
                     WHERE u.class = a.class AND u.object = a.object AND NOT u.given
                    UNION
                    SELECT u.grantee, u.privilege_type, u.is_grantable FROM by_user u
                     WHERE u.class = a.class AND u.object = a.object AND u.given) x) w
         WHERE d.refclassid = 'pg_extension'::regclass
    LOOP
        FOR r IN
            SELECT a.grantee, a.privilege_type, a.is_grantable FROM aclexplode(o.acl) a
            EXCEPT
            SELECT w.grantee, w.privilege_type, w.is_grantable FROM aclexplode(o.wanted) w
        LOOP
            EXECUTE format('REVOKE %s ON %s FROM %s CASCADE', r.privilege_type, o.target,
                           CASE r.grantee WHEN 0 THEN 'PUBLIC' ELSE r.grantee::regrole::text END);
            -- What is left.  An extension's script has it noted there.  Whoever had the right from
            -- that role has lost it, too, and gets it back below.
            o.acl := (SELECT i.initprivs FROM pg_init_privs i
                       WHERE i.classoid = o.class AND i.objoid = o.object AND i.objsubid = 0);
        END LOOP;
        FOR r IN
            SELECT w.grantee, w.privilege_type, w.is_grantable FROM aclexplode(o.wanted) w
            EXCEPT
            SELECT a.grantee, a.privilege_type, a.is_grantable FROM aclexplode(o.acl) a
        LOOP
            EXECUTE format('GRANT %s ON %s TO %s %s', r.privilege_type, o.target,
                           CASE r.grantee WHEN 0 THEN 'PUBLIC' ELSE r.grantee::regrole::text END,
                           CASE WHEN r.is_grantable THEN 'WITH GRANT OPTION' END);
        END LOOP;

        -- pg_dump leaves out what is noted as the extension's own.  What users have changed is not.
        -- Types have the usual rights now, which takes no note, and of one on a row type it warns.
        IF o.class = 'pg_type'::regclass THEN
            DELETE FROM pg_init_privs i WHERE i.classoid = o.class AND i.objoid = o.object;
            DELETE FROM pg_shdepend s
             WHERE s.classid = o.class AND s.objid = o.object AND s.deptype = 'i'
               AND s.dbid = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database());
        ELSIF changed IS NOT NULL THEN
            UPDATE pg_init_privs i SET initprivs = o.standard
             WHERE i.classoid = o.class AND i.objoid = o.object AND i.objsubid = 0;
        END IF;
    END LOOP;
END
$rights$;
