-- Lists.  A list that was published is changed on all nodes.

-- route: read lists()
SELECT list, epoch, risk_alert.may_change_list(list) AS may_change FROM risk_alert.lists ORDER BY list;

-- This reads all values, so no page waits for it.
-- route: read list_sizes()
SELECT list, entries, expired FROM risk_alert.lists ORDER BY list;

-- route: read list_page(list, start, max_rows)
SELECT * FROM risk_alert.list_page($1, $2, $3);

-- route: read list_entries(list, search, start, max_rows)
SELECT list, value, expires, note, added_by, added_at FROM risk_alert.list_entries
WHERE list = $1 AND value >= COALESCE($3::text, '') AND strpos(lower(value), lower(COALESCE($2::text, ''))) > 0
ORDER BY value LIMIT $4;

-- route: read latest_list_changes(list)
SELECT * FROM risk_alert.latest_list_changes($1);

-- route: read list_history(list, search)
SELECT * FROM risk_alert.list_history
WHERE list = $1 AND strpos(lower(value), lower(COALESCE($2::text, ''))) > 0
ORDER BY changed_at DESC, value LIMIT 100;

-- route: read list_grants(list)
SELECT * FROM risk_alert.list_grants WHERE list = $1 ORDER BY role;

-- route: read list_lookups()
SELECT * FROM risk_alert.list_lookups() ORDER BY list, stream, expression;

-- route: read file_rows(file, delimiter, encoding)
SELECT * FROM risk_alert.file_rows(decode($1, 'base64'), $2, $3) LIMIT 30;

-- route: read list_diff(list, file, delimiter, encoding, column_number, first_row)
SELECT * FROM risk_alert.list_diff($1, risk_alert.file_column(decode($2, 'base64'), NULL, $3, $4, $5, $6));

-- route: write create_list(list, cluster)
SELECT risk_alert.create_list($1, cluster => $2);

-- route: write list_add(list, value, duration, note, exact)
SELECT value, risk_alert.list_add($1, value, expires => now() + $3::interval, note => $4) AS added
FROM (SELECT CASE WHEN $5 THEN $2 ELSE risk_alert.list_value($1, $2) END) given (value);

-- route: write list_remove(list, value)
SELECT risk_alert.list_remove($1, $2) AS removed;

-- route: write replace_list(list, file, delimiter, encoding, column_number, first_row, duration, note, only_add, max_removed)
SELECT * FROM risk_alert.replace_list($1, risk_alert.file_column(decode($2, 'base64'), NULL, $3, $4, $5, $6),
                                      expires => now() + $7::interval, note => $8, only_add => $9, max_removed => $10);

-- route: write grant_list(list, role)
SELECT risk_alert.grant_list($1, $2);

-- route: write revoke_list(list, role)
SELECT risk_alert.revoke_list($1, $2);
