import type { Mutant } from './mutant.ts'

const CORRELATE = 'replay/http/correlate'

function mutant(
  name: string,
  file: string,
  text: string,
  replacement: string,
  test: string,
): Mutant {
  return {
    name: `replay: ${name}`,
    file: `traffic/dist/src/${file}.js`,
    text,
    replacement,
    caughtBy: `companions/traffic/test/${test}.test.ts`,
  }
}

/** Ways to a wrong request, a false "equal" or a false "masked". */
export const REPLAY_MUTANTS: readonly Mutant[] = [
  mutant(
    'replaces a short id wherever it occurs',
    'replay/correlate/keys',
    '`id ${resource} ${value}`',
    '`id ${value}`',
    CORRELATE,
  ),
  mutant(
    'does not wait for a session',
    'replay/correlate/binding',
    'first >= request',
    'true',
    CORRELATE,
  ),
  mutant(
    'takes every differing pair as equal',
    'replay/correlate/correlator',
    'isCreated || isToken || isInPage',
    'true',
    CORRELATE,
  ),
  mutant(
    'lets --ignore hide a missing field',
    'replay/compare/ignored-paths',
    'rule.allowsAbsence ? path : required',
    'path',
    'replay/http/comparer',
  ),
  mutant(
    'keeps the fingerprint of a password',
    'http/fingerprints',
    "field.value === '' || isPassword(field)",
    "field.value === ''",
    'http/secrets',
  ),
]
