// Toolbar controls that several views share: the search box and the namespace picker.
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { Catalogue } from '../model/catalogue.ts';

interface SearchProps {
  /** Names the fields that are searched. */
  readonly hint: string;
  readonly text: string;
  readonly onText: (text: string) => void;
}

export function Search({ hint, text, onText }: SearchProps): VNode {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof HTMLInputElement;
      if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      input.current?.select();
    };
    document.addEventListener('keydown', focus);
    return () => document.removeEventListener('keydown', focus);
  }, []);
  return (
    <input
      ref={input}
      type="search"
      aria-label="Search"
      aria-keyshortcuts="/"
      placeholder={`Search ${hint}  ( / )`}
      spellcheck={false}
      autocomplete="off"
      value={text}
      onInput={({ currentTarget }) => onText(currentTarget.value)}
      onKeyDown={({ key }) => {
        if (key === 'ArrowDown') document.querySelector<HTMLElement>('.rows tbody a')?.focus();
        if (key === 'Escape') onText('');
      }}
    />
  );
}

interface PickerProps {
  readonly catalogue: Catalogue;
  /** '' for all namespaces. */
  readonly selected: string;
  readonly onSelect: (namespace: string) => void;
}

export function NamespacePicker({ catalogue, selected, onSelect }: PickerProps): VNode {
  // A shared URL may name a namespace that has no services now.
  const names = new Set(['', ...catalogue.namespaces(), selected]);
  return (
    <select
      aria-label="Namespace"
      value={selected}
      onChange={({ currentTarget }) => onSelect(currentTarget.value)}
    >
      {[...names].map((name) => (
        <option key={name} value={name}>
          {name || 'All namespaces'}
        </option>
      ))}
    </select>
  );
}
