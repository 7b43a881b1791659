// Modal dialogs.  The browser's own element traps the focus, returns it, and closes on Escape.

import { type ReactNode, useId, useLayoutEffect, useRef, useState } from 'react';
import { Store, useStore } from '../lib/store';
import { Button } from './controls';
import { Failure } from './messages';

const shown = new Store<ReactNode>(null);

export const openDialog = shown.set;
export const closeDialog = () => shown.set(null);
export const DialogHost = () => useStore(shown);

export function Dialog({ title, wide, children }: { title: string; wide?: boolean; children: ReactNode }) {
  const ref = useRef<HTMLDialogElement>(null);
  const id = useId();

  useLayoutEffect(() => {
    const dialog = ref.current;

    dialog?.showModal();
    dialog?.querySelector<HTMLElement>('[data-first], form input, form select, form textarea')?.focus();
    return () => dialog?.close();
  }, []);

  return (
    <dialog ref={ref} className={wide ? 'wide' : undefined} aria-labelledby={id} onCancel={closeDialog}>
      <header>
        <h2 id={id}>{title}</h2>
        <Button look="quiet" icon="close" aria-label="Close" onPress={closeDialog} />
      </header>
      {children}
    </dialog>
  );
}

/** What `onSubmit` returns if the dialog is not done yet */
export const STAY_OPEN = Symbol();

interface FormProps {
  title: string;
  submit: string;
  danger?: boolean;
  /** Disables the submit button */
  isLoading?: boolean;
  /** Gets a reader of the fields, which returns null for an empty one.  If it throws, the dialog shows the error. */
  onSubmit: (field: (name: string) => string | null, data: FormData) => Promise<unknown>;
  children: ReactNode;
}

export function FormDialog({ title, submit, danger, isLoading, onSubmit, children }: FormProps) {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>(null);

  async function send(data: FormData) {
    const self = shown.get();

    setBusy(true);
    try {
      const result = await onSubmit((name) => (data.get(name) as string | null) || null, data);

      if (result === STAY_OPEN) setError(null);
      else if (shown.get() === self) closeDialog();
    } catch (failure) {
      setError(failure);
    }
    setBusy(false);
  }

  return (
    <Dialog title={title}>
      <form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          if (!busy) void send(new FormData(event.currentTarget));
        }}
      >
        {children}
        {error !== null && <Failure error={error} />}
        <footer>
          <Button onPress={closeDialog}>Cancel</Button>
          <Button type="submit" look={danger ? 'danger' : 'primary'} aria-busy={busy} disabled={isLoading}>
            {submit}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}
