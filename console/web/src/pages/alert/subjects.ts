import type { Alert, Cell, Stream } from '../../api/rows';

/** A value that identifies somebody or something, such as a card */
export interface Subject {
  column: string;
  value: string;
}

/**
 * Returns the entities of an alert's event, the alert's own first.  They are taken from the row, because the text
 * `a=1, b=2` cannot be split safely.  Without the row, only an entity of one column is recognised.
 */
export function subjectsOf(alert: Alert, stream: Stream | undefined, row: Cell[] = []): Subject[] {
  const columns = stream?.entity_columns ?? [];
  const entity = alert.entity ?? '';
  const isOwn = (column: string) => entity.startsWith(`${column}=`);

  if (row.length === 0) {
    return entity.includes(', ')
      ? []
      : columns.filter(isOwn).map((column) => ({ column, value: entity.slice(column.length + 1) }));
  }
  return row
    .flatMap(({ column_name: column, value }) =>
      value !== null && columns.includes(column) ? [{ column, value }] : [],
    )
    .sort((a, b) => Number(isOwn(b.column)) - Number(isOwn(a.column)));
}

/**
 * Returns the parameters of the routes about an alert's event with the highest score.  They ignore the others, which
 * make the page read them again after an escalation, or a change of a waiting payment.
 */
export const shownEvent = ({ alert_id, score, reviews }: Alert) => ({
  alert_id,
  score,
  reviews: reviews?.map(({ state, revision }) => state + revision),
});

/** A refused row is not in the table, so rules cannot be evaluated for it again. */
export const hasRefusal = (alert: Alert) => alert.event_list?.some((event) => event.refused) ?? false;
