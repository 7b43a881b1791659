// The text of conditions: a readable form of the stored one, and the numbers in it that can be tuned.

export interface Token {
  kind: 'string' | 'name' | 'keyword' | 'number' | 'operator' | 'space' | 'other';
  text: string;
  start: number;
}

const PATTERNS: [Token['kind'], RegExp][] = [
  ['string', /[eE]'(?:[^'\\]|\\[^]|'')*'?|'(?:[^']|'')*'?|(\$\w*\$)[^]*?\1/y],
  ['space', /\s+|--.*|\/\*[^]*?\*\//y],
  ['keyword', /(?:and|or|not|is|in|between|like|null|true|false|any|all|case|when|then|else|end)(?![\p{L}\d_$])/iuy],
  ['name', /[\p{L}_][\p{L}\d_$]*|"(?:[^"]|"")*"?/uy],
  ['number', /(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d+)?/y],
  ['operator', /[-+*/<>=~!@#%^&|?]+/y],
  ['other', /::|[^]/y],
];

export function tokenize(condition: string): Token[] {
  const tokens: Token[] = [];

  for (let start = 0; start < condition.length;) {
    for (const [kind, pattern] of PATTERNS) {
      pattern.lastIndex = start;

      const text = pattern.exec(condition)?.[0];

      if (text) {
        tokens.push({ kind, text, start });
        start += text.length;
        break;
      }
    }
  }
  return tokens;
}

/** Makes a minus sign part of the number that follows it directly, unless it subtracts. */
function joinSigns(tokens: Token[]): Token[] {
  const joined: Token[] = [];

  for (const token of tokens) {
    const sign = joined.at(-1);
    const isSign = () => {
      const before = joined.slice(0, -1).findLast(({ kind }) => kind !== 'space');

      return !before || before.kind === 'operator' || /^([(,]|and|or|not|between|when|then|else)$/i.test(before.text);
    };

    if (token.kind === 'number' && sign?.text === '-' && isSign()) {
      joined.splice(-1, 1, { ...token, text: `-${token.text}`, start: sign.start });
    } else joined.push(token);
  }
  return joined;
}

/** A token, or the contents of a pair of parentheses */
type Node = Token | Node[];

const COMPARISON = 3;
const PRECEDENCE = new Map([
  ['OR', 1],
  ['AND', 1],
  ['NOT', 2],
  ['+', 4],
  ['-', 4],
  ['*', 5],
  ['/', 5],
  ...['<', '<=', '=', '<>', '>=', '>'].map((operator) => [operator, COMPARISON] as const),
]);

const textOf = (node: Node | undefined) => (node && !Array.isArray(node) ? node.text : '');
const kindOf = (node: Node | undefined) => (node && !Array.isArray(node) ? node.kind : undefined);
const solid = (nodes: Node[]) => nodes.filter((node) => kindOf(node) !== 'space');
const print = (nodes: Node[]): string => nodes.map((n) => (Array.isArray(n) ? `(${print(n)})` : n.text)).join('');

function nest(tokens: Iterator<Token, undefined>): Node[] {
  const nodes: Node[] = [];

  for (let token = tokens.next().value; token && token.text !== ')'; token = tokens.next().value) {
    nodes.push(token.text === '(' ? nest(tokens) : token);
  }
  return nodes;
}

/**
 * Removes the cast from one side of `left operator right`, if PostgreSQL is certain to put it back.  The stored form
 * shows all casts, so if one side was cast to numeric, the other is numeric too.  That other side must keep its type.
 */
function dropCast(nodes: Node[], integers: ReadonlySet<string>): Node[] {
  const operators = nodes.filter((node) => kindOf(node) === 'operator' || kindOf(node) === 'keyword');
  const [operator] = operators;

  if (operators.length !== 1 || !operator || (PRECEDENCE.get(textOf(operator)) ?? 0) < COMPARISON) return nodes;

  const at = nodes.indexOf(operator);
  const [left, right] = [print(nodes.slice(0, at)).trim(), print(nodes.slice(at + 1)).trim()];
  const bare = (side: string, other: string) => {
    const number = /^\(([^()]+)\)::(?:numeric|double precision)$/.exec(side)?.[1];

    if (number) return /^-?\d+$/.test(number) || integers.has(number) ? number : undefined;
    return /^['(]/.test(other) ? undefined : /^('(?:[^']|'')*')::text$/.exec(side)?.[1];
  };
  const [bareLeft, bareRight] = left && right ? [bare(left, right), bare(right, left)] : [];
  const parse = (side: string) => nest(joinSigns(tokenize(side)).values());

  if (bareRight) return [...nodes.slice(0, at + 1), ...parse(` ${bareRight}`)];
  return bareLeft ? [...parse(`${bareLeft} `), ...nodes.slice(at)] : nodes;
}

/** Returns how tightly an expression holds together, or 0 if it has anything that is not known here. */
function binding(nodes: Node[]): number {
  const joints = nodes
    .filter((n) => kindOf(n) === 'operator' || kindOf(n) === 'keyword' || textOf(n) === ',')
    .map(textOf)
    .filter((text) => text !== 'ANY' && text !== 'ALL');

  return joints.length === 0 ? 0 : Math.min(...joints.map((text) => PRECEDENCE.get(text) ?? 0));
}

/** Shortens the arguments of in_list().  If they cast anything but an integer, their form has its own meaning. */
function shortenLookup(nodes: Node[], integers: ReadonlySet<string>): Node[] | undefined {
  const [, list, plain, cast] = /^('[^']*')::text, (?:(\w+)|\((\w+)\)::text)$/.exec(print(nodes)) ?? [];

  if (plain) return tokenize(`${list}, ${plain}`);
  return cast && integers.has(cast) ? tokenize(`${list}, ${cast}::text`) : undefined;
}

function simplify(nodes: Node[], integers: ReadonlySet<string>): Node[] {
  const uncast = dropCast(nodes, integers);
  const neighbours = solid(uncast);
  const pull = (node: Node | undefined) => {
    if (!node) return 0;
    // A prefix operator, such as NOT or a minus sign, keeps its parentheses.
    return node === neighbours[0] ? Infinity : (PRECEDENCE.get(textOf(node)) ?? Infinity);
  };

  return uncast.flatMap((node): Node[] => {
    if (!Array.isArray(node)) return [node];

    const at = neighbours.indexOf(node);
    const lookup = textOf(neighbours[at - 1]) === 'in_list' ? shortenLookup(node, integers) : undefined;
    const inner = lookup ?? simplify(node, integers);
    const outer = Math.max(pull(neighbours[at - 1]), pull(neighbours[at + 1]));

    return outer > 0 && binding(inner) > outer ? inner : [inner];
  });
}

/** PostgreSQL stores -5 as '-5'::integer.  Writes it plainly where no neighbour binds more tightly than its sign. */
function unquoteNegatives(tokens: Token[]): Token[] {
  const result = [...tokens];

  for (let at = result.length - 1; at >= 0; at--) {
    const text = print(result.slice(at, at + 4));
    const [, integer, decimal] = /^(?:'(-\d{1,9})'::integer|'(-\d+\.\d+)'::numeric)[ ),]?$/.exec(text) ?? [];
    const number = integer ?? decimal;

    if (number) result.splice(at, 3, { kind: 'number', text: number, start: result[at]?.start ?? 0 });
  }
  return result;
}

/**
 * Returns a stored condition as a person would write it, without the casts and parentheses that PostgreSQL added.
 * The result means the same, since the workbench saves it.  `integers` names the columns and features of integer type.
 */
export function readable(condition: string, integers: ReadonlySet<string> = new Set()): string {
  const tokens = tokenize(condition);

  if (print(nest(tokens.values())) !== condition) return condition;

  const nodes = nest(unquoteNegatives(tokens).values());
  const [first] = nodes;

  return print(simplify(nodes.length === 1 && Array.isArray(first) ? first : nodes, integers));
}

/** A number in a condition.  The condition is `before + value + after`. */
export interface Threshold {
  before: string;
  value: string;
  after: string;
  label: string;
  whole: boolean;
}

const BOUND = /^(<|<=|>|>=|\*|between|and)$/i;

/** Finds the numbers that are bounds or factors, as opposed to ids and arguments. */
export function thresholds(condition: string): Threshold[] {
  const tokens = joinSigns(tokenize(condition)).filter((token) => token.kind !== 'space');
  const word = (at: number) => tokens[at]?.text ?? '';
  const isEdge = (at: number) => /^(and|or|not|)$/i.test(word(at));

  return tokens.flatMap(({ kind, text, start }, at) => {
    if (kind !== 'number' || !/^-?\d{1,12}(\.\d{1,6})?$/.test(text)) return [];
    if (!BOUND.test(word(at - 1)) && !/^(<|<=|>|>=|\*)$/.test(word(at + 1))) return [];

    const isFactor = word(at - 1) === '*' || word(at + 1) === '*';
    let [first, last] = [at, at];

    while (!isEdge(first - 1) && word(first - 1) !== '(') first--;
    while (!isEdge(last + 1) && !/^[()]$/.test(word(last + 1))) last++;

    const before = condition.slice(0, start);
    const after = condition.slice(start + text.length);
    const end = (tokens[last]?.start ?? 0) + word(last).length;
    const label = `${before.slice(tokens[first]?.start)}…${condition.slice(start + text.length, end)}`;

    // A fraction in place of an integer would change the meaning of an integer division.
    const whole = !text.includes('.') && (!isFactor || /[/%]/.test(condition));

    return [{ before, value: text, after, label, whole }];
  });
}

/** Returns up to about 40 round values to try around a threshold, in ascending order and including its own. */
export function candidates({ value, whole }: Pick<Threshold, 'value' | 'whole'>): string[] {
  if (value.startsWith('-')) {
    return candidates({ value: value.slice(1), whole })
      .map((other) => `-${other}`)
      .reverse();
  }

  const middle = Number(value);
  const top = middle > 0 && middle < 1 ? Math.min(1, 3 * middle) : Math.max(2.5 * middle, whole ? 10 : 1);
  const magnitude = 10 ** Math.floor(Math.log10(top / 25));
  const round = ([1, 2, 5].find((factor) => factor * magnitude >= top / 40) ?? 10) * magnitude;
  const step = whole ? Math.max(1, round) : round;
  const decimals = Math.max(value.includes('.') ? 1 : 0, -Math.floor(Math.log10(step)));
  const values = Array.from({ length: Math.floor(top / step + 1e-9) }, (_, i) => ((i + 1) * step).toFixed(decimals));

  return [...values.filter((other) => Number(other) !== middle), value].sort((a, b) => Number(a) - Number(b));
}
