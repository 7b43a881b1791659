-- report.sql: the end of story.sql, with the money that the later traffic has cost and the rules have saved.

\echo
\echo '7. The money, once cardholders have reported the other frauds, from risk_alert.figures():'
WITH f AS MATERIALIZED (
    SELECT *, (money_stopped ->> 'payments')::numeric AS stopped, (money_lost ->> 'payments')::numeric AS lost
    FROM risk_alert.figures('payments', demo.day(60))
)
SELECT format('     %-14s %10s in %3s payments  %3s %%', what, demo.money(money), n,
              round(100 * money / nullif(stopped + lost, 0)))
FROM f, LATERAL (VALUES ('fraud stopped', stopped, frauds_stopped), ('fraud lost', lost, frauds_paid),
                        ('all fraud', stopped + lost, frauds)) line (what, money, n)
UNION ALL
SELECT format('   Honest customers who had a payment refused: %s.', honest_customers_stopped) FROM f;
