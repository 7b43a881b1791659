// How each stream is checked against the sanctions lists, and setting that up.

import { useState } from 'react';
import { type Query, RULE_ROUTES, useProtectionCauses, useRoute } from '../../api/queries';
import type { Stream } from '../../api/rows';
import type { SanctionsCheck } from '../../api/sanctionsRows';
import type { Options } from '../../api/setupRows';
import { cannotConfigure, useStream, useViewer } from '../../api/viewer';
import { capitalise, plural } from '../../lib/format';
import { Link, navigate, url } from '../../lib/router';
import { Button } from '../../ui/controls';
import { FormDialog, openDialog } from '../../ui/Dialog';
import { Callout, Empty } from '../../ui/messages';
import { Panel, Rows } from '../../ui/Panel';
import { Condition } from '../../ui/Sql';
import { Table } from '../../ui/Table';
import { perform } from '../../ui/toast';
import { Badge } from '../../ui/values';
import { ApprovalFields } from '../setup/ChangeDialog';
import { OptionFields } from '../setup/OptionFields';
import { columns, type OptionField } from '../setup/options';

type CheckRule = SanctionsCheck['rules'][number];

/** What the rules of create_sanctions_rules() find, by the end of their names */
const FINDS = Object.entries({
  _possible: 'Any other similar name',
  _doubtful: 'A similar name whose date of birth or country differs',
  _identifier: 'A listed identifier',
  _text: 'A listed name within the text',
  _text_script: 'A text in a script that cannot be compared',
  _address_script: 'An address in a script that cannot be compared',
  _script: 'A name that is missing, or in a script that cannot be compared',
  _part: 'A similar name before an address',
  _text_word: 'The rare word of a listed company within the text',
  _word: 'The rare word of a listed company',
  _dismissed: 'A high score that is no hit',
  _address: 'A listed name within the address',
  _country: 'A country under embargo that is mentioned',
  _mention: 'A listed identifier that is mentioned',
  _embargo: 'A country under embargo',
  _embargo_unknown: 'A country that is not known',
});

/** Does this reference only look at a part of a field that another one compares? */
const isPart = (reference: string) => /_(part|word|mention|dismissed)$/.test(reference);

const isMainRule = (check: SanctionsCheck, { rule }: CheckRule) =>
  check.references.some(({ reference, match }) => reference === rule && match.includes('name_score(')) && !isPart(rule);
const isGraded = (rule: CheckRule) => rule.kind === 'certain hit';
const captured = (text: string, pattern: RegExp) => [...new Set([...text.matchAll(pattern)].map(([, part]) => part))];

/** Returns nothing for a rule that somebody has written by hand. */
export function findsText(check: SanctionsCheck, rule: CheckRule): string | undefined {
  if (isMainRule(check, rule))
    return isGraded(rule) ? 'A certain hit: a whole and distinctive listed name' : 'Any similar name';

  const text = FINDS.find(([end]) => rule.rule.endsWith(end))?.[1];
  const [list] = captured(rule.condition, /in_list\('([^']*)'/g);
  const names = captured(rule.condition, /(?:_country|country_code)\(+(?:event\.)?("[^"]*"|[\w$]+)/g);

  return text && list ? `${text} (column ${names.join(', ')}, list ${list})` : text;
}

function Effect({ stream, holds, rule }: { stream: Stream; holds: boolean; rule: CheckRule }) {
  if (rule.status !== 'active') return <Badge>Nothing: {rule.status}</Badge>;
  if (!stream.screen) return <Badge>Alert only</Badge>;
  if (rule.decision === 'deny') return <Badge tone="bad">{stream.screen === 'refuses' ? 'Refused' : 'Denied'}</Badge>;
  if (rule.decision !== 'review') return <Badge>{capitalise(rule.decision ?? plural(rule.points, 'point'))}</Badge>;
  return holds ? <Badge tone="warn">Waits for an analyst</Badge> : <Badge>Passes, with an alert</Badge>;
}

/** Says in words what a reference's match compares.  The first column in it is the one that is looked for. */
function Comparison({ match }: { match: string }) {
  const [column, ...others] = captured(match, /\bevent\.("(?:[^"]|"")+"|[\w$]+)/g);
  const [lists = ''] = captured(match, /\.list = (ANY \(ARRAY\[[^\]]*|'[^']*')/g);
  const [threshold] = captured(match, />= \(?'?([\d.]+)/g);
  const verb = match.includes('name_score_in_text(')
    ? 'is searched for the names'
    : match.includes('identifier_keys')
      ? 'is compared with the identifiers'
      : 'is compared with the names';

  return (
    <p>
      <strong>{column}</strong> {verb} on {captured(lists, /'([^']*)'/g).join(', ') || 'all loaded lists'}
      {threshold && `, from a score of ${threshold}`}.
      {others.length > 0 && ` The check also reads ${others.join(', ')}.`}
      {match.includes('rescan_on_load()') && ' Stored rows are compared again after each load.'}
    </p>
  );
}

/** Why upgrade_sanctions_rules() would change something, or undefined */
function upgradeReason(check: SanctionsCheck): string | undefined {
  if (check.references.some(({ match }) => /\.name, 2\) >=/.test(match)))
    return 'This check uses the former name score, which stops more ordinary customers.';
  if (check.holds && check.rules.some((rule) => isMainRule(check, rule) && rule.decision === 'deny' && !isGraded(rule)))
    return 'This check denies every hit, although uncertain ones could wait for an analyst.';
  if (
    check.rules.some((rule) => isMainRule(check, rule)) &&
    !check.references.some((r) => r.match.includes('rare_words'))
  )
    return 'This check misses companies under their short names, and takes streets for companies.';
  if (check.references.some(({ match }) => /\.name, 3\) >=/.test(match)))
    return 'This check can miss a former or trading name, as in "A (ex-B)".';
}

const column = (key: string, label: string, hint: string, rare = false) => ({
  key,
  label,
  hint,
  rare,
  suggest: columns(),
});
const fields = (lists: string[], own: string[]): OptionField[] => [
  column('party', 'Name', 'The column with the name to check'),
  {
    key: 'customers',
    label: 'The rows are',
    choices: [
      ['false', 'Payments'],
      ['true', 'Customers, checked again after each load'],
    ],
  },
  column('birth_date', 'Date of birth', 'A hit that it contradicts is only reviewed'),
  column('country', 'Country', 'Likewise, and it is checked for an embargo'),
  column('identifier', 'Identifier', 'A passport, IMO number, BIC or crypto address'),
  column('free_text', 'Free text', 'It is searched for listed names, identifiers and countries'),
  column('address', 'Address', 'Likewise'),
  { key: 'lists', label: 'Only these lists', hint: 'Separated by commas; by default all', suggest: () => lists },
  {
    key: 'decision',
    label: 'A certain hit is',
    choices: [
      ['deny', 'Denied'],
      ['review', 'Reviewed, like other hits'],
    ],
  },
  { key: 'embargo', label: 'Embargo', hint: 'Your list of country codes', rare: true, among: () => own },
  column('iban', 'IBAN', 'Its country is checked for the embargo', true),
  column('bic', 'BIC', 'Likewise', true),
  { key: 'threshold', label: 'Lowest score', hint: 'From 0.5 to 1; by default 0.7', rare: true },
  {
    key: 'name',
    label: 'Names of the rules',
    hint: 'By default “sanctions”; a second check needs another',
    rare: true,
  },
];

function SetUp({ stream: { stream, table_name }, upgrade }: { stream: Stream; upgrade: boolean }) {
  const { approval } = useViewer();
  const [wanted, setWanted] = useState(false);
  const [values, setValues] = useState<Options>({});
  const [lists, own] = [useRoute('sanctions_lists'), useRoute('lists')].map((query) =>
    query.data?.rows.map((row) => row.list),
  );
  const propose = wanted || approval;

  async function send(note: string | null) {
    const made = await perform(
      'set_up_sanctions',
      { stream, upgrade, fields: values, propose, note },
      RULE_ROUTES,
      (row) =>
        propose
          ? `Proposal ${row?.result} waits for approval.`
          : `The check of ${stream} is ${upgrade ? 'upgraded' : 'set up'}.`,
    );

    if (propose) navigate(`/approvals/${made?.result}`);
  }

  return (
    <FormDialog
      title={upgrade ? `Upgrade the check of ${stream}` : `Check ${stream} against the lists`}
      submit={propose ? 'Propose' : upgrade ? 'Upgrade' : 'Set up'}
      onSubmit={(field) => send(field('note'))}
    >
      <p className="muted">
        {upgrade && 'Names get the present score, and clearances stay.'} If the stream can hold a payment, only certain
        hits are denied, and the others wait for an analyst. Otherwise all are denied.
      </p>
      {!upgrade && (
        <OptionFields
          table={table_name}
          fields={fields(lists ?? [], own ?? [])}
          values={values}
          onChange={(key, value) => setValues({ ...values, [key]: value })}
        />
      )}
      <ApprovalFields propose={propose} forced={approval} onChange={setWanted} />
    </FormDialog>
  );
}

function Check({ check, source }: { check: SanctionsCheck; source: Query }) {
  const stream = useStream(check.stream);
  const denied = cannotConfigure(useViewer());
  const causes = useProtectionCauses().filter(
    (cause) => cause.stream === check.stream && /_sanctions$|^customers$/.test(cause.name),
  );
  const reason = upgradeReason(check);

  if (!stream) return null;

  const button = (text: string, upgrade: boolean) => (
    <Button denied={denied} onPress={() => openDialog(<SetUp stream={stream} upgrade={upgrade} />)}>
      {text}
    </Button>
  );

  return (
    <Panel title={check.stream} className="stacked" tools={button('Add a check', false)} sql={[source]}>
      {check.references.length + check.rules.length === 0 ? (
        <Empty>This stream is not checked against the sanctions lists.</Empty>
      ) : (
        <>
          <div className="stack inset">
            {check.references.map(
              ({ reference, match }) => !isPart(reference) && <Comparison key={reference} match={match} />,
            )}
            {stream.screen && !check.holds && (
              <p className="muted">
                This stream cannot hold a payment for an analyst. Switch that on in its{' '}
                <Link to={url('/rules', { stream: check.stream, tab: 'settings' })}>settings</Link>.
              </p>
            )}
            {causes.map(({ name, object, cause }) => (
              <Callout key={`${name} ${object}`} tone="warning">
                {capitalise(cause)} <Link to="/system">See what to do</Link>
              </Callout>
            ))}
            {reason && (
              <Callout tone="info">
                <div className="row wrap">
                  <p className="grow">{reason}</p>
                  {button('Upgrade', true)}
                </div>
              </Callout>
            )}
          </div>
          <Table
            label={`Sanctions rules of ${check.stream}`}
            rows={check.rules}
            columns={[
              {
                title: 'What is found',
                kind: 'wide',
                cell: (rule) => findsText(check, rule) ?? <Condition stream={check.stream} text={rule.condition} />,
              },
              {
                title: 'What happens',
                cell: (rule) => (
                  <>
                    <Effect stream={stream} holds={check.holds} rule={rule} />
                    {rule.rollout !== '100' && ` rolled out to ${rule.rollout}%`}
                  </>
                ),
              },
              {
                title: 'Rule',
                cell: ({ rule }) => <Link to={url('/workbench', { stream: check.stream, rule })}>{rule}</Link>,
              },
            ]}
          />
        </>
      )}
    </Panel>
  );
}

export function Checks() {
  const checks = useRoute('sanctions_checks');

  return (
    <Rows of={checks} empty="No table is watched yet.">
      {(rows) =>
        rows
          .toSorted((a, b) => Math.sign(b.rules.length) - Math.sign(a.rules.length))
          .map((check) => <Check key={check.stream} check={check} source={checks} />)
      }
    </Rows>
  );
}
