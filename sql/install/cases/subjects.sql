-- The parties and payments of a case, and their part of its evidence.
--
-- A subject is given as {"kind": ..., "value": ...} for a party, or as {"stream": ..., "event_key": ...} for a payment.

CREATE FUNCTION risk_alert_internal._checked_subjects(subjects jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    checked jsonb := '[]';
    subject jsonb;
    key text;
BEGIN
    FOR subject IN SELECT jsonb_path_query(subjects, '$[*]') LIMIT 1001 LOOP
        IF subject ->> 'kind' IS NOT NULL THEN
            checked := checked || jsonb_build_object('is_party', true, 'name', subject ->> 'kind',
                                                     'value', risk_alert_internal._party_value(subject ->> 'kind', subject ->> 'value'));
            CONTINUE;
        END IF;
        SELECT e.event_key INTO key FROM risk_alert.find_events(subject ->> 'stream', event_key => subject ->> 'event_key', max_rows => 1) e
         WHERE num_nulls(subject ->> 'stream', subject ->> 'event_key') = 0;
        IF NOT FOUND THEN
            RAISE undefined_object USING MESSAGE = format('%s is neither a party nor a known payment', left(subject::text, 100)),
                HINT = 'Write subjects as in [{"kind": "card", "value": "7"}, {"stream": "payments", "event_key": "42"}].';
        END IF;
        checked := checked || jsonb_build_object('is_party', false, 'name', subject ->> 'stream', 'value', key);
    END LOOP;
    RETURN checked;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._checked_subjects(jsonb) IS 'internal: subjects as rows of table case_subject; refuses unknown ones';

-- Adds parties and payments to a case, or removes them.  The history has each one in its note, because that is
-- where forget() looks for it.
CREATE FUNCTION risk_alert_internal._change_subjects(wanted bigint, subjects jsonb, removes bool, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s risk_alert.case_subject;
BEGIN
    PERFORM risk_alert_internal._refuse_closed(wanted, (risk_alert_internal._lock_case(wanted)).outcome);
    FOR s IN SELECT * FROM jsonb_populate_recordset(NULL::risk_alert.case_subject, subjects) LOOP
        IF removes THEN
            DELETE FROM risk_alert.case_subject t WHERE (t.case_id, t.is_party, t.name, t.value) = (wanted, s.is_party, s.name, s.value);
        ELSE
            INSERT INTO risk_alert.case_subject VALUES (wanted, s.is_party, s.name, s.value) ON CONFLICT DO NOTHING;
        END IF;
        PERFORM risk_alert_internal._log_case(wanted, caller, CASE WHEN removes THEN 'removed ' ELSE 'added ' END
                                              || CASE WHEN s.is_party THEN 'party' ELSE 'payment' END, s.name, s.value) WHERE FOUND;

        -- If the case was opened without an alert, make this party its entity, so that the party's alerts join the
        -- case
        UPDATE risk_alert.case_file f SET entity = c.attname || '=' || s.value
          FROM risk_alert_internal._party_columns(s.name) c JOIN risk_alert.streams v USING (stream)
         WHERE s.is_party AND NOT removes AND (f.case_id, f.first_alert) = (wanted, 0) AND f.entity IS NULL
           AND c.reference IS NULL AND c.attname = ANY (COALESCE(v.entity, ARRAY[c.attname]));
    END LOOP;
    IF (SELECT count(*) FROM risk_alert.case_subject t WHERE t.case_id = wanted) > 200 THEN
        RAISE program_limit_exceeded USING MESSAGE = 'a case has at most 200 parties and payments', HINT = 'Open another case.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_subjects(bigint, jsonb, bool, bigint) IS
    'internal: adds parties and payments to a case of this node, or removes them';

-- Returns the parties that payments link to an alert's entity, if the stream has that kind of party on both sides
-- of a payment, as payer and payee.
CREATE FUNCTION risk_alert_internal._evidence_ring(stream text, entity text, caller_path text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$
DECLARE
    start CONSTANT name := split_part(entity, '=', 1);
    via text;
    links jsonb;
BEGIN
    SELECT string_agg(quote_ident(c.name), ' = ') INTO via
      FROM risk_alert.streams s, jsonb_to_recordset(risk_alert_internal._link_columns(s, start, NULL)) c (name text, kind text)
     WHERE s.stream = _evidence_ring.stream AND c.kind = start HAVING count(*) > 1;
    SELECT jsonb_agg(jsonb_build_object('party', e.value, 'steps', e.step, 'other_side', l.column_name || ' ' || l.value, 'payments', l.events,
                                        'amount', l.amount, 'alerts', l.alerts, 'frauds', l.frauds) ORDER BY e.step, e.value, l.value)
      INTO links
      FROM (SELECT WHERE via IS NOT NULL OFFSET 0) has_sides,
           risk_alert_internal._linked_entities(stream, start, substr(entity, length(start) + 2), 5, '30 days', NULL, 100, 50,
                                                COALESCE(via, ''), caller_path) e,
           jsonb_to_recordset(e.links) l (value text, column_name text, events int, amount text, alerts int, frauds int)
     WHERE via IS NOT NULL;
    RETURN risk_alert_internal._evidence_table(format('Parties that payments of %s link to %s', stream, entity), links,
                                               '{party,steps,other_side,payments,amount,alerts,frauds}');
EXCEPTION WHEN undefined_column OR undefined_object OR data_exception THEN
    RETURN NULL;        -- the entity is not one column
WHEN insufficient_privilege OR object_not_in_prerequisite_state THEN
    RETURN format(E'<p>The links of %s are not included: %s.</p>\n', risk_alert_internal._html(entity), risk_alert_internal._html(SQLERRM));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._evidence_ring(text, text, text) IS 'internal: the ring around an alert''s entity, as HTML';

CREATE FUNCTION risk_alert_internal._evidence_subject(subject jsonb, caller_path text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    title CONSTANT text := COALESCE((subject ->> 'kind') || ' ' || (subject ->> 'value'),
                                    format('Payment %s of %s', subject ->> 'event_key', subject ->> 'stream'));
    payments jsonb;
BEGIN
    IF subject ? 'kind' THEN
        SELECT jsonb_agg(p) INTO payments FROM risk_alert_internal._party_payments(subject ->> 'kind', subject ->> 'value', NULL, 100, caller_path) p;
    ELSE
        SELECT jsonb_agg(p) INTO payments FROM risk_alert_internal._with_fates(subject ->> 'stream', ARRAY(
            SELECT risk_alert_internal._events_of(subject ->> 'stream', NULL, NULL, subject ->> 'event_key', NULL, 10, caller_path)), caller_path) p;
    END IF;

    -- Show only the party columns of these rows, because the evidence file is given to outsiders
    WITH party AS MATERIALIZED (SELECT * FROM risk_alert_internal._party_columns(NULL))
    SELECT jsonb_agg(p.value || jsonb_build_object('parties', (
               SELECT string_agg(DISTINCT c.attname || ' ' || (p.value #>> ARRAY['event', c.attname::text]), ', ')
                 FROM party c WHERE c.stream = p.value ->> 'stream' AND c.reference IS NULL)) ORDER BY p.n)
      INTO payments FROM jsonb_array_elements(payments) WITH ORDINALITY p (value, n);
    RETURN COALESCE(risk_alert_internal._evidence_table(title || CASE WHEN subject ? 'kind' THEN ': the latest payments, up to 100' ELSE '' END,
                                                        payments, '{stream,event_key,event_time,amount,currency,fate,is_fraud,parties}'),
                    format(E'<p>%s: no payment is stored on this node.</p>\n', risk_alert_internal._html(title)));
EXCEPTION WHEN undefined_object OR insufficient_privilege OR data_exception THEN
    RETURN format(E'<p>%s is not included: %s.</p>\n', risk_alert_internal._html(title), risk_alert_internal._html(SQLERRM));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._evidence_subject(jsonb, text) IS 'internal: the payments of a party, or one payment, as HTML';
