-- The check that ends a change of a stream's rules, options or screen.
--
-- It adds what the stream needs to do as the user has said, and refuses the change if that cannot be derived.  While a
-- transaction replaces a screen, the check is put off until its commit: see _check_dropped_screen().

-- Returns what a stream has that only a screen can enforce, and the statement that removes it.  Both are NULL if there
-- is nothing.  A table that a subscription feeds needs no screen for its life cycle or sanctions checks, since its
-- payments have happened already.
CREATE FUNCTION risk_alert_internal._need_of_screen(s risk_alert.stream, OUT need text, OUT removal text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    advisory CONSTANT text := format('SELECT risk_alert.alter_stream(%L, reads_decision => true%s) '
                                     '-- if the application acts on the decisions itself', s.name,
                                     CASE WHEN o.review_within IS NOT NULL THEN ', review_within => ''0''' END);
BEGIN
    SELECT format('limit "%s"', r.name), format('SELECT risk_alert.alter_limit(%L, %L, status => ''shadow'')', s.name, r.name)
      INTO need, removal
      FROM risk_alert.rule r WHERE (r.stream_id, r.kind, r.status) = (s.stream_id, 'limit', 'active') ORDER BY r.name LIMIT 1;
    IF FOUND OR (risk_alert_internal._subscriptions_of(s.relation)).subids <> '{}' THEN
        RETURN;
    ELSIF risk_alert_internal._has_lifecycle(s.stream_id) AND (o.review_within IS NOT NULL OR o.reads_decision IS NOT TRUE) THEN
        need := 'the life cycle';
        removal := advisory;
    ELSIF o.reads_decision IS NOT TRUE THEN
        -- a check of customers only raises alerts
        SELECT format('sanctions check "%s"', r.name), advisory INTO need, removal
          FROM risk_alert.reference t JOIN risk_alert.rule r USING (stream_id, name)
         WHERE (t.stream_id, r.status, r.decision) = (s.stream_id, 'active', 'deny')
           AND t.relation IN ('risk_alert.sanctioned_names'::regclass, 'risk_alert.sanctions_cause'::regclass)
           AND NOT risk_alert_internal._calls(t.match, 'rescan_on_load')
         ORDER BY r.name LIMIT 1;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._need_of_screen(risk_alert.stream) IS
    'internal: the limit, life cycle or sanctions check for which a stream needs a screen';

-- Gives a stream a screen if it needs one and has none.  One that was dropped with DROP TRIGGER comes back as it was.
CREATE FUNCTION risk_alert_internal._add_needed_screen(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    need text;
    lost text;
BEGIN
    IF (risk_alert_internal._denial_marks(s)).columns IS NULL AND NOT risk_alert_internal._is_citus_copy(s.relation) THEN
        need := (risk_alert_internal._need_of_screen(s)).need;
    END IF;
    IF need IS NULL THEN
        RETURN;
    END IF;
    PERFORM risk_alert_internal._lock_for_screen(s, caller);
    SELECT risk_alert_internal._recreate_screens(k.relation, k.screen) INTO lost FROM risk_alert.known_table k
     WHERE (k.stream_id, k.relation) = (s.stream_id, s.relation) AND risk_alert_internal._screens_lost(k.relation, k.screen);
    IF lost IS NOT NULL THEN
        EXECUTE lost;
    END IF;
    IF (risk_alert_internal._denial_marks(s)).columns IS NULL THEN
        PERFORM risk_alert_internal._put_screen(s, '{}', caller);
    END IF;
    IF EXISTS (SELECT FROM risk_alert.rule r
                WHERE (r.stream_id, r.status) = (s.stream_id, 'active') AND r.kind IS DISTINCT FROM 'limit') THEN
        RAISE NOTICE 'stream "%" has a screen now', s.name
            USING DETAIL = format('It enforces %s, and stops the rows that any active rule denies.', need);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_needed_screen(risk_alert.stream, regrole) IS
    'internal: adds the screen that a stream needs and lacks';

-- Drops a screen like those that _add_needed_screen() adds, so that add_screen() can come before or after the call that
-- needs a screen.
CREATE FUNCTION risk_alert_internal._drop_plain_screen(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    screens CONSTANT jsonb := risk_alert_internal._screen_list(s);
BEGIN
    IF screens = '[{"arguments": ["", "", "on_deny=error"], "other": null}]'
       AND (risk_alert_internal._need_of_screen(s)).need IS NOT NULL THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, true);
        PERFORM risk_alert_internal._note_dropped_screen(s, screens, caller);
        PERFORM risk_alert_internal._drop_screens(s.relation);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_plain_screen(risk_alert.stream, regrole) IS
    'internal: drops a screen without options that the stream has got by itself, to make way for another';

-- Returns the error for a decision that would have no effect, or NULLs: a review that holds no money, or a challenge
-- that the application cannot see.
CREATE FUNCTION risk_alert_internal._idle_decision(s risk_alert.stream, OUT message text, OUT detail text, OUT hint text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    marks record;
    advisory CONSTANT text := format('SELECT risk_alert.alter_stream(%L, reads_decision => true)', s.name);
BEGIN
    SELECT * INTO marks FROM risk_alert_internal._denial_marks(s);
    IF o.reads_decision THEN
        RETURN;
    ELSIF o.review_within IS NOT NULL AND o.paid IS NULL
          AND (marks.decision IS NOT NULL OR NOT risk_alert_internal._has_lifecycle(s.stream_id)) THEN
        message := format('the reviews of stream "%s" would hold no money', s.name);
        detail := 'Nothing says which rows are paid, so a row that waits or is denied could be paid.';
        hint := format('SELECT risk_alert.set_lifecycle(%L, paid => ''true'') -- with the condition for a paid row, unless '
                       'each is paid at once; or, if the application pays only approved rows: %s', s.name, advisory);
    ELSIF marks.columns = '{}' THEN
        SELECT format('the application could not see the challenges of rule "%s"', r.name),
               'The screen has no decision column, so a challenged row would be stored like an approved one.',
               format('ALTER TABLE %s ADD %I text; SELECT risk_alert.%s_screen(%L, decision_column => %2$L) '
                      '-- or, if the application calls decide() or risk_assess(): %5$s', risk_alert_internal._qualified(s.relation),
                      risk_alert_internal._free_column(s.relation, 'risk_decision'),
                      -- a screen that this transaction has added goes with the error
                      CASE WHEN EXISTS (SELECT FROM pg_trigger g
                                         WHERE (g.tgrelid, g.tgname) = (s.relation, 'risk_alert_screen') AND age(g.xmin) > 0)
                                OR EXISTS (SELECT FROM risk_alert.dropped_screen d WHERE d.stream_id = s.stream_id)
                           THEN 'alter' ELSE 'add' END, s.name, advisory)
          INTO message, detail, hint
          FROM risk_alert.rule r WHERE (r.stream_id, r.status, r.decision) = (s.stream_id, 'active', 'challenge')
         ORDER BY r.name LIMIT 1;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._idle_decision(risk_alert.stream) IS
    'internal: why a stream''s reviews or challenges would have no effect';

CREATE FUNCTION risk_alert_internal._refuse_idle_decision(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    idle CONSTANT record := risk_alert_internal._idle_decision(s);
BEGIN
    IF idle.message IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = idle.message, DETAIL = idle.detail, HINT = idle.hint;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_idle_decision(risk_alert.stream) IS
    'internal: refuses reviews that hold no money, and challenges that nobody can see';

-- Completes or refuses a change.  Call it last in a function that can change a rule's status or decision, the life
-- cycle, the amount, the reviews or the screen.
CREATE FUNCTION risk_alert_internal._complete_stream(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._renew_limits(s, caller);
    IF NOT EXISTS (SELECT FROM risk_alert.dropped_screen d WHERE d.stream_id = s.stream_id) THEN
        PERFORM risk_alert_internal._add_needed_screen(s, caller);
        PERFORM risk_alert_internal._refuse_idle_decision(s);
        PERFORM risk_alert_internal._check_gate(s);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._complete_stream(risk_alert.stream, regrole) IS
    'internal: completes a change of a stream, or refuses one that would leave it half protected';

-- Refuses a change after which the payments that a stream holds now could be paid.  These are the waiting ones, and the
-- denied rows that are neither paid nor void.  "way_out" ends the hint.  Only a "thorough" call asks the workers
-- of Citus, or else reads the table.  It does not read shards, since the connections to them would block DROP TRIGGER.
-- "decision" is the expression for a row's decision, if that is not the one of the present screen.
CREATE FUNCTION risk_alert_internal._refuse_release(s risk_alert.stream, way_out text, thorough bool DEFAULT true,
                                                    decision text DEFAULT NULL)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    denied text;
BEGIN
    IF EXISTS (SELECT FROM risk_alert.review r WHERE r.stream_id = s.stream_id AND r.state = 'waiting')
       OR EXISTS (SELECT FROM risk_alert_internal._reviews_of_workers() r WHERE thorough AND (r.stream, r.state) = (s.name, 'waiting')) THEN
        RAISE object_in_use USING
            MESSAGE = format('payments of stream "%s" still wait for a verdict', s.name),
            DETAIL = 'After this change, they could be paid without one.',
            HINT = concat(format('SELECT * FROM risk_alert.reviews WHERE stream = %L AND state = ''waiting'' '
                                 '-- then call settle_review() for each', s.name), '; or ' || way_out);
    ELSIF thorough AND o.reads_decision IS NOT TRUE AND risk_alert_internal._citus_kind(s.relation) IS NULL THEN
        denied := 'FROM ' || risk_alert_internal._qualified(s.relation) || ' event WHERE ('
                  || COALESCE(decision, (risk_alert_internal._denial_marks(s)).decision) || ') = ''deny'' AND (' || o.paid || ') IS FALSE'
                  || COALESCE(' AND (' || o.void || ') IS NOT TRUE', '');
    END IF;
    IF risk_alert_internal._query_as_owner(s.relation, 'SELECT EXISTS (SELECT ' || denied || ')')::bool THEN
        RAISE object_in_use USING
            MESSAGE = format('stream "%s" holds denied payments', s.name),
            DETAIL = 'They are not void, so they could be paid after this change.',
            HINT = concat('SELECT * ', denied, ' -- then void or delete these rows', '; or ' || way_out);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_release(risk_alert.stream, text, bool, text) IS
    'internal: refuses a change that would release waiting or denied payments';

-- Checks a stream whose screen this transaction has dropped or changed; called at commit.  "old_decision" is the
-- expression for the decisions that the former screen has written.
CREATE FUNCTION risk_alert_internal._check_new_screen(s risk_alert.stream, old_decision text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    n CONSTANT record := risk_alert_internal._need_of_screen(s);
BEGIN
    IF (risk_alert_internal._denial_marks(s)).columns IS NULL THEN
        PERFORM risk_alert_internal._refuse_release(s, 'change the screen with alter_screen()', false);
        IF n.need IS NOT NULL THEN
            RAISE dependent_objects_still_exist USING
                MESSAGE = format('cannot drop the screen of stream "%s" because %s needs it', s.name, n.need),
                DETAIL = 'To replace the screen, call alter_screen(), or add the new one in the same transaction.',
                HINT = n.removal;
        END IF;
    ELSIF old_decision <> COALESCE((risk_alert_internal._denial_marks(s)).decision, '')
          AND risk_alert_internal._has_lifecycle(s.stream_id) THEN
        BEGIN
            PERFORM risk_alert_internal._refuse_release(s, 'keep the column for the decision',
                                                        risk_alert_internal._citus_kind(s.relation) IS NULL, old_decision);
        EXCEPTION WHEN undefined_column THEN
            NULL;       -- this transaction has renamed or dropped the column
        END;
    END IF;
    PERFORM risk_alert_internal._refuse_idle_decision(s);
    PERFORM risk_alert_internal._check_gate(s);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_new_screen(risk_alert.stream, text) IS
    'internal: refuses to commit a stream without the screen that it needs';

-- Refuses to drop a stream whose payments are held, or whose events the worker does not score in time.  This comes
-- before any lock that the worker could wait for.  Rows that commit meanwhile count as written after the stream's end.
CREATE FUNCTION risk_alert_internal._prepare_unwatch(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    forced CONSTANT text := format('SELECT risk_alert.unwatch(%L, force => true)', s.name);
BEGIN
    IF NOT risk_alert_internal._table_exists(s.relation) THEN
        RETURN;
    ELSIF risk_alert_internal._preloaded()
          AND EXISTS (SELECT FROM risk_alert.rule r WHERE (r.stream_id, r.status) = (s.stream_id, 'active'))
          AND NOT risk_alert.drain('10 seconds') THEN
        RAISE object_in_use USING
            MESSAGE = format('events of stream "%s" may not be scored yet', s.name),
            DETAIL = 'The worker has not caught up within 10 seconds, and their alerts would be lost.',
            HINT = format('SELECT risk_alert.drain(''1 hour'') -- and try again; or, to discard them: %s', forced);
    END IF;
    PERFORM risk_alert_internal._refuse_release(s, 'release them: ' || forced);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._prepare_unwatch(risk_alert.stream) IS
    'internal: waits until a stream''s events are scored, and refuses to release its held payments';
