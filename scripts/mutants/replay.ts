import type { Mutant } from './mutant.ts'

const CORRELATE = 'replay/http/correlate.full'
const GATE = 'replay/gate/unchanged.full'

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
    'replay/http/comparer.full',
  ),
  mutant(
    'keeps the fingerprint of a password',
    'http/fingerprints',
    "field.value === '' || isPassword(field)",
    "field.value === ''",
    'http/secrets.full',
  ),
  mutant(
    'the gate accepts any order of a text',
    'replay/baseline/shuffles',
    'this.#seen.get(key) !== undefined',
    'true',
    'replay/http/noise',
  ),
  mutant(
    'the gate accepts an unreplayable majority',
    'replay/http/main',
    '2 * untested <= all',
    'true',
    GATE,
  ),
  mutant(
    'the gate takes a failed login for an earlier session',
    'replay/correlate/credentials',
    'if (isLogin)',
    'if (false)',
    GATE,
  ),
  mutant(
    'the gate accepts a name that was not followed',
    'replay/http/verdicts',
    'isCreated && acceptsUnreplayable',
    'false',
    GATE,
  ),
  mutant(
    'the gate skips an id that three runs agree on',
    'replay/baseline/comparison',
    'values.get(place) === value',
    'false',
    GATE,
  ),
  mutant(
    'the gate compares what the baselines disagree on',
    'replay/baseline/noise',
    '&& isFormless(one, other, unsteady)',
    '&& false',
    'replay/http/noise',
  ),
]
