import type { Mutant } from './mutant.ts'

function mutant(name: string, file: string, text: string, replacement: string): Mutant {
  return {
    name: `HTTP fast path: ${name}`,
    file: `daemon/dist/src/http/server/fast-path/${file}.js`,
    text,
    replacement,
    caughtBy: 'packages/nsqd/test/http/publish/differential/differential.full.test.ts',
  }
}

/** Ways in which the fast path could disagree with Node's parser. */
export const HTTP_MUTANTS: readonly Mutant[] = [
  mutant('accepts a repeated header', 'recognise', ' || headers[name] !== undefined', ''),
  mutant('accepts unknown headers', 'recognise', 'KNOWN_NAMES.has(name) ||', 'true ||'),
  mutant(
    'accepts a malformed Content-Length',
    'recognise',
    '!LENGTH.test(length)',
    '!(Number(length) >= 0)',
  ),
  mutant('keeps HTTP/1.0 alive', 'recognise', "line[4] === '1'", 'true'),
  {
    ...mutant(
      'takes the request after one without a body for that body',
      'fast-connection',
      'at < bytes.length && this.#missingBytes > 0 &&',
      'at < bytes.length &&',
    ),
    // Only a real socket takes a response at once, which ends the request within its own read.
    caughtBy: 'packages/daemon/test/http/fast-path/fast-connection.full.test.ts',
  },
  mutant(
    'reads a refused body as the next request',
    'fast-connection',
    "this.#response === 'written' && this.#missingBytes === 0",
    "this.#response === 'written'",
  ),
]
