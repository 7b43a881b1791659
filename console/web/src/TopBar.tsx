import { logOut } from './api/client';
import { useLiveUpdates } from './api/live';
import { useRoute } from './api/queries';
import { useViewer } from './api/viewer';
import { hotkeys } from './lib/hooks';
import { Link, usePath } from './lib/router';
import { useStore } from './lib/store';
import { chosenTheme, theme } from './lib/theme';
import { Button, Field, Select } from './ui/controls';
import { Dialog, openDialog } from './ui/Dialog';
import logo from './ui/logo.svg';
import { showSql } from './ui/Sql';
import { actionLog, toastError } from './ui/toast';

const SECTIONS = [
  ['/', 'Queue'],
  ['/cases', 'Cases'],
  ['/events', 'Events'],
  ['/rules', 'Rules'],
  ['/workbench', 'Workbench'],
  ['/approvals', 'Approvals'],
  ['/lists', 'Lists'],
  ['/sanctions', 'Sanctions'],
  ['/overview', 'Overview'],
  ['/audit', 'Audit'],
  ['/system', 'System'],
] as const;

const KEYS = [
  ['N', 'Take the next alert'],
  ['J', 'Move down the queue'],
  ['K', 'Move up the queue'],
  ['W', 'Open the next waiting payment'],
  ['Y', 'Approve the payment'],
  ['D', 'Deny the payment'],
  ['X', 'Select the alert'],
  ['F', 'Resolve as fraud or true hit'],
  ['G', 'Resolve as genuine or not a hit'],
  ['I', 'Resolve as inconclusive'],
  ['S', 'Snooze'],
  ['U', 'Undo the last resolution'],
  ['A', 'Assign'],
  ['C', 'Write a note'],
  ['L', 'Put on a list'],
  ['T', 'Tune the lead rule'],
  ['.', 'Show new alerts'],
  ['/', 'Search'],
  ['?', 'Show this help'],
];

function Help() {
  return (
    <Dialog title="Keys and settings">
      <div className="stack">
        <dl className="keys">
          {KEYS.map(([key, action]) => (
            <div key={key}>
              <dt>
                <kbd>{key}</kbd>
              </dt>
              <dd>{action}</dd>
            </div>
          ))}
        </dl>
        <p className="muted">While alerts are selected, F, G and I resolve those instead of the open one.</p>
        <div className="fields">
          <Field label="Single keys">
            <Select
              value={useStore(hotkeys)}
              options={[
                ['on', 'On'],
                ['off', 'Off'],
              ]}
              onChange={hotkeys.set}
            />
          </Field>
          <Field label="Theme">
            <Select
              value={useStore(chosenTheme)}
              onChange={chosenTheme.set}
              options={[
                ['system', 'As the system'],
                ['light', 'Light'],
                ['dark', 'Dark'],
              ]}
            />
          </Field>
        </div>
        <footer>
          <a href="/licenses.txt" className="grow">
            Licences of libraries
          </a>
          <Button onPress={() => showSql(actionLog.get())}>Show SQL of my actions</Button>
        </footer>
      </div>
    </Dialog>
  );
}

export function TopBar() {
  const viewer = useViewer();
  const connected = useLiveUpdates();
  const section = usePath()
    .replace(/^\/alerts\/.*|^\/(entity|snoozes)$/, '/')
    .replace(/(.)\/.*/, '$1');
  const proposals = useRoute('open_proposals', {}, { poll: 30_000 }).data?.rows[0]?.proposals ?? '0';
  const roles = (['analyst', 'admin', 'reader'] as const).filter((role) => viewer[role]).join(', ');

  return (
    <header className="top-bar">
      <a className="skip" href="#main">
        Skip to the content
      </a>
      <Link to="/" className="brand">
        <img src={logo} alt="" />
        risk_alert
      </Link>
      <nav aria-label="Sections">
        {SECTIONS.map(([path, name]) => (
          <Link key={path} to={path} aria-current={path === section ? 'page' : undefined}>
            {name}
            {path === '/approvals' && proposals !== '0' && <span className="count accent">{proposals}</span>}
          </Link>
        ))}
      </nav>
      <span className={connected ? 'live on' : 'live'} role="status">
        <i />
        {connected ? 'Live' : 'Connecting'}
      </span>
      <span className="user" title={`Database ${viewer.database}`}>
        <strong>{viewer.user}</strong> <span>{roles !== viewer.user && roles}</span>
      </span>
      <Button
        look="quiet"
        icon="moon"
        aria-label="Switch between light and dark"
        onPress={() => chosenTheme.set(theme.get() === 'dark' ? 'light' : 'dark')}
      />
      <Button look="quiet" icon="help" hotkey="?" aria-label="Keys and settings" onPress={() => openDialog(<Help />)} />
      <Button look="quiet" icon="leave" aria-label="Log out" onPress={() => logOut().catch(toastError)} />
    </header>
  );
}
