// A virtualized table with scroll anchoring: only visible rows are rendered, and the row being read
// stays in place when rows above it are added or removed.
import type { TargetedKeyboardEvent, TargetedMouseEvent, VNode } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { SortHeadings, type Sorting } from './sort-headings.tsx';

interface TableProps<Row> {
  /** CSS class, which page.css uses to hide columns on narrow screens. */
  readonly name: string;
  readonly label: string;
  readonly sorting: Sorting;
  readonly rows: readonly Row[];
  /** Identifies the search, filter and order. A change scrolls the table to the top. */
  readonly query: string;
  readonly keyOf: (row: Row) => string;
  /** When the row last changed, or 0 if it has not changed since the page loaded. */
  readonly changedAtMsOf: (row: Row) => number;
  readonly classOf: (row: Row) => string;
  /** Given the rows near the viewport, renders a row's cells. The first has the row's link. */
  readonly children: (rows: readonly Row[]) => (row: Row) => VNode;
}

/** Row height in pixels. Must match page.css. */
const ROW_HEIGHT = 32;
/** Rows rendered above and below the viewport. */
const OVERSCAN = 10;
/** Duration of the change highlight. Must match page.css. */
const HIGHLIGHT_MS = 3000;
/** Viewport height assumed until it has been measured. */
const DEFAULT_VIEWPORT_HEIGHT = 1200;

export function VirtualTable<Row>(props: TableProps<Row>): VNode {
  const { name, label, sorting, rows, keyOf, changedAtMsOf, classOf, children } = props;
  const { scroller, scrollTop, height, onScroll, setAnchor, clearAnchor } = useScrollAnchor(props);
  useLayoutEffect(() => restoreFocus(scroller.current), []);
  const first = Math.max(0, Math.floor(scrollTop / ROW_HEIGHT) - OVERSCAN);
  const end = Math.min(rows.length, Math.ceil((scrollTop + height) / ROW_HEIGHT) + OVERSCAN);
  const rendered = rows.slice(first, end);
  const cellsOf = children(rendered);
  return (
    <div
      ref={scroller}
      class={`rows ${name}`}
      role="region"
      aria-label={label}
      tabIndex={0}
      onScroll={onScroll}
      onPointerOver={setAnchor}
      onFocusIn={setAnchor}
      onPointerLeave={clearAnchor}
      onKeyDown={onArrowKey}
    >
      <table aria-rowcount={rows.length + 1}>
        <thead>
          <SortHeadings {...sorting} />
        </thead>
        <tbody>
          <tr class="space" aria-hidden="true" style={{ height: `${first * ROW_HEIGHT}px` }} />
          {rendered.map((row, position) => (
            <tr
              key={keyOf(row)}
              data-key={keyOf(row)}
              class={`${classOf(row)} ${Date.now() - changedAtMsOf(row) < HIGHLIGHT_MS ? 'fresh' : ''}`}
              aria-rowindex={first + position + 2}
              onClick={onRowClick}
            >
              {cellsOf(row)}
            </tr>
          ))}
          <tr
            class="space"
            aria-hidden="true"
            style={{ height: `${(rows.length - end) * ROW_HEIGHT}px` }}
          />
        </tbody>
      </table>
    </div>
  );
}

/** Saved scroll positions, restored when the user navigates back. */
const scrollPositions = new Map<string, number>();

/** Tracks the scroll position and keeps it anchored to the row being read. */
function useScrollAnchor<Row>({ name, rows, query, keyOf }: TableProps<Row>) {
  const scroller = useRef<HTMLDivElement>(null);
  const scrollKey = `${name} ${query}`;
  const [top, setTop] = useState(scrollPositions.get(scrollKey) ?? 0);
  const [height, setHeight] = useState(DEFAULT_VIEWPORT_HEIGHT);
  const anchor = useRef<{ query: string; rows: readonly Row[]; key?: string }>({ query, rows });
  const last = anchor.current;
  const isSameQuery = last.query === query;
  const shift =
    isSameQuery && last.rows !== rows ? anchorShift(last.rows, rows, keyOf, top, last.key) : 0;
  const scrollTop = isSameQuery ? Math.max(0, top + shift) : 0;
  useLayoutEffect(() => {
    anchor.current = { ...anchor.current, query, rows };
    if (scroller.current === null || scrollTop === top) return;
    scroller.current.scrollTop = scrollTop;
    setTop(scrollTop);
  });
  useLayoutEffect(() => {
    if (scroller.current !== null) scroller.current.scrollTop = top;
  }, []);
  useEffect(() => {
    const box = scroller.current;
    if (box === null) return undefined;
    const observer = new ResizeObserver(() => setHeight(box.clientHeight));
    observer.observe(box);
    return () => observer.disconnect();
  }, []);
  return {
    scroller,
    scrollTop,
    height,
    onScroll: () => {
      const at = scroller.current?.scrollTop ?? 0;
      scrollPositions.set(scrollKey, at);
      setTop(at);
    },
    setAnchor: ({ target }: Event): void => {
      const key = (target as Element).closest('tr')?.dataset['key'];
      if (key !== undefined) anchor.current.key = key;
    },
    clearAnchor: () => delete anchor.current.key,
  };
}

/**
 * Returns how far the anchor row moved, in pixels. The anchor is the row under the pointer, or else
 * the first visible row of a scrolled list. If the anchor itself was reordered, as when it starts to
 * fail, the row after it is followed instead.
 */
function anchorShift<Row>(
  before: readonly Row[],
  after: readonly Row[],
  keyOf: (row: Row) => string,
  top: number,
  hovered: string | undefined,
): number {
  const first = before[Math.ceil(top / ROW_HEIGHT)];
  const key = hovered ?? (top > 0 && first !== undefined ? keyOf(first) : undefined);
  if (key === undefined) return 0;
  const oldIndex = before.findIndex((row) => keyOf(row) === key);
  if (oldIndex < 0) return 0;
  const [above, own, below] = [oldIndex - 1, oldIndex, oldIndex + 1].map((index) => {
    const row = before[index];
    const wanted = row === undefined ? undefined : keyOf(row);
    const newIndex = after.findIndex((other) => keyOf(other) === wanted);
    return newIndex < 0 ? undefined : newIndex - index;
  });
  return ((own !== undefined && own === above ? own : (below ?? above ?? own)) ?? 0) * ROW_HEIGHT;
}

/** After Back, focuses the row through which the user left the page. */
function restoreFocus(table: HTMLElement | null): void {
  const key: unknown = history.state;
  if (typeof key !== 'string') return;
  table?.querySelector<HTMLElement>(`tr[data-key="${CSS.escape(key)}"] a`)?.focus();
}

/** A click anywhere in a row follows its link, unless text is selected. */
function onRowClick({ target, currentTarget }: TargetedMouseEvent<HTMLElement>): void {
  history.replaceState(currentTarget.dataset['key'], '');
  if ((target as Element).closest('a, button') !== null) return;
  if (getSelection()?.isCollapsed === false) return;
  currentTarget.querySelector('a')?.click();
}

/** Moves the focus between rows with the arrow keys. */
function onArrowKey(event: TargetedKeyboardEvent<HTMLElement>): void {
  const { key, target, currentTarget } = event;
  if (key !== 'ArrowDown' && key !== 'ArrowUp') return;
  const links = [...currentTarget.querySelectorAll<HTMLElement>('td:first-child a')];
  const row = (target as Element).closest('tbody tr');
  const at = links.findIndex((one) => row?.contains(one));
  const link = links[key === 'ArrowDown' ? at + 1 : at - 1];
  if (link === undefined) return;
  event.preventDefault();
  link.focus();
}
