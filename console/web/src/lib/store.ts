import { useSyncExternalStore } from 'react';

/** A value that lives outside the components, which render again when it changes. */
export class Store<T> {
  private listeners = new Set<() => void>();

  constructor(private value: T) {}

  get = (): T => this.value;

  set = (value: T): void => {
    this.value = value;
    this.listeners.forEach((listener) => listener());
  };

  subscribe = (listener: () => void): (() => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };
}

export function useStore<T>(store: Store<T>): T {
  return useSyncExternalStore(store.subscribe, store.get);
}

/** Returns a store that the browser remembers, if it allows that. */
export function preference(
  name: string,
  initial: string,
  storage: 'localStorage' | 'sessionStorage' = 'localStorage',
): Store<string> {
  const store = new Store(initial);

  try {
    store.set(window[storage].getItem(name) ?? initial);
    store.subscribe(() => window[storage].setItem(name, store.get()));
  } catch {
    // Storage is blocked, so the choice lasts until the page is closed.
  }
  return store;
}
