// Buttons, fields and tabs.

import { type ComponentProps, type ReactNode, useEffect, useRef, useState } from 'react';
import { useHotkey, useLatest } from '../lib/hooks';
import { Link } from '../lib/router';
import { Icon, type IconName } from './Icon';
import { toast } from './toast';

interface ButtonProps extends Omit<ComponentProps<'button'>, 'onClick'> {
  look?: 'primary' | 'danger' | 'good' | 'quiet';
  icon?: IconName;
  hotkey?: string;
  /** Why the button cannot be used.  It stays in the tab order, and gives the reason when it is pressed. */
  denied?: string;
  /** If this returns a promise, the button ignores presses until it is settled. */
  onPress?: () => unknown;
}

export function Button({ look, icon, hotkey, denied, onPress, children, className = '', ...rest }: ButtonProps) {
  const [busy, setBusy] = useState(false);
  const pressed = useRef(false);

  async function press() {
    if (denied) return toast({ message: denied });
    if (pressed.current || rest.disabled) return;
    pressed.current = true;
    setBusy(true);
    try {
      await onPress?.();
    } finally {
      pressed.current = false;
      setBusy(false);
    }
  }

  useHotkey(hotkey, () => void press());
  return (
    <button
      type="button"
      className={`button ${look ?? ''} ${children ? '' : 'square'} ${className}`}
      title={denied ?? rest['aria-label']}
      aria-disabled={denied ? true : undefined}
      aria-busy={busy}
      aria-keyshortcuts={hotkey}
      onClick={() => void press()}
      {...rest}
    >
      {icon && <Icon name={icon} />}
      {children}
      {hotkey && children && <kbd aria-hidden="true">{hotkey.toUpperCase()}</kbd>}
    </button>
  );
}

export function Field({ label, hint, children }: { label: string; hint?: string; children: ReactNode }) {
  return (
    <div className="field">
      <label>
        <span>{label}</span>
        {children}
      </label>
      {hint && <small>{hint}</small>}
    </div>
  );
}

export type Option = string | readonly [value: string, label: string];

interface SelectProps extends Omit<ComponentProps<'select'>, 'onChange'> {
  options: readonly Option[];
  onChange?: (value: string) => void;
}

export function Select({ options, onChange, ...rest }: SelectProps) {
  return (
    <select {...rest} onChange={(event) => onChange?.(event.target.value)}>
      {options
        .map((option) => (typeof option === 'string' ? ([option, option] as const) : option))
        .map(([value, label]) => (
          <option key={value} value={value}>
            {label}
          </option>
        ))}
    </select>
  );
}

/** A search field that reports its text after a pause in typing. */
export function Search({ label, value, onChange }: { label: string; value: string; onChange: (text: string) => void }) {
  const latest = useLatest(onChange);
  const [typed, setTyped] = useState<string | null>(null);

  useEffect(() => {
    if (typed === null) return;

    const timer = setTimeout(() => {
      latest.current(typed);
      setTyped(null);
    }, 300);

    return () => clearTimeout(timer);
  }, [typed, latest]);

  return (
    <div className="search">
      <Icon name="search" />
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={typed ?? value}
        onChange={(event) => setTyped(event.target.value)}
        onKeyDown={(event) => {
          if (event.key === 'Enter') event.currentTarget.blur();
        }}
      />
    </div>
  );
}

export interface Tab {
  label: string;
  to: string;
  current: boolean;
  count?: string;
  urgent?: boolean;
}

export function Tabs({ label, tabs }: { label: string; tabs: Tab[] }) {
  return (
    <nav className="tabs" aria-label={label}>
      {tabs.map((tab) => (
        <Link key={tab.label} to={tab.to} aria-current={tab.current ? 'page' : undefined}>
          {tab.label}
          {tab.count && <span className={tab.urgent ? 'count urgent' : 'count'}>{tab.count}</span>}
        </Link>
      ))}
    </nav>
  );
}
