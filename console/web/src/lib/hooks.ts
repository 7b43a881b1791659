import { useEffect, useLayoutEffect, useRef, useState } from 'react';
import { preference, Store, useStore } from './store';

/** Returns a reference to the value of the latest rendering, for callbacks that outlive it. */
export function useLatest<T>(value: T): { readonly current: T } {
  const latest = useRef(value);

  useLayoutEffect(() => {
    latest.current = value;
  });
  return latest;
}

/** Returns the value once it has not changed for some time.  Values are compared by identity. */
export function useSettled<T>(value: T, milliseconds: number): T {
  const [settled, setSettled] = useState(value);

  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), milliseconds);

    return () => clearTimeout(timer);
  }, [value, milliseconds]);
  return settled;
}

/** Chooses the first item of a list if none is chosen, provided that the screen has room for both. */
export function useFirstChoice(chosen: string | undefined, first: string | undefined, choose: (id: string) => void) {
  const latest = useLatest(choose);

  useEffect(() => {
    if (!chosen && first && matchMedia('(min-width: 901px)').matches) latest.current(first);
  }, [chosen, first, latest]);
}

/** Single keys get in the way of speech input, so they can be switched off. */
export const hotkeys = preference('hotkeys', 'on');

const TYPING = 'input:not([type=checkbox], [type=range]), textarea, select, [contenteditable=true]';

// Escape leaves a field, so that the keys work again.  The editor needs it for its own list of names.
addEventListener('keydown', (event) => {
  const { target } = event;

  if (event.key !== 'Escape' || event.defaultPrevented || !(target instanceof HTMLElement)) return;
  if (target.matches(TYPING) && !target.closest('dialog')) target.blur();
});

// A field can vanish in the middle of a word, as when the next alert opens.  So typing lasts until a pause, a click,
// Enter or Escape.
const TYPING_PAUSE_MS = 1_000;
let typingUntil = 0;

addEventListener('pointerdown', () => (typingUntil = 0), true);
addEventListener(
  'keydown',
  ({ key, target, timeStamp }) => {
    const inField = target instanceof Element && target.closest(TYPING) !== null;

    if (key === 'Enter' || key === 'Escape') typingUntil = 0;
    else if (inField || timeStamp < typingUntil) typingUntil = timeStamp + TYPING_PAUSE_MS;
  },
  true,
);

/** Returns the character of a key.  A letter of another script stands for the Latin one at its place. */
function keyOf(event: KeyboardEvent): string | undefined {
  const withAltGraph = event.getModifierState('AltGraph');

  if (event.isComposing || event.metaKey || ((event.ctrlKey || event.altKey) && !withAltGraph)) return undefined;
  if (withAltGraph || !/^(?!\p{Script=Latin})[\p{L}\p{M}]/u.test(event.key)) return event.key.toLowerCase();
  return /^Key([A-Z])$/.exec(event.code)?.[1]?.toLowerCase();
}

/** Calls `action` when the key is pressed outside text fields and dialogs.  Holding it repeats only if allowed. */
export function useHotkey(key: string | undefined, action: () => void, repeats = false): void {
  const latest = useLatest(action);

  useLayoutEffect(() => {
    function onKeyDown(event: KeyboardEvent) {
      if (keyOf(event) !== key || event.timeStamp < typingUntil) return;
      if (hotkeys.get() !== 'on' || (event.repeat && !repeats) || document.querySelector('dialog[open]')) return;
      if (event.target instanceof Element && event.target.closest(TYPING)) return;
      event.preventDefault();
      latest.current();
    }

    if (!key) return;
    addEventListener('keydown', onKeyDown);
    return () => removeEventListener('keydown', onKeyDown);
  }, [key, latest, repeats]);
}

const clock = new Store(0);

setInterval(() => clock.set(clock.get() + 1), 15_000);

/** Returns the time in milliseconds, and renders the component again as it passes. */
export function useNow(): number {
  useStore(clock);
  return Date.now();
}
