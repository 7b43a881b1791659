// Notes on alerts: their field, and the text that is not sent yet.

import type { ComponentProps } from 'react';
import { useViewer } from '../../api/viewer';
import { preference, type Store, useStore } from '../../lib/store';

export interface Note {
  text: string;
  set: (text: string) => void;
  /** Removes `text` once it is saved.  What was typed meanwhile stays. */
  sent: () => void;
}

const unsent = new Map<string, Store<string>>();

/** Returns the viewer's unsent note on an alert.  It lasts as long as the browser's tab, also over a new login. */
export function useNote(alertId: string): Note {
  const { database, user } = useViewer();
  const name = JSON.stringify(['note', database, user, alertId]);
  const store = unsent.get(name) ?? preference(name, '', 'sessionStorage');
  const text = useStore(store);

  unsent.set(name, store);
  return {
    text,
    set: store.set,
    sent: () => {
      if (text && store.get().startsWith(text)) store.set(store.get().slice(text.length));
    },
  };
}

/** Enter submits the form, and Shift+Enter begins a new line. */
export function NoteField(props: ComponentProps<'textarea'>) {
  return (
    <textarea
      rows={2}
      {...props}
      onKeyDown={(event) => {
        if (event.key !== 'Enter' || event.shiftKey || event.nativeEvent.isComposing) return;
        event.preventDefault();
        event.currentTarget.form?.requestSubmit();
      }}
    />
  );
}
