-- Raising the alerts of stored rows.  See src/backtest/rescan.c.

CREATE FUNCTION risk_alert.rescan(stream text, filter text DEFAULT NULL, as_of timestamptz DEFAULT NULL,
        rules text[] DEFAULT NULL,
        OUT scored bigint, OUT raised bigint, OUT added bigint, OUT known bigint, OUT snoozed bigint)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_rescan';
COMMENT ON FUNCTION risk_alert.rescan(text, text, timestamptz, text[]) IS
    'scores the stored rows that pass `filter`, and raises the alerts that are due, each once. Rows are scored as of '
    'their own time, or as of `as_of`. `rules` names the rules to use instead of the active ones. Returns how many rows '
    'were scored, and how many raised an alert, were added to an open one, had theirs already, or were snoozed. '
    'See doc/rescan.md';
REVOKE ALL ON FUNCTION risk_alert.rescan(text, text, timestamptz, text[]) FROM PUBLIC;
