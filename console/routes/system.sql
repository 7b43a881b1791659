-- The health of the installation, and of deliveries.

-- route: read check_setup()
SELECT * FROM risk_alert.check_setup();

-- route: read protection_causes()
SELECT * FROM risk_alert.protection_causes WHERE accepted_by IS NULL;

-- route: slow cluster_health()
SELECT * FROM risk_alert.cluster_health;

-- route: read stream_status()
SELECT s.*, node FROM risk_alert.on_all_nodes('SELECT * FROM risk_alert.stat_streams'),
                      jsonb_populate_record(NULL::risk_alert.stat_streams, result) s
ORDER BY stream, node;

-- route: read nodes()
SELECT * FROM risk_alert.nodes ORDER BY name;

-- route: read destinations()
SELECT d.*, node FROM risk_alert.on_all_nodes('SELECT * FROM risk_alert.stat_deliveries'),
                      jsonb_populate_record(NULL::risk_alert.stat_deliveries, result) d
ORDER BY destination, node;

-- route: read failed_deliveries()
SELECT d.* FROM risk_alert.on_all_nodes('SELECT * FROM risk_alert.deliveries
                                         WHERE status <> ''delivered'' AND last_error IS NOT NULL
                                         ORDER BY delivery_id DESC LIMIT 20'),
                jsonb_populate_record(NULL::risk_alert.deliveries, result) d
ORDER BY created_at DESC, delivery_id DESC LIMIT 20;

-- route: write retry_deliveries(destination)
SELECT sum((result -> 'retried')::bigint) AS retry_deliveries
FROM risk_alert.on_all_nodes(format('SELECT risk_alert.retry_deliveries(%L) AS retried', $1::text));
