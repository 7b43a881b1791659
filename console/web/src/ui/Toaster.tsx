import { useEffect } from 'react';
import { useHotkey } from '../lib/hooks';
import { useStore } from '../lib/store';
import { Button } from './controls';
import { Icon } from './Icon';
import { Notices, NoticeText } from './messages';
import { showSql } from './Sql';
import { currentToast, pendingUndos, undoStack, toast, toastError } from './toast';

async function undo() {
  const action = undoStack.get().at(-1);

  undoStack.set(undoStack.get().slice(0, -1));
  if (!action) return toast({ message: 'There is nothing to undo.' });
  pendingUndos.set(pendingUndos.get() + 1);
  await action().catch(toastError);
  pendingUndos.set(pendingUndos.get() - 1);
}

/** Shows the latest message.  Errors and warnings stay until they are closed or replaced. */
export function Toaster() {
  const message = useStore(currentToast);

  useHotkey('u', () => void undo());
  useEffect(() => {
    if (!message || message.failed || message.notices?.length) return;

    const timer = setTimeout(() => currentToast.set(null), 8_000);

    return () => clearTimeout(timer);
  }, [message]);

  return (
    <div className="toaster" role="status">
      {message && (
        <div className={message.failed ? 'toast failed' : 'toast'}>
          <div className="row">
            {message.failed && <Icon name="warning" />}
            <div className="grow">
              <NoticeText notice={message} />
            </div>
            {message.undo && (
              <Button look="quiet" onPress={undo}>
                Undo<kbd aria-hidden="true">U</kbd>
              </Button>
            )}
            {message.sql && (
              <Button look="quiet" onPress={() => showSql([message.sql])}>
                Show SQL
              </Button>
            )}
            <Button look="quiet" icon="close" aria-label="Dismiss" onPress={() => currentToast.set(null)} />
          </div>
          <Notices notices={message.notices ?? []} unfolded />
        </div>
      )}
    </div>
  );
}
