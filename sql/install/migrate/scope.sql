-- Up to 0.6, a published stream without a scope counted only the rows of its own node.

-- Keeps that by giving the stream the scope node.  _install_publication() does the same on a node that fetches it later.
CREATE FUNCTION risk_alert_internal._migrate_scope(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF s.epoch IS NULL OR risk_alert_internal._citus_kind(s.relation) IS NOT NULL
       OR EXISTS (SELECT FROM risk_alert.cluster_stream c WHERE c.stream_id = s.stream_id AND c.scope IS NOT NULL) THEN
        RETURN;
    END IF;
    PERFORM risk_alert_internal._change_scope(s, 'node', NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_scope(risk_alert.stream) IS
    'internal: gives a stream that an earlier version has published without a scope the scope node';
