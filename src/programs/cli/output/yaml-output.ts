// Formats a JSON value as YAML that parsers of both YAML 1.1 and 1.2 read back unchanged.
import { yamlLibrary } from '../../../shared/input/yaml-library.ts';
import { jsonText } from '../../../shared/text/json-text.ts';

/** Text that no YAML version reads as a number, a date or syntax. */
const PLAIN = /^[a-z][\w./@-]*(?: [\w./@-]+)*$/i;
/** Booleans and nulls of YAML 1.1, and exponents, which some of its parsers read as numbers. */
const RESERVED = /^(?:y|n|yes|no|on|off|true|false|null|e[-+]?\d+)$/i;

export function yamlText(value: unknown): string {
  const { Document, Scalar, visit } = yamlLibrary();
  const document = new Document(value);
  visit(document, {
    Scalar(_key, node) {
      const { value: text } = node;
      if (typeof text !== 'string' || (PLAIN.test(text) && !RESERVED.test(text))) return;
      node.type = Scalar.QUOTE_DOUBLE;
    },
  });
  // Other characters than ASCII occur only in double quotes, where JSON's escapes are valid.
  return document
    .toString({ doubleQuotedAsJSON: true, lineWidth: 0 })
    .replaceAll(/[^\n -~]+/g, (text) => jsonText(text).slice(1, -1))
    .replaceAll(/[\ufeff\ufffe\uffff]/g, (text) => `\\u${text.charCodeAt(0).toString(16)}`)
    .trimEnd();
}
