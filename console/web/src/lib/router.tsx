// The URL as the pages' state.  Names and values go into the query string, where any text is safe.

import { type ComponentProps, useEffect, useMemo } from 'react';
import { Store, useStore } from './store';

type Values = Record<string, string | null | undefined>;

const here = () => location.pathname + location.search;
const address = new Store(here());

addEventListener('popstate', () => address.set(here()));

/** Returns a path with a query string of the values that are not empty. */
export function url(path: string, values: Values = {}): string {
  const query = new URLSearchParams(Object.entries(values).flatMap(([key, value]) => (value ? [[key, value]] : [])));

  return query.toString() ? `${path}?${query.toString()}` : path;
}

export const alertUrl = (id: string) => `/alerts/${id}`;
export const entityUrl = (stream: string, column: string, value: string) => url('/entity', { stream, column, value });
export const linksUrl = (stream: string, column: string, value: string, around?: string) =>
  url('/entity', { stream, column, value, tab: 'links', around });

/** Returns the present URL with some values changed. */
export function changedUrl(values: Values): string {
  return url(location.pathname, { ...Object.fromEntries(new URLSearchParams(location.search)), ...values });
}

export function navigate(to: string, replace = false): void {
  if (to === here()) return;
  history[replace ? 'replaceState' : 'pushState'](null, '', to);
  address.set(here());
}

export function setParams(values: Values, replace = false): void {
  navigate(changedUrl(values), replace);
}

export function usePath(): string {
  return useStore(address).split('?')[0] ?? '/';
}

export function useParams(): Partial<Record<string, string>> {
  const current = useStore(address);

  return useMemo(() => Object.fromEntries(new URL(current, location.origin).searchParams), [current]);
}

export function useTitle(title: string): void {
  useEffect(() => {
    document.title = `${title} · risk_alert`;
  }, [title]);
}

export function Link({ to, ...rest }: { to: string } & Omit<ComponentProps<'a'>, 'href' | 'onClick'>) {
  return (
    <a
      {...rest}
      href={to}
      onClick={(event) => {
        if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
        event.preventDefault();
        navigate(to);
      }}
    />
  );
}
