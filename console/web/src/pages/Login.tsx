import { type ReactNode, useState } from 'react';
import { logIn, signOn } from '../api/client';
import { useTitle } from '../lib/router';
import { useStore } from '../lib/store';
import { Button, Field } from '../ui/controls';
import logo from '../ui/logo.svg';
import { Callout, Failure } from '../ui/messages';

/** The frame of what is shown before the console opens */
export function Gate({ title, children }: { title: string; children: ReactNode }) {
  useTitle(title);
  return (
    <main className="gate">
      <span className="brand">
        <img src={logo} alt="" />
        risk_alert
      </span>
      <div className="panel stack">
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  );
}

/** Loading the page again passes through the proxy, which asks for its own login if that has expired. */
function SignOn({ ended, error }: { ended: boolean; error?: unknown }) {
  return (
    <Gate title="Single sign-on">
      {error ? (
        <Failure error={error} />
      ) : (
        <Callout tone="info">
          {ended
            ? 'Your session has ended.'
            : 'You have left the console. Until you also sign out of single sign-on, this browser can open it again.'}
        </Callout>
      )}
      <Button look="primary" onPress={() => location.reload()}>
        Sign on
      </Button>
    </Gate>
  );
}

export function Login({ ended }: { ended: boolean }) {
  const proxy = useStore(signOn);

  return proxy ? <SignOn ended={ended} error={proxy.error} /> : <PasswordLogin ended={ended} />;
}

function PasswordLogin({ ended }: { ended: boolean }) {
  const [error, setError] = useState<unknown>(null);
  const [busy, setBusy] = useState(false);

  async function submit(data: FormData) {
    setBusy(true);
    await logIn(data.get('user') as string, data.get('password') as string).catch(setError);
    setBusy(false);
  }

  return (
    <Gate title="Log in">
      <p className="muted">Use the name and password of your database role.</p>
      {ended && error === null && <Callout tone="info">Your session has ended. Log in to continue.</Callout>}
      <form
        className="stack"
        method="post"
        onSubmit={(event) => {
          event.preventDefault();
          if (!busy) void submit(new FormData(event.currentTarget));
        }}
      >
        <Field label="User">
          <input name="user" required autoFocus autoComplete="username" autoCapitalize="none" spellCheck={false} />
        </Field>
        <Field label="Password">
          <input name="password" type="password" required autoComplete="current-password" />
        </Field>
        {error !== null && <Failure error={error} />}
        <Button type="submit" look="primary" aria-busy={busy}>
          Log in
        </Button>
      </form>
    </Gate>
  );
}
