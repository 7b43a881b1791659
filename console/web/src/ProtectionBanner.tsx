// A banner on every page while a stream is not fully protected.

import { useProtectionCauses } from './api/queries';
import { capitalise, plural } from './lib/format';
import { Link } from './lib/router';
import { Icon } from './ui/Icon';

export function ProtectionBanner() {
  const causes = useProtectionCauses();
  const worst = causes.find((cause) => cause.state === 'off') ?? causes[0];

  if (!worst) return null;
  return (
    <section
      className={`protection callout ${worst.state === 'off' ? 'error' : 'warning'}`}
      aria-label="Protection"
      aria-live="polite"
    >
      <Icon name="warning" />
      <div>
        <strong>
          Protection of {worst.stream} is {worst.state}.
        </strong>{' '}
        {capitalise(worst.cause)}
      </div>
      <Link to="/system">{causes.length > 1 ? `See ${plural(causes.length, 'cause')}` : 'See what to do'}</Link>
    </section>
  );
}
