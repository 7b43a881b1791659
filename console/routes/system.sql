-- The health of the installation, and of deliveries.

-- route: read check_setup()
SELECT * FROM risk_alert.check_setup();

-- route: read protection_causes()
SELECT * FROM risk_alert.protection_causes WHERE accepted_by IS NULL;

-- route: slow cluster_health()
SELECT * FROM risk_alert.cluster_health;

-- route: read stream_status()
SELECT * FROM risk_alert.stat_streams ORDER BY stream;

-- route: read nodes()
SELECT * FROM risk_alert.nodes ORDER BY name;

-- route: read destinations()
SELECT * FROM risk_alert.stat_deliveries ORDER BY destination;

-- route: read failed_deliveries()
SELECT * FROM risk_alert.deliveries
WHERE status <> 'delivered' AND last_error IS NOT NULL
ORDER BY delivery_id DESC LIMIT 20;

-- route: write retry_deliveries(destination)
SELECT risk_alert.retry_deliveries($1);
