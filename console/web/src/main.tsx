import { QueryClientProvider } from '@tanstack/react-query';
import { createRoot } from 'react-dom/client';
import { refreshSession } from './api/client';
import { cache } from './api/queries';
import { App } from './App';
import './lib/theme';
import './styles/base.css';
import './styles/components.css';
import './styles/events.css';
import './styles/reviews.css';
import './styles/setup.css';
import './styles/pages.css';

void refreshSession();
createRoot(document.getElementById('root') as HTMLElement).render(
  <QueryClientProvider client={cache}>
    <App />
  </QueryClientProvider>,
);
