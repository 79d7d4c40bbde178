// Rendering and key handling for `top`, independent of the terminal.
import { instanceAddress } from '../../../shared/net/address/address.ts';
import { CATEGORIES, categoryOf, conditionLabel } from '../../../shared/model/health/condition.ts';
import { removalText } from '../../../shared/model/health/outage.ts';
import { type ServiceState, serviceState } from '../../../shared/model/health/service-state.ts';
import { styleText } from 'node:util';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import { plural } from '../../../shared/text/plural.ts';
import { truncateLine } from '../output/table.ts';
import { type Cells, fitTable } from './fit-table.ts';
import {
  countsOf,
  countStates,
  type InstanceTracker,
  type ServiceRow,
  totalCount,
} from './instance-tracker.ts';
import {
  categoriesOf,
  fitServices,
  outagesFirst,
  serviceCells,
  serviceHeadings,
  withCause,
} from './service-table.ts';

/** The sort orders. `trouble` puts the least healthy rows first. */
const SORTS = ['name', 'trouble', 'size'] as const;

export interface TopState {
  readonly mode: 'services' | 'instances';
  readonly sort: (typeof SORTS)[number];
  readonly filter: string;
  /** True while key presses edit the filter. */
  readonly isTyping: boolean;
  /** Index of the first visible row. */
  readonly firstRow: number;
}

export const INITIAL_STATE: TopState = {
  mode: 'services',
  sort: 'trouble',
  filter: '',
  isTyping: false,
  firstRow: 0,
};

/** Applies a key press. `page` is the number of visible rows. Returns undefined to quit. */
export function applyKey(
  state: TopState,
  name: string,
  text: string,
  page: number,
): TopState | undefined {
  const scrollBy = { up: -1, k: -1, down: 1, j: 1, pageup: -page, pagedown: page, space: page }[
    name
  ];
  if (state.isTyping && (name.length <= 1 || name === 'space')) return appendFilter(state, text);
  switch (name) {
    case 'backspace':
      return { ...state, filter: state.filter.slice(0, -1), firstRow: 0 };
    case 'return':
    case 'enter':
      return { ...state, isTyping: false };
    case 'escape':
      return { ...state, isTyping: false, filter: '', firstRow: 0 };
    case 'q':
      return undefined;
    case 's':
      return { ...state, sort: SORTS[(SORTS.indexOf(state.sort) + 1) % SORTS.length] ?? 'name' };
    case 'i':
    case 'tab':
      return { ...state, mode: state.mode === 'services' ? 'instances' : 'services', firstRow: 0 };
  }
  if (text === '/') return { ...state, isTyping: true };
  return scrollBy === undefined
    ? state
    : { ...state, firstRow: Math.max(0, state.firstRow + scrollBy) };
}

const appendFilter = (state: TopState, text: string): TopState => ({
  ...state,
  filter: state.filter + text,
  firstRow: 0,
});

interface Frame {
  readonly columns: number;
  readonly rows: number;
  readonly hasColour: boolean;
  /** The watched namespace, or `*` for all. */
  readonly namespace: string;
  /** Status text: the current revision, or why the view is not live. */
  readonly statusText: string;
  readonly isLive: boolean;
  /** Unix time. */
  readonly nowMs: number;
}

const EVENT_ROWS = 4;
/** Lines outside the table body: title, counts, headings and key help. */
const FIXED_ROWS = 4;

export const pageSize = ({ rows }: Pick<Frame, 'rows'>): number =>
  Math.max(1, rows - FIXED_ROWS - (rows >= 20 ? EVENT_ROWS + 1 : 0));

export function renderFrame(
  tracker: InstanceTracker,
  state: TopState,
  frame: Frame,
): readonly string[] {
  const { columns, hasColour, namespace, statusText, isLive } = frame;
  const paint = (style: Parameters<typeof styleText>[0], text: string): string =>
    hasColour ? styleText(style, text, { validateStream: false }) : text;
  const clip = (line: string): string => truncateLine(line, columns);
  const found = [...tracker.instances.values()].filter((one) => matches(one, state.filter));
  const table = buildTable(tracker, found, state, frame);
  const page = pageSize(frame);
  const firstRow = Math.min(state.firstRow, Math.max(0, table.rows.length - page));
  const visible = table.rows.slice(firstRow, firstRow + page).map(({ cells }) => cells);
  const [headings = '', ...rows] = (
    state.mode === 'services'
      ? fitServices(table.headings, visible, columns)
      : fitTable(table.headings, visible, { columns, lastName: 'id', firstOptional: 'address' })
  ).split('\n');
  const counts = Object.entries(countStates(found))
    .filter(([name, count]) => count > 0 || name === 'healthy')
    .toSorted(([a], [b]) => Number(b === 'failing') - Number(a === 'failing'))
    .map(([name, count]) => `${count} ${name}`);
  const scope = namespace === '*' ? 'all namespaces' : `namespace ${namespace}`;
  const filter = state.isTyping || state.filter !== '' ? `  filter: ${state.filter}` : '';
  const eventLines = tracker.events.slice(0, EVENT_ROWS).map(({ atMs, name, description }) => {
    const time = new Date(atMs).toLocaleTimeString('en', { hour12: false });
    return clip(`${time}  ${name}  ${description}`);
  });
  const blank = Array<string>(Math.max(0, page - rows.length)).fill('');
  return [
    paint(isLive ? 'bold' : ['bold', 'red'], clip(`rollcall top  ${scope}  ${statusText}`)),
    clip(`${table.count}: ${counts.join(', ')}${filter}${state.isTyping ? '_' : ''}`),
    paint('inverse', clip(headings.padEnd(columns))),
    ...rows.map((row, position) => {
      const { cause, isOk } = table.rows[firstRow + position] ?? {};
      const line = clip(withCause(row, cause));
      return isOk === false ? paint('red', line) : line;
    }),
    ...blank,
    ...(frame.rows >= 20
      ? ['', ...eventLines, ...Array<string>(EVENT_ROWS - eventLines.length).fill('')]
      : []),
    paint(
      'dim',
      clip(`q quit  / filter  s sort (${state.sort})  i ${otherView(state)}  arrows move`),
    ),
  ];
}

const otherView = ({ mode }: TopState): string => (mode === 'services' ? 'instances' : 'services');

interface Table {
  /** The row count as text, such as `3 services`. */
  readonly count: string;
  readonly headings: readonly string[];
  readonly rows: readonly {
    readonly cells: Cells;
    readonly cause?: string;
    readonly isOk: boolean;
  }[];
}

/** Severity rank; higher is worse. */
const severity = (one: Instance__Output): number => CATEGORIES.indexOf(categoryOf(one));

const serviceKey = (one: ServiceRow): string => `${one.namespace}/${one.service_name}`;

function buildTable(
  tracker: InstanceTracker,
  found: readonly Instance__Output[],
  { mode, sort, filter }: TopState,
  { namespace, nowMs }: Frame,
): Table {
  // The first column is the namespace. A single namespace is named in the title instead.
  const firstColumn = namespace === '*' ? 0 : 1;
  if (mode === 'services') {
    const empty = tracker
      .emptyServices()
      .filter(({ service_name: name }) => wordsOf(filter).every((word) => name.includes(word)));
    const services = [...empty, ...tracker.services(found)].toSorted(COMPARATORS[sort]);
    // A filter hides instances, but does not change the state of their service.
    const whole = filter === '' ? [] : tracker.services(tracker.instances.values());
    const unfiltered = new Map(whole.map((one) => [serviceKey(one), one]));
    const stateOf = (one: ServiceRow): ServiceState =>
      serviceState(countsOf(unfiltered.get(serviceKey(one)) ?? one));
    const down = services.filter((one) => stateOf(one) === 'down');
    const downCount = down.length > 0 ? ` (${down.length} down)` : '';
    const categories = categoriesOf(services);
    const rows = services.map((one) => ({
      cells: serviceCells(one, categories, stateOf(one)).slice(firstColumn),
      cause: one.last_instance ? removalText(one.last_instance, nowMs) : '',
      isOk: ['healthy', 'stopped'].includes(stateOf(one)),
    }));
    return {
      count: `${plural(services.length, 'service')}${downCount}, ${plural(found.length, 'instance')}`,
      headings: serviceHeadings(categories).slice(firstColumn),
      rows,
    };
  }
  const sorted = found.toSorted(
    (a, b) =>
      (sort === 'trouble' ? severity(b) - severity(a) : 0) ||
      compare(a.service_name, b.service_name) ||
      compare(a.instance_id, b.instance_id),
  );
  const rows = sorted.map((one) => ({
    cells: [
      one.namespace,
      one.service_name,
      one.instance_id,
      conditionLabel(one),
      instanceAddress(one),
      one.version,
      one.zone,
    ].slice(firstColumn),
    isOk: categoryOf(one) !== 'failing',
  }));
  return {
    count: plural(found.length, 'instance'),
    headings: ['namespace', 'service', 'id', 'status', 'address', 'version', 'zone'].slice(
      firstColumn,
    ),
    rows,
  };
}

const { compare } = new Intl.Collator('en', { numeric: true });

/** Ties stay sorted by name. */
const COMPARATORS: Readonly<Record<TopState['sort'], (a: ServiceRow, b: ServiceRow) => number>> = {
  name: (a, b) => compare(a.service_name, b.service_name),
  trouble: outagesFirst,
  size: (a, b) => totalCount(b) - totalCount(a),
};

const wordsOf = (filter: string): readonly string[] =>
  filter.toLowerCase().split(/\s+/).filter(Boolean);

function matches(instance: Instance__Output, filter: string): boolean {
  const words = wordsOf(filter);
  if (words.length === 0) return true;
  const text = [
    instance.service_name,
    instance.instance_id,
    instanceAddress(instance),
    instance.status,
    conditionLabel(instance),
    instance.version,
    instance.zone,
    ...instance.tags,
    ...Object.entries(instance.metadata).map((pair) => pair.join('=')),
  ]
    .join('\n')
    .toLowerCase();
  return words.every((word) => text.includes(word));
}
