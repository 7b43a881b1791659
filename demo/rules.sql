-- rules.sql: what a shop types, once, to put a limit and reviews on its table.

SELECT risk_alert.watch('payments', event_time => 'created_at', entity => 'card_id', amount => 'amount',
                        label => 'disputed', label_delay => '2 days');
SELECT risk_alert.add_screen('payments', decision_column => 'risk_decision');
SELECT risk_alert.set_lifecycle('payments', paid => $$status = 'paid'$$, void => $$status = 'failed'$$);

SELECT risk_alert.create_limit('payments', 'daily',
         entity => 'card_id', amount => 'amount', within => '1 day', maximum => 1000);
