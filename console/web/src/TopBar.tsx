import { useRef } from 'react';
import { logOut } from './api/client';
import { useLiveUpdates } from './api/live';
import { useRoute } from './api/queries';
import { useViewer } from './api/viewer';
import { hotkeys, useHotkey } from './lib/hooks';
import { Link, navigate, url, usePath } from './lib/router';
import { useStore } from './lib/store';
import { chosenTheme, theme } from './lib/theme';
import { Button, Field, Select, Tabs } from './ui/controls';
import { Dialog, openDialog } from './ui/Dialog';
import { Icon } from './ui/Icon';
import logo from './ui/logo.svg';
import { showSql } from './ui/Sql';
import { actionLog, toastError } from './ui/toast';

interface Section {
  name: string;
  /** The first is where the section's link leads.  If there are several, they are its tabs. */
  pages: [path: string, name: string][];
  /** Further paths, which belong to its first page */
  also: string[];
}

const SECTIONS: Section[] = [
  { name: 'Queue', pages: [['/', 'Queue']], also: ['/alerts', '/snoozes'] },
  { name: 'Payments', pages: [['/events', 'Payments']], also: ['/entity', '/search'] },
  { name: 'Cases', pages: [['/cases', 'Cases']], also: [] },
  {
    name: 'Rules',
    pages: [
      ['/rules', 'Rules and limits'],
      ['/lists', 'Lists'],
      ['/sanctions', 'Sanctions'],
      ['/approvals', 'Approvals'],
    ],
    also: ['/workbench', '/setup'],
  },
  {
    name: 'Overview',
    pages: [
      ['/overview', 'Figures'],
      ['/audit', 'Audit'],
      ['/system', 'System'],
    ],
    also: [],
  },
];

const KEYS = [
  ['N', 'Take the next payment or alert'],
  ['J', 'Move down the queue'],
  ['K', 'Move up the queue'],
  ['Y', 'Approve the payment'],
  ['D', 'Deny the payment'],
  ['X', 'Select the alert'],
  ['F', 'Resolve as fraud or true hit'],
  ['G', 'Resolve as genuine or not a hit'],
  ['I', 'Resolve as inconclusive'],
  ['S', 'Skip the payment, or snooze'],
  ['U', 'Undo the resolution just made'],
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

function SearchBox() {
  const input = useRef<HTMLInputElement>(null);

  useHotkey('/', () => input.current?.select());
  return (
    <form
      className="search"
      role="search"
      onSubmit={(event) => {
        const words = input.current?.value.trim();

        event.preventDefault();
        if (words) navigate(url('/search', { words }));
        input.current?.blur();
      }}
    >
      <Icon name="search" />
      <input ref={input} type="search" aria-label="Search" placeholder="Card, account, name or payment" />
    </form>
  );
}

export function TopBar() {
  const viewer = useViewer();
  const connected = useLiveUpdates();
  const here = usePath().replace(/(.)\/.*/, '$1');
  const section = SECTIONS.find(({ pages, also }) => also.includes(here) || pages.some(([path]) => path === here));
  const proposals = useRoute('open_proposals').data?.rows[0]?.proposals ?? '0';
  const roles = (['analyst', 'admin', 'reader'] as const).filter((role) => viewer[role]).join(', ');

  return (
    <>
      <header className="top-bar">
        <a className="skip" href="#main">
          Skip to the content
        </a>
        <Link to="/" className="brand">
          <img src={logo} alt="" />
          risk_alert
        </Link>
        <nav aria-label="Sections">
          {SECTIONS.map(({ name, pages }) => (
            <Link key={name} to={pages[0]?.[0] ?? '/'} aria-current={name === section?.name ? 'page' : undefined}>
              {name}
              {name === 'Rules' && proposals !== '0' && (
                <span className="count accent" title="Awaiting approval">
                  {proposals}
                </span>
              )}
            </Link>
          ))}
        </nav>
        <SearchBox />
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
        <Button
          look="quiet"
          icon="help"
          hotkey="?"
          aria-label="Keys and settings"
          onPress={() => openDialog(<Help />)}
        />
        <Button look="quiet" icon="leave" aria-label="Log out" onPress={() => logOut().catch(toastError)} />
      </header>
      {section && section.pages.length > 1 && (
        <div className="sections">
          <Tabs
            label={`Pages of ${section.name}`}
            tabs={section.pages.map(([to, label], at) => ({
              label,
              to,
              current: to === here || (at === 0 && section.also.includes(here)),
              count: to === '/approvals' && proposals !== '0' ? proposals : undefined,
            }))}
          />
        </div>
      )}
    </>
  );
}
