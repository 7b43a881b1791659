// From the session to the page: login, the user's rights, and the choice of the page by its URL.

import { Component, type ReactNode, useMemo } from 'react';
import { logOut, type Session, session } from './api/client';
import { cache, useRoute } from './api/queries';
import { ViewerContext } from './api/viewer';
import { Link, usePath } from './lib/router';
import { useStore } from './lib/store';
import { AlertPage } from './pages/alert/Alert';
import { ApprovalsPage } from './pages/Approvals';
import { AuditPage } from './pages/cases/Audit';
import { CasePage } from './pages/cases/Case';
import { CasesPage } from './pages/cases/Cases';
import { EventPage } from './pages/events/Event';
import { EventsPage } from './pages/events/Events';
import { ListsPage } from './pages/lists/Lists';
import { Gate, Login } from './pages/Login';
import { OverviewPage } from './pages/Overview';
import { PartyPage } from './pages/party/Party';
import { SearchPage } from './pages/party/Search';
import { QueuePage } from './pages/queue/Queue';
import { SnoozesPage } from './pages/queue/Snoozes';
import { RulesPage } from './pages/rules/Rules';
import { SanctionsPage } from './pages/sanctions/Sanctions';
import { SetupBanner } from './pages/setup/notices';
import { SetupPage } from './pages/setup/Setup';
import { SystemPage } from './pages/System';
import { WorkbenchPage } from './pages/workbench/Workbench';
import { ProtectionBanner } from './ProtectionBanner';
import { TopBar } from './TopBar';
import { Button } from './ui/controls';
import { closeDialog, DialogHost } from './ui/Dialog';
import { Empty, Failure, Loading } from './ui/messages';
import { Page } from './ui/Page';
import { actionLog, currentToast, undoStack, toastError } from './ui/toast';
import { Toaster } from './ui/Toaster';

// Nothing of one session is left for the next.
session.subscribe(() => {
  cache.clear();
  closeDialog();
  actionLog.set([]);
  currentToast.set(null);
  undoStack.set([]);
});

function pageFor(path: string): ReactNode {
  const [, section, id] = /^\/(alerts|approvals|cases)\/(\d+)$/.exec(path) ?? [];

  if (section === 'alerts' && id) return <AlertPage id={id} />;
  if (section === 'approvals' || path === '/approvals') return <ApprovalsPage id={id} />;
  if (section === 'cases' && id) return <CasePage key={id} id={id} />;
  switch (path) {
    case '/':
      return <QueuePage />;
    case '/entity':
      return <PartyPage />;
    case '/search':
      return <SearchPage />;
    case '/events':
      return <EventsPage />;
    case '/events/one':
      return <EventPage />;
    case '/snoozes':
      return <SnoozesPage />;
    case '/rules':
      return <RulesPage />;
    case '/setup':
      return <SetupPage />;
    case '/workbench':
      return <WorkbenchPage />;
    case '/lists':
      return <ListsPage />;
    case '/sanctions':
      return <SanctionsPage />;
    case '/overview':
      return <OverviewPage />;
    case '/cases':
      return <CasesPage />;
    case '/audit':
      return <AuditPage />;
    case '/system':
      return <SystemPage />;
    default:
      return (
        <Page title="Not found">
          <Empty icon="search" title="There is no such page">
            <Link to="/">Go to the queue</Link>
          </Empty>
        </Page>
      );
  }
}

/** Keeps the navigation usable if a page fails, as when its code cannot be loaded after an upgrade. */
class Boundary extends Component<{ children: ReactNode }, { error?: unknown }> {
  override state: { error?: unknown } = {};

  static getDerivedStateFromError(error: unknown) {
    return { error };
  }

  override render() {
    if (!this.state.error) return this.props.children;
    return (
      <Page title="This page failed">
        <Failure error={this.state.error} retry={() => location.reload()} />
      </Page>
    );
  }
}

function Console({ user, database }: Session) {
  const path = usePath();
  const rights = useRoute('rights');
  const roles = rights.data?.rows[0];
  const streams = useRoute('streams');
  const nodes = useRoute('cluster');
  const viewer = useMemo(
    () =>
      roles &&
      streams.data &&
      nodes.data && {
        ...roles,
        user,
        database,
        streams: streams.data.rows,
        cluster: nodes.data.rows[0]?.cluster ?? false,
      },
    [roles, streams.data, nodes.data, user, database],
  );

  if (!viewer) {
    const failed = [rights, streams, nodes].find((query) => query.error);

    if (!failed) return <Loading />;
    return (
      <Gate title="The console cannot start">
        <Failure error={failed.error} retry={failed.refetch} />
        <Button onPress={() => logOut().catch(toastError)}>Log out</Button>
        <Toaster />
      </Gate>
    );
  }
  return (
    <ViewerContext value={viewer}>
      <TopBar />
      <ProtectionBanner />
      <SetupBanner />
      <main id="main" tabIndex={-1}>
        <Boundary key={path.split('/')[1]}>{pageFor(path)}</Boundary>
      </main>
      <Toaster />
      <DialogHost />
    </ViewerContext>
  );
}

export function App() {
  const current = useStore(session);

  if (current === 'unknown') return <Loading />;
  return typeof current === 'object' ? (
    <Console key={current.csrf} {...current} />
  ) : (
    <Login ended={current === 'ended'} />
  );
}
