-- Take all locks that conflict with applications now, or none.  Waiting for one while holding another could deadlock
-- with a transaction that uses both objects, and roll back its payment.  An older release lacks some of the tables.
DO $locks$
DECLARE
    -- these get triggers or indexes, and can still be read
    written CONSTANT name[] := '{stream,list_change,list_entry,list_past,erasure,row_move}';
    altered CONSTANT name[] := '{queue_lane,feature,rule,alert,alert_event,alert_change,proposal,snooze,stream_option,'
                               'clearance,followed,review,refused_event,cluster_stream,sanctioned_names,reference,'
                               'stream_stat,party_action,dropped_screen,destination,delivery,sanctions_list,'
                               'alert_count,alert_counted,rule_stat,global_commit,global_epoch,global_finished,'
                               'paxos_forgotten,rule_set}';
    before CONSTANT text := current_setting('lock_timeout');
    command text;
BEGIN
    LOOP
        BEGIN
            PERFORM set_config('lock_timeout', '20ms', true);

            -- ALTER VIEW changes nothing here; LOCK TABLE would also lock the tables below the view
            FOR command IN
                SELECT format(CASE WHEN c.relkind = 'v' THEN 'ALTER VIEW %s RESET (check_option)'
                                   WHEN c.relname = ANY (written) THEN 'LOCK TABLE %s IN SHARE ROW EXCLUSIVE MODE'
                                   ELSE 'LOCK TABLE %s' END, c.oid::regclass)
                  FROM pg_class c
                  JOIN pg_depend d ON (d.classid, d.objid, d.deptype) = ('pg_class'::regclass, c.oid, 'e')
                  JOIN pg_extension e ON e.oid = d.refobjid AND e.extname = 'risk_alert'
                 WHERE c.relkind = 'v' OR c.relname = ANY (written || altered)
                 ORDER BY c.relname <> ALL (written), c.relkind <> 'v', c.oid
            LOOP
                EXECUTE command;
            END LOOP;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_sleep(0.2);
        END;
    END LOOP;
    PERFORM set_config('lock_timeout', before, true);
END
$locks$;
