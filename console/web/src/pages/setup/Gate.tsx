// Sets up a gate, for an application that calls its provider before it writes a row.

import { RULE_ROUTES } from '../../api/queries';
import { navigate, url } from '../../lib/router';
import { Field, Select } from '../../ui/controls';
import { FormDialog } from '../../ui/Dialog';
import { perform } from '../../ui/toast';
import { amountSql } from './document';
import { UNITS } from './options';

/** The field of a payment, the kind of party that it names, and its description */
const PARTIES = [
  ['customer', 'customer', "The customer's id"],
  ['email', 'email', "The customer's e-mail address"],
  ['card', 'card', "The card's fingerprint"],
  ['device', 'device', 'The device'],
  ['payee', 'payee', 'The payee'],
] as const;

export function GateDialog() {
  async function create(field: (name: string) => string | null, data: FormData) {
    const chosen = PARTIES.filter(([name]) => data.has(name));
    const made = await perform(
      'create_gate',
      {
        name: field('name')?.trim(),
        columns: chosen.map(([name]) => `${name} text`).join(', '),
        parties: Object.fromEntries(chosen.map(([name, kind]) => [name, kind])),
        amount: amountSql({ amount: 'amount', unit: field('unit') ?? '', currency: 'currency' }),
      },
      RULE_ROUTES,
      (row) => `Your application can now call reserve(), spend() and cancel() for ${row?.stream}.`,
    );

    navigate(url('/setup', { stream: made?.stream }));
  }

  return (
    <FormDialog title="Create a gate" submit="Create" onSubmit={create}>
      <p>
        Your application sends the gate each payment with its amount and currency, and charges only what it approves.
      </p>
      <Field label="Name">
        <input name="name" required defaultValue="checkout" />
      </Field>
      <Field label="Amounts are sent in">
        <Select name="unit" options={UNITS} />
      </Field>
      <fieldset className="choices">
        <legend>It also sends</legend>
        {PARTIES.map(([name, , about], index) => (
          <label key={name} className="row">
            <input type="checkbox" name={name} defaultChecked={index === 0} />
            {about} <code>{name}</code>
          </label>
        ))}
      </fieldset>
    </FormDialog>
  );
}
